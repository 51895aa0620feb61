//! `numax logs`.

use std::io::{self, Write};
use std::ops::ControlFlow;

use clap::Args;
use numax_api_types::LogRecord;
use numax_api_types::format::is_bidi_control;

use crate::exit::Failure;
use crate::target::TargetArgs;

#[derive(Debug, Args)]
pub(crate) struct LogsArgs {
    /// Only records about this module
    #[arg(value_name = "MODULE")]
    module: Option<String>,
    /// Keep printing new records
    #[arg(short, long)]
    follow: bool,
    /// Only records that are at least this severe
    #[arg(long, value_parser = ["error", "warn", "info", "debug", "trace"])]
    level: Option<String>,
    #[command(flatten)]
    target: TargetArgs,
    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &LogsArgs) -> Result<(), Failure> {
    let module = args.module.as_deref();
    let level = args.level.as_deref();
    let show = |record: LogRecord| {
        let line = if args.json { serde_json::json!(record).to_string() } else { format_record(&record) };
        // A closed pipe ends the command, and is no error.
        writeln!(io::stdout(), "{line}").map_or(ControlFlow::Break(()), ControlFlow::Continue)
    };
    args.target.connect()?.call(async |node| {
        if args.follow {
            let missed =
                |count| eprintln!("warning: {count} records were missed, because the node logs too fast");
            return node.follow_logs(module, level, show, missed).await;
        }
        let _ = node.logs(module, level).await?.into_iter().try_for_each(show);
        Ok(())
    })
}

/// Guests write to the log, so control characters are escaped and further lines are indented.
fn format_record(record: &LogRecord) -> String {
    let level = format!("{:?}", record.level).to_uppercase();
    let mut line = format!("{} {level:>5} ", numax_crdt::names::time(record.time_ms));
    let module = record.module.as_ref().map(|module| format!("{module}: ")).unwrap_or_default();
    for letter in module.chars().chain(record.message.chars()) {
        match letter {
            '\n' => line.push_str("\n    "),
            _ if letter.is_control() || is_bidi_control(letter) => line.extend(letter.escape_default()),
            _ => line.push(letter),
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guest_cannot_control_the_terminal() {
        let module = Some("shop".to_owned());
        let message = "\x1b[2J\rone\ntwo".to_owned();
        let record = LogRecord { seq: 1, time_ms: 0, level: numax_api_types::Level::Info, module, message };
        assert_eq!(format_record(&record), "1970-01-01T00:00:00.000Z  INFO shop: \\u{1b}[2J\\rone\n    two");
    }
}
