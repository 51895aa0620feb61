//! `cargo xtask test --others`: tests against programs of others, and those that need root.
//!
//! What a machine cannot do is said and skipped. Each case of a network runs in a process with namespaces of its own, in which it may
//! build a [`Lan`](crate::lan::hosts::Lan), and with which all that it started ends.

mod browser;
mod discovery;
mod guests;
mod guide;
mod managed;
mod nginx;
mod prometheus;
mod schemathesis;
mod telemetry;
mod terraform;
mod transport;

use crate::lan::hosts::Process;
use crate::lan::network::{self, CURL, DNSMASQ, Tool};
use crate::{lan, setup, shell};
use anyhow::{Context, Result, ensure};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Name, the programs of others that it needs, and the test.
type Case = (&'static str, &'static [Tool], fn() -> Result<()>);

const CASES: &[Case] = &[
    ("guide_to_a_cluster", &[CURL], guide::cluster),
    ("guide_to_mutual_tls", &[CURL], guide::mutual_tls),
    ("udp_blocked", &[], transport::udp_blocked),
    ("ipv6", &[], transport::ipv6),
    ("address_changes", &[], transport::address_changes),
    ("file_of_kubernetes", &[], discovery::file),
    ("dns_srv", &[DNSMASQ], discovery::dns_srv),
    ("mdns_example", &[CURL], guide::discovery_lan),
    ("mdns_on_one_machine", &[], discovery::mdns_on_one_machine),
    ("mdns_without_interface", &[], discovery::mdns_without_interface),
    ("prometheus", &[CURL], prometheus::three_nodes),
    ("schemathesis", &[CURL], schemathesis::no_server_errors),
    ("terraform", &[CURL], terraform::lifecycle),
];

/// The reason to skip a case on this machine, if there is one. An error fails the case.
type Prepared = Result<Option<String>>;

/// Downloads and builds what a case needs. The case cannot do that itself: its namespace has no route to a registry.
fn prepare(name: &str) -> Prepared {
    match name {
        "prometheus" => prometheus::prepare(),
        "schemathesis" => schemathesis::prepare(),
        "terraform" => terraform::prepare(),
        _ => Ok(None),
    }
}

/// The same for a test that is given the program. It has no namespaces, because it builds from registries.
type GuestCase = (&'static str, &'static [Tool], fn(&Path) -> Result<()>);

const GUESTS: &[GuestCase] = &[
    ("browser", browser::TOOLS, browser::example_apps),
    ("legacy_c", &[("clang", "clang"), ("wasm-ld", "lld")], guests::legacy_c),
    ("other_hosts", &[], guests::other_hosts),
    ("nginx", nginx::TOOLS, nginx::reverse_proxy),
    ("telemetry_collector", &[], telemetry::collector),
];

/// Options of `cargo xtask test --others`.
#[derive(clap::Args)]
#[group(skip)]
pub struct Options {
    /// Runs instead the tests against programs of others and those that need root, or the ones whose name contains NAME.
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "")]
    pub others: Option<String>,
    /// Ends after so many seconds, and names the tests that were not reached.
    #[arg(long, value_name = "SECONDS", requires = "others")]
    within: Option<u64>,
    /// The program to test, instead of building it.
    #[arg(long, value_name = "PATH", requires = "others")]
    program: Option<PathBuf>,
}

/// Runs the cases whose name contains `filter`.
pub fn run(filter: &str, options: &Options) -> Result<()> {
    if network::given().is_some() {
        return CASES.iter().find(|(name, ..)| *name == filter).context("no such test")?.2();
    }
    let start = Instant::now();
    let is_late = || options.within.is_some_and(|seconds| start.elapsed().as_secs() >= seconds);
    let names: Vec<_> =
        CASES.iter().map(|(name, ..)| *name).chain(GUESTS.iter().map(|(name, ..)| *name)).collect();
    ensure!(
        names.iter().any(|name| name.contains(filter)),
        "no test is called so; there are: {}",
        names.join(", ")
    );
    let (mut passed, mut skipped, mut failed, mut not_reached) = (0, 0, Vec::new(), Vec::new());
    let mut programs = None;
    for (name, tools, _) in CASES.iter().filter(|(name, ..)| name.contains(filter)) {
        if is_late() {
            not_reached.push(*name);
            continue;
        }
        match network::obstacle(tools).map_or_else(|| prepare(name), |why| Ok(Some(why))) {
            Ok(None) => {}
            Ok(Some(why)) => {
                eprintln!("   skipped: {name} ({why})");
                skipped += 1;
                continue;
            }
            Err(error) => {
                eprintln!("{error:#}");
                failed.push(*name);
                continue;
            }
        }
        let (numax, guest) = match &mut programs {
            Some(built) => built,
            none => none.insert(lan::programs(options.program.as_deref())?),
        };
        let ended = shell::step(&format!("others: {name}"), || {
            let mut case =
                Process(network::isolated(numax, guest)?.args(["test", "--others", name]).spawn()?);
            while case.0.try_wait()?.is_none() && !is_late() {
                std::thread::sleep(Duration::from_millis(50));
            }
            Ok(case.0.try_wait()?)
        })?;
        match ended {
            Some(status) if status.success() => passed += 1,
            Some(_) => failed.push(*name),
            None => not_reached.push(*name),
        }
    }
    for (name, tools, test) in GUESTS.iter().filter(|(name, ..)| name.contains(filter)) {
        if is_late() {
            not_reached.push(*name);
        } else if let Some(why) = network::install(tools) {
            eprintln!("   skipped: {name} ({why})");
            skipped += 1;
        } else {
            let numax = options
                .program
                .as_deref()
                .map_or_else(setup::numax, |path| Ok(std::path::absolute(path)?))?;
            match shell::step(&format!("others: {name}"), || test(&numax)) {
                Ok(()) => passed += 1,
                Err(error) => {
                    eprintln!("{error:#}");
                    failed.push(*name);
                }
            }
        }
    }
    println!("others: {passed} passed, {} failed, {skipped} skipped", failed.len());
    if !not_reached.is_empty() {
        println!("others: not reached in time: {}", not_reached.join(", "));
    }
    ensure!(failed.is_empty(), "failed: {}", failed.join(", "));
    Ok(())
}
