//! Writes the datastore of schema 1, and reads it back.

use std::{path::Path, sync::Arc};

use numax_crdt::{ApplyError, Kind, Rows, VersionVector, family::text, row};
use numax_replica::{
    Core, CoreConfig, OpenError,
    at_rest::{ROWS, Seeder, StateView, now_ms},
};
use numax_store::{FsDisk, FsGenerations, Generations, Table};

use super::{
    convert::{Item, each_item, migration_dot},
    work::Work,
};
use crate::{
    error::{Result, UpgradeError},
    job::Job,
};

/// A node without data keeps its empty vector, so that it still waits for its peers at startup.
fn new_vector(work: &Work) -> VersionVector {
    let mut vector = work.vector.clone();
    if !vector.is_empty() {
        vector.advance(migration_dot(work));
    }
    vector
}

pub(super) fn write(work: &Work, target: &Path, job: &Job<'_>) -> Result<()> {
    let generations = Arc::new(FsGenerations::open(&target.join(ROWS), job.engine, None)?);
    let mut seeder = Seeder::new(generations.current(), &new_vector(work), work.clock)?;
    let migration = migration_dot(work);
    each_item(work, job, &mut |item| {
        Ok(match item {
            Item::Row { kind, key, sub, writes } => seeder.row(kind, key, &sub, writes),
            Item::Document { key, state } => seeder.document(key, state, migration),
            Item::Local { key, value } => seeder.local(&key, value),
        }?)
    })?;
    seeder.finish()?;
    // Opening it creates the log and `meta.json`.
    let disk = Arc::new(FsDisk::open(target)?);
    let mut core = Core::open(CoreConfig::new(job.node), disk, generations, now_ms())?;
    Ok(core.close().map_err(|detail| OpenError::Io { what: "closing the new datastore".into(), detail })?)
}

/// Reopens the new rows and compares each with the old data. Returns how many there are.
pub(super) fn verify(work: &Work, target: &Path, job: &Job<'_>) -> Result<u64> {
    let generations = FsGenerations::open(&target.join(ROWS), job.engine, None)?;
    let view = StateView::new(generations.current().view()?)?;
    if *view.vector() != new_vector(work) || !view.is_intact() {
        return Err(UpgradeError::Mismatch("the new rows do not match their checksum".into()));
    }
    let mut count = 0;
    each_item(work, job, &mut |item| {
        let (is_equal, key) = match &item {
            Item::Row { kind, key, sub, writes } => {
                let rows = view.value(*kind, key);
                let stored = rows.get(sub).map_err(ApplyError::from)?.unwrap_or_default();
                let found = row::writes(*kind, &rows, &stored)?;
                (found.len() == writes.len() && writes.iter().all(|write| found.contains(write)), key.bytes())
            }
            Item::Document { key, state } => {
                (text::read(&view.value(Kind::Doc, key))?.0 == *state, key.bytes())
            }
            Item::Local { key, value } => (view.rows().get(Table::Local, key)?.as_ref() == Some(value), key),
        };
        if !is_equal {
            return Err(UpgradeError::Mismatch(format!("the value {} differs", key.escape_ascii())));
        }
        count += 1;
        Ok(())
    })?;
    Ok(count)
}
