//! Runs a credential helper with a time limit.
//!
//! The helper stays in this process's group, because it may ask for a passphrase on the terminal. A process that the helper has
//! started can thus outlive it and keep its output open, so threads read that output and nothing joins them.

use std::io::{self, Read, Write};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

/// The bytes that are read of each output. The largest tokens have a few thousand.
const MAX_OUTPUT: u64 = 1 << 20;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Runs `command` with `input`, and blocks. After `timeout` it kills the helper, and fails with [`io::ErrorKind::TimedOut`].
pub(crate) fn run(command: &mut Command, input: &str, timeout: Duration) -> io::Result<Output> {
    let deadline = Instant::now() + timeout;
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let output = communicate(&mut child, input, deadline);
    if output.is_err() {
        // These fail only if the helper has ended already.
        let _ = child.kill();
        let _ = child.wait();
    }
    output
}

fn communicate(child: &mut Child, input: &str, deadline: Instant) -> io::Result<Output> {
    let stdout = read_in_background(child.stdout.take())?;
    let stderr = read_in_background(child.stderr.take())?;
    if let Some(mut stdin) = child.stdin.take() {
        // A registry's name fits into the pipe. A helper may respond without reading it.
        let _ = stdin.write_all(input.as_bytes());
    }
    let status = wait(child, deadline)?;
    let receive = |output: Receiver<Vec<u8>>| {
        let left = deadline.saturating_duration_since(Instant::now());
        output.recv_timeout(left).map_err(|_| io::Error::from(io::ErrorKind::TimedOut))
    };
    Ok(Output { status, stdout: receive(stdout)?, stderr: receive(stderr)? })
}

fn wait(child: &mut Child, deadline: Instant) -> io::Result<ExitStatus> {
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        if Instant::now() >= deadline {
            return Err(io::ErrorKind::TimedOut.into());
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn read_in_background(pipe: Option<impl Read + Send + 'static>) -> io::Result<Receiver<Vec<u8>>> {
    let pipe = pipe.ok_or(io::ErrorKind::BrokenPipe)?;
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new().spawn(move || {
        let mut bytes = Vec::new();
        // The caller notices output that is incomplete, and may have stopped waiting for it.
        let _ = pipe.take(MAX_OUTPUT).read_to_end(&mut bytes);
        let _ = sender.send(bytes);
    })?;
    Ok(receiver)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn a_helper_that_hangs_is_killed() {
        let folder = tempfile::tempdir().unwrap();
        // The second helper's child holds the output open. It ends when the helper is gone.
        for hang in ["exec sleep 600", "(while kill -0 $$; do sleep 1; done); echo late"] {
            let mut helper = shell(&format!("echo $$ > pid; {hang}"));
            let error = run(helper.current_dir(&folder), "server", Duration::from_secs(1)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::TimedOut);
            let probe = shell("kill -0 $(cat pid)").current_dir(&folder).output().unwrap();
            assert!(!probe.status.success(), "the helper still runs");
        }
    }

    #[test]
    fn endless_output_is_cut_off() {
        let output = run(&mut shell("cat >&2; exec yes"), "server", Duration::from_secs(600)).unwrap();
        assert_eq!(output.stdout.len() as u64, MAX_OUTPUT);
        assert!(output.stderr.starts_with(b"server") && !output.status.success());
    }
}
