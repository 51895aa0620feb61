//! The node's handle: it starts the protocol's task, and passes calls to it.

mod clock;
mod locks;
mod share;
mod sole_voter;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use numax_claims::{Claims, Config, Outcome, Request, SEAT_FILE, Status, VoterList, rows};
use numax_crdt::{Dot, Key, NodeId, VersionVector};
use numax_locks::Locks;
use numax_replica::{Draft, Replica};
use parking_lot::Mutex;
use tokio::sync::{OnceCell, mpsc, oneshot};
use tokio::task::JoinError;

pub use self::locks::{HeldLock, LockStatus};
use crate::conflicts::ConflictWatch;
use crate::host::{Host, Members};
use crate::lock_driver::{LockDriver, Shared};
use crate::task::{self, Call, Network, Task};
use crate::{STOPPED, seat_file, storage};

/// How a node takes part in the vote.
#[derive(Debug)]
pub struct Settings {
    /// The node's name, or empty.
    pub name: String,
    /// The names of the voters. Empty if the node has no list.
    pub voters: Vec<String>,
    /// Whether the node runs in a cluster.
    pub is_clustered: bool,
    /// Whether the run must repeat exactly. The node then decides alone, whatever the voters are.
    pub is_deterministic: bool,
    /// Whether the datastore was restored from a backup that may lack claims which other members hold.
    pub may_lack_claims: bool,
}

/// Why the protocol's task did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The file with the voter's seat cannot be read or removed.
    #[error("{0}; delete the file, and the node catches up before it votes again")]
    Seat(io::Error),
    /// The thread that reads a file failed.
    #[error(transparent)]
    Thread(#[from] JoinError),
}

/// Runs the claims and cluster locks of one node.
pub struct ClaimService {
    host: Arc<dyn Host>,
    name: String,
    voters: VoterList,
    role: Role,
    /// Whether it is the only voter, and its restored data may lack claims that other members hold.
    is_restored_sole_voter: bool,
    /// Whether it is the only voter, runs outside a cluster, and has never been in one.
    is_only_node: bool,
    /// Started by the cluster, by a voter list, or else by the first call.
    running: OnceCell<Running>,
    /// How many claims were won, taken and unavailable.
    results: [AtomicU64; 3],
    locks: Arc<Shared>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// It is in a cluster or has a voter list.
    Configured,
    /// It is its own sole voter.
    Alone,
    /// The same in a run that repeats.
    Deterministic,
    /// It runs alone, but its datastore has been in a cluster, whose voters may go on without it.
    Detached,
}

struct Running {
    protocol: Arc<Mutex<Locks>>,
    started: Instant,
    calls: mpsc::UnboundedSender<Call>,
}

impl ClaimService {
    /// Creates the service without starting its task. It may read small files, and blocks for that.
    pub fn new(settings: Settings, host: Arc<dyn Host>) -> Arc<Self> {
        let Settings { name, voters, is_clustered, is_deterministic, may_lack_claims } = settings;
        let voters: VoterList = voters.iter().filter(|_| !is_deterministic).collect();
        let role = if is_deterministic {
            Role::Deterministic
        } else if is_clustered || !voters.is_empty() {
            Role::Configured
        } else if host.folder().join(SEAT_FILE).exists() || host.had_peers() {
            Role::Detached
        } else {
            Role::Alone
        };
        let is_sole_voter = voters.names().eq([name.as_str()]);
        Arc::new(Self {
            is_restored_sole_voter: may_lack_claims && is_sole_voter,
            is_only_node: is_sole_voter && !is_clustered && !host.had_peers(),
            host,
            name,
            voters,
            role,
            running: OnceCell::new(),
            results: Default::default(),
            locks: Arc::default(),
        })
    }

    /// A cluster calls this once, when it starts.
    pub fn set_members(&self, members: Box<dyn Members>) {
        self.locks.members.get_or_init(|| members);
    }

    /// Starts the task that looks for keys with more than one owner.
    pub fn watch_conflicts(&self) -> Arc<ConflictWatch> {
        ConflictWatch::start(self.host.clone())
    }

    /// Whether the node may not decide alone, and has no voter list either.
    pub fn lacks_voters(&self) -> bool {
        matches!(self.role, Role::Configured | Role::Detached) && self.voters.is_empty()
    }

    /// Starts the task, unless it runs. A cluster calls this before it receives a batch, since the seat is checked against the rows.
    pub async fn start(&self, replica: Replica, network: Option<Network>) -> Result<(), StartError> {
        self.running.get_or_try_init(|| self.spawn(replica, network)).await.map(drop)
    }

    async fn spawn(&self, replica: Replica, network: Option<Network>) -> Result<Running, StartError> {
        let file = self.host.folder().join(SEAT_FILE);
        let (config, run) = match self.role {
            Role::Alone => (Config::alone(replica.node()), rand::random()),
            // Every attempt changes the vector, so no two runs with attempts get one number.
            Role::Deterministic => {
                let digest = u128::from_be_bytes(replica.vector().digest());
                (Config::alone(replica.node()), (digest >> 64) as u64)
            }
            Role::Configured | Role::Detached => {
                let file = file.clone();
                let reader = replica.reader();
                let seat = numax_tasks::spawn_blocking(move || seat_file::load(&file, &reader)).await;
                let seat = seat?.map_err(StartError::Seat)?;
                (Config::new(replica.node(), self.name.clone(), self.voters.clone(), seat), rand::random())
            }
        };
        let mut protocol = Locks::new(numax_locks::Config::new(config, replica.session()), run);
        protocol
            .claims()
            .delay_joining(self.is_restored_sole_voter.then(|| sole_voter::first_reason(network.is_some())));
        let protocol = Arc::new(Mutex::new(protocol));
        let started = Instant::now();
        let (calls, incoming) = mpsc::unbounded_channel();
        let locks = LockDriver::new(protocol.clone(), replica.clone(), self.locks.clone());
        let task =
            Task::new(protocol.clone(), started, replica, file, locks, self.role == Role::Deterministic);
        numax_tasks::spawn(task.run(incoming, network.unwrap_or_else(Network::none)));
        Ok(Running { protocol, started, calls })
    }

    /// Ends the task. Calls that are running return an error.
    pub fn stop(&self) {
        if let Some(running) = self.running.get() {
            // A task that has ended needs no word.
            let _ = running.calls.send(Call::Stop);
        }
    }

    /// Gives the task a call, and waits for its outcome.
    async fn call(&self, call: impl FnOnce(oneshot::Sender<Outcome>) -> Call) -> Result<Outcome, String> {
        if self.role == Role::Detached {
            return Err("this datastore has been in a cluster, so the node cannot decide claims alone; start it in its cluster, \
                        or see the guide to claims for how to make it the sole voter"
                .to_owned());
        }
        let start = || async {
            let replica = self.host.open().await?;
            self.spawn(replica, None).await.map_err(|error| error.to_string())
        };
        let running = self.running.get_or_try_init(start).await?;
        let (reply, outcome) = oneshot::channel();
        running.calls.send(call(reply)).map_err(|_| STOPPED)?;
        match outcome.await.map_err(|_| STOPPED)? {
            Outcome::Unavailable(why) => Err(why),
            outcome => Ok(outcome),
        }
    }

    /// Returns the batch that confirms the claim, or none if the key has another owner.
    pub async fn claim(&self, key: Key, owner: String, ttl_ms: Option<u64>) -> Result<Option<Dot>, String> {
        rows::check(&key, &owner, ttl_ms)?;
        let replica = self.host.open_for_module().await?;
        let outcome = match self.claim_time(&replica, ttl_ms).await {
            Ok(unix_ms) => {
                self.call(|reply| Call::Claim(Request { key, owner, ttl_ms, unix_ms }, reply)).await
            }
            Err(why) => Err(why),
        };
        let [won, taken, unavailable] = &self.results;
        let (count, result) = match outcome {
            Ok(Outcome::Won(batch)) => (won, Ok(Some(batch))),
            Ok(_) => (taken, Ok(None)),
            Err(why) => (unavailable, Err(why)),
        };
        count.fetch_add(1, Ordering::Relaxed);
        result
    }

    /// Removes an owner's unmarked attempts on a key and, unless `attempts_only`, its won claim. Returns whether a won claim was
    /// removed, and the number of attempts.
    pub async fn release(&self, key: Key, owner: &str, attempts_only: bool) -> Result<(bool, u64), String> {
        rows::check(&key, owner, None)?;
        let replica = self.host.open().await?;
        let read = key.clone();
        let entries = storage::with_draft(&replica, move |_, draft| rows::read(draft, &read)).await?;
        // The attempts go first, since they can fail for lack of a majority.
        let mut evicted = 0;
        for attempt in entries.into_iter().filter(|entry| entry.owner == owner && !entry.marked) {
            evicted += u64::from(
                self.call(|reply| Call::Evict(key.clone(), attempt, reply)).await? == Outcome::Evicted,
            );
        }
        if attempts_only {
            return Ok((false, evicted));
        }
        let owner = owner.to_owned();
        let release = move |_: &_, draft: &mut Draft| Ok((rows::release(draft, &key, &owner)?, draft.take()));
        let (released, batch) = storage::with_draft(&replica, release).await?;
        storage::commit_durably(&replica, batch).await?;
        Ok((released, evicted))
    }

    /// Waits until a majority of the voters has synced these batches, and this node has theirs.
    pub async fn sync(&self, batches: VersionVector) -> Result<(), String> {
        self.call(|reply| Call::Sync(batches, reply)).await.map(drop)
    }

    /// Whether this node reaches a majority of the voters. None without voters.
    pub fn reaches_majority(&self) -> Option<bool> {
        let running = self.running.get().filter(|_| self.role == Role::Configured)?;
        running.protocol.lock().claims().reaches_majority(task::millis_since(running.started))
    }

    /// The voters, as this node sees them now.
    pub fn status(&self) -> Status {
        match (self.running.get(), self.role) {
            (Some(running), _) => {
                running.protocol.lock().claims().status(task::millis_since(running.started))
            }
            (None, Role::Configured | Role::Detached) => Status::default(),
            (None, Role::Alone | Role::Deterministic) => {
                Claims::new(Config::alone(NodeId::default()), 0).status(0)
            }
        }
    }

    /// How many of this node's claims were won, were taken, and were unavailable.
    pub fn results(&self) -> [u64; 3] {
        self.results.each_ref().map(|count| count.load(Ordering::Relaxed))
    }
}
