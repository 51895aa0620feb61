//! Identifies the program's build.
//!
//! The program sets its commit at start-up. If this crate read it at compile time, each commit would recompile most crates.

use std::sync::OnceLock;

static CURRENT: OnceLock<Build> = OnceLock::new();

/// A version of numax and the commit that it was built from.
#[derive(Debug, Clone, Copy)]
pub struct Build {
    /// Such as `0.2.1`.
    pub version: &'static str,
    /// The first 8 digits of the commit, or `unknown`.
    pub commit: &'static str,
    /// The date of the commit, as `YYYY-MM-DD`.
    pub commit_date: Option<&'static str>,
}

impl Build {
    const UNKNOWN: Self = Self { version: env!("CARGO_PKG_VERSION"), commit: "unknown", commit_date: None };

    /// Records the commit of this process. Only the first call has an effect.
    pub fn set_commit(commit: &'static str, commit_date: Option<&'static str>) {
        CURRENT.get_or_init(|| Self { commit, commit_date, ..Self::UNKNOWN });
    }

    /// The build of this process.
    pub fn current() -> Self {
        CURRENT.get().copied().unwrap_or(Self::UNKNOWN)
    }
}

/// Such as `0.2.1 (2f149aeb 2027-01-04)`. Nodes before 0.2.1 report no commit.
pub(crate) fn describe(version: &str, commit: Option<&str>, date: Option<&str>) -> String {
    crate::format::printable(&match (commit, date) {
        (Some(commit), Some(date)) => format!("{version} ({commit} {date})"),
        (Some(commit), None) => format!("{version} ({commit})"),
        (None, _) => version.to_owned(),
    })
}
