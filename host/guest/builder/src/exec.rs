//! Running other programs.

use crate::BuildError;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Weak};
use std::thread;

/// Lines of a failed program's output that an error shows. Compilers put the first error far above the last line;
/// sixty lines hold the errors of most failed builds and still fit a terminal's scrollback.
const TAIL_LINES: usize = 60;

/// The programs that run at present.
static RUNNING: Mutex<Vec<Weak<Mutex<Child>>>> = Mutex::new(Vec::new());

/// Ends the programs of all builds under way: whoever quits leaves no compiler behind.
pub fn stop() {
    for child in RUNNING.lock().drain(..) {
        if let Some(child) = child.upgrade() {
            let _ = child.lock().kill();
        }
    }
}

/// Makes a program one that [`stop`] ends.
pub(crate) fn stoppable(child: Child) -> Arc<Mutex<Child>> {
    let child = Arc::new(Mutex::new(child));
    let mut running = RUNNING.lock();
    running.retain(|other| other.strong_count() > 0);
    running.push(Arc::downgrade(&child));
    child
}

/// A program that has ended.
pub(crate) struct Finished {
    pub status: ExitStatus,
    /// All of its standard output.
    pub stdout: String,
    /// The last lines of its standard error, or of its output if that is empty.
    pub tail: String,
}

/// Runs `command` to its end and hands every line it prints to `line`.
pub(crate) fn run(command: &mut Command, mut line: impl FnMut(&str)) -> Result<Finished, BuildError> {
    let program = PathBuf::from(command.get_program());
    let started = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = started.map_err(BuildError::io("start", &program))?;
    let out = child.stdout.take();
    let err = child.stderr.take();
    let child = stoppable(child);
    let (sender, lines) = channel();
    let mut stdout = String::new();
    let mut out_tail = VecDeque::new();
    let mut err_tail = VecDeque::new();
    thread::scope(|s| {
        let other = sender.clone();
        s.spawn(move || out.map(|r| send_lines(r, false, &other)));
        s.spawn(move || err.map(|r| send_lines(r, true, &sender)));
        for (is_err, text) in lines {
            line(&text);
            let tail = if is_err { &mut err_tail } else { &mut out_tail };
            if tail.len() == TAIL_LINES {
                tail.pop_front();
            }
            if !is_err {
                stdout.push_str(&text);
                stdout.push('\n');
            }
            tail.push_back(text);
        }
    });
    let status = child.lock().wait().map_err(BuildError::io("wait for", &program))?;
    let mut tail: VecDeque<String> = if err_tail.is_empty() { out_tail } else { err_tail };
    Ok(Finished { status, stdout, tail: tail.make_contiguous().join("\n") })
}

fn send_lines(from: impl Read, is_err: bool, to: &Sender<(bool, String)>) {
    let mut from = BufReader::new(from);
    let mut bytes = Vec::new();
    while from.read_until(b'\n', &mut bytes).is_ok_and(|n| n > 0) {
        let text = String::from_utf8_lossy(&bytes).trim_end().to_string();
        if to.send((is_err, text)).is_err() {
            return;
        }
        bytes.clear();
    }
}

/// A command as a person would type it.
pub(crate) fn shown(command: &Command) -> String {
    let mut text = Path::new(command.get_program())
        .file_name()
        .map_or_else(String::new, |n| n.to_string_lossy().into_owned());
    for a in command.get_args() {
        text.push(' ');
        let a = a.to_string_lossy();
        if a.is_empty() || a.contains(char::is_whitespace) {
            text.push_str(&format!("'{a}'"));
        } else {
            text.push_str(&a);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_and_errors_are_kept_apart() {
        let mut command = Command::new("sh");
        command.args(["-c", "echo out; echo err >&2; exit 3"]);
        let mut seen = Vec::new();
        let done = run(&mut command, |l| seen.push(l.to_string())).unwrap();
        seen.sort();
        assert_eq!((done.status.code(), done.stdout.as_str(), done.tail.as_str()), (Some(3), "out\n", "err"));
        assert_eq!(seen, ["err", "out"]);
    }

    #[test]
    fn the_tail_is_bounded() {
        let mut command = Command::new("sh");
        command.args(["-c", "i=0; while [ $i -lt 500 ]; do echo line $i >&2; i=$((i+1)); done"]);
        let done = run(&mut command, |_| {}).unwrap();
        assert_eq!(done.tail.lines().count(), TAIL_LINES);
        assert!(done.tail.ends_with("line 499"), "{}", done.tail);
    }
}
