//! What a node can tell writers of its own [`Intake`].

use crate::event::Millis;
use numax_wire::Intake;

/// For how long a catch-up or a stall lasts after the last sign of it: both have pauses.
const LASTS_MS: u64 = 10_000;

/// A log that has taken no batch for so long hangs. A weak machine needs seconds for the largest, and is only slow.
const HUNG_MS: u64 = 15_000;

/// About the time over which bytes are averaged. A page takes seconds on a slow link.
const FADES_MS: u64 = 4_000;

/// Of what a node takes while it catches up, all writers together may add one part in so many.
const PARTS: u64 = 4;

#[derive(Debug, Default)]
pub(crate) struct Meter {
    /// How many other nodes write much.
    pub(crate) writers: usize,
    /// Bytes that were taken lately, fading, as of the last time.
    taken: (u64, Millis),
    catches_up_until: Millis,
    stalled_until: Millis,
    /// When a batch of a peer was last applied.
    applied: Millis,
}

impl Meter {
    /// The datastore has taken so many bytes of peers.
    pub(crate) fn took(&mut self, bytes: usize, now: Millis) {
        let (before, at) = self.taken;
        let left = before.saturating_add(bytes as u64).saturating_mul(FADES_MS);
        self.taken = (left / (FADES_MS + now.since(at).min(LASTS_MS)), now);
    }

    /// It has taken a page, and more follow.
    pub(crate) fn catches_up(&mut self, now: Millis) {
        (self.catches_up_until, self.stalled_until) = (now.plus(LASTS_MS), now);
    }

    /// It has applied a batch of a peer.
    pub(crate) fn applies(&mut self, now: Millis) {
        (self.applied, self.stalled_until) = (now, now);
    }

    /// Batches wait for it.
    pub(crate) fn waits_since(&mut self, since: Millis, now: Millis) {
        if now.since(since.max(self.applied)) >= HUNG_MS {
            self.stalls(now);
        }
    }

    /// It has refused something.
    pub(crate) fn stalls(&mut self, now: Millis) {
        self.stalled_until = now.plus(LASTS_MS);
    }

    pub(crate) fn intake(&self, now: Millis) -> Intake {
        if now < self.stalled_until {
            Intake::Stalled
        } else if now < self.catches_up_until {
            let per_second = self.taken.0 * 1000 / FADES_MS;
            Intake::CatchingUp { allowance: per_second / PARTS / self.writers.max(1) as u64 }
        } else {
            Intake::Steady
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writers_share_a_quarter_of_what_is_taken_whatever_the_size_of_pages() {
        for pause in [10, 1_000, 8_000] {
            let mut meter = Meter { writers: 3, ..Meter::default() };
            let end = Millis(80_000);
            (0..=80_000).step_by(pause).for_each(|now| meter.took(1_200 * pause, Millis(now)));
            meter.catches_up(end);
            let intake = meter.intake(end);
            assert!(matches!(intake, Intake::CatchingUp { allowance: 99_000..=101_000 }), "{intake:?}");
            assert_eq!(meter.intake(end.plus(LASTS_MS)), Intake::Steady);
        }
    }
}
