//! Starts the servers that are compared, and installs the reference servers from npm.

use crate::shell;
use anyhow::Result;
use numax_harness::{Server, cpu_micros, free_address, memory, node_command};
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// A running server with an app. Dropping it ends the server, and then removes its folder.
pub struct App {
    pub name: String,
    pub server: Server,
    _home: TempDir,
}

impl App {
    /// Starts a server, and waits until `GET path` succeeds. `command` gets an empty folder and the address to listen on.
    pub fn start(
        name: &str,
        path: &str,
        command: impl FnOnce(&Path, SocketAddr) -> Result<Command>,
    ) -> Result<Self> {
        // The system's temporary folder may be in memory, where a sync costs nothing.
        fs::create_dir_all(shell::target_dir())?;
        let home = tempfile::Builder::new().prefix("bench-apps-").tempdir_in(shell::target_dir())?;
        let address = free_address()?;
        let log = home.path().join("log.txt");
        let mut server =
            Server::start(command(home.path(), address)?.current_dir(&home), address, Some(&log))?;
        let responds = || ureq::get(format!("http://{address}{path}")).call().is_ok();
        server.process.wait_until_ready(Some(&log), responds)?;
        Ok(Self { name: name.into(), server, _home: home })
    }

    /// The CPU time of the server and its workers.
    pub fn cpu_micros(&self) -> Result<f64> {
        let process = &self.server.process;
        process.children()?.into_iter().map(cpu_micros).chain([process.cpu_micros()]).sum()
    }

    /// The resident memory of the server, and the anonymous memory of its workers.
    pub fn memory_kib(&self) -> Result<u64> {
        let process = &self.server.process;
        let workers = process.children()?.into_iter().map(|id| Ok(memory(id, "RssAnon")? >> 10));
        workers.chain([process.resident_kib()]).sum()
    }

    /// The URL of a path.
    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.server.address)
    }
}

/// The command for a node that syncs each write before it responds.
pub fn numax(program: &Path, wasm: &Path, home: &Path, address: SocketAddr) -> Command {
    let mut node = node_command(program, home);
    node.arg(wasm).args(["--data", "data", "--durability", "fsync"]).arg(format!("--http={address}"));
    node
}

/// Copies a folder of `bench` into `target/bench`, and installs its packages without their scripts. Returns the copy.
pub fn install(name: &str) -> Result<PathBuf> {
    let folder = shell::target_dir().join("bench").join(name);
    fs::create_dir_all(&folder)?;
    for entry in fs::read_dir(shell::root().join("bench").join(name))? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            fs::copy(entry.path(), folder.join(entry.file_name()))?;
        }
    }
    let install = "install --ignore-scripts --no-audit --no-fund --loglevel=error";
    shell::output(Command::new("npm").current_dir(&folder).args(install.split(' ')))?;
    Ok(folder)
}
