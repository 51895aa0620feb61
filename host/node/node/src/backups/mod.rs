//! Snapshots and the log archive of a running node, and what commands do to a stopped datastore.

pub(crate) mod after_restore;
pub(crate) mod archiver;
pub(crate) mod configured;
pub(crate) mod facts;
pub(crate) mod offline;
pub(crate) mod snapshots;
