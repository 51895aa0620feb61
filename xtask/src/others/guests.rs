//! Guests that the tools of others build: apps for Spin and wasmCloud, and a core module in C.

use crate::shell;
use anyhow::{Result, ensure};
use numax_harness::{Node, PATIENCE};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The apps of `xtask/other-hosts` that run: name, store, and the answer once each node has had a POST with its name.
const RUNNING: [(&str, &str, &str); 10] = [
    ("spin_greeting", "default", "hello hello"),
    ("spin_notes", "notes", "abc"),
    ("spin_report", "default", "3"),
    ("spin_router", "default", "root"),
    ("spin_seats", "seats", "abc"),
    ("spin_sqlite", "default", "abc"),
    ("spin_stock", "default", "-6"),
    ("wasmcloud_greeting", "default", "hello"),
    ("wasmcloud_tags", "tags", "abc"),
    ("wasmcloud_visits", "default", "3"),
];

/// The others, with what `numax check` must say.
const REFUSED: [(&str, &str); 1] = [("wasmcloud_broker", "wasmcloud:messaging/consumer@0.2.0: unknown")];

/// The end of a policy with a database, as `numax build` would write it.
pub(super) const DATABASE: &str = "[database]\nname = 'app'\nschema = 'schema.sql'\n\
    [inlined]\nschema = 'CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT UNIQUE)'\n";

/// Builds the apps, and gives their folder.
fn build_apps() -> Result<PathBuf> {
    let target = shell::target_dir().join("other-hosts");
    // The two SDKs pin versions of the crate `wasi` that exclude each other, so they cannot share a workspace.
    for host in ["spin", "wasmcloud"] {
        let mut cargo = shell::cargo();
        cargo
            .args(["build", "--locked", "--examples", "--target=wasm32-wasip2", "--target-dir"])
            .arg(&target);
        shell::run(cargo.arg(format!("--manifest-path=xtask/other-hosts/{host}/Cargo.toml")))?;
    }
    Ok(target.join("wasm32-wasip2/debug/examples"))
}

/// Apps for other hosts share their stores over three nodes, under the policies that `policy init` writes.
pub fn other_hosts(numax: &Path) -> Result<()> {
    let built = build_apps()?;
    let home = tempfile::tempdir()?;
    let wasm = |name: &str| built.join(name).with_extension("wasm");
    for (name, words) in REFUSED {
        let checked = Command::new(numax).arg("check").arg(wasm(name)).output()?;
        let said = String::from_utf8_lossy(&checked.stdout);
        ensure!(!checked.status.success() && said.contains(words), "{name}: {said}");
    }
    for (index, (name, store, _)) in RUNNING.into_iter().enumerate() {
        let least = shell::output(Command::new(numax).args(["policy", "init", "--stdout"]).arg(wasm(name)))?;
        let grants = least.replace("\"default\"", &format!("{store:?}"));
        // One of them answers `/`, which shows that a node is ready.
        let route = if index == 0 { "*" } else { name };
        let policy = format!("{grants}\nenv = ['greeting']\n[http]\nroutes = ['/{route}']\n");
        let policy = if name == "spin_sqlite" { policy + DATABASE } else { policy };
        fs::write(wasm(name).with_extension("policy.toml"), policy)?;
    }

    let mut nodes: Vec<Node> = Vec::new();
    for name in ["a", "b", "c"] {
        let [first, others @ ..] = RUNNING.map(|(name, ..)| wasm(name));
        let mut node = Node::new(numax, home.path(), name, &first)?;
        others.iter().for_each(|module| node.module(module));
        node.flag("--env", "greeting=hello");
        // The atomics take cluster locks.
        node.flag("--voter", "a");
        node.join(&Vec::from_iter(nodes.iter().map(|node| node.cluster)));
        node.launch()?;
        // Until an app is loaded, the first one answers in its place.
        node.until("all apps run", PATIENCE, || Ok(node.log().contains("listening on http")))?;
        nodes.push(node);
    }
    for node in &nodes {
        for (name, ..) in RUNNING {
            let answer = node.post(&format!("/{name}?{}", node.name), &node.name)?;
            ensure!(answer.status == 200, "{name}: {answer:?}\n{}", node.tail());
        }
    }
    for node in &nodes {
        for (name, _, wanted) in RUNNING {
            node.until(&format!("{name} responds with {wanted:?}"), PATIENCE, || {
                Ok(node.ask("GET", &format!("/{name}"))?.body == wanted)
            })?;
        }
        ensure!(node.log().contains("somebody is greeted"), "wasi:logging left no line:\n{}", node.tail());
    }
    Ok(())
}

/// A core module that clang builds runs under its least policy, and finds its values again.
pub fn legacy_c(numax: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    let mut clang = shell::program("clang");
    clang.args([
        "--target=wasm32",
        "-O2",
        "-nostdlib",
        "-Wl,--no-entry",
        "host/guest/runtime/tests/legacy/old.c",
    ]);
    shell::run(clang.arg("-o").arg(home.path().join("old.wasm")))?;
    let run = |line: &str| shell::output(Command::new(numax).args(line.split(' ')).current_dir(home.path()));
    run("policy init old.wasm")?;
    run("run old.wasm")?;
    let values = run("run old.wasm --print-pncounter old:stock --print-rga old:list")?;
    ensure!(values.trim() == "old:stock = -10000000000\nold:list = [a, b]", "{values}");
    Ok(())
}
