//! The arguments of `numax chaos`.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use numax_chaos::FaultKind;
use numax_policy::text::parse_duration;

pub(crate) const AFTER_HELP: &str = "\
Faults:
  kill       Kill a node, and restart it
  pause      Suspend a node's process; its requests wait
  cut        Cut a node off from the other nodes; it still gets requests
  delay      Delay a node's links by 100 to 500 ms in each direction
  lose       Lose responses after the node has handled their requests
  duplicate  Send requests twice, to different nodes
  drop       Disconnect clients in mid-request
  destroy    Kill a node for the rest of the run; it comes last, and adds 10 s

Exit codes:
  0    Passed
  1    The app failed: a check returned rows, the module trapped or threw, the
       nodes differ, a name stayed locked, or COMMAND failed before the first
       fault or after healing. The data and the logs are kept.
  2    Could not test, such as without a successful request or rows to check
  130  Interrupted (143 for SIGTERM)

Examples:
  numax chaos -- node load.js
  numax chaos shop --for 20s --faults cut,kill --seed 7 -- npm test
  numax chaos -- sh -c 'curl -f -X PUT $NUMAX_URL/items/tea'
  numax chaos --for 5m --http 127.0.0.1:8080";

#[derive(Debug, Args)]
pub(crate) struct ChaosArgs {
    /// Project directory
    #[arg(value_name = "DIR", default_value = ".")]
    pub dir: PathBuf,
    /// Number of nodes, from 2 to 9; all of them are voters
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=9))]
    pub nodes: u8,
    /// How long to inject faults
    #[arg(long = "for", value_name = "TIME", default_value = "60s", value_parser = duration)]
    pub duration: Duration,
    /// Seed of the schedule of faults [default: a random one]
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// Comma-separated faults to inject [default: all for which there are enough nodes]
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub faults: Vec<FaultKind>,
    /// Set an environment variable for the module, if its policy grants it (repeatable)
    #[arg(long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    /// Time limit of one run of COMMAND [default: that of --for, and at least 30s]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub timeout: Option<Duration>,
    /// Loopback address of the proxy [default: a free port]
    #[arg(long, value_name = "ADDR", value_parser = loopback)]
    pub http: Option<SocketAddr>,
    /// Print the report as JSON
    #[arg(long)]
    pub json: bool,
    /// Sends requests to the address in NUMAX_URL, and ends; without it, the test waits for your first request
    #[arg(value_name = "COMMAND", last = true)]
    pub command: Vec<OsString>,
}

fn duration(text: &str) -> Result<Duration, String> {
    let duration = parse_duration(text)?;
    match duration.as_secs() {
        1..=86_400 => Ok(duration),
        _ => Err("write a time from 1s to 24h".to_owned()),
    }
}

fn loopback(text: &str) -> Result<SocketAddr, String> {
    let address = text.parse().ok().filter(|address: &SocketAddr| address.ip().is_loopback());
    address.ok_or_else(|| "write a loopback address, such as 127.0.0.1:8080".to_owned())
}

/// The faults to inject, if each write needs `copies` nodes.
pub(super) fn faults(args: &ChaosArgs, copies: usize) -> Result<Vec<FaultKind>, String> {
    let fits = |kind: &FaultKind| kind.min_nodes(copies) <= usize::from(args.nodes);
    if args.faults.is_empty() {
        return Ok(FaultKind::ALL.into_iter().filter(fits).collect());
    }
    match args.faults.iter().find(|kind| !fits(kind)) {
        None => Ok(args.faults.clone()),
        Some(kind) => Err(format!(
            "the fault `{}` must leave a majority of the nodes, and enough for the app's `copies`; use --nodes {} or more",
            kind.name(),
            kind.min_nodes(copies)
        )),
    }
}

/// This process's command line for a shell, with `--seed` added if it was not given.
pub(super) fn repeat(args: &ChaosArgs, seed: u64) -> String {
    let given = std::env::args_os().skip(1).map(|word| numax_chaos::shell_word(&word.to_string_lossy()));
    let mut words = Vec::from_iter(["numax".to_owned()].into_iter().chain(given));
    if args.seed.is_none() {
        let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
        words.insert(end, format!("--seed {seed}"));
    }
    words.join(" ")
}
