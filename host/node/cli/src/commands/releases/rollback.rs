//! `numax rollback`: signs the content of an earlier release again, under a new number.

use std::path::PathBuf;

use clap::Args;
use numax_api_types::{ModuleReleases, ReleaseFacts};
use numax_releases::{Action, Record};

use super::publisher::{Attachments, Known, Publisher};
use super::{history, rollout};
use crate::exit::{DENIED, Failure};
use crate::target::{TargetsArgs, runtime};

/// `numax releases` shows this many digits of an id. A shorter `--to` is a release number.
const SHORT_ID: usize = 8;

#[derive(Debug, Args)]
pub(crate) struct RollbackArgs {
    /// Module name, as listed by `numax releases`
    #[arg(value_name = "MODULE")]
    module: String,
    /// Number or id of the release to restore [default: the version before the current one]
    #[arg(long, value_name = "RELEASE")]
    to: Option<String>,
    /// Signing key; its id must be in the nodes' `trusted_keys`
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// Also restore a release that the key with this id has signed (repeatable)
    #[arg(long, value_name = "KEY_ID")]
    signed_by: Vec<String>,
    /// Also restore a release that was signed for another cluster id, as before a new CA or on a single node
    #[arg(long)]
    other_cluster: bool,
    /// Verify and compile on the node and show what would change, but publish nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    targets: TargetsArgs,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &RollbackArgs) -> Result<(), Failure> {
    runtime()?.block_on(async {
        let publisher = Publisher::connect(&args.targets, &args.module, &args.key).await?;
        let known = publisher.known().await?;
        let target = choose(&known.module, args.to.as_deref(), &publisher.key.id().to_string())
            .map_err(|why| Failure::failed(format!("cannot roll back {}: {why}", args.module)))?;
        let action = restore(&publisher, &known, target, &args.signed_by, args.other_cluster)?;
        let attachments = Attachments { dry_run: args.dry_run, ..Attachments::default() };
        let published = publisher.publish(&known, action, attachments).await?;
        rollout::follow(&publisher, &published).await?.report(args.json)
    })
}

/// Without `to`, each rollback goes one version further back. `to` may name the current release, to sign it with another `key`.
fn choose<'a>(module: &'a ModuleReleases, to: Option<&str>, key: &str) -> Result<&'a ReleaseFacts, String> {
    let releases = history::from_current(module);
    let current = releases.first().ok_or("it has no releases; only `numax deploy --cluster` makes them")?;
    let Some(to) = to else {
        let origin = |release: &ReleaseFacts| release.restores.unwrap_or(release.number);
        let is_earlier = |release: &&ReleaseFacts| {
            release.sha256.is_some() && !release.lost && origin(release) < origin(current)
        };
        // A release that was rolled back is skipped, because the rollback that follows it comes first in the list.
        let earlier = releases.iter().copied().find(is_earlier);
        return earlier.ok_or_else(|| {
            "no earlier version is kept; choose one from `numax releases` with --to".to_owned()
        });
    };
    let is_named = |release: &&ReleaseFacts| {
        release.number.to_string() == to || to.len() >= SHORT_ID && release.id.starts_with(to)
    };
    match module.releases.iter().chain(&module.ignored).find(is_named) {
        None => Err(format!("release {to:?} is not kept; `numax releases` lists those that are")),
        Some(release) if history::is_settled(module, release) && release.signer == key => {
            Err(format!("release {to} is the current one"))
        }
        Some(release) => Ok(release),
    }
}

/// The action that restores a release. The node supplied the record, and a node must not be able to have code of its
/// choice signed. So the record counts only if the user's key, or one that the user names, has signed it. The same
/// key may sign for other clusters, so a record of another cluster id needs the user's consent too.
pub(crate) fn restore(
    publisher: &Publisher,
    known: &Known,
    release: &ReleaseFacts,
    signed_by: &[String],
    other_cluster: bool,
) -> Result<Action, Failure> {
    let refuse = |why: String| {
        Failure::new(
            DENIED,
            format!("cannot restore release {} of {}: {why}", release.number, publisher.module),
        )
    };
    let record = Record::parse(release.record.as_bytes()).map_err(|why| refuse(why.to_string()))?;
    let signer = record.signer().map_err(|why| refuse(why.to_string()))?;
    if signer != publisher.key.id() && !signed_by.contains(&signer.to_string()) {
        let caution = match history::is_ignored(&known.module, release) {
            true => ", and the node ignores it",
            false => "",
        };
        return Err(refuse(format!(
            "another key signed it{caution}; if you trust that key, add --signed-by {signer}"
        )));
    }
    let statement = record.statement();
    if statement.module != publisher.module {
        return Err(refuse("it was signed for another module".to_owned()));
    }
    if statement.cluster != known.cluster && !other_cluster {
        return Err(refuse(
            "it was signed for another cluster id; if it is from before this cluster got its CA or its name, add --other-cluster"
                .to_owned(),
        ));
    }
    match statement.action.clone() {
        Action::Release(content) => Ok(Action::Rollback { restores: statement.number, content }),
        rollback @ Action::Rollback { .. } => Ok(rollback),
        Action::Removal => Err(Failure::failed(format!(
            "release {} is a removal; use `numax undeploy --cluster`",
            statement.number
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each entry is a release (`R`), a removal (`X`), or the digit of the release that a rollback restores.
    fn history(entries: &str) -> ModuleReleases {
        let release = |(number, entry): (u64, char)| ReleaseFacts {
            number,
            id: format!("{number}abcdef012"),
            restores: entry.to_digit(10).map(u64::from),
            sha256: (entry != 'X').then(String::new),
            ..ReleaseFacts::default()
        };
        let mut releases = Vec::from_iter((1..).zip(entries.chars()).map(release));
        releases.reverse();
        ModuleReleases { releases, ..ModuleReleases::default() }
    }

    #[test]
    fn each_rollback_goes_further_back_and_skips_what_was_rolled_back() {
        for (entries, number) in [
            ("", None),
            ("R", None),
            ("RR", Some(1)),
            ("RR1", None),
            ("RRR2", Some(1)),
            ("RR1R", Some(3)),
            ("RR1R4", Some(3)),
            ("RRX", Some(2)),
            ("RXR", Some(1)),
        ] {
            assert_eq!(choose(&history(entries), None, "").ok().map(|it| it.number), number, "{entries}");
        }
    }

    #[test]
    fn ignored_releases_are_part_of_the_history_unless_they_may_be_junk() {
        for (ignored, running, expected) in
            [(&[1, 2][..], 3, 2), (&[1, 2, 3], 3, 2), (&[1, 2, 3], 0, 2), (&[3], 3, 2), (&[3], 2, 1)]
        {
            let (ignored, releases) =
                history("RRR").releases.into_iter().partition(|it| ignored.contains(&it.number));
            let running =
                Some(numax_api_types::ReleaseRef { number: running, id: format!("{running}abcdef012") });
            let module = ModuleReleases { releases, ignored, running, ..ModuleReleases::default() };
            assert_eq!(choose(&module, None, "").unwrap().number, expected, "{module:?}");
        }
    }

    #[test]
    fn a_release_is_named_by_number_or_id() {
        let releases = history("RRR");
        let found = ["1", "2abcdef0", "2a", "3", "9"]
            .map(|to| choose(&releases, Some(to), "").ok().map(|it| it.number));
        assert_eq!(found, [Some(1), Some(2), None, None, None]);
        assert_eq!(choose(&releases, Some("3"), "new key").unwrap().number, 3);
    }
}
