//! Loads a snapshot or an export of schema 0. A snapshot is a folder with a manifest and an engine's files.
//!
//! ```text
//! export = "numaxpak" | version u32 | manifest length u32 | manifest | hash | chunks
//! chunk  = kind u8 | length u32 | hash | zstd of (table u8 | key | value)...
//! ```
//! Integers are little-endian. Each BLAKE3 hash also covers the one before it.

use std::{
    fs::File,
    io::{self, Read},
    path::{Component, Path},
};

use numax_crdt::codec::Reader;
use numax_os::files::read_regular;
use numax_snapshots::portable::VERSION;

use super::{
    engine,
    manifest::Manifest,
    work::{Work, check_transfer},
};
use crate::{
    error::{Result, UpgradeError, damaged, failed},
    job::Job,
};

const WHAT: &str = "the export";
/// The most bytes that are read for a manifest or a chunk.
const MAX_BYTES: usize = 64 << 20;
const LAST_CHUNK: u8 = 2;

/// The manifest of a backup, or none if the backup has the current schema.
pub(crate) fn manifest_of(path: &Path) -> Result<Option<Manifest>> {
    let file = path.join("manifest.json");
    if path.metadata().map_err(failed("reading", path))?.is_file() {
        Manifest::parse(&Export::open(path)?.1)
    } else if file.is_file() {
        Manifest::parse(&read_regular(&file, MAX_BYTES as u64).map_err(failed("reading", &file))?)
    } else {
        Err(UpgradeError::NoBackup)
    }
}

pub(super) fn load(path: &Path, work: &mut Work, job: &Job<'_>) -> Result<()> {
    let manifest = manifest_of(path)?.ok_or(UpgradeError::NoBackup)?;
    check_transfer(hex::decode(&manifest.transfer).map_err(damaged)?.into())?;
    (work.vector, work.clock) = (manifest.vector()?, manifest.clock()?);
    if path.is_file() {
        Export::open(path)?.0.load(work, job)?;
    } else {
        verify_files(path, &manifest)?;
        engine::load(manifest.engine()?, &path.join("rows"), work, job)?;
    }
    if work.loaded != manifest.rows {
        return Err(damaged(format!("it has {} rows instead of {}", work.loaded, manifest.rows)));
    }
    Ok(())
}

fn verify_files(dir: &Path, manifest: &Manifest) -> Result<()> {
    for entry in &manifest.files {
        let path = dir.join(&entry.name);
        let is_inside = Path::new(&entry.name).components().all(|part| matches!(part, Component::Normal(_)));
        if !is_inside || !path.is_file() {
            return Err(damaged(format!("the file {:?} is missing", entry.name)));
        }
        let file = File::open(&path).map_err(failed("opening", &path))?;
        for expected in &entry.chunks {
            let mut hasher = blake3::Hasher::new();
            io::copy(&mut (&file).take(manifest.chunk_bytes), &mut hasher)
                .map_err(failed("reading", &path))?;
            if hasher.finalize().to_string() != *expected {
                return Err(damaged(format!("the checksum of {:?} does not match", entry.name)));
            }
        }
    }
    Ok(())
}

struct Export<'a> {
    file: File,
    path: &'a Path,
    /// The last hash that was read.
    hash: Vec<u8>,
}

impl<'a> Export<'a> {
    /// Also returns the manifest's JSON.
    fn open(path: &'a Path) -> Result<(Self, Vec<u8>)> {
        let mut export =
            Self { file: File::open(path).map_err(failed("opening", path))?, path, hash: Vec::new() };
        let header = export.read(16).ok().filter(|header| header.starts_with(b"numaxpak"));
        let header = header.ok_or(UpgradeError::NoBackup)?;
        let mut fields = Reader::borrowing(&header[8..]);
        let [version, length] = [fields.array(WHAT)?, fields.array(WHAT)?].map(u32::from_le_bytes);
        if version > VERSION {
            return Err(UpgradeError::Newer {
                what: "version",
                found: version.into(),
                known: VERSION.into(),
            });
        }
        let manifest = export.read(length as usize)?;
        let hash = export.read(blake3::OUT_LEN)?;
        export.verify(hash, &header, &manifest)?;
        Ok((export, manifest))
    }

    fn load(&mut self, work: &mut Work, job: &Job<'_>) -> Result<()> {
        loop {
            let mut header = Reader::new(self.read(5)?.into());
            let kind = header.u8(WHAT)?;
            let length = u32::from_le_bytes(header.array(WHAT)?);
            let hash = self.read(blake3::OUT_LEN)?;
            let packed = self.read(length as usize)?;
            self.verify(hash, &[kind], &packed)?;
            if kind == LAST_CHUNK {
                return Ok(());
            }
            let decoder = zstd::Decoder::new(&packed[..]).map_err(damaged)?;
            let mut bytes = Vec::new();
            job.advance(decoder.take(MAX_BYTES as u64).read_to_end(&mut bytes).map_err(damaged)?)?;
            let mut rows = Reader::new(bytes.into());
            while rows.remaining() > 0 {
                let table = rows.u8(WHAT)?;
                let key = rows.bytes(WHAT, MAX_BYTES)?;
                work.load(job.node, table, &key, rows.bytes(WHAT, MAX_BYTES)?)?;
            }
        }
    }

    fn verify(&mut self, hash: Vec<u8>, header: &[u8], body: &[u8]) -> Result<()> {
        if blake3::Hasher::new().update(&self.hash).update(header).update(body).finalize() != hash[..] {
            return Err(damaged("a checksum in the export does not match"));
        }
        self.hash = hash;
        Ok(())
    }

    fn read(&self, length: usize) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let limit = length.min(MAX_BYTES) as u64;
        (&self.file).take(limit).read_to_end(&mut bytes).map_err(failed("reading", self.path))?;
        if bytes.len() < length { Err(damaged("the export ends too early")) } else { Ok(bytes) }
    }
}
