//! Pulled artifacts on disk, in one folder for each digest of a manifest or an index. Every read checks the digests again.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use numax_os::files::read_regular;

use crate::digest::Digest;
use crate::layout::{Blob, Blobs, Contents};
use crate::{Error, MAX_SIZE, Package, index};

const INDEX: &str = "index.json";
const MANIFEST: &str = "manifest.json";
const CONFIG: &str = "config.json";
const COMPONENT: &str = "module.wasm";
const FILES_LAYER: &str = "files.layer";
const STATIC_FILES: &str = "module.public";

/// The paths of a package in the cache. No policy is next to the component, so the caller has to choose one.
#[derive(Debug, Clone)]
pub struct Unpacked {
    /// The component. Its static files are next to it.
    pub component: PathBuf,
    /// The policy without a signature next to it, if the package has a policy.
    pub policy: Option<PathBuf>,
    /// A copy of the policy with the signature next to it, if the package has one.
    pub signed_policy: Option<PathBuf>,
}

pub(crate) struct Entry {
    folder: PathBuf,
    digest: Digest,
}

impl Entry {
    pub(crate) fn new(cache: &Path, digest: Digest) -> Self {
        Self { folder: cache.join(digest.hex()), digest }
    }

    /// Returns nothing if a file is missing or damaged.
    pub(crate) fn read(&self) -> Option<Blobs> {
        let read = |name| read_regular(&self.folder.join(name), MAX_SIZE).ok().map(Bytes::from);
        let checked = |name, blob: Blob| read(name).filter(|bytes| blob.matches(bytes));
        let optional =
            |name, blob: Option<Blob>| blob.map_or(Some(None), |blob| checked(name, blob).map(Some));
        let index = read(INDEX).filter(|bytes| Digest::of(bytes) == self.digest);
        let digests = index.as_deref().and_then(index::candidates).unwrap_or_else(|| vec![self.digest]);
        let manifest = read(MANIFEST).filter(|bytes| digests.contains(&Digest::of(bytes)))?;
        let contents = Contents::of(&manifest).ok()?;
        Some(Blobs {
            index,
            manifest,
            config: optional(CONFIG, contents.config)?,
            component: checked(COMPONENT, contents.component)?,
            files: optional(FILES_LAYER, contents.files)?,
        })
    }

    /// Writes the files that are missing or damaged.
    pub(crate) fn write(&self, blobs: &Blobs, package: &Package) -> Result<Unpacked, Error> {
        for (path, bytes) in &package.files {
            self.put(&format!("{STATIC_FILES}/{path}"), bytes)?;
        }
        let folder = self.folder.join(STATIC_FILES);
        fs::create_dir_all(&folder).map_err(|error| Error::Io(folder, error))?;
        let component = self.put(COMPONENT, &blobs.component)?;
        let mut unpacked = Unpacked { component, policy: None, signed_policy: None };
        if let Some(policy) = &package.policy {
            unpacked.policy = Some(self.put("unsigned.policy.toml", policy.as_bytes())?);
            if let Some(signature) = &package.signature {
                unpacked.signed_policy = Some(self.put("signed.policy.toml", policy.as_bytes())?);
                self.put("signed.policy.toml.sig", signature.as_bytes())?;
            }
        }
        for (name, bytes) in [(CONFIG, &blobs.config), (FILES_LAYER, &blobs.files), (INDEX, &blobs.index)] {
            if let Some(bytes) = bytes {
                self.put(name, bytes)?;
            }
        }
        self.put(MANIFEST, &blobs.manifest)?;
        Ok(unpacked)
    }

    /// A file is replaced in one step, because another node on this machine may be reading it.
    fn put(&self, name: &str, bytes: &[u8]) -> Result<PathBuf, Error> {
        let path = self.folder.join(name);
        let write = || -> io::Result<()> {
            fs::create_dir_all(path.parent().unwrap_or(&self.folder))?;
            let mut file = tempfile::NamedTempFile::new_in(&self.folder)?;
            file.write_all(bytes)?;
            file.persist(&path).map(drop).map_err(|error| error.error)
        };
        if !read_regular(&path, MAX_SIZE).is_ok_and(|present| present == bytes) {
            write().map_err(|error| Error::Io(path.clone(), error))?;
        }
        Ok(path)
    }
}
