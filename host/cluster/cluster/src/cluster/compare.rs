//! Finds rows that differ under equal vectors. It takes two batches under one dot, so a process whose memory was cloned.
//!
//! A digest reads all rows and is of use only while the peer has the same vector. So it is made when writes pause, and the
//! more seldom the more rows there are. A running digest would cost every commit, and could not cover texts.

use super::Cluster;
use crate::digest::in_parts;
use crate::event::{Effect, LinkId, Millis, Report};
use numax_crdt::{Read, VersionVector};
use numax_wire::{Message, RowsDigest};

/// How fast rows are read for digests, on average: a gigabyte about once an hour, which no disk notices.
const BYTES_PER_MS: u64 = 256;

/// What this node knows of its own rows.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// When the vector was looked at last, and its digest then.
    looked: (Millis, u64),
    /// The request under which the rows are being read.
    pub(super) reading: Option<u64>,
    ours: Option<RowsDigest>,
    /// When they were read last, and how long they are left alone for that.
    read_at: Millis,
    pause_ms: u64,
}

impl Comparison {
    /// The rows may be others now, under the same vector.
    pub(super) fn forget(&mut self) {
        (self.reading, self.ours) = (None, None);
    }
}

impl Cluster {
    /// Tells peers what the rows come to, if nothing was written for a while.
    pub(super) fn compare_rows(&mut self, fx: &mut Vec<Effect>) {
        let (at, before) = self.comparison.looked;
        if self.now < at.plus(self.config.compare_after_ms) {
            return;
        }
        let vector = whole(&self.own);
        self.comparison.looked = (self.now, vector);
        if vector == before
            && !self.links.is_empty()
            && let Some(ours) = self.own_rows(vector, self.comparison.pause_ms, fx)
        {
            self.tell_rows(ours, fx);
        }
    }

    pub(super) fn peer_rows(&mut self, link: LinkId, theirs: RowsDigest, fx: &mut Vec<Effect>) {
        // Half the pause, so that nodes fall into step: else each might always read at another vector.
        if theirs.vector == whole(&self.own)
            && let Some(ours) = self.own_rows(theirs.vector, self.comparison.pause_ms / 2, fx)
            && let Some(peer) = self.links.get(&link).map(|link| link.peer)
        {
            self.totals.comparisons += 1;
            if ours != theirs {
                fx.push(Effect::Report(Report::RowsDiffer { peer }));
                self.unite_with(link, fx);
            }
        }
    }

    /// The digest of the rows at this vector. If there is none, one is made, unless that was done within `pause_ms`.
    fn own_rows(&mut self, vector: u64, pause_ms: u64, fx: &mut Vec<Effect>) -> Option<RowsDigest> {
        if self.transfer.is_some() || self.comparison.reading.is_some() || self.own.is_empty() {
            return None;
        }
        let ours = self.comparison.ours.filter(|ours| ours.vector == vector);
        if ours.is_none() && self.comparison.read_at.plus(pause_ms) <= self.now {
            let request = self.next_request();
            self.comparison.reading = Some(request);
            fx.push(Effect::Read { request, read: Read::Digest });
        }
        ours
    }

    pub(super) fn rows_read(
        &mut self,
        request: u64,
        vector: &VersionVector,
        rows: [u8; 32],
        bytes: u64,
        fx: &mut Vec<Effect>,
    ) {
        (self.comparison.read_at, self.comparison.pause_ms) = (self.now, bytes / BYTES_PER_MS);
        if self.comparison.reading.take_if(|reading| *reading == request).is_some() {
            let ours = *self.comparison.ours.insert(RowsDigest { vector: whole(vector), rows });
            self.tell_rows(ours, fx);
        }
    }

    fn tell_rows(&self, ours: RowsDigest, fx: &mut Vec<Effect>) {
        let ready = self.links.iter().filter(|(_, link)| link.ready());
        fx.extend(ready.map(|(link, _)| Effect::Send { link: *link, message: Message::Rows(ours) }));
    }
}

fn whole(vector: &VersionVector) -> u64 {
    in_parts(vector, 1).pop().unwrap_or_default()
}
