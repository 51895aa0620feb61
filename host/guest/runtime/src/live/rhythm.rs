//! Gathers the keystrokes of a busy module into groups.
//!
//! Waking the committer and the listeners' threads costs more than an edit. When many people type, each of their edits therefore
//! waits for the next beat, and those of one beat share the wake-ups. A client that sends edits in quick succession never waits,
//! since it would get only one edit through for each beat.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// The longest wait: half a frame at 60 Hz.
const BEAT: Duration = Duration::from_millis(8);

/// Keystrokes in one beat from which those of the next are gathered. Fewer have too little to share.
const BUSY: u32 = 4;

/// An edit is a keystroke if its client has sent no other for this long.
const KEYSTROKE_GAP: Duration = Duration::from_millis(20);

/// The keystrokes of one module.
#[derive(Default)]
pub(super) struct Rhythm(Mutex<Option<Beat>>);

#[derive(Clone, Copy)]
struct Beat {
    end: Instant,
    keystrokes: u32,
    gathers: bool,
}

impl Rhythm {
    /// Counts an edit whose client sent its `previous` one at that time. Returns until when it waits, if it does.
    pub(super) fn delay(&self, now: Instant, previous: Option<Instant>) -> Option<Instant> {
        if previous.is_some_and(|previous| now < previous + KEYSTROKE_GAP) {
            return None;
        }
        let mut latest = self.0.lock();
        let beat = match *latest {
            Some(beat) if now < beat.end => Beat { keystrokes: beat.keystrokes + 1, ..beat },
            Some(beat) if now < beat.end + BEAT => {
                Beat { end: beat.end + BEAT, keystrokes: 1, gathers: beat.keystrokes >= BUSY }
            }
            _ => Beat { end: now + BEAT, keystrokes: 1, gathers: false },
        };
        *latest = Some(beat);
        beat.gathers.then_some(beat.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The waits of keystrokes at these milliseconds, each from another client.
    fn waits(times: impl IntoIterator<Item = u64>) -> Vec<u128> {
        let rhythm = Rhythm::default();
        let start = Instant::now();
        let times = times.into_iter().map(|ms| start + Duration::from_millis(ms));
        times.map(|now| rhythm.delay(now, None).map_or(0, |end| (end - now).as_millis())).collect()
    }

    #[test]
    fn keystrokes_wait_only_after_a_busy_beat() {
        assert_eq!(waits([0, 3, 6, 9, 12, 15, 18]), [0; 7]);
        assert_eq!(waits([0, 1, 2, 3, 8, 10, 15, 16]), [0, 0, 0, 0, 8, 6, 1, 0]);
        assert_eq!(waits([0, 1, 2, 3, 100]), [0; 5]);
    }

    #[test]
    fn edits_in_quick_succession_neither_wait_nor_count() {
        let rhythm = Rhythm::default();
        let start = Instant::now();
        for _ in 0..100 {
            rhythm.delay(start, Some(start));
        }
        let now = start + BEAT;
        assert_eq!(rhythm.delay(now, None), None);
        for _ in 0..BUSY {
            rhythm.delay(now, None);
        }
        assert_eq!(rhythm.delay(now + BEAT, Some(now)), None);
        assert_eq!(rhythm.delay(now + BEAT, None), Some(now + 2 * BEAT));
    }
}
