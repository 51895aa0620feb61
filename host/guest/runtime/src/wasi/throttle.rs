//! An output of a command that shares it with the node's log. A command that writes too much has to wait; dropping
//! instead would lose its last words, which say why it failed.

use super::async_writer::async_writer;
use crate::grant::{LOOK_AGAIN, ModuleGrant};
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::AsyncWrite;
use wasmtime_wasi::cli::{IsTerminal, StdoutStream};
use wasmtime_wasi::p2::{OutputStream, Pollable, StreamError, StreamResult};

/// The time that a byte costs: 250 kB a second, about what other modules may log.
const BYTE: Duration = Duration::from_micros(4);

/// How far a command may be ahead of that before it waits.
const BURST: Duration = Duration::from_secs(4);

/// What a guest may write at once.
const PERMIT: usize = 64 << 10;

/// A standard stream, or one handle of it.
pub(super) struct Throttled<S> {
    inner: S,
    /// When all that was written is paid for.
    paid: Arc<Mutex<Instant>>,
    /// Of a command with neighbours, whose disk it must not fill.
    grant: Option<Arc<ModuleGrant>>,
}

impl<S> Throttled<S> {
    pub(super) fn new(inner: S) -> Self {
        Throttled { inner, paid: Arc::new(Mutex::new(Instant::now())), grant: None }
    }

    pub(super) fn among_modules(self, grant: &Arc<ModuleGrant>) -> Self {
        Throttled { grant: Some(grant.clone()), ..self }
    }

    fn has_room(&self) -> bool {
        self.grant.as_ref().is_none_or(|grant| grant.has_log_room())
    }

    /// Counts so many bytes, and says how long to wait behind them.
    fn wait_after(&self, bytes: usize) -> Duration {
        let mut paid = self.paid.lock();
        let now = Instant::now();
        *paid = now.max(*paid) + BYTE * u32::try_from(bytes).unwrap_or(u32::MAX);
        paid.saturating_duration_since(now + BURST)
    }
}

impl<S: IsTerminal> IsTerminal for Throttled<S> {
    fn is_terminal(&self) -> bool {
        self.inner.is_terminal()
    }
}

impl<S: StdoutStream> StdoutStream for Throttled<S> {
    fn async_stream(&self) -> Box<dyn AsyncWrite + Send + Sync> {
        async_writer(self.p2_stream())
    }

    fn p2_stream(&self) -> Box<dyn OutputStream> {
        Box::new(Throttled {
            inner: self.inner.p2_stream(),
            paid: self.paid.clone(),
            grant: self.grant.clone(),
        })
    }
}

#[async_trait::async_trait]
impl Pollable for Throttled<Box<dyn OutputStream>> {
    async fn ready(&mut self) {
        let wait = self.wait_after(0);
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        while !self.has_room() {
            tokio::time::sleep(LOOK_AGAIN).await;
        }
        self.inner.ready().await;
    }
}

impl OutputStream for Throttled<Box<dyn OutputStream>> {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        // Several handles may each have a permit.
        if self.wait_after(bytes.len()) > BURST {
            return Err(StreamError::trap("a write that was not permitted"));
        }
        // Dropped: the room can end after a permit was given, and a guest need not ask for one.
        if !self.has_room() {
            return Ok(());
        }
        self.grant.iter().for_each(|grant| grant.log_room().count(bytes.len(), Instant::now()));
        self.inner.write(bytes)
    }

    fn flush(&mut self) -> StreamResult<()> {
        self.inner.flush()
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        Ok(if self.wait_after(0).is_zero() && self.has_room() {
            self.inner.check_write()?.min(PERMIT)
        } else {
            0
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::Backend;
    use crate::bus::Bus;
    use numax_os::files::Space;

    struct FullDisk(Bus);

    #[async_trait::async_trait]
    impl Backend for FullDisk {
        async fn replica(&self) -> Result<numax_replica::Replica, String> {
            Err("none".to_owned())
        }

        async fn node_id(&self) -> Result<numax_crdt::NodeId, String> {
            Err("none".to_owned())
        }

        fn disk(&self) -> Option<Space> {
            Some(Space { total: 1 << 30, free: 0, device: 0 })
        }

        fn bus(&self) -> &Bus {
            &self.0
        }
    }

    #[test]
    fn a_command_that_has_written_much_to_a_nearly_full_disk_waits() {
        let grant =
            Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None));
        let node: Arc<dyn Backend> = Arc::new(FullDisk(Bus::default()));
        grant.log_room().on(&node);
        // Each of another run, so that only the disk can hold it up.
        let stderr = || Throttled::new(std::io::empty()).among_modules(&grant).p2_stream();
        assert_eq!(stderr().check_write().unwrap(), PERMIT);
        stderr().write(vec![0; 1 << 20].into()).unwrap();
        assert_eq!(stderr().check_write().unwrap(), 0);
    }

    #[tokio::test]
    async fn a_flood_has_to_wait_on_every_handle_and_traps_if_it_does_not() {
        let stderr = Throttled::new(std::io::empty());
        let piece = Bytes::from(vec![0; PERMIT]);
        let write = || stderr.p2_stream().write(piece.clone());
        assert!((0..1000).any(|_| write().is_ok() && stderr.p2_stream().check_write().unwrap() == 0));
        assert_eq!(stderr.p2_stream().write_ready().await.unwrap(), PERMIT);
        assert!((0..1000).any(|_| matches!(write(), Err(StreamError::Trap(_)))));
    }
}
