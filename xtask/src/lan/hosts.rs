//! `numax` on the hosts of a LAN, each with a folder of its own.

use super::network::{self, address};
use anyhow::{Context, Result, anyhow, ensure};
pub use numax_harness::Process;
use numax_harness::{State, retry};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Longer than anything takes that works.
const PATIENCE: Duration = Duration::from_secs(120);

/// The hosts. In each one's folder the guest is `app.wasm`, and the program is on the path.
pub struct Lan {
    home: tempfile::TempDir,
    hosts: u8,
    agent: ureq::Agent,
}

impl Lan {
    /// Builds the network, in a process that is [`network::isolated`].
    pub fn new(hosts: u8) -> Result<Self> {
        let [numax, guest] = network::given().context("not in namespaces of its own")?;
        network::build(hosts)?;
        let agent = ureq::Agent::config_builder()
            .timeout_global(Some(PATIENCE))
            .max_idle_connections(256)
            .build()
            .into();
        let lan = Self { home: tempfile::Builder::new().prefix("numax-lan-").tempdir()?, hosts, agent };
        crate::shell::run(Command::new("ln").arg("-s").arg(numax).arg(lan.home.path().join("numax")))?;
        for folder in (1..=hosts).map(|host| lan.folder(host)) {
            fs::create_dir(&folder)?;
            fs::copy(&guest, folder.join("app.wasm"))?;
            fs::copy(guest.with_extension("policy.toml"), folder.join("app.policy.toml"))?;
        }
        Ok(lan)
    }

    pub fn folder(&self, host: u8) -> PathBuf {
        self.home.path().join(format!("host{host}"))
    }

    /// A value for `PATH` that finds the program under test.
    pub fn path(&self) -> String {
        format!("{}:{}", self.home.path().display(), std::env::var("PATH").unwrap_or_default())
    }

    fn command(&self, host: u8, line: &str) -> Command {
        let mut command = network::on(host, "sh");
        command.args(["-c", line]).current_dir(self.folder(host)).stdin(Stdio::null());
        command.env("PATH", self.path()).env("XDG_DATA_HOME", self.home.path().join("user-data"));
        command
    }

    /// Runs a line of shell on a host to its end; what it printed.
    pub fn run(&self, host: u8, line: &str) -> Result<String> {
        let out = self.command(host, line).output()?;
        ensure!(
            out.status.success(),
            "host {host}: `{line}` failed: {}",
            String::from_utf8_lossy(&out.stderr)
        );
        Ok(String::from_utf8_lossy(&out.stdout).into_owned())
    }

    /// Starts a command on a host; its output goes to the host's log.
    pub fn spawn(&self, host: u8, line: &str) -> Result<Process> {
        Process::start(&mut self.command(host, &format!("exec {line}")), Some(&self.folder(host).join("log")))
    }

    /// Gives a host a certificate of the authority on host 1, which is made on first use; its node's id.
    pub fn certify(&self, host: u8) -> Result<String> {
        self.run(1, "test -d ca || numax ca init")?;
        Ok(self.run(host, "numax ca issue --ca ../host1/ca")?.trim().trim_start_matches("node ").to_owned())
    }

    /// Starts the guest on a host, which listens for nodes at port 9000.
    pub fn node(&self, host: u8, flags: &str) -> Result<Process> {
        let listen = if flags.contains("--listen") { "" } else { "--listen 0.0.0.0:9000" };
        self.spawn(
            host,
            &format!("numax run app.wasm --http 0.0.0.0:8080 --node-name host{host} {listen} {flags}"),
        )
    }

    pub fn log(&self, host: u8) -> String {
        fs::read_to_string(self.folder(host).join("log")).unwrap_or_default()
    }

    /// The counter as a host has it.
    pub fn visits(&self, host: u8) -> Result<u64> {
        Ok(State::read(self.agent.get(format!("http://{}:8080/", address(host))).call()?)?.visits)
    }

    /// Adds one to the counter.
    pub fn visit(&self, host: u8) -> Result<()> {
        State::read(self.agent.post(format!("http://{}:8080/visits", address(host))).send_empty()?).map(drop)
    }

    /// The other members, as `numax peers` on a host lists them.
    pub fn peers(&self, host: u8) -> Result<Vec<Value>> {
        Ok(serde_json::from_str(&self.run(host, "numax peers --json")?)?)
    }

    /// Waits until something has held on each of some hosts; how long that took.
    pub fn until(
        &self,
        what: &str,
        hosts: impl IntoIterator<Item = u8>,
        holds: impl Fn(u8) -> Result<bool>,
    ) -> Result<Duration> {
        let start = Instant::now();
        for host in hosts {
            let check = || holds(host)?.then_some(()).context("it has not happened");
            retry(PATIENCE, check)
                .map_err(|error| anyhow!("host {host} waited for {what}: {error}\n{}", self.tails(host)))?;
        }
        Ok(start.elapsed())
    }

    /// Waits until the counter has a value on some hosts.
    pub fn agree(&self, hosts: impl IntoIterator<Item = u8>, visits: u64) -> Result<Duration> {
        self.until(&format!("{visits} visits"), hosts, |host| Ok(self.visits(host)? == visits))
    }

    /// Waits until each of the first hosts takes all others of them for alive.
    pub fn met(&self, hosts: u8) -> Result<Duration> {
        let alive =
            |host| anyhow::Ok(self.peers(host)?.iter().filter(|peer| peer["state"] == "alive").count());
        self.until("all others", 1..=hosts, |host| Ok(alive(host)? + 1 == usize::from(hosts)))
    }

    /// Waits for a text in a host's log.
    pub fn says(&self, host: u8, text: &str) -> Result<()> {
        self.until(&format!("{text:?}"), [host], |host| Ok(self.log(host).contains(text))).map(drop)
    }

    /// Waits for a line that `numax ca invite` prints on host 1; they count from 0.
    pub fn invitation(&self, number: usize) -> Result<String> {
        let line = || {
            self.log(1)
                .lines()
                .filter_map(|line| Some(line.split_once("numax join ")?.1.to_owned()))
                .nth(number)
        };
        self.until("an invitation", [1], |_| Ok(line().is_some()))?;
        Ok(format!("numax join {}", line().unwrap_or_default()))
    }

    /// The ends of the logs of one host and of the first few.
    fn tails(&self, of: u8) -> String {
        let tail = |host| {
            let lines: Vec<_> = self.log(host).lines().map(|line| format!("  {host} | {line}\n")).collect();
            lines[lines.len().saturating_sub(15)..].concat()
        };
        (1..=self.hosts).filter(|host| *host <= 3 || *host == of).map(tail).collect()
    }
}
