//! Which batches this node can confirm to a peer that waits for copies.

use numax_crdt::{Told, VersionVector};

use super::{Core, ReadJob};
use crate::planted::Planted;

impl Core {
    /// The batches that no other batch here depends on. A node that has them has everything that readers see here.
    pub fn heads(&self) -> VersionVector {
        let mut heads = VersionVector::new();
        self.now.heads.iter().for_each(|head| heads.set_max(head.origin, head.seq));
        heads
    }

    /// Begins a [`Read::Stored`](numax_crdt::Read::Stored). The job syncs the log if that is needed.
    pub(super) fn begin_stored(&mut self, origins: &VersionVector, synced: bool) -> ReadJob {
        if self.is_distrusted() || self.writable().is_err() {
            return Box::new(|| Ok(Told::Stored(None)));
        }
        if !self.config.has_bug(Planted::UnwrittenReceipt) && self.write_buffer().is_err() {
            return Box::new(|| Ok(Told::Stored(None)));
        }
        // The vector that peers see includes what a state transfer has yet to bring.
        let rows =
            if self.config.has_bug(Planted::TransferReceipt) { self.knows() } else { &self.now.vector };
        let mut stored: VersionVector =
            origins.iter().map(|(origin, _)| (*origin, rows.get(origin))).collect();
        let mut sync = None;
        if synced && !self.config.has_bug(Planted::UnsyncedReceipt) {
            if self.waits_for_sync() {
                // Peers see only synced batches, and the next sync is already planned.
                let shown = self.now.shared.advertised();
                stored = stored.iter().map(|(origin, seq)| (*origin, seq.min(shown.get(origin)))).collect();
            } else if !stored.is_empty() && self.log.synced() < self.log.end() {
                sync = Some(self.log.sync_job());
            }
        }
        Box::new(move || {
            if let Some(Err(error)) = sync.map(|sync| sync.run()) {
                tracing::error!(%error, "cannot sync the log to confirm a copy to a peer");
                return Err(error.to_string());
            }
            Ok(Told::Stored(Some(stored)))
        })
    }
}
