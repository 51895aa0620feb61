//! What a signal leaves of a tool: nothing.

use std::thread;

use numax_os::signals::{Listener, Signal};
use numax_store_tools::scratch;

/// From here on SIGINT, SIGTERM and SIGHUP remove the copies of rows before they end the process. Where that cannot be had
/// they end it alone, and the next tool removes what is left.
pub(super) fn clean_up_on_signals() {
    let wait = || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() else { return };
        let mut signals = vec![Signal::INTERRUPT, Signal::TERMINATE];
        if !Signal::HANGUP.is_ignored() {
            signals.push(Signal::HANGUP);
        }
        let ended = runtime.block_on(async { Some(Listener::new(&signals).ok()?.recv().await) });
        if let Some(signal) = ended {
            scratch::remove_all();
            std::process::exit(signal.exit_status());
        }
    };
    // It ends with the process.
    drop(thread::Builder::new().name("numax-signals".to_string()).spawn(wait));
}
