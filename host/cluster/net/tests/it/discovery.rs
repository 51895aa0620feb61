//! Addresses from a real file. Multicast and DNS need namespaces and dnsmasq: `cargo xtask test --others`.

use std::{fs, path::Path, time::Duration};

use numax_net::{
    NetConfig, NetEvent, PeerAddr,
    discovery::{BootstrapGossipDiscovery, FileWatchDiscovery},
};

use crate::support::{Cluster, Node};

async fn contacts(node: &mut Node) -> Vec<String> {
    node.wait(|event| match event {
        NetEvent::Contacts(all) => Some(all.iter().map(PeerAddr::to_string).collect()),
        _ => None,
    })
    .await
}

fn replace(path: &Path, text: &str) {
    fs::write(path.with_extension("new"), text).unwrap();
    fs::rename(path.with_extension("new"), path).unwrap();
}

#[tokio::test]
async fn a_file_is_followed_through_bad_lines_renames_and_its_absence() {
    let cluster = Cluster::new();
    let mut node = cluster.start("node");
    let file = cluster.datastore("peers");
    replace(&file, &format!("# ours\na:1 # first\nnonsense\n\n127.0.0.1:2\n{}@b:3\n", node.id()));
    node.net.discover(Box::new(FileWatchDiscovery(file.clone())));
    let said = node.says("discovery by file: left out").await;
    for text in [
        "peers:3: \"nonsense\" is not a peer's address",
        "127.0.0.1:2 is a loopback",
        "b:3 is this node itself",
    ] {
        assert!(said.contains(text), "{said}");
    }
    assert_eq!(contacts(&mut node).await, ["a:1"]);

    fs::remove_file(&file).unwrap();
    node.says("peers does not exist; retrying, and keeping the last known addresses").await;
    node.net.discover(Box::new(BootstrapGossipDiscovery(vec!["z:9".parse().unwrap()])));
    assert_eq!(contacts(&mut node).await, ["a:1", "z:9"]);

    replace(&file, "[2001:db8::1]:4\n");
    assert_eq!(contacts(&mut node).await, ["[2001:db8::1]:4", "z:9"]);
}

#[tokio::test]
async fn itself_and_another_cluster_are_reported_once() {
    let cluster = Cluster::new();
    let other = Node::start(NetConfig { cluster: "other".parse().unwrap(), ..cluster.config("other") });
    let mut config = cluster.config("node");
    (config.timing.report_again, config.timing.handshake) = (Duration::ZERO, crate::support::LONG);
    let mut node = Node::start(config);
    let member = cluster.start("member");
    node.net.discover(Box::new(BootstrapGossipDiscovery(vec![node.at(), other.at(), member.at()])));
    contacts(&mut node).await;
    for (address, text) in [(node.at(), "this node's own"), (other.at(), "cluster `other`")] {
        assert_eq!(node.net.dial(&address).await, None);
        node.says(text).await;
    }
    for address in [node.at(), other.at(), member.at()] {
        node.net.dial(&address).await;
    }
    assert!(
        matches!(node.next().await, NetEvent::Found { address, peer } if address == member.at() && peer == member.id())
    );
    assert!(matches!(node.next().await, NetEvent::LinkUp { .. }));
}
