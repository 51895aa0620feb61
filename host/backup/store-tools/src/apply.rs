//! Applies batches of a log to a new datastore, as if a peer had sent them.

use bytes::Bytes;
use numax_replica::{Ask, Core, OpenError, Request, Response, Told, at_rest::now_ms};

/// Bytes of batches that are applied at once.
const CHUNK: usize = 1 << 20;
/// Rows in memory after which they go to the engine.
const FLUSH_ROWS: usize = 32_768;

/// Batches on their way into a datastore.
#[derive(Default)]
pub(crate) struct Applier {
    waiting: Vec<Bytes>,
    bytes: usize,
    /// How many were applied.
    pub applied: u64,
    /// Batches that came again.
    pub duplicates: u64,
}

fn failed(what: &str, error: &dyn std::fmt::Display) -> OpenError {
    OpenError::Io { what: what.to_string(), detail: error.to_string() }
}

impl Applier {
    /// Takes a batch, and applies those that have gathered.
    pub(crate) fn add(&mut self, core: &mut Core, batch: Bytes) -> Result<(), OpenError> {
        self.bytes += batch.len();
        self.waiting.push(batch);
        if self.bytes >= CHUNK { self.apply(core) } else { Ok(()) }
    }

    fn apply(&mut self, core: &mut Core) -> Result<(), OpenError> {
        self.bytes = 0;
        while !self.waiting.is_empty() {
            let batches = std::mem::take(&mut self.waiting);
            for result in core.run_group(vec![Request::Peer(Ask::Ingest(batches))], now_ms()).results {
                let done;
                (done, self.waiting) = match result.map_err(|error| failed("applying the log", &error))? {
                    Response::Told(Told::Ingested(done)) => (done, Vec::new()),
                    Response::Partly(done, rest) => (done, rest),
                    _ => continue,
                };
                self.applied += done.applied as u64;
                self.duplicates += done.duplicates as u64;
            }
        }
        if core.unflushed_rows() >= FLUSH_ROWS {
            core.flush(false).map_err(|error| failed("writing rows", &error))?;
        }
        Ok(())
    }

    /// Applies the rest, and writes all rows to the engine.
    pub(crate) fn finish(&mut self, core: &mut Core) -> Result<(), OpenError> {
        self.apply(core)?;
        core.close().map_err(|error| failed("closing the new datastore", &error))
    }
}
