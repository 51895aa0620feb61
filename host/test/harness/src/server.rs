//! Starts a node, or a server that it is compared with.

use crate::Process;
use anyhow::{Context, Result};
use std::ffi::OsString;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

/// The command `numax run`. `home` is its working folder and holds the user's data, so a run leaves nothing elsewhere.
pub fn node_command(numax: &Path, home: &Path) -> Command {
    wrapped_node_command(&[], numax, "run", home)
}

/// The same under another program, such as `valgrind`. `wrapper` is that program and its arguments, or empty.
/// `verb` is `run` or `serve`.
pub fn wrapped_node_command(wrapper: &[OsString], numax: &Path, verb: &str, home: &Path) -> Command {
    let mut words = wrapper.iter().map(OsString::as_os_str).chain([numax.as_os_str()]);
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words).arg(verb).current_dir(home).env("XDG_DATA_HOME", home.join("user-data"));
    command
}

/// A process that accepts TCP connections. It is killed when this value is dropped.
pub struct Server {
    /// Where it listens.
    pub address: SocketAddr,
    /// Its process.
    pub process: Process,
}

impl Server {
    /// Starts a command, and waits until it accepts connections. Its output is appended to `log`, or else discarded.
    pub fn start(command: &mut Command, address: SocketAddr, log: Option<&Path>) -> Result<Self> {
        let mut process = Process::start(command, log)?;
        process
            .wait_until_ready(log, || TcpStream::connect(address).is_ok())
            .with_context(|| format!("{command:?} does not listen on {address}"))?;
        Ok(Self { address, process })
    }
}
