//! Finds uncaught exceptions. The SDKs catch them, so a node counts no trap, and only its log has the evidence.

use std::time::Duration;

use tokio::time::sleep;

use super::{Test, error_of};
use crate::cluster::node_name;
use crate::report::{Failure, FailureKind};

/// How long a line may take to reach a node's log file.
pub(super) const LOG_DELAY: Duration = Duration::from_millis(200);
/// How a node's log line introduces what the module has printed during a failed request.
const STDERR: &str = "; its standard error was ";

impl Test<'_> {
    /// Fails if a handler has thrown on this node. The node may be down.
    pub(super) async fn check_exceptions(&self, node: usize) -> Result<(), Failure> {
        let failure = |handler: &str, error: &str| {
            let message = format!("{handler} had an uncaught exception or error on {}", node_name(node));
            Failure::new(FailureKind::Exception, message).on(node).output(&readable(error))
        };
        if let Some(line) = self.cluster.new_log_lines(node).lines().find(|line| is_event_exception(line)) {
            return Err(failure("a timer or an event handler", &error_of(line).unwrap_or_default()));
        }
        let errors = self.proxy.default_errors(node);
        if errors.is_empty() {
            return Ok(());
        }
        sleep(LOG_DELAY).await;
        let log = self.cluster.log(node);
        for error in errors {
            let line = error.id.as_deref().and_then(|id| log.lines().rev().find(|line| line.contains(id)));
            match line.and_then(error_of) {
                Some(logged) if is_deliberate(&logged) => self.proxy.dismiss(&error),
                Some(logged) => return Err(failure("a request handler", &logged)),
                None => {
                    return Err(failure("a request handler", "")
                        .hint("The node did not log it. The module may have exceeded its log quota."));
                }
            }
        }
        Ok(())
    }
}

/// An uncaught exception is always printed. An `HttpError` is printed too, but the app has chosen its status.
fn is_deliberate(logged: &str) -> bool {
    logged.split_once(STDERR).is_none_or(|(_, stderr)| stderr.contains("HttpError: "))
}

/// An `unavailable` error is expected during a fault. The SDKs word it differently.
fn is_event_exception(line: &str) -> bool {
    let is_unavailable =
        || ["unavailable", "Unavailable", "not available at present"].iter().any(|it| line.contains(it));
    line.contains(" failed; its open turn is rolled back") && !is_unavailable()
}

/// Splits a logged error into lines, and leaves out the middle of a long stack.
fn readable(error: &str) -> String {
    const LINES: usize = 12;
    let text = error.replacen(STDERR, ", and printed:\n", 1);
    let text = text.replace("\\n", "\n").replace("\\t", "\t").replace("\\\"", "\"");
    let mut lines = Vec::from_iter(text.lines());
    // JavaScript prints the message before the frames, and Go and Python after them.
    if lines.len() > LINES {
        lines.drain(LINES / 2..lines.len() - LINES / 2);
        lines.insert(LINES / 2, "…");
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_500_is_deliberate_unless_the_module_has_printed_an_exception() {
        let printed = |text: &str| format!("the guest responded with 500{STDERR}{text:?}");
        assert!(is_deliberate("the guest responded with 500"));
        assert!(is_deliberate(&printed("HttpError: internal error")));
        assert!(!is_deliberate(&printed("TypeError: x is null")));
    }

    #[test]
    fn an_event_handler_may_fail_only_with_unavailable() {
        let line = |error: &str| format!("WARN on-tick failed; its open turn is rolled back error={error:?}");
        assert!(is_event_exception(&line("KeyError: 'tea'")));
        assert!(!is_event_exception(&line("Unavailable: no majority")));
        assert!(!is_event_exception(&line("not available at present: no majority")));
    }
}
