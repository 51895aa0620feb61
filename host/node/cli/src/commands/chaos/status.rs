//! The progress of a test on stderr: one line that is rewritten on a terminal, and otherwise a line for each change of activity.

use std::io::{IsTerminal, Write, stderr};

use numax_api_types::format::clip;
use numax_chaos::Progress;

/// Returns to the start of the line, and erases it.
const ERASE: &str = "\r\x1b[K";

/// Dropping it erases the line.
pub(super) struct StatusLine {
    is_terminal: bool,
    shown: String,
}

impl StatusLine {
    pub(super) fn new() -> Self {
        Self { is_terminal: stderr().is_terminal(), shown: String::new() }
    }

    pub(super) fn show(&mut self, progress: Progress) {
        let left = progress.left.map(|left| format!("{:>3} s left  ", left.as_millis().div_ceil(1000)));
        let line = format!("{}{:<24}  {}", left.unwrap_or_default(), progress.activity, progress.responses);
        let line = line.trim_end();
        if self.is_terminal && line != self.shown {
            // A line that wraps could not be erased.
            let columns = numax_os::terminal::columns().filter(|columns| *columns > 0).unwrap_or(80);
            let _ = write!(stderr(), "{ERASE}{}", clip(line, columns - 1));
            line.clone_into(&mut self.shown);
        } else if !self.is_terminal && progress.activity != self.shown && progress.activity != "no fault" {
            let _ = writeln!(stderr(), "{line}");
        }
        if !self.is_terminal {
            self.shown = progress.activity;
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        let _ = writeln!(stderr(), "{}", if self.is_terminal { ERASE } else { "" });
    }
}
