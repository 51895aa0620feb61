//! The kernel keeps sending what a closed connection has not delivered, for minutes if the server does not read. That takes
//! memory of the whole machine, so the connection keeps its permit for as long.

use numax_limits::FilePermit;
use numax_os::tcp::undelivered_between;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::sleep;

/// The permit of an established connection.
pub(crate) struct Lingering {
    permit: Option<FilePermit>,
    local: SocketAddr,
    remote: SocketAddr,
}

impl Lingering {
    pub(crate) fn new(permit: FilePermit, local: SocketAddr, remote: SocketAddr) -> Lingering {
        Lingering { permit: Some(permit), local, remote }
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        let permit = self.permit.take();
        let local = self.local;
        let remote = self.remote;
        // The end of the stream counts as one byte, and holds no memory.
        let holds_bytes = move || undelivered_between(local, remote) > Some(1);
        let Some(runtime) = Handle::try_current().ok().filter(|_| holds_bytes()) else { return };
        runtime.spawn(async move {
            let mut pause = Duration::from_millis(10);
            while holds_bytes() {
                sleep(pause).await;
                pause = Duration::from_secs(1).min(2 * pause);
            }
            drop(permit);
        });
    }
}
