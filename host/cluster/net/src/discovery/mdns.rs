//! Nodes on the same link, by multicast DNS and DNS-SD (RFC 6762, 6763).

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use async_trait::async_trait;
use mdns_sd::{
    DaemonStatus, EnabledIntf, IfKind, Receiver, ResolvedService, ServiceDaemon, ServiceEvent, ServiceInfo,
};
use numax_crdt::NodeId;
use tokio::{sync::watch, time::timeout};

use super::{Announcement, DiscoveryError, Found, MAX_PEERS, PeerDiscovery};
use crate::{ClusterName, PeerAddr};

const SERVICE: &str = "_numax._udp.local.";

/// How often it looks whether there is an interface, when nothing else happens.
const LOOK_AGAIN: Duration = Duration::from_secs(5);

type Services = BTreeMap<String, Box<ResolvedService>>;

/// Announces the node as `_numax._udp.local`, with its id and its cluster in the TXT record, and browses for others.
#[derive(Default)]
pub struct MdnsDiscovery {
    own: Option<Announcement>,
    running: Option<Running>,
}

struct Running {
    daemon: ServiceDaemon,
    services: watch::Receiver<Services>,
}

impl Running {
    fn start(own: &Announcement) -> mdns_sd::Result<Self> {
        let (collected, services) = watch::channel(Services::new());
        let running = Self { daemon: ServiceDaemon::new()?, services };
        let daemon = &running.daemon;
        // A node on loopback says nothing to the network, and one on the network gives no loopback address.
        let loopback = vec![IfKind::LoopbackV4, IfKind::LoopbackV6];
        if own.listen.is_some_and(|listen| listen.ip().is_loopback()) {
            daemon.disable_interface(IfKind::All)?;
            daemon.enable_interface(loopback)?;
        } else {
            daemon.disable_interface(loopback)?;
        }
        if let Some(listen) = own.listen {
            daemon.register(service(own, listen)?)?;
        }
        tokio::spawn(collect(daemon.browse(SERVICE)?, collected));
        Ok(running)
    }

    async fn has_interface(&self) -> bool {
        let joined = |interface: &EnabledIntf| {
            interface.ipv4().into_iter().chain(interface.ipv6()).any(|group| group.is_joined())
        };
        let Ok(status) = self.daemon.status() else { return false };
        matches!(status.recv_async().await, Ok(DaemonStatus::Running(state)) if state.enabled_intfs().iter().any(joined))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.daemon.shutdown();
    }
}

/// Takes the daemon's events until it ends. A task of its own, because the daemon stands still while its channel is full.
async fn collect(events: Receiver<ServiceEvent>, services: watch::Sender<Services>) {
    while let Ok(event) = events.recv_async().await {
        services.send_if_modified(|services| match event {
            ServiceEvent::ServiceResolved(service) => {
                if services.len() == MAX_PEERS {
                    services.pop_first();
                }
                services.insert(service.get_fullname().to_owned(), service);
                true
            }
            ServiceEvent::ServiceRemoved(_, name) => services.remove(&name).is_some(),
            _ => false,
        });
    }
}

fn service(own: &Announcement, listen: SocketAddr) -> mdns_sd::Result<ServiceInfo> {
    // A label has 63 bytes at most, one too few for the whole id.
    let name = format!("numax-{:.32}", own.node.to_string());
    let mut txt = vec![
        ("node", own.node.to_string()),
        ("cluster", hex::encode(own.cluster_id)),
        ("name", own.cluster.to_string()),
    ];
    txt.extend(own.advertise.as_ref().map(|address| ("at", address.to_string())));
    let addresses = Vec::from_iter(Some(listen.ip()).filter(|ip| !ip.is_unspecified()));
    let mut info =
        ServiceInfo::new(SERVICE, &name, &format!("{name}.local."), &addresses[..], listen.port(), &txt[..])?;
    if listen.is_ipv4() {
        info.set_interfaces(vec![IfKind::IPv4]);
    }
    Ok(if addresses.is_empty() { info.enable_addr_auto() } else { info })
}

/// Adds what one service says. Anybody may have written it, so only what parses is taken or shown.
fn read(service: &ResolvedService, own: &Announcement, found: &mut Found) -> Option<()> {
    let txt = |key| service.get_property_val_str(key);
    let node = txt("node")?.parse::<NodeId>().ok().filter(|node| *node != own.node)?;
    if txt("cluster")? != hex::encode(own.cluster_id) {
        let theirs = txt("name")?.parse::<ClusterName>().ok()?;
        let ours = &own.cluster;
        let authority = if theirs == *ours { " under another authority" } else { "" };
        found
            .left_out
            .insert(format!("nodes of cluster `{theirs}`{authority}, since this one belongs to `{ours}`"));
        return None;
    }
    // A link-local IPv6 address is of no use without its interface, which an address of a peer does not name.
    let ips = service.get_addresses().iter().map(|ip| ip.to_ip_addr());
    let ips = ips.filter(|ip| !matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local()));
    let addresses: Vec<PeerAddr> = match txt("at") {
        Some(advertised) => vec![advertised.parse().ok()?],
        None => ips.map(|ip| SocketAddr::new(ip, service.get_port()).into()).collect(),
    };
    found.peers.extend(addresses.into_iter().map(|address| PeerAddr { node: Some(node), ..address }));
    Some(())
}

#[async_trait]
impl PeerDiscovery for MdnsDiscovery {
    fn mode(&self) -> &'static str {
        "mdns"
    }

    fn announce(&mut self, own: &Announcement) {
        *self = Self { own: Some(own.clone()), running: Running::start(own).ok() };
    }

    async fn discover(&mut self) -> Result<Found, DiscoveryError> {
        let mut found = Found::default();
        let Some(own) = &self.own else { return Ok(found) };
        let running = match &mut self.running {
            Some(running) => running,
            none => none.insert(
                Running::start(own)
                    .map_err(|e| DiscoveryError(format!("multicast DNS cannot start: {e}")))?,
            ),
        };
        if !running.has_interface().await {
            return Err(DiscoveryError(
                "no network interface supports multicast; the other discovery modes continue".into(),
            ));
        }
        for service in running.services.borrow_and_update().values() {
            read(service, own, &mut found);
        }
        Ok(found)
    }

    async fn watch(&mut self) {
        let Some(running) = &mut self.running else { return tokio::time::sleep(LOOK_AGAIN).await };
        if let Ok(Err(_)) = timeout(LOOK_AGAIN, running.services.changed()).await {
            // The daemon has ended; the next round starts another.
            self.running = None;
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }
}
