//! The epoch thread: every [`TICK`] it moves the engine's epoch on, which makes running guests yield and their CPU
//! quota be looked at.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// Time between two epochs. It bounds how long a spinning guest holds its thread, and how far a CPU quota is
/// overshot; at 5 ms the thread's own cost cannot be measured.
pub(crate) const TICK: Duration = Duration::from_millis(5);

/// Ends its thread when dropped; the thread also ends by itself with the engine.
pub(crate) struct Ticker {
    _stop: Sender<()>,
    /// The epoch, which wasmtime shows to guests' code alone.
    pub(crate) ticks: Arc<AtomicU64>,
}

impl Ticker {
    pub(crate) fn start(engine: &wasmtime::Engine) -> wasmtime::Result<Ticker> {
        let weak = engine.weak();
        let (stop, stopped) = channel();
        let ticks = Arc::<AtomicU64>::default();
        let counted = ticks.clone();
        std::thread::Builder::new()
            .name("numax-epoch".into())
            .spawn(move || run(&weak, &counted, &stopped))
            .map_err(|e| wasmtime::format_err!("cannot start the epoch thread: {e}"))?;
        Ok(Ticker { _stop: stop, ticks })
    }
}

fn run(engine: &wasmtime::EngineWeak, ticks: &AtomicU64, stopped: &Receiver<()>) {
    while matches!(stopped.recv_timeout(TICK), Err(RecvTimeoutError::Timeout)) {
        ticks.fetch_add(1, Ordering::Relaxed);
        match engine.upgrade() {
            Some(engine) => engine.increment_epoch(),
            None => return,
        }
    }
}
