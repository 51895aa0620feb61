//! The system goes on delivering what a closed connection has not sent, for minutes if its server does not read. That is memory of the whole
//! machine, so the connection keeps its room in its module's share for as long.

use crate::shares::Open;
use numax_os::tcp::undelivered_between;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::runtime::Handle;

/// The room of a connection.
pub(crate) struct Lingering {
    room: Option<Open>,
    /// Its own address and its server's; none if it has been reset already.
    ends: Option<(SocketAddr, SocketAddr)>,
}

impl Lingering {
    pub(crate) fn new(room: Open, ends: Option<(SocketAddr, SocketAddr)>) -> Lingering {
        Lingering { room: Some(room), ends }
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        let (Some((local, remote)), Ok(runtime)) = (self.ends, Handle::try_current()) else { return };
        // The end of the stream alone holds nothing.
        let holds_bytes = move || undelivered_between(local, remote) > 1;
        let Some(room) = self.room.take().filter(|_| holds_bytes()) else { return };
        runtime.spawn(async move {
            let (_room, mut pause) = (room, Duration::from_millis(10));
            while holds_bytes() {
                tokio::time::sleep(pause).await;
                pause = Duration::from_secs(1).min(2 * pause);
            }
        });
    }
}
