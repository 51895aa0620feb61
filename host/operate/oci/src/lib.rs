//! Pushes components to OCI registries, and pulls them into a cache.
//!
//! This crate checks digests, sizes and paths. It does not decide whether a pulled policy may be used.

#![forbid(unsafe_code)]

mod cache;
mod credentials;
mod digest;
mod error;
mod files_layer;
#[doc(hidden)]
pub mod fuzz;
mod helper;
mod index;
mod layout;
mod manifest;
mod package;
mod reference;
mod registry;
mod session;
mod tls;
mod transport;
mod upload;

use std::path::Path;

pub use cache::Unpacked;
pub use error::{Error, Reason};
pub use package::Package;
pub use reference::Reference;
pub use session::Options;

use cache::Entry;
use digest::Digest;
use layout::Blobs;
use session::{Access, Session};

/// The most bytes that the component, the config and the static files of an artifact may have together.
pub const MAX_SIZE: u64 = 192 << 20;

/// An artifact that is now in the cache.
#[derive(Debug)]
pub struct Pulled {
    /// Its reference by digest.
    pub pinned: Reference,
    /// Its contents.
    pub package: Package,
    /// Its files in the cache.
    pub paths: Unpacked,
}

/// Uploads a package under a tag, and returns its reference by digest.
///
/// # Errors
/// The package is invalid or too large, or a request fails. The tag is then unchanged.
pub async fn push(reference: &Reference, package: &Package, options: Options) -> Result<Reference, Error> {
    if reference.digest.is_some() {
        return Err(Error::PushToDigest);
    }
    let blobs = Blobs::encode(reference.name(), package)?;
    let pinned = reference.pinned(blobs.digest());
    registry::push(&mut Session::open(reference, Access::Push, options).await?, reference, blobs).await?;
    Ok(pinned)
}

/// Downloads an artifact into the folder `cache`. A digest that is already there needs no request. File access blocks.
///
/// # Errors
/// A request fails, the artifact is no valid component, or the cache cannot be written.
pub async fn pull(reference: &Reference, cache: &Path, options: Options) -> Result<Pulled, Error> {
    let cached = |digest| Entry::new(cache, digest).read();
    let blobs = match reference.digest.and_then(cached) {
        Some(blobs) => blobs,
        None => {
            let mut session = Session::open(reference, Access::Pull, options).await?;
            let manifest = registry::manifest(&mut session, reference).await?;
            match cached(Digest::of(&manifest)) {
                Some(blobs) => blobs,
                None => registry::download(&mut session, manifest).await?,
            }
        }
    };
    let digest = blobs.digest();
    let package = blobs.decode()?;
    let paths = Entry::new(cache, digest).write(&blobs, &package)?;
    Ok(Pulled { pinned: reference.pinned(digest), package, paths })
}
