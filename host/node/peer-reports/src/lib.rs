//! Asks linked peers for what only they know: their reports, their rows in a comparison, and whether they store the
//! writes of a node that retires.
//!
//! Replication does not depend on any of this. A node measures each linked peer's clock every ten minutes.
//! Nothing else is sent unless a link opens, somebody watches or retires a node, rows are known
//! to differ, an interrupted upload has left rows, or the disk is full.
//!
//! The node gives an [`Inspector`] plain handles ([`Sources`]). The cluster's task passes it the messages of peers, and sends those
//! that come out of [`Outgoing`]. The crate also holds what reports are made from: the node's [`Throughput`], and the
//! [`KnownNodes`] with their [`Names`].

#![forbid(unsafe_code)]

mod calls;
mod catch_up;
mod clocks;
mod findings;
mod former;
mod known_nodes;
mod members;
mod names;
mod pair;
mod peer_version;
mod pieces;
mod report;
mod retirement;
mod sessions;
mod snapshot;
mod throughput;
mod uploads;
mod wire_upload;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use numax_api_types::Build;
use numax_api_types::format::now_ms;
use numax_api_types::meters::ClusterMeters;
use numax_api_types::views::{Comparison, Convergence, ModuleVersion, NotCompared};
use numax_crdt::NodeId;
use numax_net::NetHandle;
use numax_replica::Replica;
use numax_runtime::{Bus, PeerView};
use numax_wire::Message;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::watch;

pub use calls::Outgoing;
use calls::{Calls, EXTRA_ROUND_TRIPS, Request};
use clocks::Clocks;
use findings::Findings;
pub use former::{Sighting, sightings};
pub use known_nodes::{KnownNodes, nodes_known_to};
pub use members::{advice_for_down, is_down};
pub use names::Names;
use pair::Outcome;
pub use report::Report;
use sessions::Sessions;
pub use throughput::{ModuleRates, Throughput, Totals};

/// A little under the second at which viewers poll.
const REPORT_INTERVAL: Duration = Duration::from_millis(900);
/// How long a report is awaited, how long it stays valid, and how long a viewer counts as present.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a new viewer waits for the first reports, beyond the longest round trip.
const FIRST_REPORTS: Duration = Duration::from_millis(500);
/// The longest round trip that a new viewer waits for. Its own request has 20 s.
const MAX_AWAITED_ROUND_TRIP: Duration = Duration::from_secs(8);
/// How long healing waits for the comparison that records what differed.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(20);
/// Open findings are checked again after a pause of this many times the last check, which uses about 2 % of a core.
const RECHECK_FACTOR: u32 = 50;
const MIN_RECHECK_PAUSE: Duration = Duration::from_secs(3);

/// The reply to a request of a later release. Released nodes send this text, so it must not change.
const UNKNOWN_REQUEST: &str = "its numax does not know this request";

/// The parts of a node that the inspector reads.
pub struct Sources {
    /// The node's configured name.
    pub name: String,
    /// Whether it runs until it is stopped, and not only for commands.
    pub is_server: bool,
    /// Whether it has no voter list.
    pub lacks_voters: bool,
    /// Its open datastore.
    pub replica: Replica,
    /// Its links.
    pub net: NetHandle,
    /// Its view of the members.
    pub bus: Bus,
    /// Its recent samples.
    pub throughput: Arc<Throughput>,
    /// The nodes that it has seen.
    pub known_nodes: Arc<KnownNodes>,
    /// The meters of its replication.
    pub meters: watch::Receiver<ClusterMeters>,
}

/// Returns the version of each module, by module name.
pub type ModuleVersions = Arc<dyn Fn() -> BTreeMap<String, ModuleVersion> + Send + Sync>;

/// Called with true before a retiring node refuses writes, so that it can make its last ones. Called with false if it was not retired.
pub type RetirementHook = Arc<dyn Fn(bool) -> BoxFuture<'static, ()> + Send + Sync>;

/// Sends this node's requests to its peers, and answers theirs.
pub struct Inspector {
    node: Sources,
    calls: Calls,
    comparing: watch::Sender<bool>,
    is_retiring: Arc<AtomicBool>,
    state: Mutex<State>,
    clocks: Mutex<Clocks>,
}

#[derive(Default)]
struct State {
    /// When reports were last requested by this node, and from it.
    polled: Option<Instant>,
    reported: Option<Instant>,
    reports: BTreeMap<NodeId, (Instant, Arc<Report>)>,
    /// Set later, because a node's modules are created after its cluster has started.
    module_versions: Option<ModuleVersions>,
    retirement_hook: Option<RetirementHook>,
    sessions: Sessions,
    /// See [`Report::history_start_ms`].
    history_start_ms: u64,
    findings: Findings,
    last: Option<Comparison>,
    /// The members that the last comparison left out. They are kept apart from it, so that a retired one can be dropped.
    not_compared: BTreeMap<NodeId, NotCompared>,
    is_rechecking: bool,
    next_recheck: Option<Instant>,
    /// The peers whose numax did not know [`Request::ReadsPieces`] on their last link.
    without_pieces: BTreeSet<NodeId>,
    /// The peers whose reply to that request is still missing.
    asked_about_pieces: BTreeSet<NodeId>,
}

fn is_within(time: Option<Instant>, limit: Duration) -> bool {
    time.is_some_and(|time| time.elapsed() < limit)
}

/// For viewers.
impl Inspector {
    /// The recent reports of peers. Requests new ones if they are due.
    pub async fn reports(self: &Arc<Self>) -> BTreeMap<NodeId, Arc<Report>> {
        self.request_reports(REPORT_TIMEOUT / 2).await;
        self.state.lock().reports.iter().map(|(peer, (_, report))| (*peer, report.clone())).collect()
    }

    /// Waits briefly for current reports. For a caller that asks only once.
    pub async fn refresh_reports(self: &Arc<Self>) {
        self.request_reports(REPORT_INTERVAL).await;
    }

    /// Requests reports if they are due. Waits for them only if the previous request is older than `max_age`.
    async fn request_reports(self: &Arc<Self>, max_age: Duration) {
        let (is_due, is_first) = {
            let polled = &mut self.state.lock().polled;
            let is_due = !is_within(*polled, REPORT_INTERVAL);
            let is_first = !is_within(*polled, max_age);
            if is_due {
                *polled = Some(Instant::now());
            }
            (is_due, is_first)
        };
        if is_due {
            let this = self.clone();
            let poll = numax_tasks::spawn_with_result(async move {
                join_all(this.linked().into_iter().map(|peer| this.poll(peer))).await
            });
            if is_first {
                let longest = self.linked().into_iter().map(|peer| self.calls.round_trip(peer)).max();
                let limit = FIRST_REPORTS + longest.unwrap_or_default().min(MAX_AWAITED_ROUND_TRIP);
                // Peers that are slower show as unknown until the next call.
                let _ = tokio::time::timeout(limit, poll).await;
                // Otherwise the viewer would count as new again after a long wait.
                self.state.lock().polled = Some(Instant::now());
            }
        }
    }

    /// Sets the source of the module versions in reports.
    pub fn set_module_versions(&self, versions: ModuleVersions) {
        self.state.lock().module_versions = Some(versions);
    }

    /// The report that this node gives its peers.
    pub fn own_report(&self) -> Report {
        let linked = self.linked();
        let meters = self.node.meters.borrow().peers.clone();
        let links = self.node.bus.peers().into_iter().filter(|peer| linked.contains(&peer.id));
        let findings = self.state.lock().findings.merged(Vec::new());
        let module_versions = self.state.lock().module_versions.clone();
        let report = Report {
            links: links
                .map(|peer| (peer.id.to_string(), peer.rtt.map(|rtt| rtt.as_micros() as u64)))
                .collect(),
            lags: meters
                .into_iter()
                .filter_map(|(id, peer)| Some((id, (peer.lag?.as_millis() as u64, peer.lacks?))))
                .collect(),
            findings,
            lacks_voters: self.node.lacks_voters,
            history_start_ms: Some(self.state.lock().history_start_ms),
            ..Report::local(Some(&self.node.replica), &self.node.throughput)
        };
        match module_versions {
            Some(versions) => report.with_modules(versions()),
            None => report,
        }
    }

    /// The last comparison, with the findings of this node and its peers.
    pub async fn convergence(self: &Arc<Self>) -> Convergence {
        let of_peers = self.reports().await.values().flat_map(|report| report.findings.clone()).collect();
        let comparing = *self.comparing.borrow();
        let mut state = self.state.lock();
        state.not_compared.retain(|member, _| !self.is_retired(*member));
        let not_compared = state.not_compared.values().cloned().collect();
        let last = state.last.clone().map(|last| Comparison { not_compared, ..last });
        Convergence { comparing, last, findings: state.findings.merged(of_peers) }
    }

    /// Counts only this node's own findings, so it asks no peer.
    pub fn differing_values(&self) -> u64 {
        Convergence { findings: self.state.lock().findings.merged(Vec::new()), ..Convergence::default() }
            .differing_values()
    }

    /// Starts a comparison with all peers unless one is running, and waits for its end.
    pub async fn compare(self: &Arc<Self>) {
        let mut ended = self.comparing.subscribe();
        let mut is_running = false;
        // Only the end of a comparison notifies.
        self.comparing.send_if_modified(|comparing| {
            is_running = std::mem::replace(comparing, true);
            false
        });
        if !is_running {
            let this = self.clone();
            numax_tasks::spawn(async move {
                this.compare_with_all().await;
                this.comparing.send_replace(false);
            });
        }
        // `self` keeps the sender alive.
        let _ = ended.changed().await;
    }

    /// Compares with every member, and stores the result.
    async fn compare_with_all(&self) {
        let began = Instant::now();
        let names = self.names().with_former(Some(&self.node.known_nodes));
        let poll = |member: PeerView| async move {
            let polled = match is_down(&member) {
                true => Err(format!("it is down; {}", advice_for_down(member.id))),
                false => self.poll(member.id).await,
            };
            (member.id, polled)
        };
        let polls = join_all(self.members().into_iter().map(poll)).await;
        let mut total = Comparison::default();
        let mut outcomes = Vec::new();
        let mut not_compared = BTreeMap::new();
        for (peer, polled) in polls {
            let outcome = match polled {
                Ok(()) => self.compare_with(peer).await,
                Err(reason) => Err(reason),
            };
            match outcome {
                Ok(outcome) => outcomes.push((peer, outcome)),
                Err(reason) => {
                    not_compared.insert(peer, NotCompared { name: names.of(peer), reason });
                }
            }
        }
        for (peer, outcome) in outcomes {
            self.state.lock().findings.add_witness(peer, &names.of(peer), &outcome);
            total.rows = total.rows.max(outcome.rows);
            total.skipped_rows = total.skipped_rows.max(outcome.skipped.len() as u64);
            total.truncated |= outcome.is_truncated();
            total.compared.push(names.of(peer));
        }
        total.compared.sort();
        let mut state = self.state.lock();
        state.last =
            Some(Comparison { ended_ms: now_ms(), took_ms: began.elapsed().as_millis() as u64, ..total });
        state.not_compared = not_compared;
    }

    async fn compare_with(&self, peer: NodeId) -> Result<Outcome, String> {
        let outcome = pair::compare(&self.calls, &self.node.replica, &self.names(), peer).await?;
        self.state.lock().findings.record(peer, &outcome);
        Ok(outcome)
    }

    /// Fetches a report. It also shows quickly whether the peer understands these requests at all.
    async fn poll(&self, peer: NodeId) -> Result<(), String> {
        let report = self.fetch_report(peer, REPORT_TIMEOUT).await?;
        self.state.lock().reports.insert(peer, (Instant::now(), Arc::new(report)));
        Ok(())
    }

    /// Requests a report, and records the offset of the peer's clock.
    async fn fetch_report(&self, peer: NodeId, timeout: Duration) -> Result<Report, String> {
        let began = Instant::now();
        let mut report: Report = self.calls.call(peer, Request::Report, timeout).await?;
        // A reply that was delayed in one direction would make the clock seem wrong.
        if began.elapsed() <= REPORT_TIMEOUT + self.calls.round_trip(peer) {
            report.measure_clock(now_ms(), began.elapsed());
            self.clocks.lock().record(peer, report.clock_offset_ms);
        }
        Ok(report)
    }

    fn linked(&self) -> BTreeSet<NodeId> {
        self.node.net.links().iter().map(|link| link.peer).collect()
    }

    fn names(&self) -> Names {
        Names::new(self.node.replica.node(), &self.node.name, &self.node.bus)
    }
}

/// For the cluster's task.
impl Inspector {
    /// Returns the inspector, and the messages that it wants sent.
    pub fn new(node: Sources) -> (Arc<Self>, Outgoing) {
        let (calls, outgoing) = Calls::new(node.bus.clone());
        let comparing = watch::Sender::new(false);
        let is_retiring = retirement::write_barrier(&node.replica);
        let inspector =
            Self { node, calls, comparing, is_retiring, state: Mutex::default(), clocks: Mutex::default() };
        (Arc::new(inspector), outgoing)
    }

    /// The nodes that this node has seen.
    pub fn known_nodes(&self) -> &Arc<KnownNodes> {
        &self.node.known_nodes
    }

    /// Whether somebody watches this node or a linked one.
    pub fn is_watched(&self) -> bool {
        let state = self.state.lock();
        is_within(state.polled.max(state.reported), REPORT_TIMEOUT)
    }

    /// Handles a request or a reply of a peer.
    pub fn received(self: &Arc<Self>, peer: NodeId, message: Message) {
        match message {
            Message::Inspected { id, body } => self.calls.complete(peer, id, body),
            Message::Inspect { id, body } => {
                let this = self.clone();
                numax_tasks::spawn(
                    async move { this.calls.reply(peer, id, this.serve(peer, body).await).await },
                );
            }
            _ => {}
        }
    }

    async fn serve(&self, peer: NodeId, body: Bytes) -> Result<Value, String> {
        match serde_json::from_slice(&body).map_err(|_| UNKNOWN_REQUEST)? {
            Request::Report => {
                self.state.lock().reported = Some(Instant::now());
                Ok(json!(self.own_report()))
            }
            Request::Version => Ok(json!(Build::current().version)),
            Request::Compare(number, step) => {
                let session = self.state.lock().sessions.open(peer, number)?;
                session.run(&self.node.replica, step).await
            }
            Request::Close(number) => {
                self.state.lock().sessions.close(|owner, other| (owner, other) == (peer, number));
                Ok(Value::Null)
            }
            Request::Retire(request) => Ok(json!(self.hand_over_and_retire(request).await.map(drop))),
            Request::RemovedUploads(uploads) => Ok(json!(self.removed_here(&uploads).await?)),
            Request::Heads => Ok(json!(self.own_heads().await?)),
            Request::Named(text) => Ok(json!(self.named(&text))),
            Request::Recorded(ids) => Ok(json!(self.recorded(&ids))),
            Request::IsServer => {
                self.node.known_nodes.note_server(peer);
                Ok(Value::Null)
            }
            Request::Servers => Ok(json!(self.servers())),
            Request::ReadsPieces => Ok(Value::Null),
            Request::Stores(batches) => self.stores(&batches).await.map(Value::Bool),
        }
    }

    /// Ends everything that needs a link with one of the selected peers.
    pub fn disconnected(&self, selected: impl Fn(NodeId) -> bool) {
        self.calls.fail(&selected);
        let mut state = self.state.lock();
        state.sessions.close(|peer, _| selected(peer));
        state.reports.retain(|peer, _| !selected(*peer));
    }

    /// Drops the findings about a node that is no longer a member.
    pub fn forget_member(&self, peer: NodeId) {
        self.state.lock().findings.forget(peer);
    }

    /// Records which rows differ on a peer. Healing destroys that evidence, so it waits for this.
    pub async fn explain(self: Arc<Self>, peer: NodeId) {
        // A slow comparison continues on its snapshots.
        let _ = tokio::time::timeout(
            EXPLAIN_TIMEOUT,
            numax_tasks::spawn_with_result(async move { self.check(peer).await }),
        )
        .await;
    }

    async fn check(&self, peer: NodeId) {
        let compared = async {
            self.poll(peer).await?;
            self.compare_with(peer).await
        };
        if let Err(reason) = compared.await {
            tracing::debug!(peer = %peer.short(), reason, "rows were not compared");
        }
    }

    /// Called about once a second. Measures clocks, expires old state, and checks whether open findings have healed.
    pub fn tick(self: &Arc<Self>) {
        self.measure_due_clocks();
        let mut state = self.state.lock();
        state.sessions.close(|_, _| false);
        state.reports.retain(|peer, (received, _)| {
            let age = received.elapsed();
            age < REPORT_TIMEOUT || age < REPORT_TIMEOUT + self.calls.round_trip(*peer) * EXTRA_ROUND_TRIPS
        });
        let peers = state.findings.differing_peers();
        let began = Instant::now();
        if peers.is_empty() || state.is_rechecking || state.next_recheck.is_some_and(|next| began < next) {
            return;
        }
        state.is_rechecking = true;
        let this = self.clone();
        numax_tasks::spawn(async move {
            for peer in peers {
                this.check(peer).await;
            }
            let pause = (began.elapsed() * RECHECK_FACTOR).clamp(MIN_RECHECK_PAUSE, sessions::STEP_TIMEOUT);
            let mut state = this.state.lock();
            (state.is_rechecking, state.next_recheck) = (false, Some(Instant::now() + pause));
        });
    }

    /// Ends the pause before the next check, because rows may just have healed.
    pub fn recheck_soon(&self) {
        self.state.lock().next_recheck = None;
    }
}
