//! The node's side of claims and cluster locks: it starts the task that runs [`numax_locks`] with [`numax_claims`] inside, and passes
//! calls to it.

mod clock;
pub(crate) mod conflicts;
mod jobs;
mod lineage;
mod lock_driver;
pub(crate) mod locks;
mod seat_file;
mod sole_voter;
mod task;
pub(crate) mod vote_loss;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;

use numax_claims::{Claims, Config, Outcome, Request, SEAT_FILE, Status, VoterList, rows};
use numax_config::NodeConfig;
use numax_crdt::{Dot, Key, NodeId, VersionVector};
use numax_inspector::{Inspector, KnownNodes};
use numax_locks::Locks;
use numax_replica::Draft;
use numax_swim::MAX_NAME;
use parking_lot::Mutex;
use tokio::sync::{OnceCell, mpsc, oneshot};

use self::lineage::Lineage;
use self::lock_driver::{LockDriver, Shared};
pub(crate) use self::seat_file::seated_voters;
pub(crate) use self::task::Network;
use self::task::{Call, Task};
use crate::NodeError;
use crate::datastore::Datastore;
use crate::identity::restored::Restored;

const STOPPED: &str = "the node is shutting down";

/// Refuses a voter list that names a node twice, or has a name that peers would cut short.
pub(crate) fn check_voters(config: &NodeConfig) -> Result<(), NodeError> {
    let mut seen = BTreeSet::new();
    for name in &config.voters.value {
        let wrong = match seen.insert(name) {
            false => format!("the voter {name:?} is listed twice"),
            true if name.len() > MAX_NAME => format!("a voter's name has more than {MAX_NAME} bytes"),
            true => continue,
        };
        return Err(NodeError::Setting(format!(
            "{}: {wrong}; list each voter's --node-name once",
            config.voters.source
        )));
    }
    Ok(())
}

/// Runs the claims of one node.
pub(crate) struct ClaimService {
    datastore: Arc<Datastore>,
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
    /// Knows the clocks of the peers. Unset outside a cluster.
    inspector: OnceLock<Weak<Inspector>>,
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
    lineage: Arc<Lineage>,
    started: Instant,
    calls: mpsc::UnboundedSender<Call>,
}

impl ClaimService {
    pub(crate) fn new(
        config: &NodeConfig,
        datastore: Arc<Datastore>,
        is_deterministic: bool,
    ) -> Result<Arc<Self>, NodeError> {
        let path = datastore.path();
        let restored = Restored::read(path).map_err(NodeError::Setting)?;
        let has_own_list = !config.voters.value.is_empty() || !config.clustered();
        let voters = if has_own_list { &config.voters.value } else { &restored.voters };
        let voters = VoterList::from_iter(voters.iter().filter(|_| !is_deterministic));
        let had_peers = || {
            restored.was_in_cluster
                || numax_net::join::has_joined(path)
                || KnownNodes::load(path).all().len() > 1
        };
        let role = if is_deterministic {
            Role::Deterministic
        } else if config.clustered() || !voters.is_empty() {
            Role::Configured
        } else if path.join(SEAT_FILE).exists() || had_peers() {
            Role::Detached
        } else {
            Role::Alone
        };
        let name = config.node_name.value.clone().unwrap_or_default();
        let is_sole_voter = voters.names().eq([name.as_str()]);
        let is_only_node = is_sole_voter && !config.clustered() && !had_peers();
        Ok(Arc::new(Self {
            is_restored_sole_voter: restored.may_lack_claims && is_sole_voter,
            is_only_node,
            datastore,
            name,
            voters,
            role,
            running: OnceCell::new(),
            results: Default::default(),
            inspector: OnceLock::new(),
            locks: Arc::default(),
        }))
    }

    /// Whether the node may not decide alone, and has no voter list either.
    pub(crate) fn lacks_voters(&self) -> bool {
        matches!(self.role, Role::Configured | Role::Detached) && self.voters.is_empty()
    }

    /// Starts the task, unless it runs. A cluster calls this before it receives a batch, since the seat is checked against the rows.
    pub(crate) async fn start(&self, network: Option<Network>) -> Result<(), NodeError> {
        self.running.get_or_try_init(|| self.spawn(network)).await.map(drop)
    }

    async fn spawn(&self, network: Option<Network>) -> Result<Running, NodeError> {
        let open = self.datastore.open().await?;
        let (replica, file) = (open.replica.clone(), self.datastore.path().join(SEAT_FILE));
        let (config, run) = match self.role {
            Role::Alone => (Config::alone(open.node), rand::random()),
            // Every attempt changes the vector, so no two runs with attempts get one number.
            Role::Deterministic => {
                let digest = u128::from_be_bytes(replica.vector().digest());
                (Config::alone(open.node), (digest >> 64) as u64)
            }
            Role::Configured | Role::Detached => {
                let (file, reader) = (file.clone(), replica.reader());
                let seat = numax_tasks::spawn_blocking(move || seat_file::load(&file, &reader)).await;
                let seat =
                    seat.map_err(|error| NodeError::Internal(error.to_string()))?.map_err(|error| {
                        NodeError::Setting(format!(
                            "{error}; delete the file, and the node catches up before it votes again"
                        ))
                    })?;
                (Config::new(open.node, self.name.clone(), self.voters.clone(), seat), rand::random())
            }
        };
        let folder = self.datastore.path().clone();
        let lineage = numax_tasks::spawn_blocking(move || Lineage::load(folder)).await;
        let lineage = Arc::new(lineage.map_err(|error| NodeError::Internal(error.to_string()))?);
        let mut protocol = Locks::new(numax_locks::Config::new(config, lineage.token()), run);
        protocol
            .claims()
            .delay_joining(self.is_restored_sole_voter.then(|| sole_voter::first_reason(network.is_some())));
        let (protocol, started) = (Arc::new(Mutex::new(protocol)), Instant::now());
        let (calls, incoming) = mpsc::unbounded_channel();
        let locks = LockDriver::new(protocol.clone(), replica.clone(), lineage.clone(), self.locks.clone());
        let task =
            Task::new(protocol.clone(), started, replica, file, locks, self.role == Role::Deterministic);
        numax_tasks::spawn(task.run(incoming, network.unwrap_or_else(Network::none)));
        Ok(Running { protocol, lineage, started, calls })
    }

    /// Ends the task. Calls that are running return an error.
    pub(crate) fn stop(&self) {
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
        let running =
            self.running.get_or_try_init(|| self.spawn(None)).await.map_err(|error| error.to_string())?;
        let (reply, outcome) = oneshot::channel();
        running.calls.send(call(reply)).map_err(|_| STOPPED)?;
        match outcome.await.map_err(|_| STOPPED)? {
            Outcome::Unavailable(why) => Err(why),
            outcome => Ok(outcome),
        }
    }

    /// Returns the batch that confirms the claim, or none if the key has another owner.
    pub(crate) async fn claim(
        &self,
        key: Key,
        owner: String,
        ttl_ms: Option<u64>,
    ) -> Result<Option<Dot>, String> {
        rows::check(&key, &owner, ttl_ms)?;
        let replica = self.datastore.open_for_module().await?.replica.clone();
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

    /// See [`Node::release_claim`](crate::Node::release_claim).
    pub(crate) async fn release(
        &self,
        key: Key,
        owner: &str,
        attempts_only: bool,
    ) -> Result<(bool, u64), String> {
        rows::check(&key, owner, None)?;
        let replica = self.datastore.open().await.map_err(|error| error.to_string())?.replica.clone();
        let read = key.clone();
        let entries = jobs::with_draft(&replica, move |_, draft| rows::read(draft, &read)).await?;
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
        let (released, batch) = jobs::with_draft(&replica, release).await?;
        jobs::commit_durably(&replica, batch).await?;
        Ok((released, evicted))
    }

    /// Waits until a majority of the voters has synced these batches, and this node has theirs.
    pub(crate) async fn sync(&self, batches: VersionVector) -> Result<(), String> {
        self.call(|reply| Call::Sync(batches, reply)).await.map(drop)
    }

    /// Whether this node reaches a majority of the voters. None without voters.
    pub(crate) fn reaches_majority(&self) -> Option<bool> {
        let running = self.running.get().filter(|_| self.role == Role::Configured)?;
        running.protocol.lock().claims().reaches_majority(task::millis_since(running.started))
    }

    pub(crate) fn status(&self) -> Status {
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

    pub(crate) fn results(&self) -> [u64; 3] {
        self.results.each_ref().map(|count| count.load(Ordering::Relaxed))
    }
}
