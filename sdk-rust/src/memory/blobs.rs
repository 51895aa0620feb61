//! `blobs` on a node in memory. A file is one entry: a line with its ETag, a line with its content type, and its bytes.

use super::grants;
use super::limits::{DOT, MAX_VALUE, OPERATION, fit, require};
use super::node::{here, next_number};
#[cfg(feature = "http")]
use super::transfers::Download;
use super::transfers::Upload;
use super::values::{Of, Page, check, keys_in, page};
use super::{Error, Result};
use crate::Range;
use crate::bindings::imports::numax::runtime::blobs::Metadata;
#[cfg(feature = "http")]
use crate::blobs::ServeOptions;
use std::hash::{DefaultHasher, Hasher as _};

const MAX_FILE: usize = 256 << 20;
const MAX_CONTENT_TYPE: usize = 1024;
const MAX_UPLOADS: usize = 16;
/// The host's reads end where a chunk of this size ends.
const CHUNK: usize = 128 << 10;
/// The bytes of the host's manifest, without the content type.
const MANIFEST: usize = 61;

pub fn begin(key: &str, content_type: &str) -> Result<u64> {
    grants::write("blobs", key)?;
    check("blobs", key, "")?;
    let is_printable = content_type.bytes().all(|byte| matches!(byte, b'\t' | b' '..=b'~'));
    let why = format!("a content type must be at most {MAX_CONTENT_TYPE} printable ASCII characters");
    require(is_printable && content_type.len() <= MAX_CONTENT_TYPE, why)?;
    let content_type = if content_type.trim().is_empty() { "application/octet-stream" } else { content_type };
    let id = next_number().into();
    let upload = Upload { key: key.into(), content_type: content_type.into(), bytes: Vec::new() };
    here(|node| {
        let uploads = &mut node.task.uploads;
        require(uploads.len() < MAX_UPLOADS, format_args!("a call can have {MAX_UPLOADS} open uploads"))?;
        uploads.insert(id, upload);
        Ok(id)
    })
}

fn take(id: u64) -> Result<Upload> {
    here(|node| node.task.uploads.remove(&id)).ok_or_else(|| Error::Invalid("the upload has ended".into()))
}

pub fn append(id: u64, bytes: &[u8]) -> Result {
    let mut upload = take(id)?;
    fit("a piece", bytes.len(), MAX_VALUE)?;
    fit("a file", upload.bytes.len() + bytes.len(), MAX_FILE)?;
    upload.bytes.extend_from_slice(bytes);
    here(|node| node.task.uploads.insert(id, upload));
    Ok(())
}

pub fn finish(id: u64) -> Result<Metadata> {
    let Upload { key, content_type, bytes } = take(id)?;
    let mut hasher = DefaultHasher::new();
    hasher.write(format!("{content_type}\n").as_bytes());
    hasher.write(&bytes);
    let etag = format!("{:016x}", hasher.finish());
    let entry = [format!("{etag}\n{content_type}\n").as_bytes(), &bytes].concat();
    write(&key, Some(entry), MANIFEST + content_type.len())?;
    Ok(Metadata { size: bytes.len() as u64, content_type, etag })
}

/// Only the manifest counts towards the limits of the turn.
fn write(key: &str, entry: Option<Vec<u8>>, manifest: usize) -> Result {
    here(|node| {
        node.task.turn.charge(
            ("blobs", key.into(), String::new()),
            OPERATION + DOT + key.len() + manifest,
            None,
        )?;
        node.write(("blobs", key.into()), "", entry, false);
        Ok(())
    })
}

pub fn abort(id: u64) {
    here(|node| node.task.uploads.remove(&id));
}

/// Calls `f` with the key's file, if there is one.
fn with_file<T>(key: &str, f: impl FnOnce(Metadata, &[u8]) -> T) -> Result<Option<T>> {
    check("blobs", key, "")?;
    Ok(here(|node| {
        let mut parts = node.view(&("blobs", key.into()), "")?.splitn(3, |&byte| byte == b'\n');
        let mut line = || Some(String::from_utf8_lossy(parts.next()?).into_owned());
        let etag = line()?;
        let content_type = line()?;
        let bytes = parts.next()?;
        Some(f(Metadata { size: bytes.len() as u64, content_type, etag }, bytes))
    }))
}

pub fn stat(key: &str) -> Result<Option<Metadata>> {
    grants::read("blobs", key)?;
    with_file(key, |metadata, _| metadata)
}

pub fn read(key: &str, etag: &str, offset: u64, length: u32) -> Result<Vec<u8>> {
    grants::read("blobs", key)?;
    let piece = with_file(key, |metadata, bytes| {
        let start = offset.min(metadata.size) as usize;
        let length = (length as usize).min(CHUNK - start % CHUNK).min(bytes.len() - start);
        (metadata.etag == etag).then(|| bytes[start..start + length].to_vec())
    })?;
    piece.flatten().ok_or_else(|| Error::Unavailable(format!("the file {key:?} was replaced or removed")))
}

pub fn remove(key: &str) -> Result {
    grants::write("blobs", key)?;
    if Of("blobs", key).names()?.is_empty() { Ok(()) } else { write(key, None, 0) }
}

pub fn keys(within: &Range) -> Result<Page<String>> {
    keys_in("blobs", within).map(page)
}

#[cfg(feature = "http")]
pub fn serve(key: &str, options: &ServeOptions) -> Result<Option<String>> {
    grants::read("blobs", key)?;
    let download =
        |metadata, bytes: &[u8]| Download { metadata, bytes: bytes.into(), options: options.clone() };
    let download = with_file(key, download)?;
    require(here(|node| node.task.is_serving), "a file can be served only in a request")?;
    Ok(download.map(|download| {
        let token = next_number().to_string();
        here(|node| node.task.downloads.insert(token.clone(), download));
        token
    }))
}
