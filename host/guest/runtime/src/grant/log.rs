//! What a module may log.
//!
//! The node's log mostly ends in a file on the datastore's disk, and often nobody rotates it. At a module's usual rate that is tens of
//! gigabytes a day. So when the disk is nearly full, a module that has logged much is held to a trickle.

use super::disks::usual_reserve;
use super::{ModuleGrant, Quota};
use crate::backend::Backend;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

/// Lines of output that one module may log a second, over all its instances.
pub(super) const LOG_LINES_PER_SECOND: u64 = 1000;

/// A line counts once more for each so many bytes.
const LOG_LINE: usize = 256;

/// Bytes that a control character takes there.
const ESCAPED: usize = 6;

/// The time that a byte costs on a nearly full disk: a line a second.
const BYTE: Duration = Duration::from_millis(4);

/// How far a module may be ahead of that: about a megabyte.
const BURST: Duration = Duration::from_secs(3600);

/// For how long a look at the disk holds.
pub(crate) const LOOK_AGAIN: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct LogRoom {
    backend: OnceLock<Weak<dyn Backend>>,
    state: Mutex<State>,
    /// What the last look at the disk has found. Shared while one is under way.
    is_nearly_full: Arc<AtomicBool>,
}

#[derive(Debug, Default)]
struct State {
    /// When all that was logged is paid for.
    paid: Option<Instant>,
    /// When the disk was last looked at.
    looked: Option<Instant>,
}

impl LogRoom {
    /// The module runs on this node.
    pub(crate) fn on(&self, backend: &Arc<dyn Backend>) {
        self.backend.get_or_init(|| Arc::downgrade(backend));
    }

    pub(crate) fn count(&self, bytes: usize, now: Instant) {
        let paid = &mut self.state.lock().paid;
        *paid = Some(
            paid.unwrap_or(now).clamp(now, now + BURST) + BYTE * u32::try_from(bytes).unwrap_or(u32::MAX),
        );
    }

    fn is_used_up(&self, now: Instant) -> bool {
        let State { paid, looked } = &mut *self.state.lock();
        if *paid <= Some(now + BURST) {
            return false;
        }
        if looked.is_none_or(|at| at + LOOK_AGAIN <= now) && Arc::strong_count(&self.is_nearly_full) == 1 {
            *looked = Some(now);
            self.look();
        }
        self.is_nearly_full.load(Relaxed)
    }

    /// In the background: a disk may be slow to answer, and this thread runs other modules too.
    fn look(&self) {
        let backend = self.backend.get().and_then(Weak::upgrade);
        let found = self.is_nearly_full.clone();
        let look = move || {
            let disk = backend.and_then(|backend| backend.disk());
            found.store(disk.is_some_and(|disk| disk.free < usual_reserve(disk)), Relaxed);
        };
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(look)),
            Err(_) => look(),
        }
    }
}

impl ModuleGrant {
    /// Whether another line of its output may go to the log. What is over the rate is dropped and counted.
    /// The `texts` are those parts of it that the guest has chosen.
    pub fn may_log(&self, texts: &[&str]) -> bool {
        let escaped =
            |c: char| if c.is_control() { ESCAPED } else { c.len_utf8().max(c.escape_debug().len()) };
        let lines = 1 + texts.iter().flat_map(|text| text.chars()).map(escaped).sum::<usize>() / LOG_LINE;
        let may = self.has_log_room() && self.module.log.take(lines as u64, self.now()).is_ok();
        match may {
            true => self.log_room().count(lines * LOG_LINE, Instant::now()),
            false => self.exceeded(Quota::Log),
        }
        may
    }

    pub(crate) fn log_room(&self) -> &LogRoom {
        &self.module.log_room
    }

    /// Whether the disk can take more of its output.
    pub(crate) fn has_log_room(&self) -> bool {
        let has = self.deterministic.is_some() || !self.log_room().is_used_up(Instant::now());
        if !has {
            self.warn_once("the datastore's disk is nearly full, so the module may log only one line a second; free some space, \
                and rotate the node's log");
        }
        has
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_policy::Policy;

    #[test]
    fn output_counts_as_it_is_escaped() {
        let grant = ModuleGrant::new("test".to_owned(), Policy::default_denied(), None);
        assert!(grant.may_log(&[&"\u{1}".repeat(200_000)]) && !grant.may_log(&[]));
    }
}
