//! `numax retire`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use numax_admin::ClientError;
use numax_api_types::format::printable;
use numax_api_types::{AuthorityKind, FoundNode, KnownNode, RetireOutcome, RetireRequest};
use numax_crdt::NodeId;
use numax_net::ca::{self, Authority};
use numax_policy::text::parse_duration;
use serde_json::json;

use super::{issued, print, print_json};
use crate::exit::Failure;
use crate::progress::with_ticks;
use crate::target::{Running, TargetArgs, failure};

#[derive(Debug, Args)]
pub(crate) struct RetireArgs {
    /// The node to retire: its name, its id, or the first eight digits of its id
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    target: TargetArgs,
    /// Directory of the authority; not needed for a loopback cluster without certificates
    #[arg(long, value_name = "DIR", default_value = "ca")]
    ca: PathBuf,
    /// How long a running node waits for a peer to store its writes, up to 1h
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = timeout)]
    timeout: Duration,
    /// Retire a running voter even if claims then lack a majority
    #[arg(long)]
    ignore_voters: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

fn timeout(text: &str) -> Result<Duration, String> {
    let timeout = parse_duration(text)?;
    let is_valid = !timeout.is_zero() && timeout <= RetireRequest::MAX_TIMEOUT;
    is_valid.then_some(timeout).ok_or_else(|| "the duration must be above zero and at most 1h".to_owned())
}

pub(crate) fn run(args: &RetireArgs) -> Result<(), Failure> {
    let running = args.target.connect()?;
    let FoundNode { node, vote_checked, .. } = find(&running, &args.name, &args.ca)?;
    let authority = match node.authority {
        Some(AuthorityKind::Operator) => Authority::open(&args.ca),
        Some(AuthorityKind::Development) => ca::user_data_dir().and_then(|data| ca::dev_authority(&data)),
        None => {
            return Err(Failure::failed(format!(
                "{node} runs without a cluster, so no peer can take over its writes; to remove it, create a snapshot \
                 and stop it"
            )));
        }
    };
    let authority = authority.map_err(Failure::failed)?;
    let id: NodeId = node.id.parse().map_err(|_| Failure::failed("the node's response has an invalid id"))?;
    let retirement = authority.sign_retirement(id).map_err(Failure::failed)?;
    let request = RetireRequest {
        signed: retirement.to_string(),
        timeout_ms: args.timeout.as_millis() as u64,
        ignore_voters: args.ignore_voters,
    };
    let activity = format!("retiring {node}");
    let retired =
        running.call(async |client| with_ticks(&activity, client.retire(&node.id, &request)).await)?;
    if args.json {
        print_json(&json!(retired));
    } else {
        report(&node, retired.outcome);
    }
    warn_of_vote(retired.vote_warning.as_deref(), vote_checked);
    if node.authority == Some(AuthorityKind::Development) {
        return Ok(());
    }
    authority.record(retirement).map_err(|error| {
        Failure::failed(format!(
            "{node} is retired, but the authority has no record of that: {error}; fix that and run the command again"
        ))
    })
}

/// Asks the running node. An id that it has never seen counts only if the authority has issued it.
fn find(running: &Running, name: &str, authority: &Path) -> Result<FoundNode, Failure> {
    match running.block_on(async |client| client.find_node(name).await) {
        Err(ClientError::Problem(problem)) if problem.status == 404 => match issued::find(authority, name) {
            Ok((id, Some(_))) => Ok(FoundNode::from(KnownNode {
                id: id.to_string(),
                name: String::new(),
                state: "absent".to_owned(),
                authority: Some(AuthorityKind::Operator),
            })),
            _ => Err(Failure::usage(problem)),
        },
        Err(ClientError::Problem(problem)) if problem.status == 409 => Err(Failure::usage(problem)),
        found => found.map_err(failure),
    }
}

/// Says what the removal of a node means for claims.
pub(super) fn warn_of_vote(warning: Option<&str>, was_checked: bool) {
    match warning {
        Some(warning) => eprintln!("warning: {}", Vec::from_iter(warning.lines().map(printable)).join("\n")),
        None if was_checked => {}
        None => eprintln!("note: if it was a voter on claims, check the voters with `numax status`"),
    }
}

fn report(node: &KnownNode, outcome: RetireOutcome) {
    match outcome {
        RetireOutcome::AlreadyRetired => print(&format!("{node} is already retired")),
        RetireOutcome::HandedOver => {
            print(&format!("{node} is retired; a peer has all its writes"));
            eprintln!("next: stop its process, and remove its address from the peers of the other nodes");
        }
        RetireOutcome::Lost => {
            let state = if node.state == "revoked" { "revoked" } else { "unreachable" };
            print(&format!("{node} is retired; it was {state}, so it handed nothing over"));
            eprintln!(
                "the cluster keeps the writes that it had received from {node}; any others are only on that node's disk\n\
                 next: unless a new node has its address, remove that from the peers of the other nodes"
            );
        }
    }
}
