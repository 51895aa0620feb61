//! A LAN on one machine: a network namespace for each host, and one for the switch between them.
//!
//! The command runs itself again in namespaces of its own ([`isolated`]). Nothing of the machine's network is touched, and
//! however the command ends, the kernel takes all hosts and their processes away.

use crate::shell;
use anyhow::{Context, Result};
use std::ffi::OsStr;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Set for the process inside.
const INSIDE: &str = "NUMAX_XTASK_ISOLATED";

/// The switch's own address, from which tests talk to hosts. Faults spare it.
pub const SWITCH: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 254);

/// A program of others, and the Debian package that has it.
pub type Tool = (&'static str, &'static str);
pub const DNSMASQ: Tool = ("dnsmasq", "dnsmasq-base");
pub const CURL: Tool = ("curl", "curl");
pub const VDE: [Tool; 2] = [("vde_switch", "vde-switch"), ("wirefilter", "vde-wirefilter")];
const ALWAYS: [Tool; 3] = [("unshare", "util-linux"), ("ip", "iproute2"), ("nft", "nftables")];

fn works(command: &mut Command) -> bool {
    command.stdin(Stdio::null()).output().is_ok_and(|out| out.status.success())
}

/// Installs the tools that are missing; says why that cannot be done.
pub fn install(tools: &[Tool]) -> Option<String> {
    let missing = tools.iter().filter(|(program, _)| !works(&mut sh(&format!("command -v {program}"))));
    let packages = missing.map(|(_, package)| *package).collect::<Vec<_>>().join(" ");
    if !packages.is_empty() {
        eprintln!("   installing {packages}");
        let install = format!(
            "timeout 60 apt-get update; timeout 120 apt-get install -y --no-install-recommends {packages}"
        );
        if !works(sh(&install).env("DEBIAN_FRONTEND", "noninteractive")) {
            return Some(format!("it needs {packages}, which apt-get did not install"));
        }
    }
    None
}

/// Installs what is missing where that can be done; says why this machine cannot have a LAN with these tools.
pub fn obstacle(tools: &[Tool]) -> Option<String> {
    if !works(&mut sh("test $(id -u) = 0")) {
        return Some("network namespaces need root".into());
    }
    if let Some(why) = install(&[&ALWAYS, tools].concat()) {
        return Some(why);
    }
    let trial = format!(
        "set -e; {}; {}; nft add rule bridge lan loss numgen random mod 2 0 drop",
        switch(),
        host(1, 0)
    );
    let said = match unshare().args(["sh", "-c", &trial]).output() {
        Ok(out) if out.status.success() => return None,
        Ok(out) => String::from_utf8_lossy(&out.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    Some(format!("no namespaces with veth, bridges and nftables here: {said}"))
}

fn unshare() -> Command {
    let mut command = shell::program("unshare");
    command.args(["--net", "--mount", "--pid", "--mount-proc", "--kill-child"]);
    command
}

/// This program, to be run in namespaces of its own with a built `numax` and guest; see [`given`].
pub fn isolated(numax: &Path, guest: &Path) -> Result<Command> {
    let mut command = unshare();
    // Under a shell as the first process, which unlike this program ends at an interrupt.
    command.args(["sh", "-c", "trap 'exit 130' INT TERM; \"$@\" & wait $!", "sh"]);
    command.arg(std::env::current_exe()?).env(INSIDE, std::env::join_paths([numax, guest])?);
    for proxy in ["http_proxy", "https_proxy", "all_proxy"] {
        command.env_remove(proxy).env_remove(proxy.to_uppercase());
    }
    Ok(command)
}

/// The program and the guest, if this process is the one inside.
pub fn given() -> Option<[PathBuf; 2]> {
    std::env::split_paths(&std::env::var_os(INSIDE)?).collect::<Vec<_>>().try_into().ok()
}

/// The address of a host; they count from 1.
pub fn address(host: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, host)
}

/// A program on a host.
pub fn on(host: u8, program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &format!("host{host}")]).arg(program);
    command
}

pub fn sh(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    command
}

/// Runs commands at the switch.
pub fn script(commands: &str) -> Result<()> {
    given().context("the machine's own network is not to be changed")?;
    shell::run(&mut sh(&format!("set -e; {commands}")))
}

/// Makes the switch and its hosts. Like many a LAN, it has no default route.
pub fn build(hosts: u8) -> Result<()> {
    script(&switch())?;
    (1..=hosts).try_for_each(|number| script(&host(number, hosts)))
}

fn switch() -> String {
    let chains = ["loss", "cut", "firewall"].map(|chain| {
        format!("nft 'add chain bridge lan {chain} {{ type filter hook forward priority 0; }}'")
    });
    format!(
        "mount -t tmpfs none /run; ip link set lo up; ip link add switch address 02:00:00:00:00:fe type bridge mcast_snooping 0
         ip addr add {SWITCH}/24 dev switch; ip link set switch up; nft add table bridge lan; {}",
        chains.join("; ")
    )
}

fn host(number: u8, hosts: u8) -> String {
    // Fixed neighbours: all namespaces share one table, which takes 1,024 entries that are learned. Segments go one by one,
    // so that what is lost is a packet.
    let neighbour =
        |other| format!("neigh add {} lladdr 02:00:00:00:00:{other:02x} dev eth0\n", address(other));
    format!(
        "ip netns add host{number}
         ip link add port{number} type veth peer name eth0 netns host{number}
         ip link set port{number} master switch up
         echo 'link set lo up
               link set eth0 address 02:00:00:00:00:{number:02x} gso_max_segs 1 up
               addr add {}/24 dev eth0
               {}' | ip -n host{number} -batch -",
        address(number),
        (1..=hosts).map(neighbour).collect::<String>()
    )
}

/// Loses so many of a hundred packets between hosts.
pub fn lose(percent: u8) -> Result<()> {
    script(&format!(
        "nft 'flush chain bridge lan loss; add rule bridge lan loss numgen random mod 100 < {percent} drop'"
    ))
}

/// Delays what hosts send to each other by so many milliseconds, give or take the jitter. They get a second switch for that,
/// in user space, since kernels may lack netem; the other faults do not act on it.
pub fn delay(hosts: u8, (delay, jitter): (u16, u16)) -> Result<()> {
    let until_there =
        |socket: &str| format!("timeout 20 sh -c 'until test -S {socket}/ctl; do sleep 0.05; done'");
    script(&format!("vde_switch --daemon --numports 256 --sock /run/vde; {}", until_there("/run/vde")))?;
    (1..=hosts).try_for_each(|host| {
        script(&format!(
            "ip -n host{host} tuntap add slow0 mode tap; ip -n host{host} link set slow0 up
             ip netns exec host{host} vde_switch --daemon --sock /run/vde{host} --tap slow0; {}
             wirefilter --daemon --vde-plug /run/vde{host}:/run/vde --delay LR{delay}+{jitter}
             ip -n host{host} route add {SWITCH} dev eth0
             ip -n host{host} route replace 10.0.0.0/24 dev slow0 src {}",
            until_there(&format!("/run/vde{host}")),
            address(host)
        ))
    })
}

/// Lets nothing pass between the hosts up to `last` and the others.
pub fn cut(last: u8) -> Result<()> {
    let rule = "add rule bridge lan cut";
    let last = address(last);
    script(&format!(
        "nft '{rule} ip saddr <= {last} ip daddr > {last} drop; {rule} ip saddr > {last} ip daddr <= {last} drop'"
    ))
}

pub fn heal() -> Result<()> {
    script("nft flush chain bridge lan cut")
}

/// Drops all UDP from and to a host, without a word.
pub fn block_udp(host: u8) -> Result<()> {
    let rule = "add rule bridge lan firewall meta l4proto udp";
    script(&format!("nft '{rule} iifname port{host} drop; {rule} oifname port{host} drop'"))
}

/// Bytes that a host has sent, with all headers.
pub fn sent(host: u8) -> Result<u64> {
    let table = std::fs::read_to_string("/proc/net/dev")?;
    let row = table.lines().find_map(|line| line.trim().strip_prefix(&format!("port{host}:")));
    Ok(row.and_then(|row| row.split_whitespace().next()).context("no such host")?.parse()?)
}
