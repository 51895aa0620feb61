//! `numax ca`: an authority, and certificates by it.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use clap::{Args, Subcommand};
use numax_crdt::NodeId;
use numax_net::ca::{self, CA_CERTIFICATE, CaOptions, IssueOptions, Issued};
use numax_net::identity::FOLDER;
use numax_net::{AUTHORITY_FILE, CERTIFICATE_FILE, IdentityError, NodeKey, REVOKED_FILE};
use serde_json::json;

use super::trust::{self, InviteArgs, RenewArgs, RevokeArgs, validity};
use super::{issued as record, print, print_json};
use crate::exit::Failure;

#[derive(Debug, Args)]
pub(crate) struct CaArgs {
    #[command(subcommand)]
    command: CaCommand,
}

#[derive(Debug, Subcommand)]
enum CaCommand {
    /// Create the certificate authority of a cluster
    #[command(after_help = "Example:\n  numax ca init ./ca --name production")]
    Init {
        /// Directory to create the authority in; back it up, and keep it off the nodes
        #[arg(value_name = "DIR", default_value = "ca")]
        dir: PathBuf,
        /// Name of the authority
        #[arg(long, value_name = "NAME", default_value = "numax")]
        name: String,
        /// How long the certificate is valid
        #[arg(long, value_name = "DURATION", default_value = "3650d")]
        valid_for: String,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Issue a node's certificate for the key in its datastore
    #[command(after_help = "Examples:\n  \
        numax ca issue --ca ./ca --datastore ./data\n  \
        numax ca issue --ca ./ca --datastore ./data --host node1.example.com --host 10.0.0.1\n  \
        numax ca issue --ca ./ca --request node1.csr --out ./node1")]
    Issue {
        /// Directory of the authority
        #[arg(long, value_name = "DIR", default_value = "ca")]
        ca: PathBuf,
        /// Directory of the node's datastore; the private key stays there
        #[arg(long, visible_aliases = ["datastore-path", "data"], value_name = "DIR", default_value = ".numax/data")]
        datastore: PathBuf,
        /// Signing request of a node on another machine, made there with `numax ca request`
        #[arg(long, value_name = "FILE", conflicts_with = "datastore", requires = "out")]
        request: Option<PathBuf>,
        /// Host name or IP address to put in the certificate (repeatable)
        #[arg(long, value_name = "HOST")]
        host: Vec<String>,
        /// How long the certificate is valid
        #[arg(long, value_name = "DURATION", default_value = "397d")]
        valid_for: String,
        /// Write cert.pem and ca.pem to this directory instead of the datastore
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        /// Replace certificates of another authority; the datastore's data then joins this cluster
        #[arg(long)]
        other_cluster: bool,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Print a certificate signing request for a datastore, creating its key if needed
    ///
    /// The request holds only the public key. Sign it with `numax ca issue --request`, then copy cert.pem and
    /// ca.pem into the datastore's `identity` directory.
    #[command(after_help = "Example:\n  numax ca request --datastore ./data > node1.csr")]
    Request {
        /// Directory of the node's datastore; the private key stays there
        #[arg(long, visible_aliases = ["datastore-path", "data"], value_name = "DIR", default_value = ".numax/data")]
        datastore: PathBuf,
    },
    /// Print a `numax join` command for each new node, and wait up to ten minutes for them
    #[command(after_help = "Example:\n  numax ca invite --nodes 2 --peer 10.0.0.1:9000")]
    Invite(InviteArgs),
    /// Renew a node's certificate; the node keeps its key and needs no restart
    #[command(
        after_help = "Examples:\n  numax ca renew --data ./data\n  numax ca renew --cert node1/cert.pem"
    )]
    Renew(RenewArgs),
    /// Revoke a node permanently; its peers close their connections to it
    #[command(after_help = "Example:\n  numax ca revoke NODE --data ./data")]
    Revoke(RevokeArgs),
    /// Show the certificate of an authority, a datastore or a PEM file
    #[command(after_help = "Example:\n  numax ca show ./data")]
    Show {
        /// Directory of an authority, directory of a datastore, or a PEM file
        #[arg(value_name = "PATH", default_value = ".numax/data")]
        path: PathBuf,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
}

pub(crate) fn run(args: &CaArgs) -> Result<(), Failure> {
    match &args.command {
        CaCommand::Init { dir, name, valid_for, json } => init(dir, name, valid_for, *json),
        CaCommand::Request { datastore } => {
            let key = NodeKey::load_or_create(datastore).map_err(failed)?;
            print(ca::request(&key).map_err(failed)?.trim_end());
            Ok(())
        }
        CaCommand::Issue { ca, datastore, request, host: hosts, valid_for, out, other_cluster, json } => {
            hosts.iter().map(host).collect::<Result<Vec<_>, _>>()?;
            let options = IssueOptions { names: hosts.clone(), validity: validity(valid_for)? };
            if *other_cluster {
                eprintln!("warning: a running node trusts the old authority until it is restarted");
            }
            if let (Some(out), false) = (out, other_cluster) {
                refuse_foreign_certificates(ca, out)?;
            }
            if let (Some(request), Some(out)) = (request, out) {
                return issue_for(ca, request, &options, out, *json);
            }
            if !other_cluster && out.is_none() {
                same_cluster(ca, datastore, &datastore.join(FOLDER))?;
            }
            issue(ca, datastore, &options, out.as_deref(), *json)
        }
        CaCommand::Invite(args) => trust::invite(args),
        CaCommand::Renew(args) => trust::renew(args),
        CaCommand::Revoke(args) => trust::revoke(args),
        CaCommand::Show { path, json } => show(path, *json),
    }
}

/// Names and addresses as a certificate can hold them.
fn host(text: &String) -> Result<&String, Failure> {
    let label = |part: &str| {
        !part.is_empty()
            && part.len() <= 63
            && part.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    let name = text.strip_prefix("*.").unwrap_or(text);
    match text.parse::<IpAddr>().is_ok() || (name.len() <= 253 && name.split('.').all(label)) {
        true => Ok(text),
        false => Err(Failure::usage(format!("--host: {text:?} is not a host name or an IP address"))),
    }
}

/// `cert.pem` and `ca.pem` are common names. `--out` replaces them only where this authority issued before.
fn refuse_foreign_certificates(authority: &Path, out: &Path) -> Result<(), Failure> {
    let files = [CERTIFICATE_FILE, AUTHORITY_FILE].map(|name| out.join(name));
    let Some(existing) = files.iter().find(|file| file.exists()) else { return Ok(()) };
    let own = ca::show(authority).map_err(failed)?.node;
    if ca::inspect(&out.join(AUTHORITY_FILE)).is_ok_and(|found| found.node == own) {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "{} exists, and that folder has no {AUTHORITY_FILE} of this authority; nothing was changed. Choose another \
         folder, or replace the files with --other-cluster",
        existing.display()
    )))
}

/// A datastore that has joined a cluster stays there unless somebody says otherwise: its data would be given to the
/// other cluster.
fn same_cluster(authority: &Path, datastore: &Path, folder: &Path) -> Result<(), Failure> {
    let old = folder.join(AUTHORITY_FILE);
    if !old.is_file() {
        return Ok(());
    }
    // An authority that cannot be read is told of by who uses it.
    let Ok(new) = ca::show(authority) else { return Ok(()) };
    let old = ca::inspect(&old).map_err(failed)?.node;
    let new = new.node;
    if old == new {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "{} is certified by authority {old}, but {} is authority {new}; nothing was changed. To move the \
         datastore and all its data to that cluster, pass --other-cluster",
        datastore.display(),
        authority.display()
    )))
}

fn failed(error: IdentityError) -> Failure {
    Failure::failed(error)
}

fn init(dir: &Path, name: &str, valid_for: &str, as_json: bool) -> Result<(), Failure> {
    let options = CaOptions { name: name.to_owned(), validity: validity(valid_for)? };
    let authority = ca::init(dir, &options).map_err(failed)?;
    let id = NodeId(authority.id());
    if as_json {
        print_json(&json!({ "folder": dir, "authority": id.to_string() }));
        return Ok(());
    }
    print(&format!("authority {id}"));
    eprintln!(
        "{} holds the authority of this cluster. Anyone with ca-key.pem can add nodes, so keep it off the \
         nodes\nnext, for every node:  numax ca issue --ca {} --datastore DIR",
        dir.display(),
        dir.display()
    );
    Ok(())
}

/// For a node on another machine: its key stays there.
fn issue_for(
    authority: &Path,
    request: &Path,
    options: &IssueOptions,
    out: &Path,
    as_json: bool,
) -> Result<(), Failure> {
    let text = numax_text::read(request)
        .map_err(|error| Failure::failed(format!("cannot read {}: {error}", request.display())))?;
    let (issued, paths) = ca::issue_for(authority, &text, options, out).map_err(failed)?;
    record::note(authority, issued.node, &format!("was certified for {}", request.display()));
    said(&issued, &paths, as_json);
    if !as_json {
        let files = match out.join(REVOKED_FILE).exists() {
            true => format!("both files and {}", out.join(REVOKED_FILE).display()),
            false => "both files".to_owned(),
        };
        eprintln!("next: copy {files} into the `identity` folder of that node's datastore");
    }
    Ok(())
}

fn said(issued: &Issued, paths: &[PathBuf], as_json: bool) {
    if as_json {
        return print_json(&json!({
            "node": issued.node.to_string(),
            "authority": NodeId(issued.authority_id).to_string(),
            "files": paths,
        }));
    }
    print(&format!("node {}", issued.node));
    for path in paths {
        eprintln!("wrote {}", path.display());
    }
}

fn issue(
    authority: &Path,
    datastore: &Path,
    options: &IssueOptions,
    out: Option<&Path>,
    as_json: bool,
) -> Result<(), Failure> {
    let (issued, paths) = ca::issue(authority, datastore, options, out).map_err(failed)?;
    record::note(authority, issued.node, &format!("was certified in {}", datastore.display()));
    said(&issued, &paths, as_json);
    if as_json {
        return Ok(());
    }
    let flags = match out {
        Some(_) => {
            let [certificate, ca] = &paths;
            format!(" --tls-cert {} --tls-ca {}", certificate.display(), ca.display())
        }
        None => String::new(),
    };
    eprintln!("next:  numax run APP.wasm --datastore-path {} --listen ADDR{flags}", datastore.display());
    Ok(())
}

/// The certificate that a path means: the file, an authority's, or a datastore's.
fn certificate_of(path: &Path) -> PathBuf {
    let candidates = [path.join(CA_CERTIFICATE), path.join(FOLDER).join(CERTIFICATE_FILE)];
    candidates.into_iter().find(|candidate| candidate.is_file()).unwrap_or_else(|| path.to_path_buf())
}

fn show(path: &Path, as_json: bool) -> Result<(), Failure> {
    let path = certificate_of(path);
    let info = ca::inspect(&path).map_err(failed)?;
    let what = if info.is_authority { "authority" } else { "node" };
    if as_json {
        print_json(&json!({
            "file": path,
            (what): info.node.to_string(),
            "subject": info.subject,
            "issuer": info.issuer,
            "names": info.names,
            "not_after_unix": info.not_after.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()),
            "expired": info.valid_for().is_none(),
        }));
        return Ok(());
    }
    print(&format!("{what} {}", info.node));
    print(&format!("subject {}", info.subject));
    print(&format!("issuer {}", info.issuer));
    if !info.names.is_empty() {
        print(&format!("names {}", info.names.join(", ")));
    }
    match info.valid_for() {
        Some(left) => print(&format!("expires {} (in {} days)", info.expires, left.as_secs() / 86_400)),
        None => print(&format!("expired {}", info.expires)),
    }
    Ok(())
}
