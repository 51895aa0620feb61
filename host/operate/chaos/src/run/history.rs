//! Finds the writes behind the rows of a failed check.
//!
//! A result does not say which keys its rows came from. So each cell is tried as the `id` of each table that the statement names.

use std::time::Duration;

use numax_admin::Client;
use numax_api_types::{CheckResult, HistoryQuery, KeyChange, SqlResult};
use numax_policy::tables::{Source, Table};
use tokio::time::timeout;

use crate::report::History;

/// The rows whose cells are tried.
const ROWS: usize = 2;
/// The keys in a report.
const KEYS: usize = 3;
/// The changes of each key in a report.
const CHANGES: usize = 8;
/// The changes that are searched for those that touch the row.
const SEARCHED: usize = 1000;
/// The limit for the whole search. A fault may stop the node meanwhile.
const TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn of_rows(client: &Client, tables: &[Table], check: &CheckResult) -> Vec<History> {
    let mut found = Vec::<History>::new();
    let search = async {
        for row in check.result.rows.iter().take(ROWS) {
            let cells = Vec::from_iter(row.iter().map(SqlResult::cell));
            for (family, key) in candidates(tables, &check.statement, &cells) {
                if found.len() == KEYS || found.iter().any(|history| history.key == key) {
                    continue;
                }
                let query =
                    HistoryQuery { key, family: Some(family.to_owned()), from: None, limit: Some(SEARCHED) };
                if let Ok(history) = client.key_history(&query).await
                    && !history.changes.is_empty()
                {
                    let total = history.changes.len();
                    let changes = select(history.changes, &cells);
                    found.push(History {
                        key: query.key,
                        more: history.more || changes.len() < total,
                        changes,
                    });
                }
            }
        }
    };
    let _ = timeout(TIMEOUT, search).await;
    found
}

/// The family and the escaped key of each value that a row may have come from.
fn candidates(tables: &[Table], statement: &str, cells: &[String]) -> Vec<(&'static str, String)> {
    let words = Vec::from_iter(statement.split(|letter: char| !letter.is_alphanumeric() && letter != '_'));
    let is_named = |table: &&Table| words.iter().any(|word| word.eq_ignore_ascii_case(&table.name));
    let mut keys = Vec::new();
    // The first column usually identifies the row, so its keys come first.
    for cell in cells {
        for table in tables.iter().filter(is_named) {
            let family = if table.source == Source::Fields { Source::Maps } else { table.source }.name();
            let id = if table.keys.is_prefix() { cell.as_str() } else { "" };
            keys.push((family, format!("{}{id}", table.keys.start()).replace('\\', "\\\\")));
        }
    }
    keys
}

/// The last changes, oldest first. If the row names a field or an element, only the changes of that entry.
fn select(mut newest_first: Vec<KeyChange>, cells: &[String]) -> Vec<KeyChange> {
    let touches_row = |change: &KeyChange| change.entries.iter().any(|entry| cells.contains(entry));
    if newest_first.iter().any(touches_row) {
        newest_first.retain(touches_row);
    }
    newest_first.into_iter().take(CHANGES).rev().collect()
}
