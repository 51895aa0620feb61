//! A core module in Rust, from `policy init` to a run beside components.

use super::guests::{ask, built, guests};
use super::program::{Running, run, run_with};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

fn build(folder: &Path) {
    let mut rustc = Command::new("rustc");
    rustc
        .args(["--edition=2024", "--target=wasm32-wasip1", "-O", "-Cstrip=symbols", "--out-dir"])
        .arg(folder);
    assert!(rustc.arg(built::sources().join("../legacy/old.rs")).status().unwrap().success());
}

#[test]
fn a_core_module_runs_beside_every_kind_of_component() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    build(folder);
    run(folder, &["run", "old.wasm"]).expect(3, &["numax policy init old.wasm"]);
    let checked = run(folder, &["check", "old.wasm"]).expect(0, &[]).out;
    for words in ["legacy core module", "nx.crdt_gcounter_inc: denied", "preview1.fd_write: provided"] {
        assert!(checked.contains(words), "{checked}");
    }
    let least = run(folder, &["policy", "init", "old.wasm", "--stdout"]).expect(0, &[]).out;
    fs::write(folder.join("old.policy.toml"), least.replace("old:*", "a").replace("# env", "env")).unwrap();

    let variables = [("NX_SHOP", "north"), ("NX_LOG_LEVEL", "warn")];
    let alone = run_with(folder, &["run", "./old.wasm"], &variables)
        .expect(0, &["deprecated", "\n[guest] counted\n"]);
    assert_eq!(alone.out, "[\"old\"] Ok(\"./old.wasm\")\nNX_SHOP Ok(\"north\")\nNX_LOG_LEVEL Err(-1)\n");
    run(folder, &["run", "old.wasm", "--log-format", "json"]).expect(0, &["\"message\":\"counted\""]);

    guests(folder);
    fs::copy(built::built().join("command.wasm"), folder.join("job.wasm")).unwrap();
    fs::write(folder.join("job.policy.toml"), "[capabilities]\ncounters = ['a']\nenv = ['*']\n").unwrap();
    let line = "run job.wasm reactor.wasm web.wasm old.wasm --http 127.0.0.1:0 --http-first-body 0B --env ARGUMENTS=return";
    let mut node = Running::start(folder, "node", &Vec::from_iter(line.split(' ')));
    assert!(ask(&mut node, "GET /instance").0.starts_with("HTTP/1.1 200"));
    node.line("[guest] counted");
    // Three runs of the core module, and one of the component.
    let began = Instant::now();
    while run(folder, &["get", "a"]).out != "counters a = 31\n" {
        assert!(began.elapsed() < Duration::from_secs(120), "the counter did not reach 31");
        node.alive();
    }
    node.signal("TERM");
    node.end().expect(0, &[]);
}

#[test]
fn a_link_error_is_a_failure_of_the_guest() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("old.wasm"), numax_policy::legacy::HEADER).unwrap();
    fs::write(folder.path().join("old.policy.toml"), "").unwrap();
    run(folder.path(), &["run", "old.wasm"]).expect(4, &["neither `run` nor `_start`"]);
}
