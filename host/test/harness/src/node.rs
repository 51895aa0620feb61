//! A node as a process, which a test starts, queries, kills and starts again.

use crate::http::{self, Reply};
use crate::{AGREE, Process, log_tail, reserve_address, wait_for, wait_until, wrapped_node_command};
use anyhow::{Context, Result, ensure};
use std::ffi::OsString;
use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

/// How long a node may take to respond to a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// One node: its folder, its addresses, and its process while it runs.
pub struct Node {
    /// What it is called in tables and in its own log.
    pub name: String,
    /// Where it answers HTTP.
    pub http: SocketAddr,
    /// Where it talks to other nodes.
    pub cluster: SocketAddr,
    /// Its datastore.
    pub data: PathBuf,
    log: PathBuf,
    /// `run`, or `serve` for a node without a module.
    verb: &'static str,
    /// What follows the verb. For `run`, the first is the module.
    arguments: Vec<String>,
    /// A program and its arguments that run `numax`. Usually empty.
    wrapper: Vec<OsString>,
    environment: Vec<(String, PathBuf)>,
    home: PathBuf,
    /// The program of its next start.
    pub numax: PathBuf,
    process: Option<Process>,
    /// Locks that keep other nodes off its ports.
    _ports: [File; 2],
}

impl Node {
    /// A node that is not started yet. `home` stands for the user's data folder, so that a run leaves nothing behind.
    pub fn new(numax: &Path, home: &Path, name: &str, module: &Path) -> Result<Self> {
        let dir = home.join(name);
        std::fs::create_dir_all(&dir)?;
        let (http, first) = reserve_address()?;
        let (cluster, second) = reserve_address()?;
        let mut node = Self {
            name: name.into(),
            http,
            cluster,
            data: dir.join("data"),
            log: dir.join("log.txt"),
            verb: "run",
            arguments: vec![module.display().to_string()],
            wrapper: Vec::new(),
            environment: Vec::new(),
            home: home.into(),
            numax: numax.into(),
            process: None,
            _ports: [first, second],
        };
        let data = node.data.display().to_string();
        node.flag("--data", data);
        node.flag("--http", http);
        node.flag("--node-name", name);
        Ok(node)
    }

    /// A node that gets its modules by deployment.
    pub fn without_module(numax: &Path, home: &Path, name: &str) -> Result<Self> {
        let mut node = Self { verb: "serve", ..Self::new(numax, home, name, Path::new(""))? };
        node.arguments.remove(0);
        Ok(node)
    }

    /// Another node of the same program and module, with a folder and addresses of its own.
    pub fn sibling(&self, name: &str) -> Result<Self> {
        let module = self.arguments.first().context("a node without a module")?;
        Self::new(&self.numax, &self.home, name, Path::new(module))
    }

    /// Adds a further module.
    pub fn module(&mut self, module: &Path) {
        self.arguments.push(module.display().to_string());
    }

    /// Adds a flag with its value.
    pub fn flag(&mut self, flag: &str, value: impl std::fmt::Display) {
        self.arguments.extend([flag.into(), value.to_string()]);
    }

    /// Adds a variable to its environment.
    pub fn variable(&mut self, name: &str, value: &Path) {
        self.environment.push((name.into(), value.into()));
    }

    /// Runs the node under a command such as `valgrind`, which must keep its process id.
    pub fn run_under(&mut self, wrapper: &Command) {
        self.wrapper =
            std::iter::once(wrapper.get_program()).chain(wrapper.get_args()).map(Into::into).collect();
    }

    /// Makes it listen for other nodes and gives it the addresses it dials.
    pub fn join(&mut self, peers: &[SocketAddr]) {
        let own = self.cluster;
        self.flag("--listen", own);
        for peer in peers {
            self.flag("--peer", peer);
        }
    }

    /// Starts the process; [`Node::ready`] waits for its first answer.
    pub fn start(&mut self) -> Result<()> {
        let mut command = wrapped_node_command(&self.wrapper, &self.numax, self.verb, &self.home);
        command.args(&self.arguments).envs(self.environment.iter().map(|(name, value)| (name, value)));
        self.process = Some(Process::start(&mut command, Some(&self.log))?);
        Ok(())
    }

    /// Starts the process, and waits until it is ready.
    pub fn launch(&mut self) -> Result<()> {
        self.start()?;
        self.ready()
    }

    /// Waits until it answers HTTP.
    pub fn ready(&mut self) -> Result<()> {
        self.wait_for_status(|status| status == 200)
    }

    /// Waits until it responds to `GET /` with such a status.
    pub fn wait_for_status(&mut self, is_wanted: fn(u16) -> bool) -> Result<()> {
        let process = self.process.as_mut().with_context(|| format!("node {} does not run", self.name))?;
        let is_ready = || ask(self.http, "GET", "/", None).is_ok_and(|answer| is_wanted(answer.status));
        process.wait_until_ready(Some(&self.log), is_ready).with_context(|| format!("node {}", self.name))
    }

    /// How it ended, if it did by itself.
    pub fn ended(&mut self) -> Result<Option<ExitStatus>> {
        Ok(match &mut self.process {
            Some(process) => process.0.try_wait()?,
            None => None,
        })
    }

    /// Waits until the process ends.
    pub fn wait(&mut self, limit: Duration) -> Result<ExitStatus> {
        wait_for("the process has ended", limit, || self.ended()).map_err(|error| self.explain(&error))
    }

    /// SIGKILL: nothing of the process runs afterwards.
    pub fn kill(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            let _ = process.0.kill(); // it may have ended by itself
            process.0.wait()?;
        }
        Ok(())
    }

    /// Shuts it down with SIGTERM, and returns how it ended.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        self.terminate()?;
        let status = self.wait(AGREE)?;
        self.process = None;
        Ok(status)
    }

    /// SIGTERM.
    pub fn terminate(&self) -> Result<()> {
        self.signal("TERM")
    }

    /// The id of its process.
    pub fn pid(&self) -> Result<u32> {
        Ok(self.process()?.0.id())
    }

    /// A size from `/proc/PID/status`, such as `VmRSS`, in bytes.
    pub fn memory(&self, field: &str) -> Result<u64> {
        crate::memory(self.pid()?, field)
    }

    /// Sends a signal such as `STOP`. After `KILL`, call [`Node::kill`] before the next start.
    pub fn signal(&self, name: &str) -> Result<()> {
        self.process()?.signal(name)
    }

    fn process(&self) -> Result<&Process> {
        self.process.as_ref().with_context(|| format!("node {} does not run", self.name))
    }

    /// A request without a body. No status is an error, and the target is sent as it is.
    pub fn ask(&self, method: &str, target: &str) -> Result<Reply> {
        ask(self.http, method, target, None)
    }

    /// A request with a body. No status is an error.
    pub fn post(&self, target: &str, body: &str) -> Result<Reply> {
        ask(self.http, "POST", target, Some(body))
    }

    /// Runs a `numax` command on its datastore, and returns the output.
    pub fn command(&self, arguments: &[&str]) -> Result<String> {
        let mut command = Command::new(&self.numax);
        command.current_dir(&self.home).stdin(Stdio::null());
        let output = command.args(arguments).arg("--data").arg(&self.data).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "numax {} failed on node {}: {error}",
            arguments.join(" "),
            self.name
        );
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// The same with `--json`.
    pub fn json(&self, arguments: &[&str]) -> Result<serde_json::Value> {
        Ok(serde_json::from_str(&self.command(&[arguments, &["--json"]].concat())?)?)
    }

    /// Like [`wait_until`]. An error names this node, and quotes the end of its log.
    pub fn until(&self, what: &str, timeout: Duration, holds: impl FnMut() -> Result<bool>) -> Result<()> {
        wait_until(what, timeout, holds).map_err(|error| self.explain(&error))
    }

    /// Adds the node's name and the end of its log to an error.
    #[must_use]
    pub fn explain(&self, error: &anyhow::Error) -> anyhow::Error {
        anyhow::anyhow!("node {}: {error:#}; its log:\n{}", self.name, self.tail())
    }

    /// The end of its log, for messages.
    pub fn tail(&self) -> String {
        log_tail(&self.log)
    }

    /// The whole log.
    pub fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }
}

fn ask(address: SocketAddr, method: &str, target: &str, body: Option<&str>) -> Result<Reply> {
    http::ask_within(REQUEST_TIMEOUT, method, &format!("http://{address}{target}"), body)
}
