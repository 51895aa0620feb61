//! Opening a datastore: the engine's rows, then the log after them.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use numax_crdt::Dot;
use numax_store::{Disk, Generations};

use super::{
    Core, flush::Flushed, give::Giving, low::LowSpace, pending::Pending, recent::Recent, replay::Replay,
    tidy::Saved,
};
use crate::{
    config::CoreConfig,
    error::OpenError,
    log,
    meta::Meta,
    planted::{self, Planted},
    rows::notes,
};

impl Core {
    /// Opens a datastore, or makes it: `disk` for the log and `meta.json`, `generations` for rows. `now_ms` is Unix time in
    /// milliseconds.
    ///
    /// Everything that was synced is there. The process writes under a new origin, so it does not matter whether the
    /// datastore was cloned or restored.
    ///
    /// # Errors
    /// When the datastore is damaged, of another node or another program's schema, or cannot be read.
    pub fn open(
        config: CoreConfig,
        disk: Arc<dyn Disk>,
        generations: Arc<dyn Generations>,
        now_ms: u64,
    ) -> Result<Self, OpenError> {
        let disk = planted::disk(disk, |bug| config.has_bug(bug));
        let meta = Meta::new(config.node);
        let found = Meta::of(&*disk, config.node)?;
        let next = generations.next().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the rows of an unfinished state transfer; restarting it");
            None
        });
        let begun = next.is_some();
        let mut replay = Replay::begin(generations.current(), next, &config, now_ms)?;
        notes::check_owner(&replay.notes, config.node)?;
        replay.writes = true;
        let start = log::start(&*disk, log::DIR)?.unwrap_or(0);
        // An abandoned one that was not removed: the log was trimmed without it.
        replay.incoming.take_if(|(_, position)| *position < start);
        let (from, synced) = replay.positions();
        // Rows of a snapshot: they have a position and no owner. New rows that a power cut has emptied have neither.
        if replay.notes.node.is_none() && replay.notes.position > 0 {
            log::begin_at(&disk, replay.notes.position, &replay.now.vector)?;
        }
        let mut log =
            log::open(disk.clone(), config.segment_bytes, from, synced, found.is_none(), |end, record| {
                replay.record(end, record)
            })?;
        // Written after the log, so that where this file exists there was a log, or restored rows that start one.
        if found.as_ref() != Some(&meta) {
            meta.store(&*disk)?;
        }
        let Replay { clock, mut now, notes, incoming, .. } = replay;
        let mut incoming = incoming.map(|(incoming, _)| incoming);
        if begun && incoming.is_none() {
            generations.discard()?;
        }
        if let Some(incoming) = &mut incoming {
            incoming.knows.clone_from(&now.vector);
        }
        // The last process may not have synced what it wrote to the engine, even if the rows include all of the log.
        let flushed = Flushed::new(notes.position, log.first());
        if config.has_bug(Planted::OldOrigin) {
            let own = now.vector.iter().filter(|(origin, _)| origin.node == config.node);
            now.shared.set_origin(own.map(|(origin, _)| *origin).last());
        }
        if config.has_bug(Planted::LostHeads) {
            now.heads.clear();
        }
        // The vector that peers see never shrinks, so everything must be synced before it is shown.
        if log.synced() < log.end() {
            log.sync_now()?;
        }
        log.reader()
            .set_unlogged(incoming.as_ref().map_or(&now.unlogged, |incoming| &incoming.rows.unlogged));
        log.expose(log.end());
        now.shared.shows(log.end());
        let mut core = Self {
            pending: Pending::new(config.pending_bytes),
            sessions: BTreeMap::new(),
            are_decisions_due: false,
            recent: Recent::default(),
            config,
            disk,
            generations,
            log,
            now,
            flushed,
            incoming,
            retired: None,
            clock,
            unadvertised: VecDeque::new(),
            local_since: None,
            taken_back: false,
            clocks: Default::default(),
            low: LowSpace::default(),
            write_guards: Vec::new(),
            doubled: BTreeSet::new(),
            oversized: Default::default(),
            giving: Giving::default(),
            saved: Saved::default(),
            reclaim: Default::default(),
            compaction: Default::default(),
            folded_last: numax_crdt::Key::EMPTY,
        };
        core.advertise_anew();
        if let Err(error) = core.load_undecided() {
            tracing::error!(%error, "cannot read the node-local writes of undecided turns; they wait for the next start");
        }
        Ok(core)
    }

    /// Stops noting in records how far the log was synced, and folding texts in the background: both depend on the machine's speed.
    pub(crate) fn make_deterministic(&mut self) {
        self.log.says_synced = false;
    }

    pub(super) fn is_deterministic(&self) -> bool {
        !self.log.says_synced
    }

    /// Continues the origin of the process before, if the log ends with its last batch. The caller must have
    /// exclusive right to it: no other process may continue it, on a copy of this datastore or later.
    pub fn go_on_as(&mut self, last: Dot) -> bool {
        let is_next = last.origin.node == self.config.node && self.now.vector.get(&last.origin) == last.seq;
        if is_next {
            self.now.shared.set_origin(Some(last.origin));
        }
        is_next
    }

    /// The last batch of this process, if it has written: the next one may continue from there, once this one is
    /// closed.
    pub fn last_written(&self) -> Option<Dot> {
        let origin = self.origin()?;
        let seq = self.knows().get(&origin);
        (seq > 0 && !self.doubled.contains(&origin)).then_some(Dot { origin, seq })
    }
}
