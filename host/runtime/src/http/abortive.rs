//! The end of a connection: closed when its client has all that was meant for it, else reset.

use super::config::HttpConfig;
use super::connections::{Connection, Silence};
use super::slow::earned;
use numax_os::tcp::undelivered;
use std::net::Shutdown;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// What the end of a connection depends on.
#[derive(Default)]
pub(super) struct LastRequest {
    pub(super) is_http_10: AtomicBool,
    pub(super) is_http_2: AtomicBool,
    /// Some of it may still be on its way.
    pub(super) has_body: AtomicBool,
}

/// A socket that is reset where closing it would do harm.
pub(super) struct Abortive<'a> {
    pub(super) stream: TcpStream,
    pub(super) silence: Silence,
    pub(super) last: &'a LastRequest,
    pub(super) stop: &'a CancellationToken,
}

impl Abortive<'_> {
    /// Whether it is in the middle of an answer of HTTP/1.0, which ends where its connection does: nginx speaks that unless told
    /// otherwise, and would cache the beginning as the whole.
    pub(super) fn is_cut_short(&self) -> bool {
        self.last.is_http_10.load(Ordering::Relaxed) && self.silence.is_asked()
    }

    /// Ends its output, unless that is cut short. True if the system has nothing left for the client: else it would keep the closed socket
    /// for minutes, outside of every limit. A node that stops leaves answers of HTTP/1 to it.
    pub(super) fn finish(&self) -> bool {
        !self.is_cut_short() && {
            // It fails if the client has gone already.
            let _ = socket2::SockRef::from(&self.stream).shutdown(Shutdown::Write);
            self.leftovers() == 0
        }
    }

    pub(super) fn leftovers(&self) -> usize {
        // A client of HTTP/2 writes while it reads, and a closed socket would answer that with a reset.
        let waits =
            |bytes| !self.stop.is_cancelled() || bytes > 1 && self.last.is_http_2.load(Ordering::Relaxed);
        Some(undelivered(&self.stream)).filter(|bytes| waits(*bytes)).unwrap_or(0)
    }

    /// Keeps its room while the client takes the rest, unless he falls far behind the least rate.
    pub(super) async fn deliver(&self, connection: &Arc<Connection>, config: &HttpConfig) {
        // Its answer is whole.
        self.last.is_http_10.store(false, Ordering::Relaxed);
        // A slow reader's window opens only when it has read a buffer.
        let patience = config.slow_timeout.saturating_mul(2);
        let (mut before, mut waited) = (self.leftovers(), Duration::ZERO);
        // The end of the stream alone is worth nobody's wait.
        let claim = if before > 1 { connection.claim_again(config.timeout).await } else { None };
        for pause in (0..).map(|round: u32| Duration::from_millis(2 << round.min(7))) {
            if before == 0 || waited > patience {
                break;
            }
            self.silence.owes((before > 1 && claim.is_some()).then_some(waited));
            let began = Instant::now();
            sleep(pause).await;
            // A ping or a line's end that stays unread would turn the close into a reset.
            let _ = self.stream.try_read(&mut [0; 1024]);
            let left = self.leftovers();
            waited = (waited + began.elapsed()).saturating_sub(earned(before.saturating_sub(left)));
            before = left;
        }
    }
}

impl Drop for Abortive<'_> {
    fn drop(&mut self) {
        let linger = (!self.finish()).then_some(Duration::ZERO);
        // It fails if the client has gone already.
        let _ = socket2::SockRef::from(&self.stream).set_linger(linger);
    }
}
