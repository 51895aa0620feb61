//! Removes what interrupted uploads and removals left.
//!
//! A bucket may hold anybody's data, so neither a name nor an age justifies a removal. Before numax uploads or removes
//! a snapshot, it writes a [`Mark`] that lists the objects. Only those objects are ever removed.
//!
//! A mark from this scratch folder is abandoned, because the caller holds the folder's lock. Another node's mark is
//! abandoned when nothing beside it has changed for a day. If that upload is still alive, it fails cleanly: it checks
//! all its objects before it writes the manifest.

use std::{
    collections::BTreeMap,
    fs,
    io::Write,
    path::Path,
    time::{Duration, SystemTime},
};

use serde::{Deserialize, Serialize};

use super::{
    Survey,
    client::{Client, Object, Retry, UploadId},
    is_whole,
};
use crate::{
    SnapshotError,
    error::failed,
    id,
    manifest::{self, Manifest},
};

/// The mark's name below an id.
pub(crate) const MARK: &str = "upload.json";
/// No snapshot's upload is silent for so long: a part is a few megabytes.
const STALE: Duration = Duration::from_secs(24 * 60 * 60);
/// The file in a scratch folder that says who uploads from there.
const OWNER: &str = ".owner";
/// Bounds what is read of a mark.
const MAX_MARK: u64 = 16 << 20;

/// The proof that numax wrote the objects of an incomplete snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Mark {
    /// The snapshot's id. A mark that was copied under another name is not valid there.
    #[serde(rename = "numax_snapshot")]
    id: String,
    /// The scratch folder that it comes from.
    owner: String,
    /// The names of the objects below the id.
    files: Vec<String>,
    /// Open multipart uploads: key and id. No listing shows their parts, but they are billed like objects.
    pub uploads: Vec<(String, UploadId)>,
}

impl Mark {
    pub(crate) fn new(owner: &str, manifest: &Manifest) -> Self {
        let files = manifest.files.iter().map(|file| file.name.clone()).collect();
        Self { id: manifest.id.clone(), owner: owner.to_owned(), files, uploads: Vec::new() }
    }

    pub(crate) fn put(&self, client: &Client) -> Result<(), SnapshotError> {
        client.put(&self.key(MARK), serde_json::to_vec(self).unwrap_or_default())
    }

    /// Reads the mark of an id. Returns none if the object is something else.
    pub(crate) fn get(client: &Client, id: &str) -> Result<Option<Self>, SnapshotError> {
        let text = client.get(&format!("{id}/{MARK}"), MAX_MARK)?;
        Ok(serde_json::from_slice::<Self>(&text).ok().filter(|mark| mark.id == id))
    }

    /// Removes the manifest first, so that nobody sees half a snapshot. Then the listed objects go, and last the mark.
    pub(crate) fn discard(&self, client: &Client) -> Result<(), SnapshotError> {
        // A query first: after an outage has failed an upload, the cleanup must not wait for minutes again.
        let manifest = self.key(manifest::FILE);
        if client.list(Some(&self.id), Retry::Query)?.iter().any(|object| object.name == manifest) {
            client.delete(&[manifest])?;
        }
        let keys: Vec<String> = self.files.iter().map(|name| self.key(name)).collect();
        for (key, upload) in self.uploads.iter().filter(|(key, _)| keys.contains(key)) {
            client.abort(key, upload)?;
        }
        client.delete(&keys)?;
        client.delete(&[self.key(MARK)])
    }

    fn key(&self, name: &str) -> String {
        format!("{}/{name}", self.id)
    }
}

/// Waits until no other process uploads from a scratch folder, which is created if needed.
pub(crate) fn lock(scratch: &Path) -> Result<fs::File, SnapshotError> {
    fs::create_dir_all(scratch).map_err(failed("creating", scratch))?;
    let path = scratch.join(".lock");
    let file = fs::File::options().create(true).truncate(false).write(true).open(&path);
    file.and_then(|file| file.lock().map(|()| file)).map_err(failed("locking", &path))
}

/// Who uploads from a scratch folder: a word that no other folder has.
pub(crate) fn owner(scratch: &Path) -> Result<String, SnapshotError> {
    let path = scratch.join(OWNER);
    if let Ok(text) = fs::read_to_string(&path)
        && !text.is_empty()
    {
        return Ok(text);
    }
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let mut hash = blake3::Hasher::new();
    hash.update(path.as_os_str().as_encoded_bytes());
    hash.update(&std::process::id().to_le_bytes()).update(&now.as_nanos().to_le_bytes());
    let text = hash.finalize().to_hex().as_str().get(..32).unwrap_or_default().to_string();
    fs::File::create(&path)
        .and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
        .map_err(failed("writing", &path))?;
    Ok(text)
}

/// Removes abandoned uploads. A failure is only logged, because it must not prevent a new snapshot.
pub(crate) fn sweep(client: &Client, owner: &str, survey: &Survey) {
    for (id, objects) in survey {
        if !id::is_generated(id) || is_whole(objects) || !objects.contains_key(MARK) {
            continue;
        }
        let removed = Mark::get(client, id).and_then(|mark| {
            let abandoned = mark.filter(|mark| mark.owner == owner || is_stale(objects, SystemTime::now()));
            abandoned.map(|mark| mark.discard(client)).transpose()
        });
        match removed {
            Ok(Some(())) => tracing::info!(id, "an interrupted upload was removed"),
            Ok(None) => {}
            Err(error) => tracing::warn!(id, "an incomplete upload was left in place: {error}"),
        }
    }
}

fn is_stale(objects: &BTreeMap<String, Object>, now: SystemTime) -> bool {
    let newest = objects.values().map(|object| object.modified).max();
    newest.is_none_or(|newest| now.duration_since(newest).is_ok_and(|age| age >= STALE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_silent_for_a_day_is_stale() {
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_000);
        let object = |age: u64| Object {
            name: String::new(),
            bytes: 1,
            modified: now - Duration::from_secs(age * 3600),
        };
        let all = |ages: &[u64]| ages.iter().map(|age| (age.to_string(), object(*age))).collect();
        assert!(is_stale(&all(&[24, 30]), now));
        assert!(!is_stale(&all(&[1, 30]), now), "one object came an hour ago");
        let ahead = [("x".to_string(), Object { modified: now + STALE * 2, ..object(0) })];
        assert!(!is_stale(&BTreeMap::from(ahead), now), "a server's clock that is ahead says nothing");
    }

    #[test]
    fn a_scratch_folder_has_one_owner_and_no_other_has_the_same() {
        let a = tempfile::tempdir().unwrap();
        let b = tempfile::tempdir().unwrap();
        let first = owner(a.path()).unwrap();
        assert_eq!((first.len(), owner(a.path()).unwrap()), (32, first.clone()));
        assert_ne!(owner(b.path()).unwrap(), first);
    }
}
