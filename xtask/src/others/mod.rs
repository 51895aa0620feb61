//! `cargo xtask test --others`: tests against programs of others, and those that need root.
//!
//! A test that this machine cannot run is reported as skipped. Each case of a network runs in a process with namespaces of its own, in which it may
//! build a [`Lan`](crate::lan::hosts::Lan), and with which all that it started ends.

pub mod browser;
mod collector;
mod console;
mod discovery;
mod drivers;
mod guests;
mod guide;
mod libraries;
mod login;
mod managed;
mod nginx;
mod orms;
mod prometheus;
mod registry;
mod schemathesis;
mod spin_app;
mod spin_python;
mod telemetry;
mod terraform;
mod traces;
mod transport;
mod wasi03;

use crate::jobs::{self, Job, Tally};
use crate::lan::network::{self, CURL, DNSMASQ, Tool};
use crate::setup::{self, Language};
use crate::{lan, skips};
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
    ("terraform_release", &[CURL], terraform::release),
];

/// The reason to skip a case on this machine, if there is one. An error fails the case.
type Prepared = Result<Option<String>>;

/// Downloads and builds what a case needs. The case cannot do that itself: its namespace has no route to a registry.
fn prepare(name: &str) -> Prepared {
    match name {
        "prometheus" => prometheus::prepare(),
        "schemathesis" => schemathesis::prepare(),
        "terraform" | "terraform_release" => terraform::prepare(),
        _ => Ok(None),
    }
}

/// The same for a test that is given the program. It has no namespaces, because it builds from registries.
type GuestCase = (&'static str, &'static [Tool], fn(&Path) -> Result<()>);

const GUESTS: &[GuestCase] = &[
    ("browser", browser::TOOLS, browser::example_apps),
    ("login", login::TOOLS, login::libraries),
    ("drizzle_and_kysely", &[], orms::drizzle_and_kysely),
    ("common_libraries", &[], libraries::common),
    ("sqlalchemy", &[], drivers::sqlalchemy),
    ("gorm_and_sqlx", &[], drivers::gorm_and_sqlx),
    ("legacy_c", &[("clang", "clang"), ("wasm-ld", "lld")], guests::legacy_c),
    ("other_hosts", &[], guests::other_hosts),
    ("wasi_03", &[], wasi03::guests_of_other_tools),
    ("spin_python", &[], spin_python::apps_of_both_sdks),
    ("registry_with_oras", registry::TOOLS, registry::with_oras),
    ("spin_app_from_a_registry", registry::TOOLS, spin_app::from_a_registry),
    ("nginx", nginx::TOOLS, nginx::reverse_proxy),
    ("telemetry_collector", &[], telemetry::collector),
    ("traces_with_a_collector", &[], traces::three_nodes),
    ("tokio_console", &[], |_| console::shows_a_task()),
];

/// Options of `cargo xtask test --others`.
#[derive(clap::Args)]
#[group(skip)]
pub struct Options {
    /// Runs instead the tests against programs of others and those that need root, or the ones whose name contains NAME.
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "")]
    pub others: Option<String>,
    /// Ends after so many seconds, and reports the tests that were not reached as skipped.
    #[arg(long, value_name = "SECONDS", requires = "others")]
    within: Option<u64>,
    /// The program to test, instead of building it.
    #[arg(long, value_name = "PATH", requires = "others")]
    program: Option<PathBuf>,
}

/// The reason to skip a test after `--within` has run out.
const NOT_REACHED: &str = "not reached in time";

/// Runs the cases whose name contains `filter`.
pub fn run(filter: &str, options: &Options) -> Result<()> {
    if network::given().is_some() {
        let (name, _, test) = CASES.iter().find(|(name, ..)| *name == filter).context("no such test")?;
        return jobs::skip_if_unavailable(name, test());
    }
    Language::require_all_in_ci()?;
    setup::toolchain()?;
    let deadline =
        options.within.and_then(|seconds| Instant::now().checked_add(Duration::from_secs(seconds)));
    let not_reached = || deadline.is_some_and(|end| Instant::now() >= end).then(|| NOT_REACHED.to_owned());
    let names: Vec<_> =
        CASES.iter().map(|(name, ..)| *name).chain(GUESTS.iter().map(|(name, ..)| *name)).collect();
    ensure!(
        names.iter().any(|name| name.contains(filter)),
        "no test is called so; there are: {}",
        names.join(", ")
    );
    let mut tally = Tally::default();
    let mut programs = None;
    for (name, tools, _) in CASES.iter().filter(|(name, ..)| name.contains(filter)) {
        let obstacle = not_reached().or_else(|| network::obstacle(tools));
        match obstacle.map_or_else(|| prepare(name), |why| Ok(Some(why))) {
            Ok(None) => {}
            Ok(Some(why)) => {
                tally.skip(name, &why);
                continue;
            }
            Err(error) => {
                eprintln!("{error:#}");
                tally.failed.push((*name).to_owned());
                continue;
            }
        }
        let (numax, guest) = match &mut programs {
            Some(built) => built,
            none => none.insert(lan::programs(options.program.as_deref())?),
        };
        let mut case = network::isolated(numax, guest)?;
        case.args(["test", "--others", name]);
        let job = Job::new(format!("others {name}"), case).until(deadline).run()?;
        job.print_output();
        match job.status {
            Some(_) => tally.add_job(&job),
            None => tally.skip(name, NOT_REACHED),
        }
    }
    for (name, tools, test) in GUESTS.iter().filter(|(name, ..)| name.contains(filter)) {
        if let Some(why) = not_reached().or_else(|| network::install(tools)) {
            tally.skip(name, &why);
            continue;
        }
        let numax =
            options.program.as_deref().map_or_else(setup::numax, |path| Ok(std::path::absolute(path)?))?;
        let title = format!("others {name}");
        let start = Instant::now();
        eprintln!("── {title}");
        let (result, skips) = skips::during(|| jobs::skip_if_unavailable(name, test(&numax)));
        let result = result.inspect_err(|error| eprintln!("{error:#}"));
        tally.add(&title, start.elapsed(), result.is_ok(), !skips.is_empty());
    }
    tally.finish("others")
}
