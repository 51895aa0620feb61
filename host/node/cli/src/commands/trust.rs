//! Who belongs to a cluster, after its first node: `numax ca invite`, `numax join`, `numax ca renew`, `numax ca revoke`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use numax_api_types::FoundNode;
use numax_net::ca::{self, Authority, IssueOptions};
use numax_net::identity::FOLDER;
use numax_net::join::{Invitation, InviteOptions, Token};
use numax_net::{CERTIFICATE_FILE, ClusterName, PeerAddr};
use numax_node::config::load;
use numax_policy::text::parse_duration;
use serde_json::json;

use super::retire::warn_of_vote;
use super::{issued, print, print_json};
use crate::exit::Failure;
use crate::node_name;
use crate::settings::{self, DataArgs};

/// How long a token is valid: enough to walk to the other machine, too short to be found in a shell's history.
const TOKEN_LIFETIME: Duration = Duration::from_secs(600);

#[derive(Debug, Args)]
pub(crate) struct InviteArgs {
    /// Directory of the authority
    #[arg(long, value_name = "DIR", default_value = "ca")]
    ca: PathBuf,
    /// TCP address to listen on for `numax join`
    #[arg(long, value_name = "ADDR", default_value = "0.0.0.0:9009")]
    listen: SocketAddr,
    /// Peer that the new nodes connect to first (repeatable)
    #[arg(long = "peer", value_name = "[NODEID@]ADDR")]
    peers: Vec<PeerAddr>,
    /// Name of the cluster [default: from the configuration or datastore in this directory]
    #[arg(long, value_name = "NAME")]
    cluster: Option<ClusterName>,
    /// How many nodes may join, each with a token of its own
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=1000))]
    nodes: u16,
    /// How long their certificates are valid
    #[arg(long, value_name = "DURATION", default_value = "397d")]
    valid_for: String,
}

#[derive(Debug, Args)]
pub(crate) struct JoinArgs {
    /// Address on which `numax ca invite` listens
    #[arg(value_name = "ADDRESS")]
    address: PeerAddr,
    /// Token that `numax ca invite` printed
    #[arg(long, value_name = "TOKEN")]
    token: String,
    #[command(flatten)]
    data: DataArgs,
    /// Allow a datastore that already has data; that data replicates to all nodes
    #[arg(long)]
    with_data: bool,
    /// Print the node and its cluster as JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RenewArgs {
    /// Directory of the authority
    #[arg(long, value_name = "DIR", default_value = "ca")]
    ca: PathBuf,
    #[command(flatten)]
    data: DataArgs,
    /// Renew this file instead of a datastore's certificate, such as a copy from another machine
    #[arg(long, value_name = "FILE", conflicts_with = "datastore_path")]
    cert: Option<PathBuf>,
    /// How long the new certificate is valid
    #[arg(long, value_name = "DURATION", default_value = "397d")]
    valid_for: String,
}

#[derive(Debug, Args)]
pub(crate) struct RevokeArgs {
    /// Node name, id, or at least the id's first eight digits; see `numax peers`, or issued.txt in the authority's directory
    #[arg(value_name = "NODE")]
    node: String,
    /// Directory of the authority
    #[arg(long, value_name = "DIR", default_value = "ca")]
    ca: PathBuf,
    /// Datastore of another node, which sends the revocation to the rest of the cluster
    #[arg(long, visible_aliases = ["datastore-path", "data"], value_name = "DIR")]
    datastore: Option<PathBuf>,
    /// Revoke a full id that neither issued.txt nor the node knows, for example after issued.txt was lost
    #[arg(long)]
    unlisted: bool,
}

pub(crate) fn invite(args: &InviteArgs) -> Result<(), Failure> {
    let options = InviteOptions {
        listen: args.listen,
        nodes: args.nodes.into(),
        lifetime: TOKEN_LIFETIME,
        cluster: if args.cluster.is_some() { args.cluster.clone() } else { cluster_here()? },
        peers: args.peers.clone(),
        certificate: IssueOptions { validity: validity(&args.valid_for)?, ..IssueOptions::default() },
    };
    let authority = Authority::open(&args.ca).map_err(Failure::failed)?;
    match &options.cluster {
        Some(name) => eprintln!("inviting into the cluster `{name}`"),
        None => eprintln!("inviting into an unnamed cluster; if your cluster has a name, pass --cluster"),
    }
    if options.peers.is_empty() {
        eprintln!("you passed no --peer, so each new node needs its own --peer when it starts");
    }
    block_on(async {
        let mut invitation = Invitation::new(authority, options).await.map_err(Failure::failed)?;
        eprintln!("within ten minutes, run one of these lines on each new machine; each works once:");
        for token in invitation.unused() {
            print(&format!("numax join {} --token {token}", invitation.address()));
        }
        if invitation.address().ip().is_unspecified() {
            eprintln!("replace {} with this machine's address", invitation.address().ip());
        }
        while let Some((from, result)) = invitation.serve().await {
            match result {
                Ok(node) => {
                    eprintln!("node {node} has joined from {}", from.ip());
                    issued::note(&args.ca, node, &format!("joined from {}", from.ip()));
                }
                Err(error) => eprintln!("{} could not join: {error}", from.ip()),
            }
        }
        match invitation.unused().len() {
            0 => Ok(()),
            left => Err(Failure::failed(format!("{left} of {} tokens have expired unused", args.nodes))),
        }
    })
}

/// The cluster's name that a node would have if it were started here.
fn cluster_here() -> Result<Option<ClusterName>, Failure> {
    let config = load(&settings::inputs(None, BTreeMap::new())).map_err(settings::failure)?;
    Ok(config.cluster.value.or(ClusterName::of(&config.datastore.value).map_err(Failure::failed)?))
}

pub(crate) fn join(args: &JoinArgs) -> Result<(), Failure> {
    let token = args.token.parse::<Token>().map_err(Failure::usage)?;
    let datastore = args.data.dir()?;
    let used = numax_replica::engine_of(&datastore).map_err(Failure::failed)?.is_some();
    if used && !args.with_data && !datastore.join(FOLDER).join(CERTIFICATE_FILE).exists() {
        return Err(Failure::failed(format!(
            "{} was used outside this cluster, and its data would replicate to all nodes; name a new folder with \
             --data, or pass --with-data",
            datastore.display()
        )));
    }
    let joined = block_on(async {
        let joined = numax_net::join::join(&args.address, &token, &datastore).await;
        joined.map_err(|error| Failure::failed(format!("cannot join at {}: {error}", args.address)))
    })?;
    if args.json {
        print_json(&json!({ "node": joined.node.to_string(), "cluster": joined.cluster.to_string() }));
        return Ok(());
    }
    print(&format!("node {}\ncluster {}", joined.node, joined.cluster));
    let peer = if joined.peers.is_empty() { " --peer ADDR" } else { "" };
    eprintln!("next:  numax run APP.wasm --data {} --listen 0.0.0.0:9000{peer}", datastore.display());
    Ok(())
}

pub(crate) fn renew(args: &RenewArgs) -> Result<(), Failure> {
    let validity = validity(&args.valid_for)?;
    let file = match &args.cert {
        Some(file) => file.clone(),
        None => args.data.dir()?.join(FOLDER).join(CERTIFICATE_FILE),
    };
    Authority::open(&args.ca)
        .and_then(|authority| authority.renew(&file, validity))
        .map_err(Failure::failed)?;
    let new = ca::inspect(&file).map_err(Failure::failed)?;
    print(&format!("node {}\nexpires {}", new.node, new.expires));
    eprintln!("wrote {}; a running node reloads this file automatically", file.display());
    Ok(())
}

pub(crate) fn revoke(args: &RevokeArgs) -> Result<(), Failure> {
    let authority = Authority::open(&args.ca).map_err(Failure::failed)?;
    let ((node, record), mut known) = match issued::find(&args.ca, &args.node) {
        Ok(issued) => (issued, None),
        Err(error) => {
            let known = look_up(args, &args.node)?.ok_or_else(|| Failure::usage(error))?;
            (issued::find(&args.ca, &known.node.id).map_err(Failure::usage)?, Some(known))
        }
    };
    // The revocation of a listed id does not wait for a node that may hang.
    if record.is_none() && known.is_none() {
        known = look_up(args, &node.to_string())?;
        if known.is_none() && !args.unlisted {
            return Err(Failure::usage(format!(
                "nothing was revoked: neither {} nor the node of --data knows the id {node}; compare it with `numax \
                 peers`, and pass --unlisted if it is correct",
                issued::path(&args.ca).display()
            )));
        }
    }
    let list = authority.revoke(node).map_err(Failure::failed)?;
    print(&format!("revoked {node}"));
    if let Some(record) = record {
        eprintln!("that is the node which {record}");
    }
    match &args.datastore {
        Some(datastore) => {
            authority
                .hand_revoked_to(datastore)
                .map_err(|error| Failure::failed(format!("no node has the revocation yet: {error}")))?;
            eprintln!(
                "the node of {} forwards the revocation to all other nodes while it runs",
                datastore.display()
            );
        }
        None => eprintln!(
            "no node has the revocation yet: copy {} into the `identity` folder of one node's datastore, or name \
             a local datastore with --data",
            list.display()
        ),
    }
    let known = known.or_else(|| look_up(args, &node.to_string()).ok()?);
    let (warning, was_checked) =
        known.map_or((None, false), |known| (known.vote_warning, known.vote_checked));
    warn_of_vote(warning.as_deref(), was_checked);
    Ok(())
}

/// Only nodes know names, so this asks the datastore of `--data`, or else the one of this directory.
fn look_up(args: &RevokeArgs, name: &str) -> Result<Option<FoundNode>, Failure> {
    let local = || load(&settings::inputs(None, BTreeMap::new())).ok().map(|config| config.datastore.value);
    args.datastore.clone().or_else(local).map_or(Ok(None), |datastore| node_name::find(name, &datastore))
}

fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(Failure::failed)?
        .block_on(work)
}

pub(super) fn validity(text: &str) -> Result<Duration, Failure> {
    match parse_duration(text) {
        Ok(Duration::ZERO) => Err(Failure::usage("--valid-for: the duration must be greater than zero")),
        Ok(validity) => Ok(validity),
        Err(wrong) => Err(Failure::usage(format!("--valid-for: {wrong}"))),
    }
}
