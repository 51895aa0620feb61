//! The SHA-256 of files.
//!
//! A build meets the same component three times: as its output, in its cache, and when the next build replaces it. Without SHA
//! instructions in the processor, that was a third of a rebuild. So a large file is first looked up by its BLAKE3 hash, which is
//! about ten times as fast.

use parking_lot::Mutex;
use ring::digest::{Context, SHA256};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::path::Path;

/// Bytes from which on a file's hash is remembered.
const LARGE: u64 = 1 << 20;

/// SHA-256 hashes by BLAKE3 hash. Each rebuild adds about 150 bytes.
static KNOWN: Mutex<BTreeMap<[u8; 32], String>> = Mutex::new(BTreeMap::new());

/// The SHA-256 of a file's content, in hexadecimal.
pub(crate) fn sha256(path: &Path) -> io::Result<String> {
    let known = || KNOWN.lock();
    let mut file = File::open(path)?;
    let is_large = file.metadata()?.len() >= LARGE;
    if is_large {
        let key = blake3::Hasher::new().update_reader(&file)?.finalize();
        if let Some(hash) = known().get(key.as_bytes()) {
            return Ok(hash.clone());
        }
        file.rewind()?;
    }
    // The key is computed again, because the file may have changed.
    let mut key = blake3::Hasher::new();
    let mut hash = Context::new(&SHA256);
    let mut buffer = vec![0; 1 << 16];
    while let length @ 1.. = file.read(&mut buffer)? {
        key.update(&buffer[..length]);
        hash.update(&buffer[..length]);
    }
    let hash = hex::encode(hash.finish());
    if is_large {
        known().insert(key.finalize().into(), hash.clone());
    }
    Ok(hash)
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest as _, Sha256};

    #[test]
    fn the_hash_follows_the_content() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (length, last) in [(0, 1), (LARGE, 1), (LARGE, 2), (LARGE, 1)] {
            let content = [vec![0; length as usize], vec![last]].concat();
            std::fs::write(&file, &content).unwrap();
            assert_eq!(sha256(file.path()).unwrap(), hex::encode(Sha256::digest(&content)));
        }
    }
}
