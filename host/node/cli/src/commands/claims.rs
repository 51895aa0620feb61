//! `numax claims`.

use clap::{Args, Subcommand};
use numax_api_types::format::{counted, printable};
use numax_api_types::{ClaimFacts, ClaimQuery, ReleaseQuery};
use serde_json::json;

use super::{print, print_checked, print_json};
use crate::exit::Failure;
use crate::target::{TargetArgs, failure};

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct ClaimsArgs {
    #[command(subcommand)]
    command: Option<ClaimsCommand>,
    #[command(flatten)]
    list: ListArgs,
}

#[derive(Debug, Subcommand)]
enum ClaimsCommand {
    /// List claims and unmarked attempts; this is the default
    #[command(after_help = "Example:\n  numax claims list email: --attempts")]
    List(ListArgs),
    /// Free a key by removing one owner's claim and attempts
    ///
    /// Another owner can then claim the key, and the module is not told. Removing an attempt needs a majority of the voters.
    #[command(after_help = "Examples:\n  \
        numax claims release email:ada@example.com user-17\n  \
        numax claims release email:ada@example.com user-17 --attempts")]
    Release(ReleaseArgs),
}

#[derive(Debug, Args)]
struct ListArgs {
    /// Key prefix; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "PREFIX", default_value = "")]
    prefix: String,
    /// Only attempts that are not marked as won
    #[arg(long)]
    attempts: bool,
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct ReleaseArgs {
    /// Key, as listed by `numax claims`
    #[arg(value_name = "KEY")]
    key: String,
    /// Owner, as listed by `numax claims`
    #[arg(value_name = "OWNER")]
    owner: String,
    /// Remove only the owner's unmarked attempts, and keep a won claim
    #[arg(long)]
    attempts: bool,
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &ClaimsArgs) -> Result<(), Failure> {
    match &args.command {
        None => list(&args.list),
        Some(ClaimsCommand::List(args)) => list(args),
        Some(ClaimsCommand::Release(args)) => release(args),
    }
}

fn list(args: &ListArgs) -> Result<(), Failure> {
    let node = args.target.connect()?;
    let mut query =
        ClaimQuery { prefix: args.prefix.clone(), attempts: args.attempts, ..ClaimQuery::default() };
    let mut claims = Vec::new();
    loop {
        let page = node.block_on(async |client| client.claims(&query).await).map_err(failure)?;
        claims.extend(page.claims);
        query.cursor = page.next;
        if query.cursor.is_none() {
            break;
        }
    }
    print_checked(&match args.json {
        true => serde_json::to_string_pretty(&claims).map_err(Failure::failed)? + "\n",
        false => ClaimFacts::table(&claims),
    })
}

fn release(args: &ReleaseArgs) -> Result<(), Failure> {
    let query = ReleaseQuery { owner: args.owner.clone(), attempts: args.attempts };
    let released =
        args.target.connect()?.block_on(async |client| client.release_claim(&args.key, &query).await);
    let released = released.map_err(failure)?;
    if args.json {
        print_json(&json!(released));
        return Ok(());
    }
    let what = match (released.claim, counted(released.attempts, "attempt", "attempts")) {
        (true, _) if released.attempts == 0 => "the claim".to_owned(),
        (true, attempts) => format!("the claim and {attempts}"),
        (false, attempts) => attempts,
    };
    print(&printable(&format!("released {what} of {} on {}", args.owner, args.key)));
    Ok(())
}
