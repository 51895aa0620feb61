//! `numax locks`.

use clap::{Args, Subcommand};
use numax_api_types::format::{ago, printable, wrap};
use numax_api_types::{LockFacts, LockKind, LockState};
use numax_text::escape::{escape, unescape};

use super::print_checked;
use crate::exit::Failure;
use crate::target::{Running, TargetArgs, failure};

const WIDTH: usize = 80;

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct LocksArgs {
    #[command(subcommand)]
    command: Option<LocksCommand>,
    #[command(flatten)]
    list: ListArgs,
}

#[derive(Debug, Subcommand)]
enum LocksCommand {
    /// List the names that are locked; this is the default
    #[command(after_help = "Example:\n  numax locks list --json")]
    List(ListArgs),
    /// Free a name without waiting for its holder
    ///
    /// Takes over all locks of the holder, whose running turns fail. That needs a majority of the voters. Without --yes, it
    /// describes the hold and exits with 1.
    ///
    /// A hold that an older version of numax took is only removed. Its holder's unconfirmed writes can then still arrive, and
    /// break the rule that the lock protects.
    #[command(after_help = "Examples:\n  \
        numax locks release event:7\n  \
        numax locks release event:7 --module shop --yes")]
    Release(ReleaseArgs),
}

#[derive(Debug, Args)]
struct ListArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct ReleaseArgs {
    /// The name of a lock or the key of `once`, as listed by `numax locks`
    #[arg(value_name = "NAME")]
    name: String,
    /// The module, if several have locked this name
    #[arg(long, value_name = "MODULE")]
    module: Option<String>,
    /// The call that took the lock, if both have this name
    #[arg(long, value_name = "KIND", value_parser = ["lock", "once"])]
    kind: Option<String>,
    /// Release the name, and do not only describe the hold
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &LocksArgs) -> Result<(), Failure> {
    match &args.command {
        None => list(&args.list),
        Some(LocksCommand::List(args)) => list(args),
        Some(LocksCommand::Release(args)) => release(args),
    }
}

fn fetch(node: &Running) -> Result<Vec<LockFacts>, Failure> {
    Ok(node.block_on(async |client| client.locks().await).map_err(failure)?.locks)
}

fn json(locks: &[LockFacts]) -> Result<String, Failure> {
    Ok(serde_json::to_string_pretty(locks).map_err(Failure::failed)? + "\n")
}

fn list(args: &ListArgs) -> Result<(), Failure> {
    let locks = fetch(&args.target.connect()?)?;
    print_checked(&if args.json { json(&locks)? } else { LockFacts::table(&locks) })
}

fn release(args: &ReleaseArgs) -> Result<(), Failure> {
    let node = args.target.connect()?;
    let hold = choose(fetch(&node)?, args)?;
    if !args.yes {
        eprintln!("{}\n", explain(&hold));
        return Err(Failure::failed("nothing was released; to release the name, add --yes"));
    }
    let released =
        node.block_on(async |client| client.release_lock(&hold.module, &hold.name, hold.kind).await);
    let released = released.map_err(failure)?.locks;
    let line = |hold: &LockFacts| printable(&format!("released {} from {}", subject(hold), hold.node)) + "\n";
    print_checked(&if args.json { json(&released)? } else { released.iter().map(line).collect() })?;
    for hold in released.iter().filter(|hold| !hold.can_be_taken_over) {
        eprintln!("{}", paragraph(&format!("warning: {}", risk(hold))));
    }
    Ok(())
}

/// The one lock that the arguments name.
fn choose(locks: Vec<LockFacts>, args: &ReleaseArgs) -> Result<LockFacts, Failure> {
    // The list can show a character as an escape that JSON has as text.
    let name = escape(&unescape(&args.name).map_err(|error| Failure::usage(format!("NAME: {error}")))?);
    let matching = Vec::from_iter(locks.into_iter().filter(|lock| {
        lock.name == name
            && lock.state != LockState::Attempt
            && args.module.as_ref().is_none_or(|module| *module == lock.module)
            && args.kind.as_ref().is_none_or(|kind| kind == lock.kind.name())
    }));
    let Some(first) = matching.first() else {
        let absent = format!("this node knows no such hold on {name}; `numax locks` lists the holds");
        return Err(Failure::failed(printable(&absent)));
    };
    let flag = match matching.iter().any(|lock| lock.module != first.module) {
        true => "--module",
        false if matching.iter().any(|lock| lock.kind != first.kind) => "--kind",
        false => return Ok(first.clone()),
    };
    eprintln!("{}", LockFacts::table(&matching));
    Err(Failure::usage(format!("several locks have this name; choose one with {flag}")))
}

fn subject(hold: &LockFacts) -> String {
    let kind = if hold.kind == LockKind::Once { "`once` key" } else { "lock" };
    format!("the {kind} {} of {}", hold.name, hold.module)
}

fn risk(hold: &LockFacts) -> String {
    let result = match hold.kind {
        LockKind::Lock => {
            "Later turns will not have seen them, so the rule that the lock protects can break."
        }
        LockKind::Once => "A retry with this key can then take effect a second time.",
    };
    let node = &hold.node;
    format!(
        "Writes that {node} committed and never confirmed can still arrive, unless this node has them already. {result} Those \
         writes can also overwrite confirmed ones."
    )
}

/// Who holds the name, what frees it without an operator, and what a release does.
fn explain(hold: &LockFacts) -> String {
    let node = &hold.node;
    let outlook = match hold.state {
        LockState::Held | LockState::Attempt => {
            "That node is running, and releases the name when its turn ends."
        }
        LockState::HolderDown | LockState::Recovering if hold.can_be_taken_over => {
            "A takeover frees the name within 10 s, while a majority of the voters runs."
        }
        _ => {
            "Start that node, or retire it if it is lost. Then wait until `numax compare` succeeds, and release the name."
        }
    };
    let effect = match hold.can_be_taken_over {
        true => format!(
            "A release takes over all locks of {node}. Its unconfirmed turns may fail, and no rule breaks."
        ),
        false => {
            format!("An older version of numax took this hold, so a release is not safe. {}", risk(hold))
        }
    };
    let held = format!("{node} has held {} for {}. {outlook}", subject(hold), ago(hold.since_ms));
    format!("{}\n\n{}", paragraph(&held), paragraph(&effect))
}

fn paragraph(text: &str) -> String {
    wrap(&printable(text), WIDTH).join("\n")
}
