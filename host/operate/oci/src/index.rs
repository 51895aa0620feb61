//! An index, which lists the manifests of several platforms, or a manifest and its attestations.

use serde::Deserialize;

use crate::digest::Digest;

#[derive(Deserialize)]
struct Index {
    manifests: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    digest: String,
    platform: Option<Platform>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Platform {
    architecture: String,
    os: String,
}

/// The listed manifests that may hold a component, judged by their platform. Returns nothing if this is not an index.
pub(crate) fn candidates(index: &[u8]) -> Option<Vec<Digest>> {
    let Index { manifests } = serde_json::from_slice(index).ok()?;
    let is_wasm =
        |platform: &Platform| platform.architecture.starts_with("wasm") || platform.os.starts_with("wasi");
    let entries =
        manifests.iter().filter(|entry| manifests.len() == 1 || entry.platform.as_ref().is_none_or(is_wasm));
    let mut digests = Vec::from_iter(entries.filter_map(|entry| Digest::parse(&entry.digest)));
    digests.sort_unstable();
    digests.dedup();
    Some(digests)
}
