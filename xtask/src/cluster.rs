//! Nodes as processes: `numax run` started, asked over HTTP, killed and started again.

use anyhow::{Context, Result, bail};
use numax_harness::{Process, log_tail, reserve_address, wrapped_node_command};
use std::ffi::OsString;
use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How long nodes may take to agree. They need about a second; a busy machine needs more.
pub const AGREE: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(50);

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

/// An answer as it came.
#[derive(Debug)]
pub struct Answer {
    /// Its status.
    pub status: u16,
    /// Its content type without parameters; empty if it has none.
    pub kind: String,
    /// Its body.
    pub body: String,
}

/// What the example guests answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// The counter.
    pub visits: u64,
    /// The set, sorted.
    pub languages: Vec<String>,
}

impl Node {
    /// A node that is not started yet. `home` stands for the user's data folder, so that a run leaves nothing behind.
    pub fn new(numax: &Path, home: &Path, name: &str, module: &Path) -> Result<Self> {
        let dir = home.join(name);
        std::fs::create_dir_all(&dir)?;
        let ((http, first), (cluster, second)) = (reserve_address()?, reserve_address()?);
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

    /// Waits until it answers HTTP.
    pub fn ready(&mut self) -> Result<()> {
        self.wait_for_status(|status| status == 200)
    }

    /// Waits until it responds to `GET /` with such a status.
    pub fn wait_for_status(&mut self, is_wanted: fn(u16) -> bool) -> Result<()> {
        let process = self.process.as_mut().with_context(|| format!("node {} does not run", self.name))?;
        let is_ready = || ask(self.http, "GET", "/").is_ok_and(|answer| is_wanted(answer.status));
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
        let start = Instant::now();
        loop {
            if let Some(status) = self.ended()? {
                return Ok(status);
            }
            if start.elapsed() > limit {
                bail!("node {} did not end within {limit:?}; its log:\n{}", self.name, self.tail());
            }
            sleep(POLL);
        }
    }

    /// SIGKILL: nothing of the process runs afterwards.
    pub fn kill(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            let _ = process.0.kill(); // it may have ended by itself
            process.0.wait()?;
        }
        Ok(())
    }

    /// SIGTERM.
    pub fn terminate(&self) -> Result<()> {
        self.signal("-TERM")
    }

    /// SIGKILL while others still use the node; [`Node::kill`] then takes the process away.
    pub fn signal_kill(&self) -> Result<()> {
        self.signal("-KILL")
    }

    /// The id of its process.
    pub fn pid(&self) -> Result<u32> {
        self.process
            .as_ref()
            .map(|process| process.0.id())
            .with_context(|| format!("node {} does not run", self.name))
    }

    /// A size from `/proc/PID/status`, such as `VmRSS`, in bytes.
    pub fn memory(&self, field: &str) -> Result<u64> {
        numax_harness::memory(self.pid()?, field)
    }

    /// A signal by its name, with a hyphen before it.
    pub fn signal(&self, signal: &str) -> Result<()> {
        crate::shell::run(Command::new("kill").args([signal, &self.pid()?.to_string()]))
    }

    /// Increments the counter and gives the state that the node answered with.
    pub fn visit(&self, by: u64) -> Result<State> {
        let url = format!("http://{}/visits?by={by}", self.http);
        let answer = agent().post(&url).send_empty().with_context(|| format!("POST {url}"))?;
        State::read(answer)
    }

    /// The state as the node sees it now.
    pub fn state(&self) -> Result<State> {
        let url = format!("http://{}/", self.http);
        State::read(agent().get(&url).call().with_context(|| format!("GET {url}"))?)
    }

    /// A request without a body; any status is an answer. The target goes out as it is.
    pub fn ask(&self, method: &str, target: &str) -> Result<Answer> {
        ask(self.http, method, target)
    }

    /// A request with a body; any status is an answer.
    pub fn post(&self, target: &str, body: &str) -> Result<Answer> {
        let url = format!("http://{}{target}", self.http);
        let request = agent().post(&url).config().http_status_as_error(false).build();
        let mut answer = request.send(body).with_context(|| format!("POST {url}"))?;
        Ok(Answer {
            status: answer.status().as_u16(),
            kind: String::new(),
            body: answer.body_mut().read_to_string()?,
        })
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

impl State {
    /// Reads an answer of a guest.
    pub fn read(mut answer: ureq::http::Response<ureq::Body>) -> Result<Self> {
        let text = answer.body_mut().read_to_string()?;
        let json: serde_json::Value =
            serde_json::from_str(&text).with_context(|| format!("not JSON: {text:?}"))?;
        let visits = json["visits"].as_u64().with_context(|| format!("no visits in {text:?}"))?;
        let languages = json["languages"].as_array().with_context(|| format!("no languages in {text:?}"))?;
        let languages = languages.iter().filter_map(|l| l.as_str()).map(str::to_string).collect();
        Ok(Self { visits, languages })
    }
}

/// Waits until every node answers with the same state, and that state is `wanted`.
pub fn agree(nodes: &[&Node], wanted: &State) -> Result<Duration> {
    let start = Instant::now();
    loop {
        let states: Vec<_> = nodes.iter().map(|node| node.state()).collect();
        if states.iter().all(|state| state.as_ref().is_ok_and(|state| state == wanted)) {
            return Ok(start.elapsed());
        }
        if start.elapsed() > AGREE {
            let seen: String = nodes
                .iter()
                .zip(&states)
                .map(|(node, state)| match state {
                    Ok(state) => format!("  {}: {state:?}\n", node.name),
                    Err(error) => format!("  {}: {error:#}\n{}", node.name, node.tail()),
                })
                .collect();
            bail!("the nodes do not agree on {wanted:?} after {AGREE:?}:\n{seen}");
        }
        sleep(POLL);
    }
}

fn ask(address: SocketAddr, method: &str, target: &str) -> Result<Answer> {
    let request = ureq::http::Request::builder().method(method).uri(format!("http://{address}{target}"));
    let agent = agent();
    let request = agent.configure_request(request.body(())?).http_status_as_error(false).build();
    let mut answer = agent.run(request).with_context(|| format!("{method} {target}"))?;
    let kind = answer.headers().get("content-type").and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    Ok(Answer {
        status: answer.status().as_u16(),
        kind: kind.split(';').next().unwrap_or_default().into(),
        body: answer.body_mut().read_to_string()?,
    })
}

fn agent() -> ureq::Agent {
    ureq::Agent::config_builder().timeout_global(Some(Duration::from_secs(20))).build().into()
}
