//! `numax config` and `numax check`: what is in force, and what would run.

use super::program::{run, run_with};
use std::fs;

#[test]
fn a_configuration_is_written_checked_and_shown() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    assert_eq!(run(at, &["config", "init"]).expect(0, &[]).out, "numax.toml\n");
    run(at, &["config", "init"]).expect(1, &["cannot write numax.toml"]);
    run(at, &["config", "validate"]).expect(0, &[]);

    fs::write(at.join("numax.toml"), "[storage]\ncache_rows = 10\n[[module]]\npath = \"app.wasm\"\n")
        .unwrap();
    let shown = run_with(at, &["config", "show", "--cache-rows", "20"], &[("NX_DURABILITY", "fsync")]);
    let lines = "[storage]\ndurability = \"fsync\"  # NX_DURABILITY\n\
                 cache_rows = 20  # --cache-rows; numax.toml:2 says 10\n[[module]]\n";
    let app = at.canonicalize().unwrap().join("app.wasm");
    assert_eq!(shown.expect(0, &[]).out, format!("{lines}path = {app:?}\n"));
    let all = run(at, &["config", "show", "--effective"]).expect(0, &[]).out;
    assert!(all.contains("shutdown_timeout = \"10s\"  # default\n"), "{all}");
    assert!(all.contains(&format!("path = {:?}", app.with_file_name(".numax/data"))), "{all}");
    assert!(all.contains("max_body = \"16MiB\"  # default\n"), "{all}");
    run(at, &["config", "validate", "--max-instances", "0"]).expect(2, &["from 1 to"]);
    run_with(at, &["config", "validate"], &[("NX_LISTN", "x")]).expect(2, &["did you mean NX_LISTEN"]);
    fs::write(at.join("twice.toml"), "[[module]]\npath = \"app.wasm\"\n".repeat(2)).unwrap();
    run(at, &["config", "validate", "--config", "twice.toml"]).expect(2, &["two modules are called app"]);

    fs::write(at.join("app.policy.toml"), "version = 1\n[capabilities]\nradnom = true\n").unwrap();
    run(at, &["config", "validate"])
        .expect(1, &["app.policy.toml:3:1", "did you mean `capabilities.random`?"]);
}

#[test]
fn the_file_overrides_the_variables_of_the_image() {
    let folder = tempfile::tempdir().unwrap();
    let dockerfile = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../Dockerfile")).unwrap();
    let image: Vec<_> =
        dockerfile.lines().filter_map(|line| line.strip_prefix("ENV ")?.split_once('=')).collect();
    let effective = || run_with(folder.path(), &["config", "show"], &image).expect(0, &[]).out;
    let shown = effective();
    assert!(
        shown.contains("path = \"/data/store\"") && shown.contains("listen = \"0.0.0.0:8080\""),
        "{shown}"
    );
    fs::write(folder.path().join("numax.toml"), "storage.path = '/mnt/disk'\nhttp.listen = '127.0.0.1:81'")
        .unwrap();
    let shown = effective();
    assert!(shown.contains("path = \"/mnt/disk\"") && shown.contains("listen = \"127.0.0.1:81\""), "{shown}");
}

#[test]
fn a_route_of_two_modules_on_one_host_is_named_before_they_run() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    fs::write(at.join("both.toml"), "capabilities.network.serve = true").unwrap();
    let module = |name| format!("[[module]]\npath = '{name}.wasm'\npolicy = 'both.toml'\n");
    for (hosts, clashes) in [("", true), ("hosts = ['b.example']", false)] {
        fs::write(at.join("numax.toml"), module("a") + &module("b") + hosts).unwrap();
        let said = run(at, &["config", "validate"]).expect(0, &[]).err;
        assert_eq!(said.contains("a and b both have the route"), clashes, "{said}");
    }
}

#[test]
fn what_a_component_lacks_is_said_without_running_it() {
    let folder = tempfile::tempdir().unwrap();
    let name = b"acme:thing/x@1.0.0";
    // An instance without exports, imported under this name.
    let mut component = b"\0asm\x0d\0\x01\0\x07\x03\x01\x42\0\x0a".to_vec();
    component.extend([5 + name.len() as u8, 1, 0, name.len() as u8]);
    component.extend(name);
    component.extend([5, 0]);
    let absent = run(folder.path(), &["check", "app.wasm"]).expect(1, &["app.wasm does not exist"]);
    assert!(!absent.err.contains("policy"), "{}", absent.err);
    fs::write(folder.path().join("app.wasm"), component).unwrap();
    let checked = run(folder.path(), &["check", "app.wasm"]).expect(1, &["policy init", "1 of its imports"]);
    assert_eq!(checked.out, "imports acme:thing/x@1.0.0: unknown to this node\n");
    run(folder.path(), &["policy", "init", "app.wasm", "--stdout"]).expect(0, &["warning", "acme:thing/x"]);
    fs::write(folder.path().join("app.wasm"), b"\0asm\x01\0\0\0").unwrap();
    run(folder.path(), &["check", "app.wasm"]).expect(1, &["core WebAssembly module"]);
}

#[test]
fn init_overwrites_a_file_only_with_force() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let file = at.join("node.toml");
    fs::write(&file, "mine").unwrap();
    run(at, &["config", "init", "--output", "node.toml"]).expect(1, &["--force"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "mine");
    run(at, &["config", "init", "node.toml", "--force"]).expect(0, &[]);
    assert!(fs::read_to_string(&file).unwrap().contains("[storage]"));
}

#[test]
fn enumerated_values_ignore_case() {
    let folder = tempfile::tempdir().unwrap();
    let line = "config show --storage FJALL --durability Fsync --transport TCP --flow-control False";
    let shown = run(folder.path(), &Vec::from_iter(line.split(' '))).expect(0, &[]).out;
    assert!(shown.contains("# --storage") && shown.contains("# --transport"), "{shown}");
}
