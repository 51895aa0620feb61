//! The background tasks of one endpoint, which can be ended.
//!
//! A closed connection lingers for three probe timeouts, some three seconds if its handshake was not finished, and its
//! task holds the socket meanwhile. A node that is started again in the same process would find its port taken.

use std::{io, net::UdpSocket, pin::Pin, sync::Arc, time::Instant};

use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime};
use tokio_util::sync::CancellationToken;

/// Tokio, as quinn's runtime.
#[derive(Debug, Default)]
pub(super) struct Tasks(CancellationToken);

impl Tasks {
    /// Ends all tasks, whatever they wait for.
    pub(super) fn end(&self) {
        self.0.cancel();
    }
}

impl Runtime for Tasks {
    fn spawn(&self, future: Pin<Box<dyn Future<Output = ()> + Send>>) {
        tokio::spawn(self.0.clone().run_until_cancelled_owned(future));
    }

    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}
