//! Links across networks that are not loopback.

use crate::lan::hosts::{Lan, Process};
use crate::lan::network;
use crate::tools::Unavailable;
use anyhow::{Result, bail};

/// Starts a node with each of these flags, from host 1 on.
pub fn nodes(lan: &Lan, flags: &[&str]) -> Result<Vec<Process>> {
    (1..).zip(flags).map(|(host, flags)| lan.certify(host).and_then(|_| lan.node(host, flags))).collect()
}

/// The first hosts meet, and each gets what the others write.
pub fn share(lan: &Lan, hosts: u8) -> Result<()> {
    lan.met(hosts)?;
    lan.agree(1..=hosts, 0)?;
    (1..=hosts).try_for_each(|host| lan.visit(host))?;
    lan.agree(1..=hosts, hosts.into()).map(drop)
}

/// A firewall that drops UDP: from the start for one node, and later under the link of the other two.
pub fn udp_blocked() -> Result<()> {
    let lan = Lan::new(3)?;
    network::block_udp(3)?;
    let _nodes = nodes(&lan, &["", "--peer 10.0.0.1:9000", "--peer 10.0.0.1:9000"])?;
    share(&lan, 3)?;
    network::block_udp(2)?;
    lan.until("links over TCP", 1..=3, |host| {
        Ok(lan.peers(host)?.iter().all(|peer| peer["transport"] == "tcp"))
    })?;
    lan.visit(2)?;
    lan.agree(1..=3, 4).map(drop)
}

/// Both transports between hosts that know each other by IPv6 only; and a host without IPv6 reaches them all the same.
pub fn ipv6() -> Result<()> {
    let lan = Lan::new(4)?;
    if let Err(error) = (1..=3)
        .try_for_each(|host| lan.run(host, &format!("ip addr add fd00::{host}/64 dev eth0 nodad")).map(drop))
    {
        bail!(Unavailable(format!("this kernel has no IPv6: {error}")));
    }
    let other = |transport| format!("--listen '[::]:9000' --peer '[fd00::1]:9000' --transport {transport}");
    let mut all = nodes(&lan, &["--listen '[::]:9000'", &other("quic")])?;
    share(&lan, 2)?;
    all.pop();
    lan.certify(3)?;
    lan.run(3, &format!("ip route add default via {}", network::SWITCH))?;
    all.push(lan.node(3, &other("tcp"))?);
    lan.agree([3], 2)?;
    // Until host 3 has looked at its addresses again, now that it has a link over IPv6.
    lan.says(3, "[fd00::3]:9000")?;
    // It does not listen, so it has to dial what host 3 says of itself.
    lan.certify(4)?;
    all.push(lan.spawn(4, "numax run app.wasm --peer 10.0.0.1:9000")?);
    let is_linked = |peer: &serde_json::Value| peer["name"] == "host3" && peer["transport"] == "tcp";
    lan.until("a link with host 3", [4], |host| Ok(lan.peers(host)?.iter().any(is_linked))).map(drop)
}

/// The one node whose address the others were given gets another while it runs.
pub fn address_changes() -> Result<()> {
    let lan = Lan::new(3)?;
    let _nodes = nodes(&lan, &["", "--peer 10.0.0.1:9000", "--peer 10.0.0.1:9000"])?;
    share(&lan, 3)?;
    let is_at = |host, address: &str| Ok(lan.peers(host)?.iter().any(|peer| peer["address"] == address));
    // Without a default route a node learns its own address only a moment after its first link.
    lan.until("the addresses of all", 1..=3, |host| {
        Ok(lan.peers(host)?.iter().all(|peer| peer["address"] != ""))
    })?;
    lan.run(1, "ip addr del 10.0.0.1/24 dev eth0 && ip addr add 10.0.0.77/24 dev eth0")?;
    lan.visit(2)?;
    lan.agree([77], 4)?;
    lan.until("the new address", 2..=3, |host| is_at(host, "10.0.0.77:9000")).map(drop)
}
