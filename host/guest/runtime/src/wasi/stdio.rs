//! Standard output and error of a guest, line by line into the log.

use super::async_writer::async_writer;
use crate::grant::ModuleGrant;
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::AsyncWrite;
use wasmtime_wasi::cli::{IsTerminal, StdoutStream};
use wasmtime_wasi::p2::{OutputStream, Pollable, StreamError, StreamResult};

/// A longer line is logged in pieces of about this many bytes, so that a guest that never ends one holds no memory.
const MAX_LINE: usize = 8 << 10;

/// What a guest may write at once.
const PERMIT: usize = 64 << 10;

/// One standard stream of an instance.
#[derive(Clone)]
pub(crate) struct LineLog(Arc<Inner>);

struct Inner {
    grant: Arc<ModuleGrant>,
    stream: &'static str,
    partial: Mutex<Vec<u8>>,
    /// The first and the last lines since they were last taken.
    said: Mutex<String>,
}

impl LineLog {
    pub(crate) fn new(grant: Arc<ModuleGrant>, stream: &'static str) -> LineLog {
        LineLog(Arc::new(Inner { grant, stream, partial: Mutex::default(), said: Mutex::default() }))
    }

    /// The first and the last of the lines that were logged since this was last asked.
    pub(crate) fn take_said(&self) -> String {
        std::mem::take(&mut self.0.said.lock())
    }

    fn take(&self, bytes: &[u8]) {
        let mut partial = self.0.partial.lock();
        for piece in bytes.split_inclusive(|b| *b == b'\n').flat_map(|line| line.chunks(MAX_LINE)) {
            partial.extend_from_slice(piece);
            if piece.ends_with(b"\n") || partial.len() >= MAX_LINE {
                let said = self.0.say(&partial);
                partial.clear();
                if !said {
                    return;
                }
            }
        }
    }
}

impl Inner {
    /// False if the module has logged too much.
    fn say(&self, line: &[u8]) -> bool {
        let text = String::from_utf8_lossy(line);
        let may = self.grant.may_log(&[text.trim_end()]);
        if may {
            tracing::info!(target: "numax::guest", module = %self.grant.name(), stream = self.stream, "{}", text.trim_end().replace('\r', "\\r"));
            let mut said = self.said.lock();
            said.push_str(&text);
            if said.len() > 3 * MAX_LINE {
                let middle =
                    said.floor_char_boundary(MAX_LINE)..said.floor_char_boundary(said.len() - MAX_LINE);
                said.replace_range(middle, "\n … ");
            }
        }
        may
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        let rest = std::mem::take(self.partial.get_mut());
        if !rest.is_empty() {
            self.say(&rest);
        }
    }
}

impl IsTerminal for LineLog {
    fn is_terminal(&self) -> bool {
        false
    }
}

impl StdoutStream for LineLog {
    fn async_stream(&self) -> Box<dyn AsyncWrite + Send + Sync> {
        async_writer(self.p2_stream())
    }

    fn p2_stream(&self) -> Box<dyn OutputStream> {
        Box::new(self.clone())
    }
}

#[async_trait::async_trait]
impl Pollable for LineLog {
    async fn ready(&mut self) {}
}

impl OutputStream for LineLog {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        // Millions of lines in one call would hold the thread, whatever becomes of them.
        if bytes.len() > PERMIT {
            return Err(StreamError::trap("a write that was not permitted"));
        }
        self.take(&bytes);
        Ok(())
    }

    fn flush(&mut self) -> StreamResult<()> {
        Ok(())
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        Ok(PERMIT)
    }
}
