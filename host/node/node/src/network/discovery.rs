//! From the settings to the sources of addresses.

use numax_config::{DiscoveryMode, NodeConfig};
use numax_net::PeerAddr;
use numax_net::discovery::{BootstrapGossipDiscovery, FileWatchDiscovery, PeerDiscovery, StaticDiscovery};

use crate::NodeError;

/// The sources that have something to look at. The peers of the settings count whatever the modes are;
/// `stored` are those of the datastore, and `named` says whether the cluster has a name.
pub(crate) fn sources(
    config: &NodeConfig,
    mut stored: Vec<PeerAddr>,
    named: bool,
) -> Result<Vec<Box<dyn PeerDiscovery>>, NodeError> {
    let mut peers = config.peers.value.clone();
    let asked = |mode| config.discovery.value.contains(&mode);
    if asked(DiscoveryMode::Bootstrap) {
        stored.append(&mut peers);
    }
    let mut sources: Vec<Box<dyn PeerDiscovery>> = Vec::new();
    if !peers.is_empty() {
        sources.push(Box::new(StaticDiscovery(peers)));
    }
    if !stored.is_empty() {
        sources.push(Box::new(BootstrapGossipDiscovery(stored)));
    }
    if asked(DiscoveryMode::File) {
        let missing =
            || wrong(config, "`file` needs a path: give --discovery-file, or `file` under [discovery]");
        sources.push(Box::new(FileWatchDiscovery(config.discovery_file.value.clone().ok_or_else(missing)?)));
    } else if config.discovery_file.value.is_some() {
        return Err(NodeError::Setting(format!(
            "{}: this setting needs the discovery mode `file`; add --discovery file, or remove the setting",
            config.discovery_file.source
        )));
    }
    if asked(DiscoveryMode::DnsSrv) {
        let missing =
            || wrong(config, "`dns-srv` needs a name: give --discovery-name, or `name` under [discovery]");
        sources.push(dns_srv(config, config.discovery_name.value.as_ref().ok_or_else(missing)?)?);
    }
    if asked(DiscoveryMode::Mdns) {
        if !named {
            let what = "`mdns` needs a cluster name, or it would merge the data of all unnamed clusters on the network: pass \
                --cluster, or set `cluster` under [network]";
            return Err(wrong(config, what));
        }
        #[cfg(feature = "mdns")]
        sources.push(Box::new(numax_net::discovery::MdnsDiscovery::default()));
        #[cfg(not(feature = "mdns"))]
        return Err(wrong(config, "this program was built without the Cargo feature `mdns`"));
    }
    Ok(sources)
}

#[cfg(feature = "dns-srv")]
fn dns_srv(config: &NodeConfig, name: &str) -> Result<Box<dyn PeerDiscovery>, NodeError> {
    match numax_net::discovery::DnsSrvDiscovery::new(name, config.discovery_server.value) {
        Ok(source) => Ok(Box::new(source)),
        Err(error) => Err(NodeError::Setting(format!("{}: {error}", config.discovery_name.source))),
    }
}

#[cfg(not(feature = "dns-srv"))]
fn dns_srv(config: &NodeConfig, _: &str) -> Result<Box<dyn PeerDiscovery>, NodeError> {
    Err(wrong(config, "this program was built without the Cargo feature `dns-srv`"))
}

fn wrong(config: &NodeConfig, what: &str) -> NodeError {
    NodeError::Setting(format!("{}: {what}", config.discovery.source))
}
