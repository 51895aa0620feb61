//! The layouts of `docs/guides/data.md` on two nodes that are apart and meet again, and errors through axum. One module has
//! all of it, since building it takes longer than the rest.

use super::Bench;
use crate::foreground::Foreground;
use crate::shell;
use anyhow::{Context, Result, ensure};
use numax_harness::http::ask;
use numax_harness::{AGREE, Reply, wait_until};
use std::time::Duration;
use std::{fs, thread};

const AXUM: &str = r#"sdk", features = ["axum"] }
axum = { version = "0.8", default-features = false }"#;

const POLICY: &str = r#"version = 1
[capabilities]
counters = ["*"]
maps = ["*"]
lists = ["*"]
local = ["*"]
locks = true
expiring = ["*"]
network.serve = true
random = true
time = true
[tables.notes]
maps = "note:*"
columns = { title = "text" }
[tables.access]
fields = "access:*"
columns = { level = "text" }
indexes = [["field"]]
"#;

/// Runs them in `numax dev`, which can cut a node off.
pub fn on_two_nodes(bench: &Bench) -> Result<()> {
    let folder = bench.home.join("layouts");
    shell::output(shell::program(&bench.numax).arg("new").arg(&folder).args(["--lang", "rust"]))?;
    let manifest = fs::read_to_string(folder.join("Cargo.toml"))?;
    fs::write(folder.join("Cargo.toml"), manifest.replace("sdk\" }", AXUM))?;
    fs::write(folder.join("src/lib.rs"), include_str!("../../guests/layouts.rs"))?;
    fs::write(folder.join("policy.toml"), POLICY)?;
    shell::output(shell::program(&bench.numax).arg("build").arg(&folder))?;

    let mut dev = shell::program(&bench.numax);
    dev.current_dir(&folder).env("XDG_DATA_HOME", &bench.home);
    let mut dev = Foreground::start(dev.args(["dev", "--nodes", "2", "--http", "127.0.0.1:0"]))?;
    let a = dev.url()?;
    let b = dev.url()?;
    dev.says("runs after")?;
    errors(&a, &b).and_then(|()| layouts(&mut dev, &a, &b)).with_context(|| dev.stop().to_owned())?;
    ensure!(dev.stop().contains("1 │ as told"), "the panic does not name its node:\n{}", dev.stop());
    Ok(())
}

/// Each request counts a try, and only the last keeps it.
fn errors(a: &str, b: &str) -> Result<()> {
    for (how, wanted) in [
        ("conflict", 409),
        ("invalid", 500),
        ("own", 502),
        ("status", 409),
        ("panic", 500),
        ("password", 401),
    ] {
        let Reply { status, body: text, .. } = ask("POST", &format!("{a}/tries"), how)?;
        ensure!(status == wanted && !text.contains("panicking"), "{how}: {status} {text}");
    }
    [a, b].into_iter().try_for_each(|node| shows(node, &[("tries", "1")]))
}

fn layouts(dev: &mut Foreground, a: &str, b: &str) -> Result<()> {
    send(a, &["POST board tea", "POST board milk", "POST access", "POST notes Plans"])?;
    send(a, &["POST account ann"])?;
    send(a, &["POST room/1 one", "POST room/2 two"])?;
    shows(b, &[("board", "tea:,milk:"), ("notes", "Plans:write"), ("room", "two,one")])?;
    refuses(b, "account", "another", 409)?;

    dev.press("2")?;
    dev.says("node 2 is cut off")?;
    send(b, &["PUT board done", "POST notes Mine", "POST hours 10", "POST hours 20"])?;
    send(b, &["POST room/2 edited", "POST room/3 three"])?;
    shows(b, &[("board", "milk:,tea:done"), ("hours", "30")])?;
    // These are the later writes, by clocks that count milliseconds.
    thread::sleep(Duration::from_millis(2));
    send(a, &["PUT board doing", "DELETE access", "POST hours 1", "POST hours 2"])?;
    send(a, &["POST room/2", "POST room/4 four"])?;
    shows(a, &[("notes", ""), ("hours", "3")])?;
    shows(b, &[("notes", "Mine:write")])?;
    refuses(b, "table", "ann", 503)?;

    dev.press("2")?;
    let merged = [
        ("board", "milk:,tea:doing"), // dragged twice, and in one column
        ("room", "four,three,"),      // from its end, and what was deleted stays so
        ("hours", "33"),              // each counted once
        ("notes", ""),                // renamed, but no longer shared
    ];
    dev.says("is reconnected")?;
    shows(a, &merged).and_then(|()| shows(b, &merged))?;
    send(b, &["POST table ann"])?;
    refuses(a, "table", "bob", 409)?;
    shows(a, &[("table", "ann")])
}

fn refuses(node: &str, path: &str, body: &str, status: u16) -> Result<()> {
    let answer = ask("POST", &format!("{node}/{path}"), body)?;
    ensure!(answer.status == status, "POST {path} {body}: {answer:?} instead of {status}");
    Ok(())
}

/// Sends requests, each written as method, path and body.
fn send(node: &str, requests: &[&str]) -> Result<()> {
    for request in requests {
        let mut words = request.split(' ');
        let [method, path, body] = [(); 3].map(|()| words.next().unwrap_or_default());
        let answer = ask(method, &format!("{node}/{path}"), body)?;
        ensure!(answer.status == 200, "{request}: {answer:?}");
    }
    Ok(())
}

/// Waits until each path has its answer.
fn shows(node: &str, wanted: &[(&str, &str)]) -> Result<()> {
    for (path, wanted) in wanted {
        let mut text = String::new();
        let waited = wait_until(&format!("{node}/{path} is {wanted:?}"), AGREE, || {
            let reply = ask("GET", &format!("{node}/{path}"), "")?;
            text = reply.body;
            Ok(reply.status == 200 && text == *wanted)
        });
        waited.with_context(|| format!("the last response was {text:?}"))?;
    }
    Ok(())
}
