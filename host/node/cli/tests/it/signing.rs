//! Signed policies and the audit log, with a module that runs.

use super::guests::{ask, guests};
use super::program::{Ended, Running, run, run_with};
use numax_policy::signature::{Signed, Statement};
use std::fs;

/// Increments the counters `a` and `b`.
const GUEST: &str = r#"(module
    (import "nx" "crdt_gcounter_inc" (func $inc (param i32 i32 i64) (result i32)))
    (memory (export "memory") 1)
    (data (i32.const 0) "ab")
    (func (export "run")
        (drop (call $inc (i32.const 0) (i32.const 1) (i64.const 1)))
        (drop (call $inc (i32.const 1) (i32.const 1) (i64.const 1)))))"#;
const POLICY: &str = "[capabilities]\ncounters = ['a']\n";
const SIGNATURE: &str = "app.policy.toml.sig";

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.write("app.wasm", wat::parse_str(GUEST).unwrap());
        folder.write("app.policy.toml", POLICY);
        folder
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.0.path().join(name), bytes).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn link(&self, to: &str, name: &str) {
        numax_os::files::symlink(to, self.0.path().join(name)).unwrap();
    }

    fn numax(&self, line: &str) -> Ended {
        run(self.0.path(), &Vec::from_iter(line.split(' ')))
    }

    /// `verify` and `run` agree.
    fn verdict(&self, code: i32, words: &[&str]) {
        self.numax("policy verify app.wasm").expect(code, words);
        self.numax("run app.wasm").expect(code, words);
    }
}

#[test]
fn whatever_is_changed_after_signing_is_refused() {
    let folder = Folder::new();
    folder.numax("run app.wasm --require-signature true").expect(3, &[SIGNATURE, "it does not exist"]);
    folder.numax("policy verify app.wasm").expect(3, &["it does not exist"]);
    folder.numax("policy sign app.wasm --serial 5").expect(0, &[]);
    folder.numax("run app.wasm --require-signature true").expect(0, &[]);
    let signature = folder.read(SIGNATURE);
    for (file, changed, words) in [
        ("app.policy.toml", POLICY.replace("'a'", "'*'").into(), "the policy has changed"),
        ("app.wasm", wat::parse_str(GUEST.replace("\"ab\"", "\"aa\"")).unwrap(), "the module has changed"),
        (SIGNATURE, signature.replace("serial = 5", "serial = 6").into(), "it was altered"),
        (SIGNATURE, signature.replace("public_key = \"30", "public_key = \"").into(), "it was altered"),
        (SIGNATURE, signature.replace("version = 1", "version = 2").into(), "is damaged"),
        (SIGNATURE, Vec::new(), "is damaged"),
        (SIGNATURE, vec![0xff], "is damaged"),
    ] {
        let before = fs::read(folder.0.path().join(file)).unwrap();
        folder.write(file, changed);
        folder.verdict(3, &[words]);
        folder.write(file, before);
    }
    folder.numax("policy verify app.wasm --name other").expect(3, &["a module called \"app\""]);
    assert_eq!(folder.numax("run app.wasm --print-gcounter a").expect(0, &[]).out, "a = 2\n");
}

#[test]
fn an_older_signed_policy_cannot_be_put_back() {
    let folder = Folder::new();
    folder.numax("policy sign app.wasm --serial 1").expect(0, &[]);
    let old = folder.read(SIGNATURE);
    folder.write("app.policy.toml", "");
    folder.numax("policy sign app.wasm --serial 2").expect(0, &[]);
    folder.verdict(0, &[]);

    folder.write("app.policy.toml", POLICY);
    folder.write(SIGNATURE, &old);
    folder.verdict(3, &["serial is 1", "a signature with serial 2"]);
    folder.numax("policy sign app.wasm --serial 2").expect(1, &["has accepted serial 2"]);
    assert_eq!(folder.read(SIGNATURE), old);
    // Where nothing is known of the node's serials.
    folder
        .numax("policy sign app.wasm --serial 2 --data other --key .numax/data/identity/key.pem")
        .expect(0, &[]);
    folder.verdict(3, &["higher serial"]);
    folder.numax("policy sign app.wasm").expect(0, &[]);
    folder.verdict(0, &[]);
}

#[test]
fn a_module_that_was_signed_runs_unsigned_only_after_unsign() {
    let folder = Folder::new();
    let signature = folder.0.path().join(SIGNATURE);
    folder.numax("policy sign app.wasm").expect(0, &[]);
    folder.verdict(0, &[]);
    fs::remove_file(&signature).unwrap();
    folder.numax("run app.wasm").expect(3, &["has run app with a signature", "numax policy unsign app"]);
    folder.numax("policy unsign ap").expect(1, &["no signature for ap"]);
    folder.numax("policy unsign app").expect(0, &[]);
    folder.numax("run app.wasm").expect(0, &[]);

    folder.numax("policy sign app.wasm").expect(0, &[]);
    folder.verdict(0, &[]);
    run_with(folder.0.path(), &["policy", "unsign", "app.wasm"], &[("NX_REQUIRE_SIGNATURE", "true")])
        .expect(1, &["NX_REQUIRE_SIGNATURE requires signatures"]);
    folder.numax("policy unsign app.wasm").expect(0, &[]);
    assert!(!signature.exists());
    folder.numax("run app.wasm").expect(0, &[]);
}

#[test]
fn an_operators_key_counts_once_it_is_trusted() {
    let folder = Folder::new();
    let id = numax_net::NodeKey::load_or_create(&folder.0.path().join("operator")).unwrap().id().to_string();
    folder.numax("policy sign app.wasm --key operator/identity/key.pem").expect(0, &[&id]);
    folder.verdict(3, &[&id, "trusted_keys"]);
    folder.write("numax.toml", format!("[policy]\nrequire_signature = true\ntrusted_keys = ['{id}']"));
    folder.verdict(0, &[]);
}

#[test]
fn a_module_is_signed_with_the_name_and_the_policy_of_its_entry() {
    let folder = Folder::new();
    let entry = "[[module]]\npath = 'app.wasm'\n";
    folder.write("jobs.toml", POLICY);
    folder.write("numax.toml", format!("{entry}name = 'jobs'\npolicy = 'jobs.toml'"));
    folder.numax("policy sign ./app.wasm").expect(0, &["signed jobs"]);
    folder.numax("run --require-signature true").expect(0, &[]);
    folder.write("numax.toml", format!("{}\n{entry}", folder.read("numax.toml")));
    folder.numax("policy verify app.wasm").expect(2, &["as both jobs and app"]);
    folder.numax("policy verify app.wasm --name jobs").expect(0, &[]);
}

/// The file pins the format. Its signature was made with OpenSSL.
#[test]
fn a_signature_of_version_1_stays_valid() {
    let folder = Folder::new();
    folder.write("app.wasm", super::policy::EMPTY);
    folder.write(SIGNATURE, include_str!("signing.sig"));
    let trusted = ("NX_TRUSTED_KEYS", "ea645258245886d12d75bb53e7414525758b4f32a735a4b9afbf7815fb30578b");
    run_with(folder.0.path(), &["policy", "verify", "app.wasm"], &[trusted]).expect(0, &[]);
}

#[test]
fn a_running_node_verifies_reloads_and_commands() {
    let folder = Folder::new();
    guests(folder.0.path());
    folder.numax("policy sign web.wasm --serial 1").expect(0, &[]);
    let args = ["run", "web.wasm", "--http", "127.0.0.1:0", "--require-signature", "true"];
    let mut node = Running::start(folder.0.path(), "node", &args);
    node.line("listening on");
    while folder.numax("modules").code != Some(0) {
        node.alive();
    }
    folder.numax("run app.wasm").expect(3, &["it does not exist"]);
    folder.numax("run app.wasm --audit-log audit").expect(2, &["--audit-log cannot apply"]);
    folder.write("web.policy.toml", folder.read("web.policy.toml") + "time = true");
    folder.numax("reload web").expect(3, &["the policy has changed"]);
    let shows_refusal = |command| folder.numax(command).out.contains("the policy has changed");
    assert_eq!(["status", "modules"].map(shows_refusal), [true; 2]);
    folder.numax("policy sign web.wasm --serial 2").expect(0, &[]);
    folder.numax("reload web").expect(0, &[]);
    assert_eq!(["status", "modules"].map(shows_refusal), [false; 2]);
}

#[test]
fn a_running_node_stops_trusting_a_key_that_is_taken_from_its_file() {
    let folder = Folder::new();
    guests(folder.0.path());
    let id = numax_net::NodeKey::load_or_create(&folder.0.path().join("operator")).unwrap().id();
    folder.numax("policy sign web.wasm --key operator/identity/key.pem").expect(0, &[]);
    folder.write("numax.toml", format!("policy.trusted_keys = ['{id}']"));
    let mut node = Running::start(folder.0.path(), "node", &["run", "web.wasm", "--http", "127.0.0.1:0"]);
    node.line("listening on");
    folder.write("numax.toml", "policy.trusted_keys = []\n[[module]]\npath = 'web.wasm'");
    node.line("applied `");
    node.line("a [[module]] has changed");
    while folder.numax("modules").code != Some(0) {
        node.alive();
    }
    folder.numax("reload web").expect(3, &["trusted_keys"]);
}

#[test]
fn the_audit_log_has_allowed_and_denied_calls() {
    let folder = Folder::new();
    folder.numax("run app.wasm --audit-log nowhere/audit").expect(1, &["nowhere/audit"]);
    folder.numax("run app.wasm --audit-log audit").expect(0, &[]);
    folder.numax("run app.wasm --audit-log audit --deterministic --seed 1 --data again").expect(0, &[]);
    let told = |line: &str| {
        let record: serde_json::Value = line.parse().unwrap();
        ["module", "grant", "subject", "allowed"].map(|field| record[field].to_string()).join(" ")
    };
    let one_run = [r#""app" "counters.write" "a" true"#, r#""app" "counters.write" "b" false"#];
    assert_eq!(Vec::from_iter(folder.read("audit").lines().map(told)), one_run.repeat(2));
}

#[test]
fn links_among_a_modules_files_do_not_lead_to_the_key() {
    const IDENTITY: &str = ".numax/data/identity";
    let folder = Folder::new();
    let key_file = format!("{IDENTITY}/key.pem");
    numax_net::NodeKey::load_or_create(&folder.0.path().join(".numax/data")).unwrap();
    let key = folder.read(&key_file);
    folder.link(&key_file, SIGNATURE);
    assert!(!folder.numax("run app.wasm").expect(3, &["is damaged"]).err.contains("PRIVATE"));
    folder.write("app.policy.toml", "capabilities.fs = [{ host = './assets/', guest = '/a' }]");
    folder.numax("policy sign app.wasm").expect(0, &[]);
    assert!(folder.read(&key_file) == key, "signing overwrote the key");
    folder.link(IDENTITY, "assets");
    folder.verdict(3, &["assets is a link"]);
    let absolute = folder.0.path().canonicalize().unwrap().join("assets");
    folder.write("app.policy.toml", format!("capabilities.fs = [{{ host = {absolute:?}, guest = '/a' }}]"));
    folder.numax("policy sign app.wasm").expect(0, &[]);
    folder.verdict(3, &["assets is a link"]);

    folder.write("site.wasm", super::policy::EMPTY);
    folder.write("site.policy.toml", "capabilities.network.serve = true\nhttp.files = 'public'");
    let public = folder.0.path().join("site.public");
    fs::create_dir(&public).unwrap();
    folder.write("site.public/key.pem", "harmless");
    let args = ["run", "site.wasm", "--http", "127.0.0.1:0", "--http-first-body", "0B"];
    let mut node = Running::start(folder.0.path(), "node", &args);
    assert!(ask(&mut node, "GET /key.pem").0.starts_with("HTTP/1.1 200"));
    fs::remove_dir_all(public).unwrap();
    folder.link(IDENTITY, "site.public");
    assert!(ask(&mut node, "GET /key.pem").0.starts_with("HTTP/1.1 404"));
    folder.numax("check site.wasm").expect(1, &["is a symbolic link"]);
}

#[test]
fn a_pipe_is_refused_and_not_read() {
    for (name, code) in [(SIGNATURE, 3), ("app.policy.toml", 1), ("app.wasm", 1)] {
        let folder = Folder::new();
        let pipe = folder.0.path().join("pipe");
        assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        fs::rename(pipe, folder.0.path().join(name)).unwrap();
        folder.numax("run app.wasm").expect(code, &[name, "regular file"]);
    }
}

#[test]
fn nothing_is_built_where_signatures_are_required() {
    let folder = Folder::new();
    folder
        .write("numax.toml", "policy.require_signature = true\n[[module]]\npath = 'gone.wasm'\nbuild = '.'");
    assert!(!folder.numax("run").expect(1, &["gone.wasm does not exist"]).err.contains("building"));
}

#[test]
fn files_from_windows_are_read_and_can_be_signed() {
    let folder = Folder::new();
    let marked = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16 = |text: &str| marked(text).encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
    folder.write("numax.toml", utf16("[policy]\nrequire_signature = true\n"));
    folder.write("app.policy.toml", utf16(POLICY));
    folder.verdict(3, &["it does not exist"]);
    folder.numax("policy sign app.wasm").expect(0, &[]);
    folder.verdict(0, &[]);

    // The signature of a UTF-8 file covers its bytes, with the byte order mark.
    folder.write("app.policy.toml", marked(POLICY));
    folder.numax("policy sign app.wasm").expect(0, &[]);
    folder.verdict(0, &[]);
    let signed = Signed::parse(&folder.read(SIGNATURE), SIGNATURE).unwrap();
    assert_eq!(
        signed.statement.policy_sha256,
        Statement::about("app", 0, b"", &marked(POLICY)).policy_sha256
    );

    folder.write("numax.toml", b"\n# caf\xe9");
    folder.numax("run app.wasm").expect(2, &["numax.toml", "line 2 is not UTF-8"]);
}
