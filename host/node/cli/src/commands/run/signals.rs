//! SIGINT, SIGTERM and SIGHUP: the first ends the run in order, the second ends it at once.

use numax_os::signals::{Listener, Signal};
use tokio::sync::watch;

use numax_node::config::LogFormat;

use crate::exit::{FAILED, Failure};
use crate::logging::announce;

/// Hears of signals.
#[derive(Debug, Clone)]
pub(crate) struct Signals {
    asked: watch::Receiver<bool>,
}

impl Signals {
    /// Takes the signals over. From here on they do not kill the process by themselves.
    pub(crate) fn take(format: LogFormat) -> Result<Self, Failure> {
        let cannot = |error| Failure::failed(format!("cannot listen for signals: {error}"));
        let mut signals = Listener::new(&[Signal::INTERRUPT, Signal::TERMINATE]).map_err(cannot)?;
        // It does not count: a terminal that closes sends two, and systemd can send one with SIGTERM. Under `nohup` it stays ignored.
        let hangup = (!Signal::HANGUP.is_ignored()).then_some(Signal::HANGUP);
        let mut hangup = Listener::new(hangup.as_slice()).map_err(cannot)?;
        let (ask, asked) = watch::channel(false);
        numax_tasks::spawn(async move {
            let until_abort = tokio::select! {
                _ = signals.recv() => 1,
                _ = hangup.recv() => 2,
            };
            let how = if until_abort == 1 { "; send the signal again to exit immediately" } else { "" };
            announce(format, &format!("shutting down{how}"));
            let _ = ask.send(true);
            for _ in 0..until_abort {
                signals.recv().await;
            }
            announce(
                format,
                "exited immediately; open requests were aborted, and no acknowledged write is lost",
            );
            std::process::exit(i32::from(FAILED));
        });
        Ok(Self { asked })
    }

    /// Waits for the first signal; returns at once after it.
    pub(crate) async fn stopped(&self) {
        // The sender lives as long as the process.
        let _ = self.asked.clone().wait_for(|asked| *asked).await;
    }
}
