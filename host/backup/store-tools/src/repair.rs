//! Repairs a damaged datastore: `numax repair`.
//!
//! Opening a datastore rebuilds damaged rows from the checkpoint and the log by itself. This is for everything else:
//! it builds new rows from the best rows that there are and every readable record of the log. They replace the old
//! ones in one step, and the log restarts. Lost batches, and those that depend on them, come back from peers.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use bytes::Bytes;
use numax_crdt::{BatchHeader, Dot, NodeId, VersionVector};
use numax_replica::{
    Core, CoreConfig, Engine, Meta, OpenError,
    at_rest::{LOG, ROWS, Salvaged, StateView, log_start, now_ms, salvage},
    engine_of, lock,
};
use numax_store::{FsDisk, FsGenerations, Generations, KvRead, Table, WriteBatch, copy_rows};

use crate::{DatastoreError, apply::Applier, put::put_held, scratch::Scratch};

/// What was found and done.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// What is there, and what is damaged; one line each.
    pub found: Vec<String>,
    /// What was changed; nothing when all was well.
    pub done: Vec<String>,
    /// Batches of the log that could not be applied, because others before them are lost.
    pub left_out: usize,
}

/// The best rows that there are.
struct Base {
    rows: Arc<dyn KvRead>,
    view: StateView,
    /// They are the current ones, not a copy.
    is_current: bool,
}

impl Base {
    fn of(rows: Arc<dyn KvRead>, is_current: bool) -> Option<Self> {
        let view = StateView::new(rows.clone()).ok().filter(StateView::is_intact)?;
        Some(Self { rows, view, is_current })
    }

    /// The current ones if they match their checksum, else the checkpoint; if `CURRENT` is lost, the latest of all.
    /// `had` becomes the vector of damaged current rows, if it can be read.
    fn find(dir: &Path, engine: Engine, had: &mut VersionVector) -> Result<Option<Self>, DatastoreError> {
        let rows = match FsGenerations::open(&dir.join(ROWS), engine, None) {
            Err(numax_store::KvError::Corrupt { .. }) => {
                let saved = FsGenerations::saved_at(&dir.join(ROWS))?;
                let all = saved.into_iter().chain(FsGenerations::strays(&dir.join(ROWS), engine)?);
                let whole = all.filter_map(|rows| Self::of(rows, false));
                return Ok(whole.max_by_key(|base| base.view.position()));
            }
            Err(other) => return Err(other.into()),
            Ok(generations) => {
                if let Some(base) = Self::of(generations.current(), true) {
                    return Ok(Some(base));
                }
                if let Ok(view) = StateView::new(generations.current()) {
                    had.clone_from(view.vector());
                }
                generations.saved().unwrap_or_default()
            }
        };
        Ok(rows.and_then(|rows| Self::of(rows, false)))
    }
}

/// Verifies every record and row of the stopped datastore of `node` at `dir`, and repairs what is damaged. If data
/// may be lost that no peer has, it does so only with `accept_loss`. Reports to `progress`. Blocks, long.
///
/// # Errors
/// [`OpenError::WouldLose`]: something would be lost, and `accept_loss` was not said; nothing was changed. Else when the datastore
/// is in use, another node's or another program's, or the system refuses.
pub fn repair(
    dir: &Path,
    node: NodeId,
    accept_loss: bool,
    mut progress: impl FnMut(&str),
) -> Result<Report, DatastoreError> {
    let _lock = lock(dir)?;
    let disk = FsDisk::open(dir)?;
    let mut report = Report::default();
    match Meta::load(&disk) {
        Err(error @ OpenError::Meta { .. }) => {
            Meta::new(node).store(&disk)?;
            report.found.push(error.to_string());
            report.done.push("recreated meta.json".to_string());
        }
        other => drop(other?),
    }
    let engine = engine_of(dir)?.unwrap_or_default();
    progress("reading the rows");
    let mut had = VersionVector::new();
    let base = Base::find(dir, engine, &mut had)?;
    let position = base.as_ref().map_or(0, |base| base.view.position());
    let start = log_start(&disk, LOG)?;
    let has_gap = start.is_some_and(|start| start > position);
    let is_whole = base.as_ref().is_some_and(|base| base.is_current) && !has_gap;
    report.found.push(match &base {
        Some(_) if is_whole => format!("rows: intact, up to position {position} of the log"),
        Some(_) => format!("rows: damaged; their checkpoint includes the log up to position {position}"),
        None => "rows: damaged, and there is no checkpoint".to_string(),
    });
    progress("reading the log");
    let mut records = 0_u64;
    let log = salvage(&disk, LOG, |_, _| records += 1)?;
    report.found.push(format!("log: {records} records can be read"));
    for damage in &log.damaged {
        report.found.push(format!("{}: damaged at byte {}", damage.file, damage.offset));
    }
    let is_missing = start.is_none() && position > 0 || log.end < position;
    let is_log_over = base.as_ref().is_some_and(|base| base.view.is_handed_over());
    if is_whole && (is_log_over || log.damaged.is_empty() && !is_missing) {
        return Ok(report);
    }
    progress("rebuilding rows from the readable data");
    let scratch = Scratch::make(dir)
        .map_err(DatastoreError::io(format!("making a scratch directory in {}", dir.display())))?;
    let draft = scratch.path();
    let (locals, left_out, has) = make(draft, node, engine, base.as_ref(), &disk)?;
    report.left_out = left_out;
    if let Some(detail) =
        loss(&log, position, has_gap || left_out == 0 && !has.covers_vector(&had), is_missing, left_out)
        && !accept_loss
    {
        return Err(OpenError::WouldLose { detail }.into());
    }
    // Engines that are open have locks.
    drop(base);
    put_held::<DatastoreError>(
        dir,
        node,
        engine,
        |to| Ok(FsGenerations::take(&draft.join(ROWS), to)?),
        |rows| Ok(rows.commit(locals)?),
    )?;
    report.done.push("rebuilt the rows from the readable data, and started a new log".to_string());
    Ok(report)
}

/// Builds rows from others and every readable record of the log. Returns the node-local writes of these records, how
/// many batches had to be left out, and the vector of the new rows.
fn make(
    draft: &Path,
    node: NodeId,
    engine: Engine,
    base: Option<&Base>,
    log: &FsDisk,
) -> Result<(WriteBatch, usize, VersionVector), DatastoreError> {
    put_held::<DatastoreError>(
        draft,
        node,
        engine,
        |_| Ok(()),
        |to| base.map_or(Ok(()), |base| Ok(copy_rows(&*base.rows, to)?)),
    )?;
    let generations = Arc::new(FsGenerations::open(&draft.join(ROWS), engine, None)?);
    let mut core = Core::open(CoreConfig::new(node), Arc::new(FsDisk::open(draft)?), generations, now_ms())?;
    let position = base.map_or(0, |base| base.view.position());
    let mut applier = Applier::default();
    let mut applied = Ok(());
    let mut local = BTreeMap::<Bytes, Option<Bytes>>::new();
    let mut dots = Vec::<Dot>::new();
    salvage(log, LOG, |end, record| {
        if end > position {
            local.extend(record.local);
        }
        if let (Ok(()), Some(batch)) = (&applied, record.batch) {
            dots.extend(BatchHeader::peek(&batch).map(|header| header.dot()).ok());
            applied = applier.add(&mut core, batch);
        }
    })?;
    applied?;
    applier.finish(&mut core)?;
    dots.retain(|dot| !core.rows_vector().covers(*dot));
    dots.sort_unstable();
    dots.dedup();
    let mut locals = WriteBatch::new();
    for (key, value) in local {
        match value {
            Some(value) => locals.put(Table::Local, key, value),
            None => locals.delete(Table::Local, key),
        }
    }
    Ok((locals, dots.len(), core.rows_vector().clone()))
}

/// What would be lost, if anything.
fn loss(log: &Salvaged, position: u64, has_gap: bool, is_missing: bool, left_out: usize) -> Option<String> {
    Some(if is_missing {
        "the log ends before the position that the rows include: later writes are lost here, unless a peer has them"
            .to_string()
    } else if has_gap {
        "rows are damaged, and the log is too short to rebuild them: writes from before the log are lost here, \
         unless a peer or a snapshot has them"
            .to_string()
    } else if left_out > 0 {
        format!(
            "{left_out} batches of the log depend on unreadable batches: they are lost here, unless a peer has them"
        )
    } else {
        let damage = log.damaged.iter().find(|damage| damage.position >= position)?;
        let file = &damage.file;
        let offset = damage.offset;
        format!(
            "the log is damaged in {file} at byte {offset}: the writes there are lost here, unless a peer has them"
        )
    })
}
