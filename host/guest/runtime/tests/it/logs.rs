//! What the program logs, for tests to look at: by the name of a module, so that tests side by side do not mix.

use std::cell::Cell;
use std::fmt::{Debug, Write};
use std::sync::{Mutex, Once};
use tracing::field::{Field, Visit};
use tracing::{Event, Metadata, Subscriber, span};

static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

thread_local! {
    /// Whether this thread repeats a test with the guests of WASI 0.3.
    pub static IS_WASI_03: Cell<bool> = const { Cell::new(false) };
}

/// The name of a test's module. The two runs of a repeated test use different ones, so that their logs do not mix.
pub fn module_name(name: &str) -> String {
    if IS_WASI_03.get() { name.replacen('-', "-03-", 1) } else { name.to_owned() }
}

struct Collector;

struct Line(String);

impl Visit for Line {
    fn record_str(&mut self, field: &Field, value: &str) {
        write!(self.0, " {}={value}", field.name()).unwrap();
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        write!(self.0, " {}={value:?}", field.name()).unwrap();
    }
}

impl Subscriber for Collector {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("numax") || metadata.target() == "access"
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut line = Line(event.metadata().level().to_string());
        event.record(&mut line);
        LINES.lock().unwrap().push(line.0);
    }

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

/// Collects from now on.
pub fn start() {
    static START: Once = Once::new();
    START.call_once(|| tracing::subscriber::set_global_default(Collector).unwrap());
}

/// What has been logged with a module's name in it.
pub fn of(module: &str) -> Vec<String> {
    let module = module_name(module);
    LINES.lock().unwrap().iter().filter(|line| line.contains(&module)).cloned().collect()
}
