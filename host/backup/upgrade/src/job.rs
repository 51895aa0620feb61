//! What a running step has: a scratch directory, progress reports and a watch on the free space.

use std::{cell::Cell, path::Path};

use numax_crdt::NodeId;
use numax_os::files::Space;
use numax_store::Engine;

use crate::error::{Result, UpgradeError, failed};

/// Bytes that must stay free. sled can hang on a full disk, so a migration stops before that.
const SPARE: u64 = 32 << 20;
/// Bytes between two reports, and between two checks of the free space.
const INTERVAL: u64 = 1 << 20;

/// A report from a running migration.
#[derive(Debug, Clone, Copy)]
pub enum Progress<'a> {
    /// A phase begins.
    Phase(&'a str),
    /// The phase has processed this many bytes.
    Bytes(u64),
    /// A file or folder of the datastore was renamed.
    Renamed,
    /// The operator should know this.
    Warning(&'a str),
}

/// The context of one [`Step`](crate::Step).
pub struct Job<'a> {
    /// The node that owns the data.
    pub node: NodeId,
    /// The engine to write.
    pub engine: Engine,
    /// An empty directory, which is removed after the step.
    pub scratch: &'a Path,
    pub(crate) progress: &'a dyn Fn(Progress<'_>),
    pub(crate) bytes: Cell<u64>,
}

impl Job<'_> {
    pub(crate) fn phase(&self, name: &str) -> Result<()> {
        self.bytes.set(0);
        (self.progress)(Progress::Phase(name));
        self.need_space(0)
    }

    /// Counts processed bytes.
    pub(crate) fn advance(&self, bytes: usize) -> Result<()> {
        let done = self.bytes.get() + bytes as u64;
        if self.bytes.replace(done) / INTERVAL == done / INTERVAL {
            return Ok(());
        }
        (self.progress)(Progress::Bytes(done));
        self.need_space(0)
    }

    pub(crate) fn warn(&self, text: &str) {
        (self.progress)(Progress::Warning(text));
    }

    pub(crate) fn need_space(&self, bytes: u64) -> Result<()> {
        let free = Space::of(self.scratch).map_err(failed("reading", self.scratch))?.free;
        let needed = bytes.saturating_add(SPARE);
        if free < needed { Err(UpgradeError::NoSpace { free, needed }) } else { Ok(()) }
    }
}
