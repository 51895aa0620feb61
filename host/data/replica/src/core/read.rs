//! Reads for the protocol, beside the core.

use numax_crdt::{Read, Told};

use super::Core;
use crate::error::LogError;

/// A read that may run beside the core. Blocks.
pub type ReadJob = Box<dyn FnOnce() -> Result<Told, String> + Send>;

impl Core {
    /// How far the datastore is.
    pub fn progress(&self) -> Told {
        Told::Progress { vector: self.vector(), transfer: self.transfer_state() }
    }

    /// Begins to read something at a time in milliseconds.
    pub fn begin_read(&mut self, read: Read, now: u64) -> ReadJob {
        match read {
            Read::Log { after, cursor, max_bytes } => {
                let written = self.write_buffer();
                let log = self.log_reader();
                let shown = self.vector();
                Box::new(move || {
                    match written.and_then(|()| log.batches_after(&after, &shown, cursor, max_bytes)) {
                        Ok(page) => Ok(Told::Log(Some(page))),
                        Err(LogError::Behind) => Ok(Told::Log(None)),
                        // The rows have what stood there, so the peer can take those.
                        Err(error @ LogError::Corrupt { .. }) => {
                            tracing::error!("{error}");
                            Ok(Told::Log(None))
                        }
                        Err(error) => Err(error.to_string()),
                    }
                })
            }
            Read::State(request) => {
                let given = self.given(&request, now);
                Box::new(move || {
                    let page = given.and_then(|given| given.page(&request));
                    page.map(Told::State).map_err(|error| error.to_string())
                })
            }
            Read::Digest => {
                let rows = self.to_compare();
                Box::new(|| rows.and_then(|rows| rows.digest()).map_err(|error| error.to_string()))
            }
            Read::Stored { origins, synced } => self.begin_stored(&origins, synced),
            Read::Progress => {
                let progress = self.progress();
                Box::new(|| Ok(progress))
            }
        }
    }
}
