//! Standard error, whose reader may be slow or gone. A thread that waited for it would hold up requests, so what it does not take at
//! once is left to a thread of its own, and dropped when that is too much.

use parking_lot::{Condvar, Mutex};
use std::collections::VecDeque;
use std::io::{self, IsTerminal, Write};
use std::sync::{LazyLock, Once};
use std::time::Duration;

use numax_os::process::stderr_has_room;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// Bytes that a pipe with room takes without a wait.
const PIECE: usize = 4096;

/// Bytes that may wait. Warnings and errors have twice as many, so that what guests print does not push them out.
const WAITING: usize = 1 << 20;

/// How long a line for a terminal is waited for, so that it stands before what is printed next.
const MOMENT: Duration = Duration::from_millis(5);

/// How long the end of the process waits for the reader.
const PATIENCE: Duration = Duration::from_secs(2);

struct Backlog {
    /// The first stay here while they are written, so that nothing overtakes them.
    bytes: VecDeque<u8>,
    dropped: u64,
}

static BACKLOG: Mutex<Backlog> = Mutex::new(Backlog { bytes: VecDeque::new(), dropped: 0 });
static CHANGED: Condvar = Condvar::new();

/// Takes whole lines, while no more than so many bytes wait.
pub(super) struct Stderr(usize);

impl Stderr {
    pub(super) const IMPORTANT: Stderr = Stderr(2 * WAITING);
}

impl MakeWriter<'_> for Stderr {
    type Writer = Stderr;

    fn make_writer(&self) -> Stderr {
        Stderr::IMPORTANT
    }

    fn make_writer_for(&self, line: &Metadata<'_>) -> Stderr {
        if *line.level() <= Level::WARN { Stderr::IMPORTANT } else { Stderr(WAITING) }
    }
}

impl Write for Stderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        static THREAD: Once = Once::new();
        // It says that it has room when it has some, and then waits for the rest.
        static TERMINAL: LazyLock<bool> = LazyLock::new(|| io::stderr().is_terminal());
        let mut backlog = BACKLOG.lock();
        let mut rest = line;
        let is_behind = !backlog.bytes.is_empty();
        if backlog.bytes.len() > self.0 {
            backlog.dropped += 1;
            return Ok(line.len());
        }
        while !is_behind && !*TERMINAL && !rest.is_empty() && stderr_has_room() {
            let piece;
            (piece, rest) = rest.split_at(rest.len().min(PIECE));
            // There is nobody to tell.
            let _ = io::stderr().write_all(piece);
        }
        if !rest.is_empty() {
            backlog.bytes.extend(rest);
            CHANGED.notify_all();
            THREAD
                .call_once(|| drop(std::thread::Builder::new().name("numax-log".to_owned()).spawn(catch_up)));
        }
        if *TERMINAL && !is_behind {
            CHANGED.wait_while_for(&mut backlog, |backlog| !backlog.bytes.is_empty(), MOMENT);
        }
        Ok(line.len())
    }

    /// Waits for the reader, but not for long.
    fn flush(&mut self) -> io::Result<()> {
        CHANGED.wait_while_for(&mut BACKLOG.lock(), |backlog| !backlog.bytes.is_empty(), PATIENCE);
        Ok(())
    }
}

fn catch_up() {
    loop {
        let mut waiting = BACKLOG.lock();
        CHANGED.wait_while(&mut waiting, |backlog| backlog.bytes.is_empty());
        let piece: Vec<u8> = waiting.bytes.iter().take(16 * PIECE).copied().collect();
        drop(waiting);
        // As above.
        let _ = io::stderr().write_all(&piece);
        let mut backlog = BACKLOG.lock();
        backlog.bytes.drain(..piece.len());
        let lines = std::mem::take(&mut backlog.dropped);
        drop(backlog);
        if lines > 0 {
            tracing::warn!(lines, "log lines were dropped because the log's reader is too slow");
        }
        CHANGED.notify_all();
    }
}
