//! The terminal: lines that scroll by, below them one that names the keys; and the keys.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::fmt::{Debug, Write as _};
use std::io::{self, IsTerminal, Read, Write as _};
use std::sync::Arc;

use numax_api_types::format::{count, printable};
use numax_os::terminal::{self, Keys};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;

use crate::exit::coloured;

/// The name of the span that a node works in if there are several, with its `number`.
pub(super) const NODE: &str = "node";

/// Standard error, and standard input if that is a terminal.
pub(super) struct Screen {
    colour: bool,
    /// The last line, which names the keys. Only a terminal has one.
    keys: Mutex<String>,
    terminal: Option<Keys>,
}

impl Screen {
    /// Takes the terminal over: keys are heard without Enter.
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self { colour: coloured(), keys: Mutex::default(), terminal: Keys::take() })
    }

    /// The keys that are pressed; and apart from them `q`, which waits for nothing.
    pub(super) fn pressed() -> (UnboundedReceiver<char>, oneshot::Receiver<()>) {
        let (sender, keys) = unbounded_channel();
        let (quits, quit) = oneshot::channel();
        // It waits for a key for as long as the process lives.
        std::thread::spawn(move || {
            let mut read = io::stdin().lock().bytes().map_while(Result::ok).map(char::from);
            if read.any(|key| key == 'q' || sender.send(key).is_err()) {
                let _ = quits.send(());
            }
        });
        (keys, quit)
    }

    pub(super) fn colour(&self) -> bool {
        self.colour
    }

    /// The text in a colour of the terminal, by its number, if there are colours.
    pub(super) fn paint(&self, colour: u8, text: &str) -> String {
        if self.colour { format!("\x1b[{colour}m{text}\x1b[0m") } else { text.to_owned() }
    }

    /// One line or more.
    pub(super) fn say(&self, text: &str) {
        let keys = self.keys.lock();
        let _ = match keys.is_empty() {
            true => writeln!(io::stderr(), "{text}"),
            false => write!(io::stderr(), "\r\x1b[K{text}\n{keys}"),
        };
    }

    /// Which keys there are.
    pub(super) fn name_keys(&self, text: &str) {
        if self.terminal.is_some() && io::stderr().is_terminal() {
            let mut keys = self.keys.lock();
            // A line that wraps cannot be written over.
            let columns = terminal::columns().unwrap_or(80).max(20);
            *keys = self.paint(2, &text.chars().take(columns - 1).collect::<String>());
            let _ = write!(io::stderr(), "\r\x1b[K{keys}");
        }
    }

    /// Gives the terminal back.
    pub(super) fn leave(&self) {
        let mut keys = self.keys.lock();
        if !std::mem::take(&mut *keys).is_empty() {
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
        if let Some(terminal) = &self.terminal {
            terminal.give_back();
        }
    }

    /// Shows what modules print, and warnings; answers with the policy lines that denials name.
    pub(super) fn log(self: &Arc<Self>) -> UnboundedReceiver<String> {
        let (denied, lines) = unbounded_channel();
        let filter =
            crate::logging::filter(numax_node::config::LogLevel::Warn).with_target("numax", Level::INFO);
        let log = Log { screen: self.clone(), denied, scans: Mutex::default() };
        // A second call, in tests, leaves the first in place.
        let _ = tracing_subscriber::registry()
            .with(filter)
            .with(crate::logging::RecentLayer)
            .with(log)
            .try_init();
        lines
    }
}

struct Log {
    screen: Arc<Screen>,
    denied: UnboundedSender<String>,
    /// The statements that have been reported. Every node and every new version of the module logs them again.
    scans: Mutex<BTreeSet<String>>,
}

impl Log {
    fn note_majority(&self, statement: &str, unlisted: &str) {
        let statement = printable(&Vec::from_iter(statement.split_whitespace()).join(" "));
        if self.scans.lock().insert(format!("majority {statement}")) {
            let unlisted = printable(unlisted);
            self.screen.say(&format!(
                "  note: this needs a majority, because `merge` lacks {unlisted}\n    {statement}"
            ));
        }
    }

    fn warn_of_scan(&self, statement: &str, rows: u64) {
        let statement = printable(&Vec::from_iter(statement.split_whitespace()).join(" "));
        if self.scans.lock().insert(statement.clone()) {
            self.screen.say(&format!(
                "  {} a query scanned {} rows, and gets slower as its table grows\n    {statement}\n    \
                 If it needs only some of them, add an index to the schema, or to\n    `indexes` in policy.toml.\n    \
                 `numax sql --explain` shows the plan.",
                self.screen.paint(33, "warning:"),
                count(rows)
            ));
        }
    }
}

/// A line of the log: what it says, and what stands beside.
#[derive(Default)]
struct Line {
    message: String,
    beside: String,
    /// The line of the policy that would allow a denied call.
    policy_line: Option<String>,
    /// The number of rows that a query read in full scans.
    scanned_rows: Option<u64>,
    /// Why a statement that writes needs a majority.
    unlisted: Option<String>,
    /// The text of that query or statement.
    statement: String,
}

impl Visit for Line {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match field.name() {
            "scanned_rows" => self.scanned_rows = Some(value),
            _ => self.record_debug(field, &value),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "statement" {
            value.clone_into(&mut self.statement);
        } else if field.name() == "unlisted" {
            self.unlisted = Some(value.to_owned());
        }
        self.record_debug(field, &value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            "policy_line" => write!(self.policy_line.get_or_insert_default(), "{value:?}"),
            name => write!(self.beside, " {name}={value:?}"),
        };
    }
}

/// The number of a node, kept with its span.
struct Number(String);

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Log {
    fn on_new_span(&self, fields: &Attributes<'_>, id: &Id, spans: Context<'_, S>) {
        if let Some(span) = spans.span(id).filter(|span| span.name() == NODE) {
            fields.record(&mut |_: &Field, number: &dyn Debug| {
                span.extensions_mut().replace(Number(format!("{number:?}")));
            });
        }
    }

    fn on_event(&self, event: &Event<'_>, spans: Context<'_, S>) {
        let mut line = Line::default();
        event.record(&mut line);
        let Line { message, beside, policy_line, scanned_rows, unlisted, statement } = line;
        let screen = &self.screen;
        if let Some(rows) = scanned_rows {
            return self.warn_of_scan(&statement, rows);
        }
        if let Some(unlisted) = unlisted {
            return self.note_majority(&statement, &unlisted);
        }
        if let Some(line) = policy_line {
            // This fails only while the command is ending.
            let _ = self.denied.send(line);
            return;
        }
        let text = match (event.metadata().target(), *event.metadata().level()) {
            ("numax::guest", _) => format!("{} {message}", screen.paint(2, "│")),
            ("access", _) => format!("{message}{beside}"),
            (_, Level::ERROR) => format!("{} {message}{beside}", screen.paint(31, "error:")),
            (_, Level::WARN) => format!("{} {message}{beside}", screen.paint(33, "warning:")),
            _ => return,
        };
        let mut spans = spans.event_scope(event).into_iter().flatten();
        let node = spans.find_map(|span| Some(span.extensions().get::<Number>()?.0.clone()));
        screen.say(&format!("{:1} {text}", node.unwrap_or_default()));
    }
}
