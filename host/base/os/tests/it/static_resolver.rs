//! Name resolution in a program that is linked like a release.

use std::{fs, path::Path, process::Command};

const PROGRAM: &str = r#"
mod resolver;

fn main() {
    if std::env::args().len() > 1 {
        resolver::use_built_in_sources();
    }
    let mut addresses = std::net::ToSocketAddrs::to_socket_addrs("peer.test:9000").unwrap();
    print!("{}", addresses.next().unwrap());
}
"#;

/// An NSS module that ends the process as soon as glibc loads it.
const MODULE: &str = "void _exit(int); __attribute__((constructor)) static void load(void) { _exit(42); }";

/// Runs a command in a private mount namespace, where the folder's `etc` replaces `/etc`.
fn with_own_etc(folder: &Path, command: &str) -> std::io::Result<std::process::Output> {
    Command::new("unshare")
        .args(["--user", "--map-root-user", "--mount", "sh", "-c"])
        .arg(format!("mount --bind etc /etc && LD_LIBRARY_PATH=$PWD exec {command}"))
        .current_dir(folder)
        .output()
}

#[test]
fn a_static_program_loads_no_nss_module() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name| folder.path().join(name);
    fs::create_dir(at("etc")).unwrap();
    if !with_own_etc(folder.path(), "true").is_ok_and(|ended| ended.status.success()) {
        return numax_testing::skip("cannot create a mount namespace");
    }
    for (name, text) in [
        ("etc/nsswitch.conf", "hosts: fatal files\n"),
        ("etc/hosts", "127.0.0.7 peer.test\n"),
        ("main.rs", PROGRAM),
        ("resolver.rs", include_str!("../../src/resolver.rs")),
        ("fatal.c", MODULE),
    ] {
        fs::write(at(name), text).unwrap();
    }
    let build = |command: &mut Command| {
        let built = command.output().unwrap();
        assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    };
    let flags = ["--edition=2024", "-Ctarget-feature=+crt-static", "-o"];
    build(Command::new("rustc").args(flags).arg(at("resolve")).arg(at("main.rs")));
    build(
        Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(at("libnss_fatal.so.2")).arg(at("fatal.c")),
    );

    let by_default = with_own_etc(folder.path(), "./resolve").unwrap();
    assert_eq!(by_default.status.code(), Some(42), "glibc did not load the module: {by_default:?}");
    let built_in = with_own_etc(folder.path(), "./resolve built-in").unwrap();
    assert_eq!(built_in.stdout, b"127.0.0.7:9000", "{built_in:?}");
}
