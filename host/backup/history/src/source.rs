//! Where past states start from.

use std::{path::Path, sync::Arc};

use numax_crdt::VersionVector;
use numax_store::KvRead;

use crate::{HistoryError, Progress};

/// A place that holds bases, such as an archive.
pub trait Source: Send + Sync {
    /// Its bases, in any order.
    ///
    /// # Errors
    /// When the place cannot be read.
    fn bases(&self) -> Result<Vec<Box<dyn Base>>, HistoryError>;
}

/// All rows of one moment: the empty start, a checkpoint or a snapshot.
pub trait Base: Send + Sync {
    /// A time in Unix milliseconds after which none of its writes was made.
    fn time_ms(&self) -> u64;

    /// Opens the rows. A copy in `scratch` lives as long as the result.
    ///
    /// # Errors
    /// When they are missing or damaged.
    fn open(&self, scratch: &Path, progress: Progress<'_>) -> Result<Arc<dyn KvRead>, HistoryError>;

    /// The archived log that follows it. Without one, only the datastore's own log can follow it.
    fn archived(&self) -> Option<Archived> {
        None
    }

    /// Passes the encoded batches of the archived log, in causal order. Batches after `until_ms` may be left out.
    ///
    /// # Errors
    /// Those of `visit`, and when a file is missing or damaged.
    fn read_archived(
        &self,
        _until_ms: u64,
        _progress: Progress<'_>,
        _visit: &mut dyn FnMut(&[u8]) -> Result<(), HistoryError>,
    ) -> Result<(), HistoryError> {
        Ok(())
    }
}

/// Describes the archived log after a base.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Archived {
    /// When it was last copied, in Unix milliseconds.
    pub to_ms: u64,
    /// The time of the last batch that it has from another node.
    pub heard_ms: u64,
    /// The batches of the base and of the whole archived log after it.
    pub vector: VersionVector,
    /// Whether the datastore's own log continues it. Otherwise a gap follows.
    pub is_current: bool,
}
