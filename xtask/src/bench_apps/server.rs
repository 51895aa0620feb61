//! The servers that are compared.

use crate::cluster::State;
use crate::shell;
use anyhow::{Context, Result};
use numax_harness::{Server, free_address, node_command};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

/// A node whose instances serve `reuse` requests each.
pub fn numax(program: &Path, wasm: &Path, reuse: u32, home: &Path) -> Result<Server> {
    let policy = fs::read_to_string(wasm.with_extension("policy.toml"))?;
    let (_, capabilities) = policy.split_once("[capabilities]").context("the policy grants nothing")?;
    let policy = format!("[http]\nreuse = {{ max = {reuse} }}\n[capabilities]{capabilities}");
    fs::write(home.join("policy.toml"), policy)?;
    let (mut node, address) = (node_command(program, home), free_address()?);
    node.arg(wasm).args(["--policy", "policy.toml", "--data", "data", "--durability", "fsync"]);
    start(node.arg(format!("--http={address}")), address, home)
}

/// workerd with the app in `bench/workerd`. It is installed from npm into `target/bench`.
pub fn workerd(home: &Path) -> Result<Server> {
    let folder = shell::target_dir().join("bench/workerd");
    fs::create_dir_all(&folder)?;
    for name in ["package.json", "config.capnp", "worker.js"] {
        fs::copy(shell::root().join("bench/workerd").join(name), folder.join(name))?;
    }
    let node =
        |script: &str| shell::output(Command::new("node").current_dir(&folder).args(["--print", script]));
    let install = "install --ignore-scripts --no-audit --no-fund --loglevel=error";
    shell::output(Command::new("npm").current_dir(&folder).args(install.split(' ')))?;
    let bundle =
        "worker.js --bundle --format=esm --external:cloudflare:workers --outfile=bundle.js --log-level=error";
    shell::run(
        Command::new(folder.join("node_modules/.bin/esbuild")).current_dir(&folder).args(bundle.split(' ')),
    )?;
    fs::create_dir(home.join("data"))?;
    // The executable itself: the launcher in `.bin` would be another process.
    let (mut workerd, address) = (Command::new(node("require('workerd').default")?.trim()), free_address()?);
    workerd.arg("serve").arg(folder.join("config.capnp")).arg(format!("--socket-addr=http={address}"));
    start(workerd.current_dir(home), address, home)
}

/// Starts a server, and waits until the app responds.
fn start(command: &mut Command, address: SocketAddr, home: &Path) -> Result<Server> {
    let log = home.join("log.txt");
    let mut server = Server::start(command, address, Some(&log))?;
    server.process.wait_until_ready(Some(&log), || visits(address).is_ok())?;
    Ok(server)
}

/// The app's counter.
pub fn visits(address: SocketAddr) -> Result<u64> {
    Ok(State::read(ureq::get(format!("http://{address}/")).call()?)?.visits)
}
