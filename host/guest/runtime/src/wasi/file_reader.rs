//! The input stream of a file. wasmtime's starts a read whenever a guest asks or polls, so one module could queue thousands on the threads
//! that read the rows of all. Here each read has a permit of its module for as long as it has a thread.

use crate::grant::ModuleGrant;
use bytes::Bytes;
use std::fs::File;
use std::io;
use std::sync::Arc;
use tokio_util::task::AbortOnDropHandle;
use wasmtime_wasi::p2::{InputStream, Pollable, StreamError, StreamResult};

/// Bytes of one read at most, and of one for a guest that polls before it says how much it wants.
const MOST: usize = 64 << 10;
const UNASKED: usize = 4096;

pub(crate) struct FileReader {
    file: Arc<File>,
    position: u64,
    grant: Arc<ModuleGrant>,
    state: State,
}

enum State {
    /// What has been read and not taken, which may be nothing.
    Has(Bytes),
    Reading(AbortOnDropHandle<io::Result<Vec<u8>>>),
    /// With the error that the guest has yet to hear.
    Ended(Option<io::Error>),
}

impl FileReader {
    pub(crate) fn new(file: Arc<File>, position: u64, grant: Arc<ModuleGrant>) -> Self {
        FileReader { file, position, grant, state: State::Has(Bytes::new()) }
    }

    /// Begins a read, unless there is something to take or to wait for.
    fn begin(&mut self, size: usize) {
        if size == 0 || !matches!(&self.state, State::Has(bytes) if bytes.is_empty()) {
            return;
        }
        // Weak, or a read that is given up could be the one to close the file, on a worker.
        let file = Arc::downgrade(&self.file);
        let position = self.position;
        let grant = self.grant.clone();
        self.state = State::Reading(AbortOnDropHandle::new(tokio::spawn(async move {
            let permit = grant.blocking().file_calls.acquire().await;
            let read = move || {
                let _permit = permit;
                let mut bytes = vec![0; size.min(MOST)];
                let file = file.upgrade().ok_or(io::ErrorKind::NotFound)?;
                let length = numax_os::files::read_at(&file, &mut bytes, position)?;
                bytes.truncate(length);
                Ok(bytes)
            };
            tokio::task::spawn_blocking(read).await?
        })));
    }

    async fn finish(&mut self) {
        let State::Reading(read) = &mut self.state else { return };
        self.state = match read.await.unwrap_or_else(|error| Err(error.into())) {
            Ok(bytes) if !bytes.is_empty() => {
                self.position = self.position.saturating_add(bytes.len() as u64);
                State::Has(bytes.into())
            }
            end => State::Ended(end.err()),
        };
    }
}

#[async_trait::async_trait]
impl InputStream for FileReader {
    fn read(&mut self, size: usize) -> StreamResult<Bytes> {
        self.begin(size);
        match &mut self.state {
            State::Has(bytes) => Ok(bytes.split_to(size.min(bytes.len()))),
            State::Reading(_) => Ok(Bytes::new()),
            State::Ended(error) => Err(error
                .take()
                .map_or(StreamError::Closed, |it| StreamError::LastOperationFailed(it.into()))),
        }
    }

    async fn blocking_read(&mut self, size: usize) -> StreamResult<Bytes> {
        self.begin(size);
        self.finish().await;
        self.read(size)
    }

    /// Waits for the task's end: its room is given back after this, and a guest can make tasks faster than its thread ends them.
    async fn cancel(&mut self) {
        if let State::Reading(read) = &self.state {
            read.abort();
        }
        self.finish().await;
    }
}

#[async_trait::async_trait]
impl Pollable for FileReader {
    async fn ready(&mut self) {
        self.begin(UNASKED);
        self.finish().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::time::Duration;
    use tokio::time::timeout;

    #[tokio::test]
    async fn a_read_that_does_not_wait_needs_a_permit_too() {
        let grant =
            Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None));
        let mut file = tempfile::tempfile().unwrap();
        let mut permits = Vec::new();
        let moment = Duration::from_millis(50);
        file.write_all(b"content").unwrap();
        while let Ok(permit) = timeout(moment, grant.blocking().file_calls.acquire()).await {
            permits.push(permit);
        }
        let mut reader = FileReader::new(Arc::new(file), 1, grant);
        assert_eq!(reader.read(3).unwrap(), "");
        assert!(timeout(moment, reader.ready()).await.is_err());
        permits.pop();
        reader.ready().await;
        assert_eq!(reader.read(2).unwrap(), "on");
        for (size, bytes) in [(9, "t"), (0, ""), (usize::MAX, "ent")] {
            assert_eq!(reader.blocking_read(size).await.unwrap(), bytes);
        }
        assert!(matches!(reader.blocking_read(1).await, Err(StreamError::Closed)));
    }

    #[tokio::test]
    async fn a_stream_that_is_dropped_leaves_no_task() {
        let grant =
            Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None));
        let mut reader = FileReader::new(Arc::new(tempfile::tempfile().unwrap()), 0, grant);
        reader.read(1).unwrap();
        reader.cancel().await;
        assert_eq!(tokio::runtime::Handle::current().metrics().num_alive_tasks(), 0);
    }
}
