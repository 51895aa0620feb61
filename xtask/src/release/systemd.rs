//! Runs the unit under systemd, in a Debian container that is host 2 of a LAN. Host 1 runs a plain node.

use super::debian::{self, ROOT};
use crate::lan::hosts::{Lan, Process};
use crate::lan::network::{self, address};
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::{AGREE, PATIENCE, log_tail, retry, wait_for};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const PEER: u8 = 1;
const CONTAINER: u8 = 2;

/// How the guide runs commands on the service's datastore.
const AS_SERVICE: &str = "sudo -u numax numax";
const DATA: &str = "--data /var/lib/numax/data";

/// Runs [`operate`] in namespaces of its own.
pub fn check(numax: &Path, guest: &Path) -> Result<()> {
    if let Some(reason) = network::obstacle(&[("systemd-nspawn", "systemd-container")]) {
        bail!(Unavailable(reason));
    }
    debian::install(&["systemd", "dbus", "sudo"])?;
    shell::run(network::isolated(numax, guest)?.args(["release", "--check", "--only", "systemd"]))
}

/// Installs the service as the guide says. It then joins a cluster, serves, and survives a kill, a stop and a reboot.
pub fn operate() -> Result<()> {
    let lan = Lan::new(CONTAINER)?;
    debian::mount()?;
    let cgroup = Cgroup::create(&lan)?;
    lan.certify(PEER)?;
    let _peer = lan.node(PEER, "--cluster shop")?;

    let mut system = System::boot(&lan, &cgroup)?;
    let outcome = shell::step("install", || install(&lan, &system))
        .and_then(|()| shell::step("join", || join(&lan, &system)))
        .and_then(|()| shell::step("serve with overrides", || serve_with_overrides(&lan, &system)))
        .and_then(|()| shell::step("deploy and replicate", || deploy(&lan, &system)))
        .and_then(|()| shell::step("restart after a kill", || kill(&lan, &system)))
        .and_then(|()| shell::step("stop and start", || stop(&lan, &system)));
    eprint!("{}", system.run("journalctl --unit numax --output cat")?);
    outcome?;
    shell::step("power off and boot", || {
        system.power_off()?;
        wait_for_member(&lan, "left")?;
        system = System::boot(&lan, &cgroup)?;
        replicate(&lan, 6)
    })?;
    system.power_off()
}

fn install(lan: &Lan, system: &System) -> Result<()> {
    // A clone in root's home folder, which the service's user cannot read.
    let clone = format!("{ROOT}/root/numax");
    fs::create_dir(&clone)?;
    shell::run(shell::program("cp").args(["-R", "deploy", &clone]))?;
    let copy = format!(
        r#"set -e; install ../numax {ROOT}/usr/local/bin/
           echo 'env = ["GREETING"]' >>app.policy.toml; install -m 644 app.wasm app.policy.toml {ROOT}/srv/"#
    );
    lan.run(CONTAINER, &copy)?;
    let guide = fs::read_to_string(shell::root().join("docs/guides/production.md"))?;
    system.run(first_example(&guide, "## systemd", "sh")?).map(drop)
}

fn join(lan: &Lan, system: &System) -> Result<()> {
    let _invitation =
        lan.spawn(PEER, &format!("numax ca invite --cluster shop --peer {}:9000", address(PEER)))?;
    let invitation = lan.invitation(0)?;
    system.run(&format!(
        "sudo -u numax {invitation} {DATA}
         sed -i 's/^# listen/listen/; s/127.0.0.1:8080/0.0.0.0:8080/' /etc/numax/numax.toml
         systemctl enable --now numax"
    ))?;
    wait_for_member(lan, "alive")
}

/// Serves with settings that need the guides' overrides: a credential and a port below 1024. Restores the files afterwards.
fn serve_with_overrides(lan: &Lan, system: &System) -> Result<()> {
    let guide = fs::read_to_string(shell::root().join("docs/guides/secrets.md"))?;
    let mut lines = first_example(&guide, "## Kubernetes and systemd", "ini")?
        .replace("shop.PAYMENT_KEY", "app.GREETING");
    lines += "CapabilityBoundingSet=CAP_NET_BIND_SERVICE\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n";
    let overrides = Path::new(ROOT).join("etc/systemd/system/numax.service.d");
    fs::create_dir(&overrides)?;
    fs::write(overrides.join("override.conf"), lines)?;
    system.run(
        r#"cd /etc/numax; (umask 077; echo hello >payment.key); sed -i.plain s/:9100/:910/ numax.toml
           printf '[[module]]\npath = "/srv/app.wasm"\nvariables = ["GREETING"]\n' >>numax.toml
           systemctl daemon-reload; systemctl restart numax"#,
    )?;
    lan.agree([CONTAINER], 0)?;
    system
        .run("cd /etc/numax; mv numax.toml.plain numax.toml; systemctl revert numax; systemctl restart numax")
        .map(drop)
}

fn deploy(lan: &Lan, system: &System) -> Result<()> {
    retry(PATIENCE, || system.run(&format!("{AS_SERVICE} status {DATA}")))?;
    system.run(&format!("{AS_SERVICE} deploy /srv/app.wasm {DATA}"))?;
    replicate(lan, 0)?;

    // In a container that lacks a permission, systemd would start the service without its sandbox.
    let pid = system.property("MainPID")?;
    let refusal = system.run(&format!("! nsenter --target {pid} --mount touch /srv/file 2>&1"))?;
    ensure!(refusal.contains("Read-only file system"), "the service has no sandbox: {refusal}");
    Ok(())
}

fn kill(lan: &Lan, system: &System) -> Result<()> {
    system.run("systemctl kill --signal KILL numax")?;
    lan.until("a restart", [CONTAINER], |_| Ok(system.property("NRestarts")? == "1"))?;
    replicate(lan, 2)
}

fn stop(lan: &Lan, system: &System) -> Result<()> {
    system.run("systemctl stop numax")?;
    let result = system.property("Result")?;
    ensure!(result == "success", "the service has stopped with the result {result}");
    wait_for_member(lan, "left")?;
    system.run("systemctl start numax")?;
    replicate(lan, 4)
}

/// Waits until both nodes have the count `visits`. Each then adds a visit, which must reach the other.
fn replicate(lan: &Lan, visits: u64) -> Result<()> {
    lan.agree([PEER, CONTAINER], visits)?;
    wait_for_member(lan, "alive")?;
    lan.visit(PEER)?;
    lan.visit(CONTAINER)?;
    lan.agree([PEER, CONTAINER], visits + 2).map(drop)
}

/// Waits until the peer lists the service in this state. Only an orderly stop leads to `left`.
fn wait_for_member(lan: &Lan, state: &str) -> Result<()> {
    let has_state = |host| Ok(lan.peers(host)?.iter().any(|member| member["state"] == state));
    lan.until(&format!("a member that is {state}"), [PEER], has_state).map(drop)
}

/// The first code block in this language after a heading.
fn first_example<'a>(guide: &'a str, heading: &str, language: &str) -> Result<&'a str> {
    let find = || {
        let (_, section) = guide.split_once(&format!("\n{heading}\n"))?;
        let (_, rest) = section.split_once(&format!("```{language}\n"))?;
        Some(rest.split_once("```")?.0)
    };
    find().with_context(|| format!("the guide has no {language} example under {heading:?}"))
}

/// A control group for the container, so that its systemd manages no other group of this machine.
struct Cgroup(PathBuf);

impl Cgroup {
    fn create(lan: &Lan) -> Result<Self> {
        // Debian 13 needs version 2, which some machines mount beside version 1.
        network::script(r#"mount --bind "$(findmnt -n -f -t cgroup2 -o TARGET)" /sys/fs/cgroup"#)
            .context("the machine has no control groups of version 2")?;
        let folder = lan.folder(CONTAINER);
        let unique_name = folder.parent().and_then(Path::file_name).context("the LAN has no folder")?;
        let path = Path::new("/sys/fs/cgroup").join(unique_name);
        fs::create_dir(&path)?;
        Ok(Self(path))
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        // After a failure, the container still runs.
        let _ = fs::write(self.0.join("cgroup.kill"), "1");
        let mut remove = Command::new("find");
        remove.arg(&self.0).args(["-type", "d", "-delete"]).stderr(Stdio::null());
        if let Err(error) = retry(AGREE, || shell::run(&mut remove)) {
            eprintln!("cannot remove the container's control group: {error}");
        }
    }
}

/// The running container.
struct System {
    nspawn: Process,
    /// The process id of its systemd.
    init: u32,
}

impl System {
    fn boot(lan: &Lan, cgroup: &Cgroup) -> Result<Self> {
        // sudo looks the name up, and the LAN has no DNS.
        fs::write(Path::new(ROOT).join("etc/hostname"), "localhost")?;
        let mut command = network::sh(&format!(
            "echo $$ >{}/cgroup.procs && exec systemd-nspawn --boot --directory {ROOT} --register=no --keep-unit \
             --link-journal=no --resolv-conf=off --console=read-only \
             --network-namespace-path /run/netns/host{CONTAINER}",
            cgroup.0.display()
        ));
        let log = lan.folder(CONTAINER).join("log");
        let mut nspawn = Process::start(&mut command, Some(&log))?;
        let is_init =
            |pid: &u32| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "systemd\n");
        let init = wait_for("systemd runs", PATIENCE, || {
            ensure!(nspawn.0.try_wait()?.is_none(), "systemd-nspawn has ended:\n{}", log_tail(&log));
            Ok(nspawn.children()?.into_iter().find(is_init))
        })?;
        let system = Self { nspawn, init };
        // A unit that does not work in a container makes the system "degraded".
        retry(PATIENCE, || system.run("systemctl is-system-running --wait | grep -e running -e degraded"))?;
        Ok(system)
    }

    /// Runs a script as root, in the clone if that exists. Returns what it printed.
    fn run(&self, script: &str) -> Result<String> {
        let mut command = Command::new("nsenter");
        command.args(["--all", "--target", &self.init.to_string()]);
        command.args(["env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "sh", "-ec"]);
        let output = command.arg(format!("test ! -d /root/numax || cd /root/numax\n{script}")).output()?;
        ensure!(output.status.success(), "`{script}` failed: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn property(&self, name: &str) -> Result<String> {
        Ok(self.run(&format!("systemctl show numax --value --property {name}"))?.trim().to_owned())
    }

    fn power_off(&mut self) -> Result<()> {
        // systemd-nspawn passes this on as a request to shut down.
        self.nspawn.signal("TERM")?;
        let status = wait_for("the container is off", PATIENCE, || Ok(self.nspawn.0.try_wait()?))?;
        ensure!(status.success(), "systemd-nspawn has ended with {status}");
        Ok(())
    }
}
