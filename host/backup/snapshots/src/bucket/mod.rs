//! Snapshots in a bucket of an object store that speaks S3.
//!
//! A snapshot has the same names there as in a folder: `<prefix>/<id>/manifest.json` and so on, one object a
//! file. So any program that copies files to a bucket and back moves snapshots, and a restore fetches the chunks that the
//! manifest has hashes of, several at once and straight to their places.
//!
//! A bucket knows no renaming, so what makes a snapshot one is its **manifest, which is put last**, after the server was
//! asked whether it has every object at its full length. What has no manifest is never listed. While objects are on
//! their way, `<id>/upload.json` lists them, whose they are and which uploads in parts are open, so that the next upload removes
//! what an interrupted one left ([`leftover`]).
//!
//! What is where: `client` has requests and the threads that carry them, `settings` and `timeouts` how a server is reached, `refusal` what
//! its refusals mean for an operator; `upload` and [`leftover`] write, `source` reads.

mod client;
mod leftover;
mod objects;
mod refusal;
mod settings;
mod source;
mod timeouts;
mod upload;

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use self::{
    client::{Client, Retry},
    leftover::Mark,
    source::BucketSource,
};
use crate::{
    AwsVariables, Objects, Progress, Snapshot, SnapshotError,
    error::damaged,
    files, id,
    location::BucketUrl,
    manifest::{self, Manifest},
    shelf::{Draft, Shelf},
};

/// Manifests that are fetched at once.
const LOADS: usize = 8;

/// A bucket, or the part of it below a prefix.
#[derive(Debug, Clone)]
pub(crate) struct Bucket {
    client: Arc<Client>,
    scratch: PathBuf,
}

/// The objects of each id, with their lengths, by their names below it.
type Survey = BTreeMap<String, BTreeMap<String, client::Object>>;

impl Bucket {
    /// Opens a bucket; nothing is asked of the server yet. For `scratch` see
    /// [`Repository::open`](crate::Repository::open).
    ///
    /// # Errors
    /// What is wrong with the URL or the variables.
    pub(crate) fn open(
        url: &BucketUrl,
        variables: &AwsVariables,
        scratch: &Path,
    ) -> Result<Self, SnapshotError> {
        Ok(Self { client: Arc::new(Client::open(url, variables)?), scratch: scratch.to_path_buf() })
    }

    fn snapshot(&self, manifest: Manifest) -> Snapshot {
        let source = BucketSource::new(self.client.clone(), manifest.id.clone());
        Snapshot { source: Arc::new(source), manifest }
    }

    /// Everything that lies there under names of snapshots.
    fn survey(&self, retry: Retry) -> Result<Survey, SnapshotError> {
        let mut survey = Survey::new();
        for object in self.client.list(None, retry)? {
            if let Some((id, name)) = object.name.split_once('/')
                && id::is_valid(id)
            {
                survey.entry(id.to_string()).or_default().insert(name.to_string(), object.clone());
            }
        }
        Ok(survey)
    }

    /// Checks that an upload would overwrite nothing but an interrupted upload of the same snapshot.
    fn check_free(&self, id: &str, retry: Retry) -> Result<(), SnapshotError> {
        let objects = self.client.list(Some(id), retry)?;
        let has = |name: &str| objects.iter().any(|object| object.name == format!("{id}/{name}"));
        if objects.is_empty()
            || !has(manifest::FILE) && has(leftover::MARK) && Mark::get(&self.client, id)?.is_some()
        {
            return Ok(());
        }
        Err(SnapshotError::Exists { path: format!("{}/{id}", self.name()) })
    }
}

/// Whether a manifest says that all of it is there.
fn is_whole(objects: &BTreeMap<String, client::Object>) -> bool {
    objects.contains_key(manifest::FILE)
}

impl Shelf for Bucket {
    fn name(&self) -> String {
        self.client.url().to_string()
    }

    fn below(&self, name: &str) -> Arc<dyn Shelf> {
        Arc::new(Self { client: Arc::new(self.client.below(name)), scratch: self.scratch.clone() })
    }

    fn objects(&self) -> &dyn Objects {
        &*self.client
    }

    fn ids(&self) -> Result<Vec<String>, SnapshotError> {
        let survey = self.survey(Retry::Query)?;
        Ok(survey.into_iter().filter(|(_, objects)| is_whole(objects)).map(|(id, _)| id).collect())
    }

    fn load(&self, id: &str) -> Result<Snapshot, SnapshotError> {
        let key = format!("{id}/{}", manifest::FILE);
        let text = self.client.get(&key, manifest::MAX_BYTES)?;
        let manifest = Manifest::parse(&text, &self.client.name_of(&key))?;
        if manifest.id != id {
            return Err(damaged(
                self.client.name_of(&key),
                format!("it belongs to snapshot {}", manifest.id),
            ));
        }
        Ok(self.snapshot(manifest))
    }

    fn load_all(&self, ids: &[String]) -> Vec<Result<Snapshot, SnapshotError>> {
        let loaded: Vec<Mutex<Option<Result<Snapshot, SnapshotError>>>> =
            ids.iter().map(|_| Mutex::new(None)).collect();
        let all = files::parallel(LOADS, ids.len(), |index, _| {
            if let (Some(id), Some(slot)) = (ids.get(index), loaded.get(index)) {
                *slot.lock() = Some(self.load(id));
            }
            Ok(())
        });
        debug_assert!(all.is_ok(), "no piece of work says that it failed");
        let taken = loaded.into_iter().map(|slot| slot.into_inner());
        taken.zip(ids).map(|(loaded, id)| loaded.unwrap_or_else(|| self.load(id))).collect()
    }

    fn remove(&self, manifest: &Manifest) -> Result<(), SnapshotError> {
        let _lock = leftover::lock(&self.scratch)?;
        // The mark lets a later upload finish this removal if it is interrupted.
        let mark = Mark::new(&leftover::owner(&self.scratch)?, manifest);
        mark.put(&self.client)?;
        mark.discard(&self.client)
    }

    fn absent(&self, id: &str) -> Result<(), SnapshotError> {
        self.check_free(id, Retry::Query)
    }

    fn begin(&self) -> Result<Draft, SnapshotError> {
        let draft = Draft::new(&self.scratch, Some(leftover::lock(&self.scratch)?))?;
        let survey = match self.survey(Retry::Query) {
            // The server responds, so the endpoint is right, and an overload is worth waiting for.
            Err(SnapshotError::Server { .. }) => self.survey(Retry::Transfer),
            other => other,
        }?;
        leftover::sweep(&self.client, &leftover::owner(&self.scratch)?, &survey);
        Ok(draft)
    }

    fn publish(
        &self,
        draft: Draft,
        manifest: Manifest,
        progress: Progress<'_>,
    ) -> Result<Snapshot, SnapshotError> {
        self.check_free(&manifest.id, Retry::Transfer)?;
        let owner = leftover::owner(&self.scratch)?;
        upload::run(&self.client, &owner, draft.path(), &manifest, progress)?;
        Ok(self.snapshot(manifest))
    }
}
