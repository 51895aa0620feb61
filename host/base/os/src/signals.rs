//! Signals that this process takes over.

use std::{future::poll_fn, io, task::Poll};

use tokio::signal::unix::{self, SignalKind};

/// One kind of them.
#[derive(Debug, Clone, Copy)]
pub struct Signal(SignalKind);

impl Signal {
    /// SIGINT.
    pub const INTERRUPT: Self = Self(SignalKind::interrupt());
    /// SIGTERM.
    pub const TERMINATE: Self = Self(SignalKind::terminate());
    /// SIGHUP.
    pub const HANGUP: Self = Self(SignalKind::hangup());
    /// SIGUSR1.
    pub const USER: Self = Self(SignalKind::user_defined1());

    /// Whether the process was started to ignore it, as by `nohup`. A [`Listener`] would undo that.
    #[must_use]
    #[expect(unsafe_code, reason = "rustix has no stable call for it")]
    pub fn is_ignored(self) -> bool {
        // SAFETY: zeros are a valid `sigaction`, and without a new action the call only writes the present one there.
        unsafe {
            let mut action: libc::sigaction = std::mem::zeroed();
            libc::sigaction(self.0.as_raw_value(), std::ptr::null(), &raw mut action);
            action.sa_sigaction == libc::SIG_IGN
        }
    }

    /// The exit status that shells report of a process that it ended.
    #[must_use]
    pub fn exit_status(self) -> i32 {
        128 + self.0.as_raw_value()
    }
}

/// Hears some signals, which no longer end the process by themselves.
#[derive(Debug)]
pub struct Listener(Vec<(Signal, unix::Signal)>);

impl Listener {
    /// Takes them over. Within a tokio runtime.
    ///
    /// # Errors
    /// The system's.
    pub fn new(signals: &[Signal]) -> io::Result<Self> {
        signals
            .iter()
            .map(|signal| Ok((*signal, unix::signal(signal.0)?)))
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// Waits for the next one.
    pub async fn recv(&mut self) -> Signal {
        poll_fn(|cx| {
            let came = self
                .0
                .iter_mut()
                .find_map(|(signal, stream)| stream.poll_recv(cx).is_ready().then_some(*signal));
            came.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
