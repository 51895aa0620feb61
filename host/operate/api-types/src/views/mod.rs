//! The facts behind the views of the dashboard and of `numax top`, with the wording that both share with the command line.
//!
//! Fields that end in `_ms` and name a moment are Unix milliseconds. A node's `name` is its configured name, or else the
//! first eight digits of its id.

mod cluster;
mod convergence;
mod differences;
mod modules;
mod operations;
mod overview;
mod safeguards;
mod throughput;
mod values;
mod versions;

pub use cluster::{ClusterFacts, ClusterNode, KnownMember, LinkFacts, TransferProgress};
pub use convergence::{Cause, Comparison, Convergence, Finding, NotCompared, Side};
pub use differences::{MAX_CLOCK_SKEW_MS, skew};
pub use operations::{Operation, OperationPage, OperationQuery};
pub use overview::{Overview, Severity};
pub use throughput::{Percentiles, SAMPLE_SECONDS, Sample};
pub use values::{RowSummary, SummaryPage, SummaryQuery, ValueDetail, ValueSummary};
pub use versions::{ModuleVersion, PendingRelease, VersionRow};

/// The names of the replicated families.
pub const FAMILIES: [&str; 10] =
    ["counters", "pn-counters", "registers", "maps", "sets", "lists", "docs", "expiring", "claims", "blobs"];
