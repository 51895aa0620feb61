//! The output of `numax undo --json`: one object. Its entries are printed as they arrive, so they need no memory.

use numax_api_types::{UndoEntry, UndoSummary};
use serde_json::json;

use super::{Facts, UndoArgs};
use crate::commands::print_checked;
use crate::exit::Failure;

const START: &str = "{\n  \"entries\": [";

#[derive(Default)]
pub(super) struct Output {
    has_entries: bool,
    /// The first error. The undo continues after it.
    failure: Option<Failure>,
}

impl Output {
    pub(super) fn entry(&mut self, entry: &UndoEntry) {
        let before = if std::mem::replace(&mut self.has_entries, true) { "," } else { START };
        let printed = print_checked(&format!("{before}\n    {}", json!(entry)));
        self.failure = self.failure.take().or(printed.err());
    }

    pub(super) fn finish(
        self,
        args: &UndoArgs,
        facts: &Facts,
        result: Result<&UndoSummary, &Failure>,
    ) -> Result<(), Failure> {
        let (from, to) = facts.period.clone().unzip();
        let rest = json!({
            "from": from,
            "to": to,
            "prefix": args.prefixes.first(),
            "prefixes": args.prefixes,
            "preview": !args.yes,
            "unreachable": facts.unreachable,
            "notes": facts.notes,
            "summary": result.ok(),
            "error": result.err().map(|failure| failure.text(false).trim_start_matches("error: ").to_owned()),
        });
        let rest = format!("{rest:#}");
        let before = if self.has_entries { "\n  " } else { START };
        print_checked(&format!("{before}],{}\n", rest.strip_prefix('{').unwrap_or(&rest)))?;
        self.failure.map_or(Ok(()), Err)
    }
}
