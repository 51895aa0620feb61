//! Starting a node's network by its settings, and keeping its allow-list up to date.

use std::path::{Path, PathBuf};
use std::time::Duration;

use numax_crdt::NodeId;
use numax_net::{ClusterName, Net, NetConfig, NetEvents, NetHandle, Protocol};
use tokio::task::spawn_blocking;

use crate::config::{Inputs, NodeConfig, Source, Transport, load};
use crate::identity::{Others, credentials};
use crate::{NodeError, discovery};

/// How often the configuration's file is read for its allow-list.
const READ_AGAIN: Duration = Duration::from_secs(1);

/// Starts the network of an open datastore; also says whether the node looks for peers.
pub(crate) async fn start(
    config: &NodeConfig,
    others: Others,
) -> Result<(NetHandle, NetEvents, bool), NodeError> {
    let config = config.clone();
    let started = spawn_blocking(move || start_blocking(&config, others)).await;
    started.map_err(|error| NodeError::Internal(format!("starting the network did not end: {error}")))?
}

fn start_blocking(config: &NodeConfig, others: Others) -> Result<(NetHandle, NetEvents, bool), NodeError> {
    let datastore = &config.datastore.value;
    let sources = discovery::sources(config, others.peers.clone(), numax_net::join::first_peers(datastore)?)?;
    let mut settings = NetConfig {
        listen: config.listen.value.map(Into::into),
        advertise: config.advertise.value.clone(),
        cluster: ClusterName::of(datastore)?.unwrap_or_default(),
        allowed: others.allowed.clone(),
        ..NetConfig::new(credentials(config, datastore, &others)?)
    };
    settings.transport.only = match config.transport.value {
        Transport::Both => None,
        Transport::Quic => Some(Protocol::Quic),
        Transport::Tcp => Some(Protocol::Tcp),
    };
    let (net, events) = Net::start(settings)?;
    let seeks = !sources.is_empty();
    sources.into_iter().for_each(|source| net.discover(source));
    // A flag or a variable wins over the file, and cannot change.
    if matches!(config.allowed_peers.source, Source::Default | Source::File { .. }) {
        net.spawn(follow_allow_list(net.clone(), config.file.clone(), others.allowed));
    }
    Ok((net, events, seeks))
}

/// Puts each new `allowed_peers` of the file in force. A file that is wrong, gone or half written never lets everybody in.
async fn follow_allow_list(net: NetHandle, file: PathBuf, at_start: Option<Vec<NodeId>>) {
    let (mut listed, mut last) = (at_start.is_some(), Ok(at_start));
    loop {
        tokio::time::sleep(READ_AGAIN).await;
        let (path, name) = (file.clone(), file.display());
        let Ok(now) = spawn_blocking(move || allow_list(&path)).await else { return };
        match &now {
            _ if now == last => {}
            Ok(Some(nodes)) => {
                net.allow_only(nodes);
                listed = true;
                tracing::info!(nodes = nodes.len(), "`allowed_peers` of {name} is in force");
            }
            Ok(None) if listed => {
                tracing::warn!(
                    "{name} has no `allowed_peers` any more; the last list stays until the node is restarted"
                );
            }
            Ok(None) => {}
            Err(error) => tracing::warn!("the allowed peers stay as they are: {error}"),
        }
        last = now;
    }
}

fn allow_list(file: &Path) -> Result<Option<Vec<NodeId>>, String> {
    // Not a pipe either, which could be read only once.
    if !file.is_file() {
        return Ok(None);
    }
    let config =
        load(&Inputs { file: Some(file.to_owned()), ..Inputs::default() }).map_err(|e| e.to_string())?;
    Ok(Others::parse(&config).map_err(|e| e.to_string())?.allowed)
}
