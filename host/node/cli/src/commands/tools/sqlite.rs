//! `numax import` of a SQLite file, and `numax export --sqlite`.

use std::fs::File;
use std::io::{BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use numax_api_types::format::{counted, printable};
use numax_api_types::{KeyFacts, KeyQuery};
use numax_policy::Policy;
use numax_sql::{Fields, Layout, SetAside, Transfer};
use numax_text::escape::{escape, unescape};
use serde_json::{Map, Value, json};
use tempfile::{NamedTempFile, TempDir};

use super::args::{LookArgs, PolicyArgs};
use super::source::Source;
use crate::exit::Failure;

/// How every SQLite file begins.
const HEADER: &[u8; 16] = b"SQLite format 3\0";

/// An export names this many of the rows that it lacks.
const NAMED_ROWS: usize = 10;

pub(super) fn is_sqlite(path: &Path) -> bool {
    let mut header = [0; HEADER.len()];
    // Reading from a pipe would take its first bytes away.
    path.is_file()
        && File::open(path).and_then(|mut file| file.read_exact(&mut header)).is_ok()
        && header == *HEADER
}

/// Checks the rows of a SQLite file beside the stored ones, and writes them to `folder` as the lines of an import.
pub(super) fn to_lines(
    file: &Path,
    policy: &PolicyArgs,
    look: &LookArgs,
    folder: &TempDir,
) -> Result<PathBuf, Failure> {
    let transfer = stored_rows(policy, look, None, folder)?;
    let path = folder.path().join("rows.jsonl");
    let cannot_write = |error| Failure::failed(format!("cannot write {}: {error}", path.display()));
    let mut lines = BufWriter::new(File::create(&path).map_err(cannot_write)?);
    let mut written = Ok(());
    let skipped = transfer.read_file(file, |key, fields| {
        let value = Map::from_iter(fields.iter().map(|(name, value)| (escape(name), escape(value).into())));
        let line =
            json!({ "family": "maps", "key": escape(key.as_bytes()), "value": value, "escaped": true });
        if written.is_ok() {
            written = writeln!(lines, "{line}");
        }
    });
    let refused = |error: numax_sql::Error| {
        format!("cannot import {}: {}", file.display(), printable(&error.to_string()))
    };
    let skipped = skipped.map_err(|error| Failure::failed(refused(error) + "; nothing was imported"))?;
    written.and_then(|()| lines.flush()).map_err(cannot_write)?;
    if !skipped.is_empty() {
        eprintln!(
            "warning: these tables are not in the schema, and are left out: {}",
            printable(&skipped.join(", "))
        );
    }
    Ok(path)
}

/// Writes the database to a new SQLite file, which only its owner can read.
pub(super) fn export(
    path: &Path,
    policy: &PolicyArgs,
    look: &LookArgs,
    at: Option<&str>,
) -> Result<(), Failure> {
    let cannot_write =
        |error: &dyn std::fmt::Display| Failure::failed(format!("cannot write {}: {error}", path.display()));
    if path.exists() {
        return Err(cannot_write(&"it exists; remove it, or choose another name"));
    }
    let beside = path.with_file_name(".");
    let folder = TempDir::new_in(&beside).map_err(|error| cannot_write(&error))?;
    let file = NamedTempFile::new_in(&beside).map_err(|error| cannot_write(&error))?;
    let transfer = stored_rows(policy, look, at, &folder)?;
    let (rows, set_aside) = transfer.write_file(file.path()).map_err(|error| cannot_write(&error))?;
    file.persist_noclobber(path).map_err(|error| cannot_write(&error))?;
    eprintln!("exported {} to {}", counted(rows, "row", "rows"), path.display());
    for SetAside { table, key, reason } in set_aside.iter().take(NAMED_ROWS) {
        eprintln!("{}", printable(&format!("not exported: the row {key} of {table}: {reason}")));
    }
    match set_aside.len() as u64 {
        0 => Ok(()),
        count => Err(Failure::failed(format!(
            "the file lacks {} for breaking the schema; `numax export` without --sqlite has all rows",
            counted(count, "row", "rows")
        ))),
    }
}

/// Loads the database's maps into a copy of its tables.
fn stored_rows(
    args: &PolicyArgs,
    look: &LookArgs,
    at: Option<&str>,
    folder: &TempDir,
) -> Result<Transfer, Failure> {
    let file = args.policy.as_deref().unwrap_or(Path::new("policy.toml"));
    if args.policy.is_none() && !file.exists() {
        return Err(Failure::usage(
            "this needs the module's schema; run it in the project's folder, or pass --policy FILE",
        ));
    }
    let policy = Policy::load(file).map_err(Failure::policy)?;
    let database =
        policy.database().ok_or_else(|| Failure::usage(format!("{} has no [database]", file.display())))?;
    let transfer = Layout::of(&policy).and_then(|layout| layout.transfer(&folder.path().join("tables")));
    let mut transfer = transfer.map_err(Failure::failed)?;
    let query = KeyQuery {
        prefix: database.counters_key(),
        family: Some("maps".to_owned()),
        values: true,
        at: at.map(str::to_owned),
        ..KeyQuery::default()
    };
    Source::open(look, at)?.write_keys(query, |found| {
        let (key, fields) = decode(found)
            .ok_or_else(|| std::io::Error::other("the node has sent a map that is not valid"))?;
        transfer.add_stored(&key, fields).map_err(std::io::Error::other)
    })?;
    Ok(transfer)
}

fn decode(found: &KeyFacts) -> Option<(String, Fields)> {
    let key = String::from_utf8_lossy(&unescape(&found.key).ok()?).into_owned();
    let field = |(name, value): (&String, &Value)| {
        Some((unescape(name).ok()?, unescape(value.as_str()?).ok()?.into()))
    };
    Some((key, found.value.as_ref()?.as_object()?.iter().map(field).collect::<Option<_>>()?))
}
