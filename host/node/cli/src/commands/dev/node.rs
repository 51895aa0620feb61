//! The nodes that a module runs on while it is developed.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use numax_dashboard::Dashboard;
use numax_node::config::{Address, DiscoveryMode, ModuleConfig, NodeConfig};
use numax_node::{ModuleError, Modules, Node};
use numax_runtime::Module;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

use super::front::State;
use crate::commands::run::session::door;
use crate::exit::Failure;

/// One of them, with the address that browsers know. It starts again to leave the others and to join them, which browsers do
/// not see.
pub(super) struct Site {
    config: NodeConfig,
    /// Where all its tasks run.
    threads: Handle,
    /// Whether there are others.
    several: bool,
    running: Option<(Node, Modules, JoinHandle<()>)>,
    /// The module as a command, while that runs.
    command: JoinSet<()>,
    pub dashboard: Option<Dashboard>,
    pub joined: bool,
    pub state: watch::Sender<State>,
}

/// Sites with datastores beside that of the configuration, which know each other. All of them are voters.
pub(super) fn sites(config: &NodeConfig, threads: &[Runtime]) -> Vec<Site> {
    let name = |number| match &config.node_name.value {
        Some(name) if number == 1 => name.clone(),
        name => format!("{}-{number}", name.as_deref().unwrap_or("node")),
    };
    let names: Vec<String> = (1..=threads.len()).map(name).collect();
    let beside = |number: usize| PathBuf::from(format!("{}-{number}", config.datastore.value.display()));
    // A node that has had peers in an earlier session votes alone only if its list says so.
    let names_voters = threads.len() > 1 || !config.clustered() && beside(2).exists();
    let site = |(number, own): (usize, &Runtime)| {
        let mut config = config.clone();
        config.http.value = (Ipv4Addr::LOCALHOST, 0).into();
        (config.http_cert.value, config.http_key.value, config.show_errors) = (None, None, true);
        if number > 0 {
            config.datastore.value = beside(number + 1);
            config.observability_listen.value = None;
        }
        if names_voters {
            config.node_name.value = names.get(number).cloned();
            config.voters.value.clone_from(&names);
            forget_voters(&config.datastore.value);
        } else if !config.clustered() {
            // The voters of the project's deployment are out of reach.
            config.voters.value.clear();
        }
        Site {
            config,
            threads: own.handle().clone(),
            several: threads.len() > 1,
            running: None,
            command: JoinSet::new(),
            dashboard: None,
            joined: true,
            state: watch::channel(State::default()).0,
        }
    };
    threads.iter().enumerate().map(site).collect()
}

/// An earlier session may have had other nodes. A voter that remembers them would wait for them before it votes again.
fn forget_voters(datastore: &Path) {
    let file = datastore.join(numax_claims::SEAT_FILE);
    if let Err(error) = fs::remove_file(&file)
        && file.exists()
    {
        tracing::warn!("cannot delete {}: {error}; claims may fail until you delete it", file.display());
    }
}

impl Site {
    /// Browsers reach it at this address.
    pub(super) fn is_behind(&mut self, front: SocketAddr) {
        self.config.http_front = Some(front);
    }

    /// Where others reach it now: each start takes a new port.
    pub(super) fn address(&self) -> Option<SocketAddr> {
        self.running.as_ref()?.0.cluster_address()?.listen
    }

    /// Starts the node; those at `others` are its cluster.
    pub(super) async fn start(&mut self, others: &[SocketAddr]) -> Result<(), Failure> {
        let mut config = self.config.clone();
        if self.several {
            let listen = Address { ip: Ipv4Addr::LOCALHOST.into(), port: 0 };
            config.advertise.value = None;
            config.discovery.value = Vec::from_iter(self.joined.then_some(DiscoveryMode::Bootstrap));
            config.listen.value = Some(listen).filter(|_| self.joined);
            config.peers.value = others.iter().filter(|_| self.joined).map(|&at| at.into()).collect();
        }
        let started = self.threads.spawn(async move {
            let node = Node::start(&config).await.map_err(Failure::failed)?;
            let modules = Modules::new(&node, &config, numax_builder::cache::code());
            let door = numax_tasks::spawn(door(node.clone(), modules.clone()));
            Ok::<_, Failure>((node, modules, door))
        });
        let (_, modules, _) = self.running.insert(started.await.map_err(Failure::failed)??);
        if let Some(dashboard) = &self.dashboard {
            dashboard.attach(Arc::new(modules.clone()));
        }
        Ok(())
    }

    /// Runs this version of the module: in the place of the one before, if there is one.
    pub(super) async fn take(&mut self, module: &ModuleConfig) -> Result<Option<Module>, ModuleError> {
        let Some((_, modules, _)) = &self.running else { return Ok(None) };
        let name = module.name();
        let start = || {
            let _own = self.threads.enter();
            modules.start(module.clone())
        };
        let taken = match modules.status(&name) {
            Some(_) => modules.replace(module.clone()).await?,
            None => match start().await {
                Ok(taken) => taken,
                Err(error) => {
                    // It would be tried again, and the next version is better.
                    let _ = modules.stop(&name).await;
                    return Err(error);
                }
            },
        };
        self.command.shutdown().await;
        let node = modules.listening().await;
        self.state.send_modify(|state| state.node = node);
        Ok(Some(taken))
    }

    /// Starts a command, which runs until its end or the next version; what it prints is shown.
    pub(super) fn run(&mut self, command: Module) {
        let Some(modules) = self.running.as_ref().map(|(_, modules, _)| modules.clone()) else { return };
        let _own = self.threads.enter();
        self.command.spawn(async move {
            let [(out, from_out), (err, from_err)] = [(); 2].map(|()| mpsc::channel(16));
            let shown = async { tokio::join!(show(from_out), show(from_err)) };
            let (ended, _) = tokio::join!(modules.run(&command, Some([out, err])), shown);
            match ended {
                Some(Ok(0)) | None => {}
                Some(Ok(code)) => tracing::error!("exited with code {code}"),
                Some(Err(error)) => tracing::error!("{error}"),
            }
        });
    }

    pub(super) async fn stop(&mut self) {
        self.state.send_modify(|state| state.node = None);
        if let Some(dashboard) = &self.dashboard {
            dashboard.detach();
        }
        if let Some((node, modules, door)) = self.running.take() {
            modules.shutdown(self.config.shutdown_timeout.value).await;
            door.abort();
            let _ = door.await;
            node.shutdown().await;
        }
    }
}

/// Shows what a command prints, line by line.
async fn show(mut output: mpsc::Receiver<Bytes>) {
    let say =
        |line: &[u8]| tracing::info!(target: "numax::guest", "{}", String::from_utf8_lossy(line).trim_end());
    let mut text = Vec::new();
    while let Some(bytes) = output.recv().await {
        text.extend_from_slice(&bytes);
        while let Some(end) = text.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = text.drain(..=end).collect();
            say(&line);
        }
    }
    if !text.is_empty() {
        say(&text);
    }
}
