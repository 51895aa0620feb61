//! How far back a node can read its data.

use std::fmt::{self, Display, Formatter};

use serde::Serialize;
use utoipa::ToSchema;

use crate::format::{ago, counted, span};

/// How far back a node can read its data. Times are Unix milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct HistoryFacts {
    /// The earliest time that can be read. Null if there is none, or it is not known yet.
    pub earliest_ms: Option<u64>,
    /// The `history` setting in milliseconds. Null if the node has no log archive.
    pub period_ms: Option<u64>,
    /// The time up to which the log is archived. Null if nothing is.
    pub archived_ms: Option<u64>,
    /// The times that the archive lacks, oldest first.
    pub gaps: Vec<HistoryGap>,
    /// How many copies, snapshots and prunings of the archive have failed since the node started.
    pub failures: u64,
}

/// A time that the log archive lacks, because of a state transfer, a restore or a long outage of its location.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
pub struct HistoryGap {
    /// The last time before it that is archived, in Unix milliseconds.
    pub from_ms: u64,
    /// The first time after it that is archived. Null while the gap is growing.
    pub to_ms: Option<u64>,
}

impl Display for HistoryFacts {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.earliest_ms {
            Some(earliest) => write!(f, "back to {} ago", ago(earliest))?,
            None => f.write_str("none yet")?,
        }
        let Some(period) = self.period_ms else { return f.write_str("; no log archive") };
        write!(f, "; the archive keeps {}", span(period))?;
        if let Some(archived) = self.archived_ms {
            write!(f, ", last copy {} ago", ago(archived))?;
        }
        let Some(last) = self.gaps.last() else { return Ok(()) };
        let end = last.to_ms.map_or_else(|| "now".to_owned(), |to| format!("{} ago", ago(to)));
        write!(
            f,
            "; {}, the last from {} ago to {end}",
            counted(self.gaps.len() as u64, "gap", "gaps"),
            ago(last.from_ms)
        )
    }
}
