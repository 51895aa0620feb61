//! Each mode of discovery against the real mechanism.

use super::transport::{nodes, share};
use crate::lan::hosts::Lan;
use anyhow::{Result, ensure};

/// A mounted ConfigMap: the file is a link through `..data`, which is replaced by a rename.
pub fn file() -> Result<()> {
    let lan = Lan::new(3)?;
    let publish = |version: u8, address: &str| {
        lan.run(1, &format!("mkdir ..{version} && echo {address} > ..{version}/peers && ln -s ..{version} ..new && mv -T ..new ..data"))
    };
    publish(1, "10.0.0.2:9000")?;
    lan.run(1, "ln -s ..data/peers peers")?;
    let _nodes = nodes(&lan, &["--discovery file --discovery-file peers", "", ""])?;
    lan.met(2)?;
    publish(2, "10.0.0.3:9000")?;
    share(&lan, 3)
}

/// A name that has no records at first, and later those of all nodes and one that leads nowhere.
pub fn dns_srv() -> Result<()> {
    let lan = Lan::new(4)?;
    let dnsmasq = "dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/shop.lan/";
    let empty = lan.spawn(4, dnsmasq)?;
    lan.says(4, "started")?;
    let flags = "--discovery dns-srv --discovery-name _numax._udp.shop.lan --discovery-server 10.0.0.4:53";
    let _nodes = nodes(&lan, &[flags; 3])?;
    lan.says(1, "_numax._udp.shop.lan has no SRV records; retrying")?;
    drop(empty);
    let targets = (1..=4).map(|n| format!(" --srv-host=_numax._udp.shop.lan,n{n}.shop.lan,9000"));
    let hosts = (1..=3).map(|n| format!(" --host-record=n{n}.shop.lan,10.0.0.{n}"));
    let _full = lan.spawn(4, &format!("{dnsmasq}{}", targets.chain(hosts).collect::<String>()))?;
    share(&lan, 3)?;
    lan.says(1, "n4.shop.lan. has no address")
}

/// Two applications on one laptop, under its development authority: each finds its own.
pub fn mdns_on_one_machine() -> Result<()> {
    let lan = Lan::new(1)?;
    let start = |flags| lan.spawn(1, &format!("numax run --discovery mdns --listen 127.0.0.1:0 {flags}"));
    let _nodes =
        [start("--cluster shop")?, start("--cluster shop --data b")?, start("--cluster blog --data c")?];
    lan.says(1, "nodes of cluster `blog`, since this one belongs to `shop`")?;
    lan.says(1, "nodes of cluster `shop`, since this one belongs to `blog`")?;
    lan.until("the other node of the shop", [1], |host| Ok(lan.peers(host)?.len() == 1))?;
    ensure!(!lan.run(1, "numax peers --data c")?.contains("alive"), "the blog has met the shop");
    Ok(())
}

/// A machine without a network says so, goes on with its other modes, and finds the others once it is plugged in.
pub fn mdns_without_interface() -> Result<()> {
    let lan = Lan::new(2)?;
    lan.run(1, "ip link set eth0 down && ip addr flush dev eth0")?;
    let _nodes = nodes(
        &lan,
        &["--cluster shop --discovery mdns,static --peer 127.0.0.1:9001", "--cluster shop --discovery mdns"],
    )?;
    lan.run(1, "numax ca issue --data beside")?;
    let _beside = lan.spawn(1, "numax run --cluster shop --data beside --listen 0.0.0.0:9001")?;
    lan.says(1, "no network interface supports multicast")?;
    lan.until("the node beside it", [1], |host| Ok(lan.peers(host)?.len() == 1))?;
    lan.run(1, "ip addr add 10.0.0.1/24 dev eth0 && ip link set eth0 up")?;
    lan.until("both others", 1..=2, |host| Ok(lan.peers(host)?.len() == 2)).map(drop)
}
