//! Measures the round-trip time of a busy link, to tell whether it is congested.

use crate::event::Millis;

/// The id of the pings that probe a link. Membership counts its own from 1, and rarely pings a busy link.
pub(crate) const PROBE_ID: u64 = u64::MAX;

/// A round trip of this many milliseconds is slow. Few paths take that long without a queue.
const SLOW_MS: u64 = 300;

/// A probe without an answer counts as lost after this long, because a full link can drop frames.
const PROBE_LOST_MS: u64 = 10_000;

/// The probes of one link.
#[derive(Debug, Default)]
pub(crate) struct Probes {
    /// When the unanswered probe was sent.
    sent: Option<Millis>,
    /// The last round-trip time, while the link is busy.
    round_trip_ms: u64,
    /// Whether a probe was sent in this round.
    probed: bool,
    /// Bytes pushed in this round.
    pushed_bytes: u64,
}

impl Probes {
    /// Whether the last round trip was slow, or the current one already is.
    pub(crate) fn is_slow(&self, now: Millis) -> bool {
        self.round_trip_ms.max(self.sent.map_or(0, |sent| now.since(sent))) >= SLOW_MS
    }

    /// Records a push, and returns whether to send a probe: once per round, after `busy_bytes` were pushed in it.
    pub(crate) fn note_push(&mut self, bytes: u64, busy_bytes: u64, now: Millis) -> bool {
        self.pushed_bytes = self.pushed_bytes.saturating_add(bytes);
        let is_due = self.pushed_bytes > busy_bytes && !self.probed && self.sent.is_none();
        if is_due {
            (self.probed, self.sent) = (true, Some(now));
        }
        is_due
    }

    pub(crate) fn note_answer(&mut self, now: Millis) {
        if let Some(sent) = self.sent.take() {
            self.round_trip_ms = now.since(sent);
        }
    }

    /// Starts a new anti-entropy round. A link that was not busy in the last one forgets its round-trip time.
    pub(crate) fn begin_round(&mut self, busy_bytes: u64, now: Millis) {
        if self.pushed_bytes <= busy_bytes {
            self.round_trip_ms = 0;
        }
        (self.probed, self.pushed_bytes) = (false, 0);
        self.sent.take_if(|sent| now.since(*sent) >= PROBE_LOST_MS);
    }
}
