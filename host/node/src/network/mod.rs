//! Starting a node's network by its settings, and keeping its allow-list up to date.

pub(crate) mod added_peers;
mod discovery;
pub(crate) mod membership;

use numax_config::{CongestionControl, NodeConfig, Transport};
use numax_net::{ClusterName, Net, NetConfig, NetEvents, NetHandle, PeerAddr, Protocol};
use numax_tasks::spawn_blocking;
use tokio::sync::watch::Receiver;

use crate::NodeError;
use crate::identity::credentials;

/// Starts the network of an open datastore. It dials the `stored` addresses beside those of the settings.
pub(crate) async fn start(
    in_force: Receiver<NodeConfig>,
    stored: Vec<PeerAddr>,
) -> Result<(NetHandle, NetEvents), NodeError> {
    let started = spawn_blocking(move || start_blocking(in_force, stored)).await;
    started
        .map_err(|error| NodeError::Internal(format!("the task that starts the network failed: {error}")))?
}

fn start_blocking(
    in_force: Receiver<NodeConfig>,
    stored: Vec<PeerAddr>,
) -> Result<(NetHandle, NetEvents), NodeError> {
    let config = &in_force.borrow().clone();
    let datastore = &config.datastore.value;
    if let Some(at) = &config.advertise.value
        && at.host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_unspecified())
    {
        let source = &config.advertise.source;
        return Err(NodeError::Setting(format!(
            "{source}: other nodes cannot connect to {at}; name the address that they use"
        )));
    }
    let name = ClusterName::of(datastore)?;
    let sources = discovery::sources(config, stored, name.is_some())?;
    let mut settings = NetConfig {
        listen: config.listen.value.map(Into::into),
        advertise: config.advertise.value.clone(),
        cluster: name.unwrap_or_default(),
        allowed: config.allowed_peers.value.clone(),
        transport: config.transport_limits(),
        ..NetConfig::new(credentials(config, datastore)?)
    };
    settings.transport.only = match config.transport.value {
        Transport::Both => None,
        Transport::Quic => Some(Protocol::Quic),
        Transport::Tcp => Some(Protocol::Tcp),
    };
    settings.transport.uses_bbr = config.congestion_control.value == CongestionControl::Bbr;
    let (net, events) = Net::start(settings)?;
    sources.into_iter().for_each(|source| net.discover(source));
    net.spawn(follow_allow_list(net.clone(), in_force));
    Ok((net, events))
}

async fn follow_allow_list(net: NetHandle, mut in_force: Receiver<NodeConfig>) {
    while in_force.changed().await.is_ok() {
        if let Some(nodes) = &in_force.borrow_and_update().allowed_peers.value {
            net.allow_only(nodes);
        }
    }
}
