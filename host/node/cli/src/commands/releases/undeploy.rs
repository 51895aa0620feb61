//! `numax undeploy`: removes a module from some nodes, or publishes its removal from all.

use std::path::PathBuf;

use clap::Args;
use numax_releases::Action;

use super::publisher::{Attachments, Publisher};
use super::{history, rollout};
use crate::commands::node::{self, ModuleArgs};
use crate::exit::Failure;
use crate::target::runtime;

#[derive(Debug, Args)]
pub(crate) struct UndeployArgs {
    #[command(flatten)]
    subject: ModuleArgs,
    /// Publish a signed removal, which every node of the cluster follows
    #[arg(long, requires = "key")]
    cluster: bool,
    /// Signing key for --cluster; its id must be in the nodes' `trusted_keys`
    #[arg(long, value_name = "FILE", requires = "cluster")]
    key: Option<PathBuf>,
    /// With --cluster, have the node verify the removal, but publish nothing
    #[arg(long, requires = "cluster")]
    dry_run: bool,
}

pub(crate) fn run(args: &UndeployArgs) -> Result<(), Failure> {
    let Some(key) = &args.key else { return node::apply(&args.subject, node::Action::Remove) };
    let ModuleArgs { module, targets, json } = &args.subject;
    runtime()?.block_on(async {
        let publisher = Publisher::connect(targets, module, key).await?;
        let known = publisher.known().await?;
        match history::all(&known.module).first() {
            None => {
                return Err(Failure::failed(format!(
                    "{module} has no releases; to remove a module that was deployed node by node, leave out --cluster and --key"
                )));
            }
            Some(current) if current.sha256.is_none() && history::is_settled(&known.module, current) => {
                return Err(Failure::failed(format!("release {} has already removed {module}", current.number)));
            }
            Some(_) => {}
        }
        let attachments = Attachments { dry_run: args.dry_run, ..Attachments::default() };
        let published = publisher.publish(&known, Action::Removal, attachments).await?;
        let rollout = rollout::follow(&publisher, &published).await?;
        crate::commands::jobs::note_stored(&publisher.client, module).await;
        rollout.report(*json)
    })
}
