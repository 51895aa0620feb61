//! `numax undo`.

mod json;
mod text;

use std::io::Write;
use std::time::{Duration, Instant};

use clap::Args;
use numax_api_types::format::{counted, printable};
use numax_api_types::{UndoEvent, UndoRequest};
use numax_history::parse_zoned_time;

use crate::commands::tables::TableName;
use crate::exit::{Failure, USAGE};
use crate::progress::note;
use crate::target::{TargetArgs, failure};

/// The pause between two lines of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug, Args)]
pub(crate) struct UndoArgs {
    /// The first moment of the period: RFC 3339 with a zone, a Unix time, or a form such as "10m ago"
    #[arg(long, value_name = "TIME")]
    from: String,
    /// The last moment of the period [default: now]
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// Only keys that start with this; it must not be empty (repeatable)
    #[arg(long = "prefix", value_name = "PREFIX", required_unless_present = "tables")]
    prefixes: Vec<String>,
    /// Only the rows of this table (repeatable)
    #[arg(long = "table", value_name = "DATABASE.TABLE")]
    tables: Vec<TableName>,
    /// Write the changes, instead of previewing them
    #[arg(long)]
    yes: bool,
    /// Take counters back even if a node cannot be reached; they count twice if that node has run the same undo
    #[arg(long)]
    ignore_unreachable: bool,
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON, with every entry
    #[arg(long)]
    json: bool,
}

/// What the node has reported, apart from the entries.
#[derive(Default)]
struct Facts {
    /// The period in RFC 3339.
    period: Option<(String, String)>,
    /// The names of the nodes that could not be reached.
    unreachable: Vec<String>,
    notes: Vec<String>,
}

pub(crate) fn run(args: &UndoArgs) -> Result<(), Failure> {
    // The node checks the times too, unless it runs 0.2.2.
    for time in args.to.iter().chain([&args.from]) {
        parse_zoned_time(time, 0).map_err(Failure::usage)?;
    }
    let prefixes = args.all_prefixes();
    let request = UndoRequest {
        from: args.from.clone(),
        to: args.to.clone(),
        prefix: prefixes.first().cloned(),
        prefixes: prefixes.iter().skip(1).cloned().collect(),
        write: args.yes,
        ignore_unreachable: args.ignore_unreachable,
    };
    let mut facts = Facts::default();
    let mut last_progress = None::<Instant>;
    let mut json = json::Output::default();
    let mut text = text::Output::new(args.yes);
    let show = |event| match event {
        UndoEvent::Started { from, to } => {
            let verb = if args.yes { "undoing" } else { "preview of undoing" };
            say(&format!("{verb} the changes under {} from {from} to {to}", prefixes.join(" and ")));
            facts.period = Some((from, to));
        }
        UndoEvent::Progress { activity } => {
            if last_progress.is_none_or(|last| last.elapsed() >= PROGRESS_INTERVAL) {
                last_progress = Some(Instant::now());
                note(&printable(&activity));
            }
        }
        UndoEvent::Note { text } => {
            say(&format!("note: {text}"));
            facts.notes.push(text);
        }
        UndoEvent::Unreachable { node, reason } => {
            say(&format!("warning: cannot catch up with node {node}: {reason}"));
            facts.unreachable.push(node);
        }
        UndoEvent::Entry(entry) if args.json => json.entry(&entry),
        UndoEvent::Entry(entry) => text.entry(&entry),
        UndoEvent::Finished(_) | UndoEvent::Failed { .. } => {}
    };
    let node = args.target.connect()?;
    args.tables.iter().try_for_each(|table| table.check(&node))?;
    let result = node.block_on(async |client| client.undo(&request, show).await);
    let result = result.map_err(failure);
    let Some((from, to)) = &facts.period else { return result.map(drop) };
    if args.json {
        json.finish(args, &facts, result.as_ref())?;
    }
    let summary = result.inspect_err(|failure| {
        if args.yes && failure.code() != USAGE {
            say(&format!(
                "restored entries stay restored; to continue, run: {}",
                args.command(from, to, true)
            ));
        }
    })?;
    if !args.json {
        text.finish(&summary);
    }
    if !facts.unreachable.is_empty() {
        say(
            "changes that only an unreachable node has are not undone; run the same undo again when it is back",
        );
    }
    if let (Some(from), Some(to)) = (&summary.written_from, &summary.written_to) {
        say(&format!("to take this undo back: {}", args.command(from, to, false)));
    } else if !args.yes && summary.restored > 0 {
        say(&format!("nothing was written; to write this, run: {}", args.command(from, to, true)));
    }
    if args.yes && summary.not_restored > 0 {
        let entries = counted(summary.not_restored, "entry", "entries");
        return Err(Failure::failed(format!("{entries} could not be restored; the list gives the reasons")));
    }
    Ok(())
}

/// Prints a line on stderr. A closed pipe must not end the undo.
fn say(line: &str) {
    let _ = writeln!(std::io::stderr(), "{}", printable(line));
}

impl UndoArgs {
    fn all_prefixes(&self) -> Vec<String> {
        self.prefixes.iter().cloned().chain(self.tables.iter().map(TableName::prefix)).collect()
    }

    /// The same command for another period. A time such as "10m ago" would mean another moment when it is run again.
    fn command(&self, from: &str, to: &str, yes: bool) -> String {
        let mut words = vec![format!("numax undo --from {from} --to {to}")];
        // A separate value that starts with a dash would be read as a flag.
        let flag = |prefix: &String| {
            format!("--prefix{}{}", if prefix.starts_with('-') { "=" } else { " " }, quoted(prefix))
        };
        words.extend(self.all_prefixes().iter().map(flag));
        words.extend(target_flags().iter().map(|word| quoted(word)));
        words.extend(self.ignore_unreachable.then(|| "--ignore-unreachable".to_owned()));
        words.extend(yes.then(|| "--yes".to_owned()));
        words.join(" ")
    }
}

/// The arguments after `undo` that are not its own. They name the node.
fn target_flags() -> Vec<String> {
    let all = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
    let mut words = all.skip_while(|word| word != "undo").skip(1);
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        match word.split_once('=').map_or((word.as_str(), false), |(flag, _)| (flag, true)) {
            ("--from" | "--to" | "--prefix" | "--table", false) => _ = words.next(),
            ("--from" | "--to" | "--prefix" | "--table" | "--yes" | "--json" | "--ignore-unreachable", _) => {
            }
            _ => kept.push(word),
        }
    }
    kept
}

/// A word as a shell reads it.
fn quoted(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:=@,+".contains(letter);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}
