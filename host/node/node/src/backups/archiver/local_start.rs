//! How far back the datastore reaches by itself. Finding out reads files, so it happens only when somebody asks.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_history::CheckpointTime;
use numax_replica::Replica;

/// How long a result is used before it is refreshed.
const MAX_AGE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct LocalStart {
    checkpoint: CheckpointTime,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    start_ms: Option<u64>,
    /// When the last refresh began.
    refreshed: Option<Instant>,
}

impl LocalStart {
    /// Returns the last result, and refreshes an old one in the background.
    pub(super) fn get(self: &Arc<Self>, replica: &Replica) -> Option<u64> {
        let mut state = self.state.lock();
        if state.refreshed.is_none_or(|at| at.elapsed() >= MAX_AGE) {
            state.refreshed = Some(Instant::now());
            let this = self.clone();
            let replica = replica.clone();
            // If no thread can be started, the old result stays until the next attempt.
            let _ = std::thread::Builder::new()
                .name("numax-history".to_owned())
                .spawn(move || this.read(&replica));
        }
        state.start_ms
    }

    pub(super) async fn refresh(self: &Arc<Self>, replica: &Replica) {
        self.state.lock().refreshed = Some(Instant::now());
        let this = self.clone();
        let replica = replica.clone();
        let _ = numax_tasks::spawn_blocking(move || this.read(&replica)).await;
    }

    fn read(&self, replica: &Replica) {
        // The replica reports unreadable files by itself.
        let start_ms = self.checkpoint.local_start_ms(replica).ok().flatten();
        self.state.lock().start_ms = start_ms;
    }
}
