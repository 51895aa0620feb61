//! What goes on, while it takes time.

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use numax_api_types::format::size;

/// Steps of a build or a start, on stderr: one line each, with the time it took when stderr is a
/// terminal.
pub(crate) struct Steps {
    terminal: bool,
    /// Tells of every step how long it took, wherever stderr leads.
    verbose: bool,
    running: Option<(String, Instant)>,
}

impl Steps {
    pub(crate) fn new() -> Self {
        Self { terminal: std::io::stderr().is_terminal(), verbose: false, running: None }
    }

    pub(crate) fn verbose(self, verbose: bool) -> Self {
        Self { verbose, ..self }
    }

    /// A step begins; the one before is done.
    pub(crate) fn begin(&mut self, what: &str) {
        self.done();
        eprintln!("   {what} …");
        self.running = Some((what.to_owned(), Instant::now()));
    }

    /// A tool printed a line.
    pub(crate) fn output(&mut self, line: &str) {
        eprintln!("     {line}");
    }

    /// The last step is done. Steps under a second are not worth a second line.
    pub(crate) fn done(&mut self) {
        if let Some((what, since)) = self.running.take()
            && (self.verbose || self.terminal && since.elapsed().as_secs() >= 1)
        {
            let _ = writeln!(std::io::stderr(), "   {what}: {:.2} s", since.elapsed().as_secs_f32());
        }
    }
}

/// Bytes that go by: on a terminal a line that is written over, from the first second on.
pub(crate) struct Meter {
    what: String,
    since: Instant,
    terminal: bool,
    /// Milliseconds after `since` at which the line was last written; 0: not yet.
    told: AtomicU64,
}

impl Meter {
    pub(crate) fn new(what: &str) -> Self {
        let terminal = std::io::stderr().is_terminal();
        Self { what: what.to_owned(), since: Instant::now(), terminal, told: AtomicU64::new(0) }
    }

    /// So many bytes of so many (0: unknown) are done. From any thread.
    pub(crate) fn at(&self, done: u64, total: u64) {
        let now = u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX);
        let told = self.told.load(Ordering::Relaxed);
        let due = self.terminal && now >= told.saturating_add(200).max(1000);
        if !due || self.told.compare_exchange(told, now, Ordering::Relaxed, Ordering::Relaxed).is_err() {
            return;
        }
        let of = if total > 0 { format!(" of {}", size(total)) } else { String::new() };
        let _ = write!(std::io::stderr(), "\r\x1b[K   {} {}{of}", self.what, size(done));
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        if self.told.load(Ordering::Relaxed) > 0 {
            let _ = write!(std::io::stderr(), "\r\x1b[K");
        }
    }
}

/// Prints a line of progress. Unlike `eprintln!` it does not panic on a closed pipe, which would abort a rollback.
pub(crate) fn note(line: &str) {
    let _ = writeln!(std::io::stderr(), "   {line}");
}

/// Awaits `work`, and reports the activity after one second and then every five.
pub(crate) async fn with_ticks<T>(activity: &str, work: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let mut work = std::pin::pin!(work);
    let mut pause = Duration::from_secs(1);
    loop {
        match tokio::time::timeout(pause, &mut work).await {
            Ok(result) => return result,
            Err(_) => note(&format!("{activity} … {} s", began.elapsed().as_secs())),
        }
        pause = Duration::from_secs(5);
    }
}
