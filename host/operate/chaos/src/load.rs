//! One run of the user's command.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::io::{self, PipeReader, Read};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use numax_os::children::Group;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

/// The variable in which the command finds the proxy.
pub(crate) const URL_VARIABLE: &str = "NUMAX_URL";
/// How much of the end of a run's output is kept, in bytes.
const OUTPUT_LIMIT: usize = 256 << 10;
const POLL: Duration = Duration::from_millis(10);

pub(crate) struct Ended {
    /// `None` if the run was killed at its time limit.
    pub status: Option<ExitStatus>,
    /// The end of its standard output and standard error.
    pub output: String,
}

/// Runs the command to its end or its time limit, and then kills its process group. Dropping the future kills it too.
pub(crate) async fn run_once(
    program: &OsString,
    arguments: &[OsString],
    url: &str,
    limit: Duration,
) -> io::Result<Ended> {
    let (reader, writer) = io::pipe()?;
    let mut group = Group::spawn(
        Command::new(program)
            .args(arguments)
            .env(URL_VARIABLE, url)
            .stdin(Stdio::null())
            .stdout(writer.try_clone()?)
            .stderr(writer),
    )?;
    let output = Arc::<Mutex<VecDeque<u8>>>::default();
    let (reading, read) = oneshot::channel::<()>();
    let tail = output.clone();
    thread::Builder::new().spawn(move || {
        keep_tail(reader, &tail);
        drop(reading);
    })?;
    let began = Instant::now();
    let status = loop {
        sleep(POLL).await;
        let status = group.try_wait()?;
        if status.is_some() || began.elapsed() >= limit {
            break status;
        }
    };
    drop(group);
    // A process that has left the group may hold the pipe open.
    let _ = timeout(Duration::from_millis(500), read).await;
    let output = String::from_utf8_lossy(output.lock().make_contiguous()).into_owned();
    Ok(Ended { status, output })
}

fn keep_tail(mut reader: PipeReader, tail: &Mutex<VecDeque<u8>>) {
    let mut buffer = [0; 8192];
    while let Ok(length @ 1..) = reader.read(&mut buffer) {
        let mut tail = tail.lock();
        tail.extend(&buffer[..length]);
        let excess = tail.len().saturating_sub(OUTPUT_LIMIT);
        tail.drain(..excess);
    }
}
