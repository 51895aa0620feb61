//! The entry point for the fuzzer. It returns whether its input was accepted, and panics if an invariant is broken.

use std::collections::BTreeMap;
use std::path::{Component, Path};

use bytes::Bytes;

use crate::layout::{Blobs, Contents};
use crate::{Package, files_layer, index};

/// An empty component.
const COMPONENT: Bytes = Bytes::from_static(b"\0asm\x0d\0\x01\0");

/// The input is a manifest or an index, a config, and a layer of files, with zero bytes between them. Digests are not
/// compared. The files of an accepted package stay below their folder, and the package can be pushed again.
#[must_use]
pub fn artifact(input: Bytes) -> bool {
    let mut parts = input.splitn(3, |byte| *byte == 0).map(|part| input.slice_ref(part));
    let manifest = parts.next().unwrap_or_default();
    let config = parts.next();
    let files = parts.next();
    let is_listed = Contents::of(&manifest).is_ok() | index::candidates(&manifest).is_some();
    let blobs = Blobs { index: None, manifest, config, component: COMPONENT, files };
    let Ok(package) = blobs.decode() else { return false };
    for path in package.files.keys() {
        assert!(Path::new(path).components().all(|part| matches!(part, Component::Normal(_))));
    }
    assert_eq!(Blobs::encode("app", &package).and_then(|blobs| blobs.decode()).ok(), Some(package));
    is_listed
}

/// An artifact of each version, and an index.
#[must_use]
pub fn artifact_seeds() -> Vec<Bytes> {
    let files = BTreeMap::from([("a".to_owned(), "one".into()), ("b/c".to_owned(), "two".into())]);
    let layer = files_layer::encode(&files);
    let policy = Some("version = 1".to_owned());
    let package = Package { component: COMPONENT, policy, signature: Some(String::new()), files };
    let Ok(blobs) = Blobs::encode("app", &package) else { return Vec::new() };
    let platform = serde_json::json!({ "architecture": "wasm", "os": "wasip2" });
    let index =
        serde_json::json!({ "manifests": [{ "digest": blobs.digest().to_string(), "platform": platform }] });
    vec![
        [blobs.manifest.clone(), blobs.config.unwrap_or_default()].join(&0).into(),
        [blobs.manifest, r#"{"numax":{"version":2,"files":{}}}"#.into(), layer].join(&0).into(),
        index.to_string().into(),
    ]
}
