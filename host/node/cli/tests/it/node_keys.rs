//! Node keys as Kubernetes and cert-manager supply them. OpenSSL writes the keys.

use std::fs;
use std::path::Path;
use std::process::Command;

use numax_os::owner::set_mode;
use tempfile::TempDir;

use crate::files::{command, ok, tree, with_datastore};

const RUN: &str =
    "run --data data --listen 127.0.0.1:0 --settle-for 0s --tls-cert secret/cert.pem --tls-ca secret/ca.pem";

fn openssl(at: &Path, line: &str) {
    let output = Command::new("openssl").args(line.split(' ')).current_dir(at).output().expect("openssl");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Puts a new key and its certificate into `secret/`, and returns the node's id.
fn issue(at: &Path, name: &str) -> String {
    let issued = ok(at, &format!("ca issue --data {name} --out secret --json"));
    fs::copy(at.join(name).join("identity/key.pem"), at.join("secret/tls.key")).unwrap();
    serde_json::from_str::<serde_json::Value>(&issued).unwrap()["node"].as_str().unwrap().to_owned()
}

fn with_secret() -> (TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    ok(folder.path(), "ca init");
    let node = issue(folder.path(), "first");
    (folder, node)
}

fn run_with_key(at: &Path, key: &str) -> crate::program::Ended {
    command(at, &format!("{RUN} --tls-key {key}"))
}

#[test]
fn a_datastore_starts_after_fs_group_has_changed_its_modes() {
    let folder = with_datastore();
    let line = "run --data data --listen 127.0.0.1:0 --settle-for 0s";
    ok(folder.path(), line);
    for path in tree(folder.path()).keys() {
        set_mode(path, if path.is_dir() { 0o2770 } else { 0o660 }).unwrap();
    }
    ok(folder.path(), line);
}

#[test]
fn a_mounted_secret_starts_a_node() {
    let (folder, node) = with_secret();
    let at = folder.path();
    numax_os::files::symlink("secret", at.join("..data")).unwrap();
    numax_os::files::symlink("..data/tls.key", at.join("tls.key")).unwrap();
    for (mode, warns) in [(0o440, false), (0o644, true)] {
        set_mode(&at.join("tls.key"), mode).unwrap();
        let ended = run_with_key(at, "tls.key").expect(0, &[&node]);
        assert_eq!(ended.err.contains("defaultMode: 0440"), warns, "{}", ended.err);
    }
    set_mode(&at.join("tls.key"), 0o666).unwrap();
    run_with_key(at, "tls.key").expect(1, &["chmod 600"]);
}

#[test]
fn a_sec1_key_is_the_same_node_as_its_pkcs8_form() {
    let (folder, node) = with_secret();
    openssl(folder.path(), "ec -in secret/tls.key -out sec1.key");
    assert!(fs::read_to_string(folder.path().join("sec1.key")).unwrap().contains("BEGIN EC PRIVATE KEY"));
    for key in ["sec1.key", "secret/tls.key"] {
        run_with_key(folder.path(), key).expect(0, &[&node]);
    }
}

#[test]
fn a_refused_key_leaves_nothing_behind() {
    let (folder, node) = with_secret();
    let at = folder.path();
    openssl(at, "genrsa -out rsa.key 2048");
    openssl(at, "ecparam -genkey -name secp384r1 -out p384.key");
    openssl(at, "ecparam -genkey -name prime256v1 -out other.key");
    for (flag, advice) in [
        ("--tls-key rsa.key", "privateKey.algorithm: ECDSA"),
        ("--tls-key p384.key", "privateKey.size: 256"),
        ("--tls-key other.key", "but the key is that of node"),
        ("--tls-key missing.key", "does not exist"),
        ("", "--tls-key"),
    ] {
        let ended = command(at, &format!("{RUN} {flag}"));
        assert!(!at.join("data").exists(), "{flag}");
        ended.expect(1, &[advice]);
    }
    command(at, "run --data data --print-gcounter k --tls-key rsa.key").expect(1, &["ECDSA"]);
    run_with_key(at, "secret/tls.key").expect(0, &[&node]);
}

#[test]
fn a_rotated_key_is_refused_with_the_setting_to_change() {
    let (folder, node) = with_secret();
    run_with_key(folder.path(), "secret/tls.key").expect(0, &[&node]);
    issue(folder.path(), "second");
    run_with_key(folder.path(), "secret/tls.key").expect(1, &["privateKey.rotationPolicy: Never"]);
}

#[test]
fn a_restore_into_an_empty_volume_adopts_the_configured_key() {
    let (folder, node) = with_secret();
    let at = folder.path();
    run_with_key(at, "secret/tls.key").expect(0, &[]);
    ok(at, "snapshot create --data data --snapshots backups");
    fs::remove_dir_all(at.join("data")).unwrap();
    fs::write(at.join("numax.toml"), "[tls]\nkey = \"secret/tls.key\"\n").unwrap();
    ok(at, "snapshot restore backups/latest --data data");
    command(at, RUN).expect(0, &[&node]);
}

#[test]
fn a_signing_key_must_be_private_to_its_owner() {
    let (folder, _) = with_secret();
    let at = folder.path();
    fs::write(at.join("app.wasm"), b"\0asm\x0d\0\x01\0").unwrap();
    fs::write(at.join("app.policy.toml"), "version = 1\n").unwrap();
    let sign = |mode| {
        set_mode(&at.join("secret/tls.key"), mode).unwrap();
        command(at, "policy sign app.wasm --key secret/tls.key")
    };
    sign(0o644).expect(1, &["chmod 600"]);
    sign(0o640).expect(1, &["chmod 600"]);
    sign(0o600).expect(0, &[]);
}
