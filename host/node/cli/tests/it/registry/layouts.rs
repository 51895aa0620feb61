//! Where an artifact has its static files, and artifacts in an index.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::server::digest;
use super::{POLICY, Setup};
use crate::files::tree;

impl Setup {
    fn with_files() -> Self {
        let setup = Self::new();
        setup.write("app.policy.toml", format!("{POLICY}network.serve = true\n[http]\nfiles = 'public'\n"));
        setup
    }

    fn stored(&self, name: &str) -> Value {
        serde_json::from_slice(&self.registry.state().stored[name]).unwrap()
    }

    /// Stores a manifest or an index under its digest and the tag `other`. Returns its entry for an index.
    fn store(&self, document: &Value, architecture: Option<&str>) -> Value {
        let bytes = document.to_string().into_bytes();
        let platform = architecture.map(|architecture| json!({ "architecture": architecture, "os": "any" }));
        let entry = json!({ "digest": digest(&bytes), "size": bytes.len(), "platform": platform });
        self.registry.state().stored.extend([(digest(&bytes), bytes.clone()), ("other".to_owned(), bytes)]);
        entry
    }
}

#[test]
fn large_or_many_static_files_leave_the_config_small() {
    // The long paths alone have more than 4 MiB.
    let deep = format!("{}/", "d".repeat(250)).repeat(3);
    for (count, size, folder) in [(1, 3_300_000, ""), (6000, 1, deep.as_str())] {
        let setup = Setup::with_files();
        (0..count).for_each(|number| {
            setup.write(&format!("app.public/{folder}{number}"), vec![number as u8; size])
        });
        let pinned = setup.push();
        let manifest = setup.stored("1");
        assert!(manifest["config"]["size"].as_u64().unwrap() < 1000, "{manifest}");
        // A numax that ignores the second layer refuses every version but 1.
        assert_eq!(setup.stored(manifest["config"]["digest"].as_str().unwrap())["numax"]["version"], 2);
        setup.numax("check APP:1").expect(0, &[]);
        setup.registry.state().stored.clear();
        setup.numax(&format!("pull {pinned} --out pulled")).expect(0, &[]);
        let files = |folder: &str| {
            let root = setup.path(folder);
            Vec::from_iter(
                tree(&root).into_iter().map(|(path, it)| (path.strip_prefix(&root).unwrap().to_owned(), it)),
            )
        };
        assert!(files("pulled/app.public") == files("app.public"));
    }
}

#[test]
fn an_artifact_of_the_previous_release_is_pulled_and_its_files_push_to_the_same_digest() {
    let setup = Setup::new();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/artifact-1");
    let [manifest, config, component] =
        ["manifest.json", "config.json", "layer.bin"].map(|name| fs::read(fixture.join(name)).unwrap());
    let expected = digest(&manifest);
    let blobs = [("old".to_owned(), manifest), (digest(&config), config), (digest(&component), component)];
    setup.registry.state().stored.extend(blobs);
    setup.numax("pull APP:old --accept-policy --out old").expect(0, &[]);
    assert_eq!(fs::read(setup.path("old/app.public/css/site.css")).unwrap(), b"p { color: red }\n");
    assert!(setup.numax("push old/app.wasm APP:new").expect(0, &[]).out.contains(&expected));
}

#[test]
fn an_index_with_one_wasm_manifest_is_pulled_and_cached_under_its_own_digest() {
    let setup = Setup::new();
    setup.push();
    let wasm = setup.stored("1");
    let mut attestation = wasm.clone();
    attestation["layers"] = json!([]);
    let index = |entries: &[Value]| setup.store(&json!({ "schemaVersion": 2, "manifests": entries }), None);
    let others =
        [None, Some("unknown"), Some("amd64")].map(|architecture| setup.store(&attestation, architecture));
    for entries in [
        vec![setup.store(&wasm, Some("unknown"))],
        [&others[..], &[setup.store(&wasm, None)]].concat(),
        [&others[..], &[setup.store(&wasm, Some("wasm")), setup.store(&wasm, None)]].concat(),
    ] {
        let digest = index(&entries)["digest"].as_str().unwrap().to_owned();
        setup.numax("check APP:other").expect(0, &[&digest]);
        let before = setup.registry.state().requests;
        setup.count(&format!("APP@{digest} --accept-policy"));
        assert_eq!(setup.registry.state().requests, before);
    }
    let inner = index(&[setup.store(&wasm, None)]);
    index(std::slice::from_ref(&inner));
    setup.numax("check APP:other").expect(1, &["lists another index", inner["digest"].as_str().unwrap()]);
    index(&others);
    setup.numax("check APP:other").expect(1, &["an index of container images"]);
    let mut second = wasm.clone();
    second["annotations"] = json!({ "variant": "2" });
    let entries = [setup.store(&wasm, Some("wasm")), setup.store(&second, Some("wasm"))];
    index(&entries);
    setup
        .numax("check APP:other")
        .expect(1, &["name one by its digest", entries[1]["digest"].as_str().unwrap()]);
}
