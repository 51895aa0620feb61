//! The output of `numax undo` for people.

use numax_api_types::format::{clip, count, counted, printable};
use numax_api_types::{UndoEntry, UndoOutcome, UndoSummary};

use crate::commands::{print, tables};

/// The number of restored entries that are listed. Those that are left alone are all listed, because they may need attention.
const LISTED: u64 = 20;

/// Characters of a value in a line.
const VALUE_CHARS: usize = 48;

pub(super) struct Output {
    writes: bool,
    restored: u64,
}

impl Output {
    pub(super) fn new(writes: bool) -> Self {
        Self { writes, restored: 0 }
    }

    pub(super) fn entry(&mut self, entry: &UndoEntry) {
        let row = tables::row_name(&entry.key).filter(|_| entry.family == "maps");
        let value = |value: &Option<String>| match value {
            None => "absent".to_owned(),
            Some(value) if row.is_some() => clip(&tables::cell(value), VALUE_CHARS),
            Some(value) => format!("\"{}\"", clip(value, VALUE_CHARS)),
        };
        let current = value(&entry.current);
        let earlier = value(&entry.earlier);
        let (label, detail) = match entry.outcome {
            UndoOutcome::AlreadyRestored => return,
            UndoOutcome::Restored => {
                self.restored += 1;
                if self.restored > LISTED {
                    return;
                }
                (if self.writes { "restored" } else { "restore" }, format!("{current} -> {earlier}"))
            }
            UndoOutcome::ChangedAgain => ("changed again", format!("stays {current}, was {earlier}")),
            UndoOutcome::NotRestored => ("not restored", entry.reason.clone().unwrap_or_default()),
        };
        let name = match (row, &entry.entry) {
            (Some(row), column) => format!("{row} {}", column.as_deref().unwrap_or_default()),
            (None, Some(part)) => format!("{} {} [{part}]", entry.family, entry.key),
            (None, None) => format!("{} {}", entry.family, entry.key),
        };
        print(&printable(&format!("{label:<13}  {}  {detail}", name.trim_end())));
    }

    pub(super) fn finish(&self, summary: &UndoSummary) {
        let UndoSummary { restored, already_restored, changed_again, not_restored, .. } = *summary;
        if restored > LISTED {
            print(&format!("… and {} more; --json lists all", count(restored - LISTED)));
        }
        let others = [
            (already_restored, "already restored"),
            (changed_again, "changed again and left alone"),
            (not_restored, "cannot be restored"),
        ];
        let others = others.iter().filter(|(number, _)| *number > 0);
        let others: String = others.map(|(number, what)| format!("; {} {what}", count(*number))).collect();
        if restored == 0 && others.is_empty() {
            return print("nothing to undo: every entry under the prefix ended the period as it began");
        }
        let verb = if self.writes { "restored" } else { "would restore" };
        print(&format!("{verb} {}{others}", counted(restored, "entry", "entries")));
    }
}
