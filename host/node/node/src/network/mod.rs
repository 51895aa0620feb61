//! Starting a node's network by its settings, and keeping its allow-list up to date.

pub(crate) mod added_peers;
mod discovery;
pub(crate) mod membership;

use std::time::SystemTime;

use numax_api_types::Trouble;
use numax_config::{CongestionControl, NodeConfig, Transport};
use numax_net::ca::days_left;
use numax_net::{
    ClusterName, Congestion, Net, NetConfig, NetEvents, NetHandle, PeerAddr, Protocol, Troubles,
};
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

/// The problems of the links and the certificate. Being alone is a problem only for a node that `expects_peers`.
pub(crate) fn troubles(net: &NetHandle, expects_peers: bool) -> Vec<Trouble> {
    let trouble = |what: &str, next: String| Trouble { what: what.to_owned(), next };
    let Troubles { files, ended, alone } = net.troubles();
    let ends = net.certificate_ends();
    let certificate = days_left(ends).map(|days| match ends > SystemTime::now() {
        true => format!("its certificate expires within {} days", days + 1),
        false => "its certificate has expired, so peers reject it".to_owned(),
    });
    let renew = "renew it with `numax ca renew`, or with a new `numax ca invite` and `numax join`";
    let all = [
        alone.filter(|_| expects_peers).map(|why| trouble("none of its peers is connected", why)),
        ended.map(|why| trouble("a peer has refused it", why)),
        certificate.map(|what| trouble(&what, renew.to_owned())),
        files.map(|why| trouble("it cannot load a changed file in its `identity` folder", why)),
    ];
    all.into_iter().flatten().collect()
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
    settings.transport.congestion = match config.congestion_control.value {
        CongestionControl::Tolerant => Congestion::Tolerant,
        CongestionControl::Cubic => Congestion::Cubic,
        CongestionControl::Bbr => Congestion::Bbr,
    };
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
