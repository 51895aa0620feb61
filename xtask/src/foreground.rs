//! `numax dev` or `numax run` as in a terminal: what it says is read, and keys are pressed.

use anyhow::{Context, Result, bail};
use numax_harness::PATIENCE;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

/// A program that runs until this is dropped.
pub struct Foreground {
    child: Child,
    lines: Receiver<String>,
    said: String,
}

impl Foreground {
    /// Starts it.
    pub fn start(command: &mut Command) -> Result<Self> {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
        let stderr = child.stderr.take().context("no standard error")?;
        let (say, lines) = channel();
        std::thread::spawn(move || {
            BufReader::new(stderr).lines().map_while(Result::ok).try_for_each(|line| say.send(line))
        });
        Ok(Self { child, lines, said: String::new() })
    }

    /// Waits for the next line with these words, and gives what follows them.
    pub fn says(&mut self, words: &str) -> Result<String> {
        let end = Instant::now() + PATIENCE;
        while let Ok(line) = self.lines.recv_timeout(end.saturating_duration_since(Instant::now())) {
            self.said += &format!("  | {line}\n");
            if let Some((_, rest)) = line.split_once(words) {
                return Ok(rest.to_owned());
            }
        }
        bail!("numax does not say {words:?}:\n{}", self.said)
    }

    /// Waits for the next address that it serves.
    pub fn url(&mut self) -> Result<String> {
        Ok(format!("http://{}", self.says("http://")?.split(' ').next().unwrap_or_default()))
    }

    /// Presses a key.
    pub fn press(&mut self, key: &str) -> Result<()> {
        Ok(self.child.stdin.as_mut().context("no standard input")?.write_all(key.as_bytes())?)
    }

    /// Ends it at once. Unlike [`Self::stop`], this also works on Windows.
    pub fn kill(&mut self) -> Result<()> {
        self.child.kill()?;
        Ok(self.child.wait().map(drop)?)
    }

    /// Ends it in good order, and gives all that it has said.
    pub fn stop(&mut self) -> &str {
        if let Ok(None) = self.child.try_wait() {
            let _ = Command::new("kill").arg(self.child.id().to_string()).status();
            let _ = self.child.wait();
        }
        self.said.extend(self.lines.iter().map(|line| format!("  | {line}\n")));
        &self.said
    }
}

impl Drop for Foreground {
    fn drop(&mut self) {
        self.stop();
    }
}
