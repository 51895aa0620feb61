//! The system goes on delivering what a closed connection has not sent, for minutes if its server does not read. That is memory of the whole
//! machine, so the connection keeps its room in its module's share for as long. It keeps its [port](super::ports) until the system has forgotten it.

use super::Port;
use crate::shares::Open;
use numax_os::tcp::undelivered_between;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::sleep;

/// Pauses after which it is seen whether a port is free: a round trip, and a minute each for the server to close and for `TIME_WAIT`. What
/// has the port after that is another connection.
const LOOKS: [Duration; 3] = [Duration::from_millis(500), Duration::from_secs(62), Duration::from_secs(60)];

/// The room of a connection, from when it is attempted.
pub(crate) struct Lingering {
    room: Option<Open>,
    port: Port,
    /// Its own address and its server's, once they are known.
    ends: Option<(SocketAddr, SocketAddr)>,
}

impl Lingering {
    pub(crate) fn new(room: Open, port: Port) -> Lingering {
        Lingering { room: Some(room), port, ends: None }
    }

    /// The attempt is over. Without `ends` it has failed, or was reset, and leaves nothing.
    pub(crate) fn connected(&mut self, ends: Option<(SocketAddr, SocketAddr)>) {
        self.ends = ends;
        if ends.is_none() {
            self.port = Port::default();
        }
    }

    /// Another attempt begins.
    pub(super) fn connects(&mut self, port: Port) {
        self.port = port;
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        let (ends, Ok(runtime)) = (self.ends, Handle::try_current()) else { return };
        // An attempt that was given up may have succeeded all the same.
        let undelivered = move || ends.map_or(Some(0), |(local, remote)| undelivered_between(local, remote));
        let Some(bytes) = undelivered() else { return };
        // The end of the stream alone holds nothing.
        let (room, port) = (self.room.take().filter(|_| bytes > 1), std::mem::take(&mut self.port));
        if room.is_none() && !port.is_counted() {
            return;
        }
        runtime.spawn(async move {
            let mut pause = Duration::from_millis(10);
            while room.is_some() && undelivered() > Some(1) {
                sleep(pause).await;
                pause = Duration::from_secs(1).min(2 * pause);
            }
            drop(room);
            let looks = LOOKS.into_iter().take(LOOKS.len() - usize::from(ends.is_none()));
            for pause in looks.take_while(|_| port.is_counted() && undelivered().is_some()) {
                sleep(pause).await;
            }
        });
    }
}
