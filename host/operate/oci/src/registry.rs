//! Moves the manifest and the blobs of an artifact to and from a registry.

use bytes::Bytes;
use http::Method;
use http::header::ACCEPT;

use crate::digest::Digest;
use crate::layout::{Blob, Blobs, Contents};
use crate::manifest::{DOCKER_INDEX, DOCKER_MANIFEST, OCI_INDEX, OCI_MANIFEST};
use crate::session::Session;
use crate::transport::{Request, header};
use crate::{Error, Reference, index, upload};

const MANIFEST_TYPES: [&str; 4] = [OCI_MANIFEST, OCI_INDEX, DOCKER_MANIFEST, DOCKER_INDEX];

/// The most manifests of an index that are fetched. Each takes a request, which counts against the registry's rate limit.
const MAX_CANDIDATES: usize = 16;

/// The manifest goes last, so an interrupted push leaves the tag as it was.
pub(crate) async fn push(session: &mut Session, reference: &Reference, blobs: Blobs) -> Result<(), Error> {
    for blob in blobs.config.iter().chain([&blobs.component]).chain(&blobs.files) {
        upload::blob(session, blob).await?;
    }
    let request = session.request(Method::PUT, &format!("manifests/{}", reference.version()))?;
    let digest = Digest::of(&blobs.manifest).to_string();
    let (_, response) = session.send(request.body(OCI_MANIFEST, blobs.manifest)).await?;
    // By its digest, because another push may have moved the tag already.
    upload::confirm("manifest", response.status(), fetch_manifest(session, &digest).await.map(|_| true))
}

/// The manifest or the index that a reference names.
pub(crate) async fn manifest(session: &mut Session, reference: &Reference) -> Result<Bytes, Error> {
    fetch_manifest(session, &reference.version()).await
}

async fn fetch_manifest(session: &mut Session, tag_or_digest: &str) -> Result<Bytes, Error> {
    let request = session.request(Method::GET, &format!("manifests/{tag_or_digest}"))?;
    let (_, response) = session.send(request.header(ACCEPT, MANIFEST_TYPES.join(", "))).await?;
    let stated = header(&response, "docker-content-digest").and_then(Digest::parse);
    match Digest::parse(tag_or_digest).or(stated) {
        Some(wanted) if wanted != Digest::of(response.body()) => Err(Error::WrongDigest),
        _ => Ok(response.into_body()),
    }
}

/// Downloads the blobs of a manifest, or those of the one WebAssembly manifest in an index.
pub(crate) async fn download(session: &mut Session, document: Bytes) -> Result<Blobs, Error> {
    let (index, manifest) = match index::candidates(&document) {
        Some(candidates) => (Some(document), wasm_manifest(session, candidates).await?),
        None => (None, document),
    };
    let contents = Contents::of(&manifest)?;
    let mut config = None;
    let mut files = None;
    for (bytes, blob) in [(&mut config, contents.config), (&mut files, contents.files)] {
        if let Some(blob) = blob {
            *bytes = Some(fetch_blob(session, blob).await?);
        }
    }
    Ok(Blobs { index, manifest, config, component: fetch_blob(session, contents.component).await?, files })
}

async fn wasm_manifest(session: &mut Session, candidates: Vec<Digest>) -> Result<Bytes, Error> {
    if candidates.len() > MAX_CANDIDATES {
        let reason =
            format!("more than {MAX_CANDIDATES} of its manifests may be components; name one by its digest");
        return Err(Error::Malformed("index", reason));
    }
    let mut found = Vec::new();
    let mut nested = None;
    for digest in candidates {
        let manifest = fetch_manifest(session, &digest.to_string()).await?;
        if index::candidates(&manifest).is_some() {
            nested = Some(Error::NestedIndex(digest.to_string()));
        } else if !matches!(Contents::of(&manifest), Err(Error::NotWasm(_) | Error::Malformed(..))) {
            found.push(manifest);
        }
    }
    match &found[..] {
        [] => Err(nested.unwrap_or(Error::NotWasm("an index of container images"))),
        [manifest] => Ok(manifest.clone()),
        several => Err(Error::Ambiguous(several.iter().map(|it| Digest::of(it).to_string()).collect())),
    }
}

/// Stops reading after the size that the manifest declares. The foreign URLs that a manifest may list are not used.
async fn fetch_blob(session: &mut Session, blob: Blob) -> Result<Bytes, Error> {
    let request = session.request(Method::GET, &format!("blobs/{}", blob.digest))?;
    let bytes = session.send(Request { limit: blob.size, ..request }).await?.1.into_body();
    if blob.matches(&bytes) { Ok(bytes) } else { Err(Error::WrongDigest) }
}
