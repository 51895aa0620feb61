//! Console events, under the names of the Unix signals that they replace.

use std::{future::poll_fn, io, task::Poll};

use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};

/// A kind of event, with the number of its Unix signal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Signal(i32);

impl Signal {
    /// Ctrl+C.
    pub const INTERRUPT: Self = Self(2);
    /// Ctrl+Break.
    pub const TERMINATE: Self = Self(15);
    /// The console was closed.
    pub const HANGUP: Self = Self(1);
    /// Never arrives: Windows has nothing like SIGUSR1.
    pub const USER: Self = Self(10);

    /// Always false: Windows has no `nohup`.
    #[must_use]
    pub fn is_ignored(self) -> bool {
        false
    }

    /// The exit status that Unix shells report for the signal.
    #[must_use]
    pub fn exit_status(self) -> i32 {
        128 + self.0
    }
}

/// Receives some events, which then no longer end the process.
#[derive(Debug)]
pub struct Listener {
    interrupt: Option<CtrlC>,
    terminate: Option<CtrlBreak>,
    hangup: Option<CtrlClose>,
}

impl Listener {
    /// Starts to listen for `signals`.
    ///
    /// # Errors
    /// If the console handler cannot be installed.
    pub fn new(signals: &[Signal]) -> io::Result<Self> {
        Ok(Self {
            interrupt: signals.contains(&Signal::INTERRUPT).then(ctrl_c).transpose()?,
            terminate: signals.contains(&Signal::TERMINATE).then(ctrl_break).transpose()?,
            hangup: signals.contains(&Signal::HANGUP).then(ctrl_close).transpose()?,
        })
    }

    /// Waits for the next event.
    pub async fn recv(&mut self) -> Signal {
        poll_fn(|cx| {
            if self.interrupt.as_mut().is_some_and(|events| events.poll_recv(cx).is_ready()) {
                Poll::Ready(Signal::INTERRUPT)
            } else if self.terminate.as_mut().is_some_and(|events| events.poll_recv(cx).is_ready()) {
                Poll::Ready(Signal::TERMINATE)
            } else if self.hangup.as_mut().is_some_and(|events| events.poll_recv(cx).is_ready()) {
                Poll::Ready(Signal::HANGUP)
            } else {
                Poll::Pending
            }
        })
        .await
    }
}
