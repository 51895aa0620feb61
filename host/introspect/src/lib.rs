//! What a running node says of itself. Whatever is shown of one, by whomever, comes from [`RuntimeIntrospection`]: the
//! node answers it, and nobody who asks knows what a node is made of.

#![forbid(unsafe_code)]

mod control;
mod facts;
mod logs;
pub mod meters;
mod metrics;
mod problem;
mod telemetry;
pub mod text;
mod upload;
mod values;

pub use control::{Command, RuntimeControl};
pub use facts::{
    ListedSnapshot, MemberFacts, ModuleFacts, NodeFacts, NodeState, QuotaFacts, SettingFacts, SnapshotFacts,
    Trouble,
};
pub use logs::{Level, LogRecord};
pub use metrics::prometheus;
pub use problem::Problem;
pub use telemetry::TelemetryReport;
pub use upload::{Activation, Upload, UploadMode, Uploaded};
pub use values::{KeyFacts, KeyPage, KeyQuery, KeyWrite, ValueFacts, ValueQuery};

/// What is asked of a running node. All but values is answered from memory, so it may be asked often.
#[async_trait::async_trait]
pub trait RuntimeIntrospection: Send + Sync + 'static {
    /// The node itself.
    fn node(&self) -> NodeFacts;

    /// The other members of the cluster that it knows.
    fn members(&self) -> Vec<MemberFacts>;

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
}
