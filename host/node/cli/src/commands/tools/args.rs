//! Arguments of the tools for datastores.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::commands::tables::TableName;
use crate::settings::DataArgs;
use crate::target::TargetArgs;

/// The node or datastore to read.
#[derive(Debug, Args)]
pub(crate) struct LookArgs {
    #[command(flatten)]
    pub target: TargetArgs,
    #[command(flatten)]
    pub scratch: ScratchArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ScratchArgs {
    /// Directory for a temporary copy of a stopped datastore [default: the system's temporary directory]
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
}

/// The schema for a SQLite file.
#[derive(Debug, Args)]
pub(crate) struct PolicyArgs {
    /// For a SQLite file: the policy that declares the [database] [default: policy.toml]
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct InspectArgs {
    /// Key; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "KEY")]
    pub key: String,
    /// Only this family: counters, pn-counters, registers, maps, sets, lists, docs, expiring, claims, blobs
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
    /// Only the row with this name, as shown by `diff` and `inspect`
    #[arg(long, value_name = "ROW")]
    pub row: Option<String>,
    /// Maximum number of rows per family
    #[arg(long, value_name = "N", default_value_t = 1000)]
    pub limit: usize,
    #[command(flatten)]
    pub look: LookArgs,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct KeysArgs {
    /// Key prefix; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "PREFIX", default_value = "")]
    pub prefix: String,
    /// Only this family: counters, pn-counters, registers, maps, sets, lists, docs, expiring, claims, blobs, local [default: all except local]
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
    /// Read the state at this time from a running node: RFC 3339, a Unix time, or a form such as "10m ago"
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    pub look: LookArgs,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// Key; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "KEY")]
    pub key: String,
    /// Only this family: counters, pn-counters, registers, maps, sets, lists, docs, expiring, claims, blobs, local
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
    /// Read the state at this time from a running node: RFC 3339, a Unix time, or a form such as "10m ago"
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    pub look: LookArgs,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct HistoryArgs {
    /// Key; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "KEY")]
    pub key: String,
    /// Show a row of this table; KEY is its primary key: a number, a text or a JSON array
    #[arg(long, value_name = "DATABASE.TABLE", conflicts_with = "family")]
    pub table: Option<TableName>,
    /// Only this family: counters, pn-counters, registers, maps, sets, lists, docs, expiring, claims, blobs
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
    /// Only changes at or after this time: RFC 3339, a Unix time, or a form such as "10m ago"
    #[arg(long, value_name = "TIME")]
    pub from: Option<String>,
    /// Maximum number of changes, up to 1000
    #[arg(long, value_name = "N", default_value_t = 20)]
    pub limit: usize,
    #[command(flatten)]
    pub target: TargetArgs,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    /// Key; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "KEY")]
    pub key: String,
    /// New value: text for registers, docs and local; an integer for counters; JSON for the other families
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    pub value: String,
    /// Family of the value: counters, pn-counters, registers, maps, sets, lists, docs, expiring, blobs, local
    #[arg(long, value_name = "FAMILY", default_value = "registers")]
    pub family: String,
    #[command(flatten)]
    pub target: TargetArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    /// Key; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "KEY")]
    pub key: String,
    /// Only this family: registers, maps, sets, lists, docs, expiring, blobs, local [default: all that have the key]
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
    #[command(flatten)]
    pub target: TargetArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ExportKeysArgs {
    /// Key prefix; write a backslash as \\ and any byte as \xNN
    #[arg(value_name = "PREFIX", default_value = "")]
    pub prefix: String,
    /// Only this family: counters, pn-counters, registers, maps, sets, lists, docs, expiring, claims, blobs, local
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
    /// Write strings as JSON defines them, without the escapes \\ and \xNN
    #[arg(long)]
    pub plain_strings: bool,
    /// Write a module's database to this new SQLite file, instead of printing keys
    #[arg(long, value_name = "FILE", conflicts_with_all = ["prefix", "family", "plain_strings"])]
    pub sqlite: Option<PathBuf>,
    #[command(flatten)]
    pub policy: PolicyArgs,
    /// Read the state at this time from a running node: RFC 3339, a Unix time, or a form such as "10m ago"
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    pub look: LookArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// File of JSON lines, as written by `numax export`, or a SQLite file; - reads lines from stdin
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// List what would be added, overwritten and refused, but write nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Read strings as JSON defines them, even if they look like the escapes \\ and \xNN
    #[arg(long)]
    pub plain_strings: bool,
    /// Read \\ and \xNN as escapes, for an export of numax 0.2.2 or earlier
    #[arg(long, conflicts_with = "plain_strings")]
    pub escaped: bool,
    #[command(flatten)]
    pub policy: PolicyArgs,
    #[command(flatten)]
    pub look: LookArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DiffArgs {
    /// Datastore directory of a stopped node
    #[arg(value_name = "A")]
    pub a: PathBuf,
    /// Datastore directory of another stopped node
    #[arg(value_name = "B")]
    pub b: PathBuf,
    /// Show all differences instead of only the first
    #[arg(long)]
    pub all: bool,
    /// Only this family: counters, pn-counters, registers, maps, sets, lists, docs, expiring, claims, blobs
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
    /// Only keys with this prefix
    #[arg(long, value_name = "PREFIX", default_value = "")]
    pub prefix: String,
    #[command(flatten)]
    pub scratch: ScratchArgs,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct LogArgs {
    #[command(subcommand)]
    pub command: LogCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LogCommand {
    /// Print a datastore's log as JSON lines, with the id, time and operations of each batch
    ///
    /// `numax replay` rebuilds the datastore from an export that has no filter, or only --until.
    #[command(after_help = "Examples:\n  \
        numax log export --data ./data --out log.jsonl\n  \
        numax log export --data ./data --until \"10m ago\" --out earlier.jsonl\n  \
        numax log export --data ./data --key demo:visits --family counters\n  \
        numax log export --data ./data --origin 3fa2c1d0 --seq 120..130")]
    Export(Box<ExportArgs>),
}

#[derive(Debug, Args)]
pub(crate) struct ExportArgs {
    #[command(flatten)]
    pub data: DataArgs,
    /// Output file [default: stdout]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Only records after this log position
    #[arg(long, value_name = "POSITION")]
    pub after: Option<u64>,
    /// Only records up to this log position, or up to this time: RFC 3339, @UNIX_TIME, or a form such as "10m ago"
    #[arg(long, value_name = "POSITION|TIME")]
    pub until: Option<String>,
    /// Only batches from this origin: NODE or NODE/START, where NODE is a name, an id or a prefix of one
    #[arg(long, value_name = "ORIGIN")]
    pub origin: Option<String>,
    /// Only batches with these sequence numbers: N or N..M
    #[arg(long, value_name = "SEQ")]
    pub seq: Option<String>,
    /// Only batches that write this key
    #[arg(long, value_name = "KEY")]
    pub key: Option<String>,
    /// Only batches that write this family
    #[arg(long, value_name = "FAMILY")]
    pub family: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// A file from `numax log export`, a datastore directory, or a directory of log segments
    #[arg(value_name = "LOG")]
    pub log: PathBuf,
    /// Directory for the new datastore; it must be empty or not exist
    #[arg(value_name = "NEW")]
    pub new: PathBuf,
    /// Storage engine of the new datastore: redb, fjall, sled
    #[arg(long, value_name = "ENGINE", default_value = "redb")]
    pub storage: String,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}
