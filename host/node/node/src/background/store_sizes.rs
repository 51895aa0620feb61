//! Counts the keys and bytes of each family in the background, and only while somebody reads the counts.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_crdt::Kind;
use numax_replica::Replica;

/// A scan reads every row. The pause after it is this many times as long, so scans use at most 0.2 % of a core.
const PAUSE_FACTOR: u32 = 500;
const MIN_PAUSE: Duration = Duration::from_secs(10);

/// Keys and bytes, in the order of [`Kind::ALL`] and then [`Kind::EXTENDED`].
type Sizes = [(u64, u64); Kind::ALL.len() + Kind::EXTENDED.len()];

/// The result of the last scan. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct StoreSizes(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    sizes: Option<Sizes>,
    scanning: bool,
    next_scan: Option<Instant>,
}

impl StoreSizes {
    /// Returns the last result, and starts a scan if one is due.
    pub(crate) fn get(&self, replica: &Replica) -> Option<Sizes> {
        let mut state = self.0.lock();
        if !state.scanning && state.next_scan.is_none_or(|at| at <= Instant::now()) {
            let this = self.clone();
            let replica = replica.clone();
            let thread = std::thread::Builder::new().name("numax-sizes".to_owned());
            state.scanning = thread.spawn(move || this.scan(&replica)).is_ok();
        }
        state.sizes
    }

    fn scan(&self, replica: &Replica) {
        // The replica reports a failing engine by itself.
        let view = replica.view().ok();
        let began = Instant::now();
        let sizes = view.and_then(|view| view.sizes().ok());
        let next_scan = Some(Instant::now() + MIN_PAUSE.max(began.elapsed() * PAUSE_FACTOR));
        *self.0.lock() = State { sizes, scanning: false, next_scan };
    }
}
