//! `numax push`, `numax pull` and `oci://` references.

mod connections;
mod credentials;
mod layouts;
mod server;
mod uploads;

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};

use super::program::{Ended, run_with};
use server::{Registry, digest};

/// Increments the counter `a`.
const GUEST: &str = r#"(module
    (import "nx" "crdt_gcounter_inc" (func $inc (param i32 i32 i64) (result i32)))
    (memory (export "memory") 1)
    (data (i32.const 0) "a")
    (func (export "run") (drop (call $inc (i32.const 0) (i32.const 1) (i64.const 1)))))"#;
const POLICY: &str = "[capabilities]\ncounters = ['a']\n";

struct Setup {
    folder: tempfile::TempDir,
    registry: Registry,
    variables: Vec<(&'static str, String)>,
}

impl Setup {
    fn new() -> Self {
        let setup = Self {
            folder: tempfile::tempdir().unwrap(),
            registry: Registry::start(None),
            variables: Vec::new(),
        };
        setup.write("app.wasm", wat::parse_str(GUEST).unwrap());
        setup.write("app.policy.toml", POLICY);
        setup
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), bytes).unwrap();
    }

    /// `APP` stands for the repository.
    fn numax(&self, line: &str) -> Ended {
        let line = line.replace("APP", &format!("oci://{}/acme/app", self.registry.address));
        let cache = self.path("cache");
        let mut variables = vec![("XDG_CACHE_HOME", cache.to_str().unwrap())];
        variables.extend(self.variables.iter().map(|(name, value)| (*name, value.as_str())));
        run_with(self.folder.path(), &Vec::from_iter(line.split(' ')), &variables)
    }

    /// Returns the reference by digest.
    fn push(&self) -> String {
        self.numax("push app.wasm APP:1").expect(0, &[]).out.trim().to_owned()
    }

    /// Pads the component with a custom section.
    fn grow(&self, bytes: usize) {
        let mut component = wat::parse_str(GUEST).unwrap();
        let size = [0, 7, 14, 21].map(|shift| (bytes >> shift) as u8 & 127 | u8::from(shift < 21) << 7);
        // 251 is prime, so chunks differ from each other.
        let mut padding = Vec::from_iter(0..251).repeat(bytes / 251 + 1);
        padding.truncate(bytes);
        component.extend([&[0][..], &size, &padding].concat());
        self.write("app.wasm", component);
    }

    /// Runs a module, and returns the counter.
    fn count(&self, arguments: &str) -> String {
        self.numax(&format!("run {arguments} --print-gcounter a")).expect(0, &[]).out.trim().to_owned()
    }
}

#[test]
fn a_pulled_policy_grants_nothing_until_it_is_accepted() {
    let setup = Setup::new();
    setup.push();
    for command in ["run APP:1", "deploy APP:1"] {
        setup.numax(command).expect(3, &["it is not signed", "+ counters", "--accept-policy"]);
    }
    assert!(setup.numax("check APP:1").expect(0, &["--accept-policy"]).out.contains("imports"));
    setup.numax("pull APP:1 --out pulled").expect(0, &["rename app.policy.toml.pulled"]);
    setup.numax("run pulled/app.wasm").expect(3, &[]);
    setup.write("none.toml", "");
    assert!(!setup.numax("run APP:1 --policy none.toml --print-gcounter a").out.contains('1'));
    assert_eq!(setup.count("APP:1 --accept-policy"), "a = 1");
    // Accepting it once does not accept it for later.
    setup.numax("run APP:1").expect(3, &["--accept-policy"]);
    setup.write(
        "numax.toml",
        format!(
            "[[module]]\npath = 'oci://{}/acme/app:1'\npolicy = 'app.policy.toml'",
            setup.registry.address
        ),
    );
    assert_eq!(setup.count("--settle-for 0s"), "a = 2");
}

#[test]
fn an_untrusted_policy_is_listed_with_its_settings() {
    let setup = Setup::new();
    let top = "wasi = '0.3'\nunsupported_imports = 'trap'\n";
    setup.write(
        "app.policy.toml",
        format!("{top}{POLICY}args = true\nstdin = true\nlocks = true\n[queues.mail]\nschedule = '@daily'"),
    );
    setup.push();
    let lines = [
        r#"~ wasi: "0.2" -> "0.3""#,
        r#"~ unsupported_imports: "refuse" -> "trap""#,
        "+ args = true",
        "+ stdin = true",
        "+ locks = true",
        "+ [queues.mail]",
        r#"schedule = "@daily""#,
    ];
    setup.numax("run APP:1").expect(3, &lines);
    setup.numax("pull APP:1 --out pulled").expect(0, &lines);
}

#[test]
fn a_signature_counts_only_if_its_key_is_trusted_and_nothing_changed() {
    let setup = Setup::new();
    setup.numax("policy sign app.wasm --data signer").expect(0, &[]);
    setup.numax("push app.wasm APP-other:1").expect(1, &["policy sign --name app-other"]);
    setup.push();
    setup.numax("run APP:1").expect(3, &["trusted_keys"]);
    assert_eq!(setup.count("APP:1 --accept-policy"), "a = 1");
    setup.numax("run APP:1 --accept-policy --require-signature true").expect(3, &[]);
    assert_eq!(setup.count("APP:1 --data signer --require-signature true"), "a = 1");
    setup.registry.edit("1", |_, config| config["numax"]["policy"] = POLICY.replace("'a'", "'*'").into());
    setup.numax("run APP:1 --data signer").expect(3, &["the policy has changed"]);
}

#[test]
fn pull_returns_the_pushed_files_and_replaces_none() {
    let setup = Setup::new();
    setup.write("app.policy.toml", format!("{POLICY}network.serve = true\n[http]\nfiles = 'public'\n"));
    setup.write("app.public/css/site.css", [0, 255, 10]);
    setup.write("app.public/empty", "");
    let pinned = setup.push();
    assert_eq!(setup.push(), pinned, "the same files have the same digest");
    let pull = format!("pull {pinned} --accept-policy --out pulled");
    assert_eq!(setup.numax(&pull).expect(0, &[]).out.trim(), "pulled/app.wasm");
    for file in ["app.wasm", "app.policy.toml", "app.public/css/site.css", "app.public/empty"] {
        assert_eq!(fs::read(setup.path("pulled").join(file)).unwrap(), fs::read(setup.path(file)).unwrap());
    }
    setup.write("mine/app.policy.toml", "mine");
    setup.numax("pull APP:1 --accept-policy --out mine").expect(1, &["app.policy.toml exists"]);
    assert_eq!(fs::read_dir(setup.path("mine")).unwrap().count(), 1);
}

#[test]
fn a_cached_digest_needs_no_registry_and_a_damaged_one_is_pulled_again() {
    let setup = Setup::new();
    let pinned = setup.push();
    let arguments = format!("{pinned} --accept-policy");
    setup.numax("check APP:1").expect(0, &[&pinned]);
    let before = setup.registry.state().requests;
    assert_eq!(setup.count(&arguments), "a = 1");
    assert_eq!(setup.registry.state().requests, before);
    let entry = format!("cache/numax/oci/{}", pinned.rsplit(':').next().unwrap());
    setup.write(&format!("{entry}/module.wasm"), "damaged");
    setup.write(&format!("{entry}/unsigned.policy.toml"), "");
    assert_eq!(setup.count(&arguments), "a = 2");
}

#[test]
fn a_bad_artifact_is_refused_and_nothing_is_written() {
    type Change = fn(&mut Value, &mut Value);
    let cases: [(Change, &str); 9] = [
        (|_, config| config["numax"]["files"] = json!({ "../../x": "" }), "not a valid path"),
        (|_, config| config["numax"]["files"] = json!({ "/x": "" }), "not a valid path"),
        (|_, config| config["numax"]["version"] = 3.into(), "a newer numax"),
        (|_, config| config["numax"]["version"] = 2.into(), "the layer with the static files is missing"),
        (|manifest, _| manifest["layers"][0]["size"] = (1_u64 << 40).into(), "the limit is 192 MiB"),
        (|manifest, _| manifest["layers"][0]["size"] = 3.into(), "does not match its digest"),
        (|manifest, _| manifest["layers"][0]["digest"] = "sha256:../x".into(), "manifest is invalid"),
        (
            |manifest, _| *manifest = json!({ "schemaVersion": 2, "manifests": [] }),
            "an index of container images",
        ),
        (
            |manifest, _| {
                manifest["config"]["mediaType"] = "application/vnd.oci.image.config.v1+json".into();
                manifest["layers"][0]["mediaType"] = "application/vnd.oci.image.layer.v1.tar+gzip".into();
                manifest["layers"][0]["annotations"].take();
            },
            "a container image",
        ),
    ];
    let setup = Setup::new();
    for (change, words) in cases {
        setup.push();
        setup.registry.edit("1", change);
        setup.numax("pull APP:1 --out pulled").expect(1, &[words]);
    }
    let pinned = setup.push();
    let component = digest(&fs::read(setup.path("app.wasm")).unwrap());
    setup.registry.state().stored.get_mut(&component).unwrap()[20] ^= 1;
    setup.numax("pull APP:1 --out pulled").expect(1, &["does not match its digest"]);
    setup.registry.state().stored.get_mut(pinned.rsplit('@').next().unwrap()).unwrap().push(b' ');
    setup.numax(&format!("pull {pinned} --out pulled")).expect(1, &["does not match its digest"]);
    assert!(!setup.path("pulled").exists() && !setup.path("cache").exists());
}

#[test]
fn a_failed_request_or_a_wrong_reference_says_what_to_do() {
    let setup = Setup::new();
    setup.numax("run APP:2").expect(1, &["check the name and the tag"]);
    setup.numax("run oci://acme/app:1").expect(2, &["names no registry"]);
    setup.numax("run APP@sha256:12").expect(2, &["is not a registry reference"]);
    setup.numax("push app.wasm acme/app").expect(2, &["oci://REGISTRY/NAME:TAG"]);
    for (status, body, words) in [
        (401, "", "docker login"),
        (429, "slow down", "rate limit"),
        (429, r#"{"errors":[{"code":"TOOMANYREQUESTS"}]}"#, "rate limit"),
        (500, "broken\x1b[2J", "broken [2J"),
    ] {
        setup.registry.rule(move |_| Some((status, body.to_owned())));
        setup.numax("pull APP:1").expect(1, &[words]);
        setup.numax("push app.wasm APP:1").expect(1, &[words]);
    }
}
