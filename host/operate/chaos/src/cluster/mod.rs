//! The nodes of a test: processes on loopback whose links all pass one [`Relay`]. Every node is a voter.

mod recovery;

use std::cell::{Cell, RefCell};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use numax_admin::Client;
use numax_api_types::ModuleFacts;
use numax_os::children::Group;
use numax_relay::Relay;
use serde_json::Value;
use tokio::time::sleep;

/// How long a node may take to start. It may have to compile its module.
const START_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a node may retry a module that fails to start. Its `init` may need nodes that are still starting.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(20);

/// The name of a node, such as `node-1` for the first.
#[must_use]
pub fn node_name(index: usize) -> String {
    format!("node-{}", index + 1)
}

/// A program that runs a node with one HTTP module, and takes the settings of `numax serve` after these arguments.
#[derive(Debug, Clone)]
pub struct NodeProgram {
    /// The executable.
    pub path: PathBuf,
    /// The first arguments.
    pub arguments: Vec<OsString>,
}

#[derive(Default)]
struct Node {
    process: RefCell<Option<Group>>,
    /// Set from the end of a start until the node is killed.
    client: RefCell<Option<Client>>,
    is_paused: Cell<bool>,
    is_destroyed: Cell<bool>,
    /// How often it was killed or paused.
    disturbances: Cell<u64>,
    /// The bytes of its log that [`Cluster::new_log_lines`] has returned.
    log_offset: Cell<u64>,
}

/// A local cluster. Nodes are numbered from 0. Dropping it kills them. Errors are sentences for the user.
pub struct Cluster {
    nodes: Vec<Node>,
    relay: Relay,
    program: NodeProgram,
    folder: PathBuf,
}

impl Cluster {
    /// Prepares a cluster whose data and logs are in `folder`. No node runs yet.
    ///
    /// # Errors
    /// The relay cannot start, or the folder cannot be written.
    pub async fn new(program: NodeProgram, nodes: usize, folder: &Path) -> io::Result<Self> {
        // Without a file of their own, the nodes would read the one in the working directory.
        fs::write(folder.join("numax.toml"), "")?;
        Ok(Self {
            nodes: Vec::from_iter((0..nodes).map(|_| Node::default())),
            relay: Relay::start(nodes).await?,
            program,
            folder: folder.to_owned(),
        })
    }

    /// The relay, which cuts and delays links.
    #[must_use]
    pub fn relay(&self) -> &Relay {
        &self.relay
    }

    /// The numbers of the nodes.
    #[must_use]
    pub fn indexes(&self) -> std::ops::Range<usize> {
        0..self.nodes.len()
    }

    /// The numbers of the nodes that have not been destroyed.
    pub(crate) fn survivors(&self) -> impl Iterator<Item = usize> {
        self.indexes().filter(|index| !self.nodes[*index].is_destroyed.get())
    }

    /// Starts a node or restarts a killed one, and returns its HTTP address when its module runs.
    ///
    /// # Errors
    /// The node exits, its module fails or serves no HTTP, or the start takes too long.
    pub async fn start(&self, index: usize) -> Result<SocketAddr, String> {
        let node = &self.nodes[index];
        let name = node_name(index);
        let began = Instant::now();
        let process = self.command(index).and_then(|mut command| Group::spawn(&mut command));
        node.process.replace(Some(process.map_err(|error| format!("cannot start {name}: {error}"))?));
        let mut failing_since = None;
        while began.elapsed() < START_TIMEOUT {
            sleep(POLL).await;
            self.check_alive(index)?;
            let Ok(Some(client)) = Client::of(&self.folder.join(&name)).await else { continue };
            let Ok(status) = client.fetch::<Value>(&["node"], ()).await else { continue };
            let listener = |kind: &str| -> Option<SocketAddr> {
                status["listeners"][kind]
                    .as_str()?
                    .trim_start_matches("http://")
                    .trim_end_matches('/')
                    .parse()
                    .ok()
            };
            self.relay.attach(index, listener("cluster"));
            let modules = client.fetch::<Vec<ModuleFacts>>(&["modules"], ()).await.unwrap_or_default();
            let Some(module) = modules.first() else { continue };
            if let Some(trouble) = module.trouble.as_ref().filter(|_| module.state != "running")
                && failing_since.get_or_insert_with(Instant::now).elapsed() > RETRY_TIMEOUT
            {
                return Err(format!("the module does not start on {name}: {trouble}"));
            }
            match listener("http") {
                Some(address) if module.state == "running" => {
                    node.client.replace(Some(client));
                    return Ok(address);
                }
                None if status["state"] == "ready"
                    && module.state == "running"
                    && module.routes.is_empty() =>
                {
                    return Err("the module serves no HTTP requests, so no command can test it".to_owned());
                }
                _ => {}
            }
        }
        Err(format!("{name} did not start within {} s", START_TIMEOUT.as_secs()))
    }

    fn command(&self, index: usize) -> io::Result<Command> {
        let name = node_name(index);
        let public = self.relay.addresses();
        let log = File::options().create(true).append(true).open(self.log_path(index))?;
        let mut command = Command::new(&self.program.path);
        command.args(&self.program.arguments);
        command
            .arg("--config")
            .arg(self.folder.join("numax.toml"))
            .arg("--data")
            .arg(self.folder.join(&name));
        command.args(["--node-name", &name, "--cluster", "chaos", "--http", "127.0.0.1:0"]);
        command.args(["--listen", "127.0.0.1:0", "--transport", "quic"]);
        for (other, address) in public.iter().enumerate() {
            command.args([if other == index { "--advertise" } else { "--peer" }, &address.to_string()]);
            command.args(["--voter", &node_name(other)]);
        }
        // The cluster gets a certificate authority of its own, so the user's other nodes cannot join it.
        command.env("XDG_DATA_HOME", &self.folder).env("NO_COLOR", "1");
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    /// Kills a node without a shutdown.
    pub fn kill(&self, index: usize) {
        let node = &self.nodes[index];
        node.disturbances.update(|count| count + 1);
        node.client.take();
        node.process.take();
        self.relay.attach(index, None);
    }

    /// Kills a node that will not start again. The others recover without it, but it stays a voter.
    pub(crate) fn destroy(&self, index: usize) {
        self.kill(index);
        self.nodes[index].is_destroyed.set(true);
    }

    /// Suspends a node, or lets it continue.
    ///
    /// # Errors
    /// The node has exited.
    pub fn set_paused(&self, index: usize, paused: bool) -> Result<(), String> {
        self.check_alive(index)?;
        let node = &self.nodes[index];
        node.disturbances.update(|count| count + 1);
        node.is_paused.set(paused);
        let result = node.process.borrow_mut().as_mut().map_or(Ok(()), |process| process.set_paused(paused));
        result.map_err(|error| format!("cannot signal {}: {error}", node_name(index)))
    }

    /// A client of the node's management API, unless the node is down or paused.
    #[must_use]
    pub fn client(&self, index: usize) -> Option<Client> {
        let node = &self.nodes[index];
        node.client.borrow().clone().filter(|_| !node.is_paused.get())
    }

    /// A number that changes whenever the node is killed, paused or continued.
    pub(crate) fn disturbances(&self, index: usize) -> u64 {
        self.nodes[index].disturbances.get()
    }

    /// Fails if a node has exited without being killed by [`Cluster::kill`].
    pub(crate) fn check_alive(&self, index: usize) -> Result<(), String> {
        match self.nodes[index].process.borrow_mut().as_mut().map(Group::try_wait) {
            Some(Ok(Some(status))) => Err(format!("{} has exited unexpectedly ({status})", node_name(index))),
            _ => Ok(()),
        }
    }

    /// Everything that a node has logged, in all its starts.
    pub(crate) fn log(&self, index: usize) -> String {
        String::from_utf8_lossy(&fs::read(self.log_path(index)).unwrap_or_default()).into_owned()
    }

    /// The complete lines that a node has logged since the last call.
    pub(crate) fn new_log_lines(&self, index: usize) -> String {
        let offset = &self.nodes[index].log_offset;
        let mut bytes = Vec::new();
        // After an error, the next call reads the same part again.
        let _ = File::open(self.log_path(index)).and_then(|mut log| {
            log.seek(SeekFrom::Start(offset.get()))?;
            log.read_to_end(&mut bytes)
        });
        bytes.truncate(bytes.iter().rposition(|&byte| byte == b'\n').map_or(0, |last| last + 1));
        offset.set(offset.get() + bytes.len() as u64);
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn log_path(&self, index: usize) -> PathBuf {
        self.folder.join(format!("{}.log", node_name(index)))
    }
}
