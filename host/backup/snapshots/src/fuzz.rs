//! Entry points for the fuzzer. Each returns whether its input was accepted, and panics if an invariant is broken.

use bytes::Bytes;

use crate::portable::{Packer, Unpacker, unpack};
use crate::{Manifest, Row, SnapshotError, manifest::Counts};

/// Parses a manifest as it is, and again with a correct checksum, which a fuzzer cannot guess.
#[must_use]
pub fn manifest(input: Bytes) -> bool {
    if let Ok(mut sealed) = serde_json::from_slice::<Manifest>(&input) {
        sealed.seal();
        if let Ok(parsed) = Manifest::parse(&sealed.to_json(), "manifest.json") {
            assert_eq!(parsed, sealed);
            let total = parsed.bytes();
            for file in &parsed.files {
                assert!(!file.name.starts_with('/') && file.name.split('/').all(|part| part != ".."));
                assert!(file.bytes <= total);
            }
        }
    }
    Manifest::parse(&input, "manifest.json").is_ok()
}

/// Reads an exported snapshot.
#[must_use]
pub fn export(input: Bytes) -> bool {
    read(&input).is_ok()
}

/// Decodes the contents of a chunk, which hashes protect in a file. Accepted rows must survive an export.
#[must_use]
pub fn chunk(input: Bytes) -> bool {
    let Ok(rows) = unpack(input) else { return false };
    assert_eq!(write(&rows).ok().and_then(|file| read(&file).ok()), Some(rows));
    true
}

fn read(file: &[u8]) -> Result<Vec<Row>, SnapshotError> {
    let mut unpacker = Unpacker::new(file, "export")?;
    let mut rows = Vec::new();
    while let Some(chunk) = unpacker.chunk()? {
        rows.extend(chunk);
    }
    Ok(rows)
}

fn write(rows: &[Row]) -> std::io::Result<Vec<u8>> {
    let mut packer = Packer::new(Vec::new(), &manifest_of(rows), None)?;
    rows.iter().try_for_each(|row| packer.put(row))?;
    Ok(packer.finish()?.0)
}

fn manifest_of(rows: &[Row]) -> Manifest {
    let mut counts = Counts::default();
    rows.iter().for_each(|row| counts.add(row));
    let mut manifest = Manifest::new(0, None, numax_crdt::NodeId([1; 32]), numax_store::Engine::Redb, counts);
    manifest.id = crate::id::new(0, &manifest.content());
    manifest.seal();
    manifest
}

/// A valid manifest with two files.
#[must_use]
pub fn manifest_seeds() -> Vec<Bytes> {
    let chunks = vec![blake3::hash(b"rows").to_string()];
    let file = |name: &str| crate::FileEntry { name: name.into(), bytes: 4, chunks: chunks.clone() };
    let mut manifest =
        Manifest { chunk_bytes: 1024, files: vec![file("a"), file("b/c")], ..manifest_of(&[]) };
    manifest.seal();
    vec![manifest.to_json().into()]
}
