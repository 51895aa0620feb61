//! Rebuilds damaged rows from the checkpoint and the log, when a datastore is opened.

use std::sync::Arc;

use numax_crdt::VersionVector;
use numax_store::{Disk, Generations, KvError, KvRead};

use super::Core;
use crate::{
    config::CoreConfig,
    error::OpenError,
    log,
    rows::notes::{Known, Notes},
};

impl Core {
    /// As [`open`](Self::open), but rows that cannot be read, or of which the last process found some lost, are rebuilt if
    /// the log has what they held. Otherwise they stay: they may be all that there is.
    ///
    /// # Errors
    /// As there.
    pub fn recover(
        config: &CoreConfig,
        disk: &Arc<dyn Disk>,
        generations: &Arc<dyn Generations>,
        now_ms: u64,
    ) -> Result<Self, OpenError> {
        let open = || Self::open(config.clone(), disk.clone(), generations.clone(), now_ms);
        let opened = open();
        let reason = match &opened {
            Err(error @ (OpenError::RowsLost { .. } | OpenError::Store(KvError::Corrupt { .. }))) => {
                error.to_string()
            }
            Ok(core) if core.is_distrusted() => "they do not match their checksum".to_string(),
            _ => return opened,
        };
        if !log_leads_on(
            &**disk,
            generations.saved().unwrap_or_default().as_deref(),
            &[generations.current()],
        ) {
            return opened.map_err(OpenError::without_log);
        }
        drop(opened);
        tracing::warn!(reason, "the rows are rebuilt from the log");
        generations.start_over()?;
        open()
    }
}

/// Whether the log continues from a checkpoint, or from the beginning where there is none: then rows can be rebuilt.
/// `rows` are the others that there are, as far as they can be read.
pub(crate) fn log_leads_on(disk: &dyn Disk, copy: Option<&dyn KvRead>, rows: &[Arc<dyn KvRead>]) -> bool {
    let mut unlogged = VersionVector::new();
    for known in rows.iter().filter_map(|rows| Known::load(&**rows).ok()) {
        unlogged.merge(&known.unlogged);
    }
    let known = |copy| Ok::<_, KvError>((Notes::load(copy)?.position, Known::load(copy)?.vector));
    let Ok((position, vector)) = copy.map_or(Ok(Default::default()), known) else { return false };
    let start = log::start(disk, log::DIR).ok().flatten();
    start.is_some_and(|start| start <= position)
        && vector.covers_vector(&unlogged)
        && log::salvage(disk, log::DIR, |_, _| ())
            .is_ok_and(|log| log.damaged.iter().all(|damage| damage.position < position))
}
