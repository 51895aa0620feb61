//! What a running node says of itself. Whatever is shown of one, by whomever, comes from [`RuntimeIntrospection`]: the
//! node answers it, and nobody who asks knows what a node is made of.

#![forbid(unsafe_code)]

mod archive;
mod build_info;
mod checks;
mod claims;
mod command_input;
mod control;
mod facts;
pub mod format;
mod grid;
mod history;
mod import;
mod jobs;
mod locks;
mod logs;
pub mod meters;
mod metrics;
mod policy_checks;
pub mod problem;
mod release_facts;
mod releases;
mod retire;
mod sql;
mod telemetry;
pub mod text;
mod undo;
mod upload;
mod values;
pub mod views;

pub use archive::{HistoryFacts, HistoryGap};
pub use build_info::Build;
pub use checks::{Check, Traffic};
pub use claims::{ClaimFacts, ClaimPage, ClaimQuery, ReleaseQuery, Released, VoterFacts};
pub use command_input::CommandInput;
pub use control::{Command, RuntimeControl};
pub use facts::{
    ListedSnapshot, MemberFacts, ModuleFacts, NodeFacts, NodeState, QuotaFacts, SettingFacts, SnapshotFacts,
    Trouble,
};
pub use history::{HistoryQuery, KeyChange, KeyHistory};
pub use import::{ImportOptions, ImportWarning, Imported, LineOutcome, LinePreview};
pub use jobs::{
    AttemptCounts, JobAction, JobDetail, JobFacts, JobPage, JobQuery, JobSelection, JobState, JobsChanged,
    QueueFacts, QueueList, QueueState,
};
pub use locks::{LockFacts, LockKind, LockList, LockQuery, LockState, LockTakeover};
pub use logs::{Level, LogRecord};
pub use metrics::prometheus;
pub use policy_checks::{CheckOutcome, CheckResult, CheckResults, ChecksQuery};
pub use problem::Problem;
pub use release_facts::{
    ModuleReleases, Publication, ReleaseFacts, ReleaseList, ReleaseProgress, ReleaseRef,
};
pub use releases::ReleaseControl;
pub use retire::{AuthorityKind, FoundNode, KnownNode, RetireOutcome, RetireRequest, RetiredNode};
pub use sql::{RebuildFacts, SqlQuery, SqlResult, TablesFacts};
pub use telemetry::TelemetryReport;
pub use undo::{UndoEntry, UndoEvent, UndoOutcome, UndoRequest, UndoSummary};
pub use upload::{Activation, Upload, UploadMode, Uploaded};
pub use values::{KeyFacts, KeyPage, KeyQuery, KeyWrite, ValueFacts, ValueQuery};

/// What is asked of a running node. All but values is answered from memory, so it may be asked often.
#[async_trait::async_trait]
pub trait RuntimeIntrospection: Send + Sync + 'static {
    /// The node itself.
    fn node(&self) -> NodeFacts;

    /// Like [`node`](Self::node), but also with the problems that comparing nodes reveals. It waits up to half a second for
    /// the peers' reports.
    async fn diagnose(&self) -> NodeFacts;

    /// The other members of the cluster, including those that are down, without their builds.
    fn members(&self) -> Vec<MemberFacts>;

    /// Like [`members`](Self::members), but with the builds that they report. Asks them as [`cluster`](Self::cluster) does.
    async fn members_with_builds(&self) -> Vec<MemberFacts> {
        let nodes = self.cluster().await.nodes;
        let mut members = self.members();
        for member in &mut members {
            if let Some(node) = nodes.iter().find(|node| node.id == member.id) {
                member.version.clone_from(&node.version);
                member.commit.clone_from(&node.commit);
                member.commit_date.clone_from(&node.commit_date);
            }
        }
        members
    }

    /// Everything that runs on it, what is in trouble first.
    fn modules(&self) -> Vec<ModuleFacts>;

    /// Counters and histograms.
    fn meters(&self) -> meters::Meters;

    /// The report that the node sends if telemetry is enabled.
    fn telemetry(&self) -> TelemetryReport;

    /// The settings in force. None of them is a secret.
    fn settings(&self) -> Vec<SettingFacts>;

    /// The peer addresses that were added through [`RuntimeControl::add_peer`].
    fn added_peers(&self) -> Vec<String>;

    /// The buffered log records with a sequence number above `after`, oldest first.
    fn logs(&self, after: u64) -> Vec<LogRecord>;

    /// The snapshots in the node's folder or bucket, oldest first. `verify` also reads all their files.
    async fn snapshots(&self, verify: bool) -> Result<Vec<ListedSnapshot>, Problem>;

    /// A page of keys that have a value.
    async fn keys(&self, query: KeyQuery) -> Result<KeyPage, Problem>;

    /// What stands under a key.
    async fn values(&self, key: String, query: ValueQuery) -> Result<ValueFacts, Problem>;

    /// The latest changes of a key. It reads the log. Dropping the future ends the search.
    async fn key_history(&self, query: HistoryQuery) -> Result<KeyHistory, Problem>;

    /// Runs a read-only query on a module's tables. Dropping the future ends the query.
    async fn sql(&self, module: String, query: SqlQuery) -> Result<SqlResult, Problem>;

    /// Runs the checks of a module's policy, one after another. Dropping the future ends them.
    async fn checks(&self, module: String, query: ChecksQuery) -> Result<CheckResults, Problem>;

    /// A page of claims and unmarked attempts.
    async fn claims(&self, query: ClaimQuery) -> Result<ClaimPage, Problem>;

    /// The holds on cluster locks.
    async fn locks(&self) -> Result<LockList, Problem>;

    /// The job queues, with the numbers of all nodes' jobs.
    fn queues(&self) -> QueueList;

    /// Like [`queues`](Self::queues), but waits up to 3 s until the numbers include every write so far.
    async fn current_queues(&self) -> QueueList;

    /// A page of one queue's jobs.
    async fn jobs(&self, module: String, queue: String, query: JobQuery) -> Result<JobPage, Problem>;

    /// One job with its payload.
    async fn job(&self, module: String, queue: String, id: String) -> Result<JobDetail, Problem>;

    /// The state of the node and its cluster in one line, and the problems.
    async fn overview(&self) -> views::Overview;

    /// All nodes with their links, version vectors and lag. Calls make the node ask its peers, at most once a second.
    /// The first call after a pause waits up to half a second for them.
    async fn cluster(&self) -> views::ClusterFacts;

    /// The latest findings. Asks the peers as [`cluster`](Self::cluster) does.
    async fn convergence(&self) -> views::Convergence;

    /// Compares all rows with each linked peer, or joins the comparison that is running. It changes no data, and it
    /// continues if the future is dropped.
    async fn compare(&self) -> views::Convergence;

    /// A page of values with their last change. It may be a second old, so that reading does not slow writers.
    async fn summaries(&self, query: views::SummaryQuery) -> Result<views::SummaryPage, Problem>;

    /// One of those values with its first rows.
    async fn value_detail(&self, family: String, key: String) -> Result<views::ValueDetail, Problem>;

    /// The latest operations. The node records for a filter from the first call until ten seconds after the last.
    fn operations(&self, query: &views::OperationQuery) -> Result<views::OperationPage, Problem>;

    /// The last `limit` samples of the past hour, oldest first.
    fn throughput(&self, limit: usize) -> Vec<views::Sample>;
}
