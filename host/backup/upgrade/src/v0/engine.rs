//! Reads the files of the three engines as schema 0 used them: one ordered map, whose keys start with a table number.

use std::{
    fs,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
};

use bytes::Bytes;
use numax_store::{Engine, KvError, copy_dir};
use redb::{ReadableDatabase, ReadableTable, TableDefinition};

use super::work::Work;
use crate::{
    error::{Result, damaged, failed},
    job::Job,
};

/// Each row is read once, so a larger cache would not help.
const CACHE_BYTES: u64 = 2 << 20;
/// The first byte of the keys of the header rows.
const HEADER: u8 = 0xff;

type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<()>;

/// Loads all rows of the engine in `dir`. Engines change their files when they open them, so this reads a copy.
pub(super) fn load(engine: Engine, dir: &Path, work: &mut Work, job: &Job<'_>) -> Result<()> {
    let copy = job.scratch.join("copy");
    job.need_space(size_of_tree(dir))?;
    copy_dir(dir, &copy)?;
    let mut has_header = false;
    let mut visit = |key: &[u8], value: &[u8]| {
        match key {
            [] | [HEADER, ..] => has_header |= value == b"numax rows 1",
            [table, key @ ..] => work.load(job.node, *table, key, Bytes::copy_from_slice(value))?,
        }
        job.advance(key.len() + value.len())
    };
    let scan = || match engine {
        Engine::Redb => scan_redb(&copy, &mut visit),
        #[cfg(feature = "fjall")]
        Engine::Fjall => scan_fjall(&copy, &mut visit),
        #[cfg(feature = "sled")]
        Engine::Sled => scan_sled(&copy, &mut visit),
        #[allow(unreachable_patterns, reason = "reached in builds without some engine")]
        other => Err(KvError::NotBuilt { engine: other.name() }.into()),
    };
    // Damaged files can make an engine panic.
    catch_unwind(AssertUnwindSafe(scan))
        .map_err(|_| damaged(format!("{engine} cannot read its files")))??;
    if !has_header {
        return Err(damaged(format!("{} has lost its rows", dir.display())));
    }
    fs::remove_dir_all(&copy).map_err(failed("removing", &copy))
}

fn size_of_tree(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size_of_tree(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}

/// Each value ends with a checksum of the row.
fn scan_redb(dir: &Path, visit: Visit<'_>) -> Result<()> {
    const TABLE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");
    let database = redb::Builder::new()
        .set_cache_size(CACHE_BYTES as usize)
        .set_check_integrity_on_open(true)
        .open(dir.join("rows.redb"))
        .map_err(damaged)?;
    let table = database.begin_read().map_err(damaged)?.open_table(TABLE).map_err(damaged)?;
    for row in table.iter().map_err(damaged)? {
        let (key, stored) = row.map_err(damaged)?;
        let checksum = |value| crc32c::crc32c_append(crc32c::crc32c(key.value()), value).to_le_bytes();
        match stored.value().split_last_chunk() {
            Some((value, sum)) if *sum == checksum(value) => visit(key.value(), value)?,
            _ => return Err(damaged("a row's checksum does not match")),
        }
    }
    Ok(())
}

/// A long key is split. The row under its start lists the numbers of overflow rows, which hold its end and the value.
#[cfg(feature = "fjall")]
fn scan_fjall(dir: &Path, visit: Visit<'_>) -> Result<()> {
    const MAX_KEY: usize = 60_000;
    const OVERFLOW: u8 = 0xfe;
    let database =
        fjall::Database::builder(dir).cache_size(CACHE_BYTES).worker_threads(1).open().map_err(damaged)?;
    let rows = database.keyspace("rows", fjall::KeyspaceCreateOptions::default).map_err(damaged)?;
    for row in rows.iter() {
        let (key, value) = row.into_inner().map_err(damaged)?;
        if key.len() > MAX_KEY {
            for number in value.chunks(size_of::<u64>()) {
                let overflow = rows.get([&[OVERFLOW], number].concat()).map_err(damaged)?;
                let parts = overflow.as_deref().and_then(|row| {
                    let (length, rest) = row.split_first_chunk()?;
                    rest.split_at_checked(u64::from_be_bytes(*length) as usize)
                });
                let (end, value) = parts.ok_or_else(|| damaged("a long key has lost its end"))?;
                visit(&[&key[..MAX_KEY], end].concat(), value)?;
            }
        } else if key.first() != Some(&OVERFLOW) {
            visit(&key, &value)?;
        }
    }
    Ok(())
}

#[cfg(feature = "sled")]
fn scan_sled(dir: &Path, visit: Visit<'_>) -> Result<()> {
    // sled would try to read a snapshot file that a killed process had not finished.
    for path in fs::read_dir(dir).map_err(failed("listing", dir))?.flatten().map(|entry| entry.path()) {
        if path.extension().is_some_and(|extension| extension == "generating") {
            fs::remove_file(&path).map_err(failed("removing", &path))?;
        }
    }
    let config = sled::Config::new().path(dir).cache_capacity(CACHE_BYTES).flush_every_ms(None);
    let database = config.open().map_err(damaged)?;
    for row in database.iter() {
        let (key, value) = row.map_err(damaged)?;
        visit(&key, &value)?;
    }
    Ok(())
}
