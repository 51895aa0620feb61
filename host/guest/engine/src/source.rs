//! The bytes of a module on their way to the compiler. Any number of modules may wait for that, so their files are not in memory meanwhile.

use numax_os::files::read_regular;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Notify;

/// Reads a module's file, which is in memory as a whole before anything is known of it.
pub fn read_module(path: &Path) -> io::Result<Vec<u8>> {
    let most = (numax_os::memory::available() / 8).clamp(64 << 20, 256 << 20);
    if path.metadata().is_ok_and(|file| file.len() > most) {
        let why = format!(
            "the module exceeds the size limit of {} MiB, which is an eighth of this machine's memory (at least 64, at most 256)",
            most >> 20
        );
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    read_regular(path, most)
}

/// A module's bytes, which are read again if it has to wait for the compiler.
pub struct Source {
    /// The hash of the bytes.
    pub hash: blake3::Hash,
    /// Empty while it is set aside.
    bytes: Vec<u8>,
    file: Option<PathBuf>,
    /// Told when it is set aside.
    queued: Arc<Notify>,
}

impl Source {
    /// Bytes that were read from `file`. `queued` is notified when they leave memory.
    pub fn new(bytes: Vec<u8>, file: Option<PathBuf>, queued: Arc<Notify>) -> Source {
        Source { hash: blake3::hash(&bytes), bytes, file, queued }
    }

    /// Frees its memory, if it has a file.
    pub(crate) fn set_aside(&mut self) {
        if self.file.is_some() {
            self.bytes = Vec::new();
        }
        self.queued.notify_one();
    }

    /// The bytes that it was made of, and never others: those have been checked.
    pub(crate) fn bytes(&mut self) -> Result<&[u8], Gone> {
        if let Some(path) = self.file.as_ref().filter(|_| self.bytes.is_empty()) {
            let same = read_module(path).and_then(|bytes| match blake3::hash(&bytes) == self.hash {
                true => Ok(bytes),
                false => Err(io::Error::other("the file changed while it was being loaded; try again")),
            });
            self.bytes = same.map_err(|source| Gone { path: path.clone(), source })?;
        }
        Ok(&self.bytes)
    }
}

impl From<Vec<u8>> for Source {
    fn from(bytes: Vec<u8>) -> Source {
        Source::new(bytes, None, Arc::default())
    }
}

/// A file that was set aside cannot be read again.
#[derive(Debug, thiserror::Error)]
#[error("{source}")]
pub struct Gone {
    /// The file.
    pub path: PathBuf,
    /// Why it cannot be read.
    pub source: io::Error,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_set_aside_comes_back_the_same_or_not_at_all() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut source = Source::new(b"checked".to_vec(), Some(file.path().to_owned()), Arc::default());
        for (there, comes_back) in [("another", false), ("checked", true)] {
            std::fs::write(&file, there).unwrap();
            source.set_aside();
            assert_eq!(source.bytes.capacity(), 0);
            assert_eq!(source.bytes().ok(), comes_back.then_some(&b"checked"[..]));
        }
    }
}
