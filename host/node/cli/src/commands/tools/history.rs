//! `numax history`, and the requests of `--at`. Only a running node reads the past.

use numax_admin::{Client, ClientError};
use numax_api_types::HistoryQuery;
use numax_api_types::format::{clip, printable};
use serde_json::json;

use super::args::HistoryArgs;
use crate::commands::{print, print_json, tables};
use crate::exit::Failure;
use crate::progress::with_ticks;
use crate::target::{Running, failure};

/// Characters of a row in a line.
const ROW_CHARS: usize = 400;

pub(crate) fn run(args: &HistoryArgs) -> Result<(), Failure> {
    let key = args.table.as_ref().map_or_else(|| args.key.clone(), |table| table.key(&args.key));
    let family = args.family.clone();
    let from = args.from.clone();
    let query = HistoryQuery { key, family, from, limit: Some(args.limit) };
    let node = args.target.connect()?;
    args.table.iter().try_for_each(|table| table.check(&node))?;
    let history = ask(&node, async |node| node.key_history(&query).await)?;
    if args.json {
        print_json(&json!(history));
        return Ok(());
    }
    if args.table.is_some() {
        let width = history.changes.iter().map(|change| change.node.chars().count()).max().unwrap_or(0);
        for change in &history.changes {
            let columns = clip(&tables::columns(change.value.as_ref(), &change.entries), ROW_CHARS);
            print(&printable(&format!("{}  {:width$}  {columns}", change.time, change.node)));
        }
    } else {
        history.lines().lines().for_each(print);
    }
    eprintln!("{}{}", history.extent(), if history.more { "; raise --limit to see them" } else { "" });
    warn(&history.notes);
    Ok(())
}

/// Sends a request that reads the log, and shows that it is still running.
pub(super) fn ask<T>(
    node: &Running,
    request: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
) -> Result<T, Failure> {
    node.block_on(async |node| with_ticks("reading the history", request(node)).await).map_err(failure)
}

pub(super) fn warn(notes: &[String]) {
    for note in notes {
        eprintln!("warning: {}", printable(note));
    }
}
