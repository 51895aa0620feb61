//! Releases in a cluster of two versions, whose old nodes read only whole files.

use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node};
use std::fs;
use std::path::Path;
use std::process::Command;

/// The empty component, which can serve static files.
const COMPONENT: &[u8] = b"\0asm\x0d\0\x01\0";
const POLICY: &str = "[capabilities]\nnetwork.serve = true\n[http]\nfiles = 'public'\n";

/// Lines of the static file. It has 1 MB, and is too large to be sent without pacing.
const LINES: u64 = 60_000;

/// Two nodes are upgraded in turn, and one is rolled back. Both must follow every release.
pub fn run([old, new]: [&Path; 2], home: &Path) -> Result<()> {
    let app = home.join("released");
    fs::create_dir_all(app.join("app.public"))?;
    fs::write(app.join("app.wasm"), COMPONENT)?;
    fs::write(app.join("app.policy.toml"), POLICY)?;
    let key = app.join("release.key").display().to_string();
    let printed = Command::new(old).args(["policy", "keygen", &key]).output()?.stdout;
    let id = str::from_utf8(&printed)?.split_whitespace().last().context("keygen printed no id")?;
    let deploy = |node: &Node, version: u32| {
        fs::write(app.join("app.public/page.txt"), page(version))?;
        let component = app.join("app.wasm").display().to_string();
        node.command(&["deploy", &component, "--cluster", "--key", &key, "--watch", "0"])
    };
    let roll_back = |node: &Node, to: &str| node.command(&["rollback", "app", "--to", to, "--key", &key]);

    let mut first = Node::without_module(old, home, "release-a")?;
    let mut second = Node::without_module(old, home, "release-b")?;
    first.join(&[]);
    second.join(&[first.cluster]);
    for node in [&mut first, &mut second] {
        node.flag("--trusted-keys", id);
        start(node, old)?;
    }
    deploy(&first, 1)?;
    serve([&first, &second], 1)?;

    first.stop()?;
    start(&mut first, new)?;
    await_link(&first)?;
    deploy(&first, 2)?;
    serve([&first, &second], 2)?;

    // The new node stores pieces while the old one is down, and the whole files when it returns.
    second.stop()?;
    deploy(&first, 3)?;
    start(&mut second, old)?;
    serve([&first, &second], 3)?;

    second.stop()?;
    start(&mut second, new)?;
    deploy(&second, 4)?;
    serve([&first, &second], 4)?;
    roll_back(&first, "1")?;
    serve([&first, &second], 1)?;

    // Release 4 exists only as pieces.
    second.stop()?;
    start(&mut second, old)?;
    await_link(&first)?;
    roll_back(&first, "4")?;
    serve([&first, &second], 4)?;
    eprintln!("   old and new nodes followed each other's releases and rollbacks");
    Ok(())
}

fn page(version: u32) -> String {
    let lines = (0..LINES).map(|number| format!("{:016x}\n", number.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
    lines.chain([format!("version {version}\n")]).collect()
}

fn start(node: &mut Node, program: &Path) -> Result<()> {
    node.numax = program.into();
    node.start()?;
    node.until("it is ready", AGREE, || Ok(node.command(&["status"]).is_ok_and(|it| it.contains("is ready"))))
}

/// A node learns that its peer needs whole files only once they are linked.
fn await_link(node: &Node) -> Result<()> {
    node.until("it has a link", AGREE, || {
        let peers = node.json(&["peers"])?;
        Ok(peers.as_array().into_iter().flatten().any(|peer| peer["transport"].is_string()))
    })
}

fn serve(nodes: [&Node; 2], version: u32) -> Result<()> {
    let wanted = page(version);
    for node in nodes {
        node.until(&format!("it serves version {version}"), AGREE, || {
            Ok(node.ask("GET", "/page.txt").is_ok_and(|reply| reply.body == wanted))
        })?;
        ensure!(!node.log().contains("malformed"), "{} refused a batch:\n{}", node.name, node.tail());
    }
    Ok(())
}
