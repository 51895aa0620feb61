//! Schema 0 to 1.
//!
//! The old rows are loaded into a working copy (`work`), from an engine's files (`engine`) or a backup (`backup`). The
//! rest of the log is applied there (`log`, `replay`). `convert` and `lists` translate the result, and `output` writes
//! and verifies it.
//!
//! Every write keeps the id of its batch, and the datastore keeps its version vector. Nodes can therefore migrate
//! separately: a state transfer later merges their data like that of any two replicas.

mod backup;
mod codec;
mod convert;
mod datastore;
mod engine;
mod lists;
mod log;
mod manifest;
mod output;
mod replay;
mod work;

use std::path::Path;

pub(crate) use backup::manifest_of;
pub(crate) use datastore::{Meta, engine_of};

use crate::{error::Result, job::Job};

/// The [`Step`](crate::Step). `source` is a datastore, a snapshot's folder or an exported file.
pub(crate) fn migrate(source: &Path, target: &Path, job: &Job<'_>) -> Result<u64> {
    job.phase("reading the old rows")?;
    let mut work = work::Work::create(&job.scratch.join("work"))?;
    if source.join(datastore::META).exists() {
        datastore::load(source, &mut work, job)?;
    } else {
        backup::load(source, &mut work, job)?;
    }
    job.phase("indexing")?;
    convert::index(&mut work, job)?;
    job.phase("writing the new rows")?;
    output::write(&work, target, job)?;
    job.phase("verifying the new rows")?;
    output::verify(&work, target, job)
}
