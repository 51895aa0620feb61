//! The changes of a value. Finding them reads the log, so this part of the page is made on request and never updated.

use maud::{Markup, html};
use numax_introspect::views::Severity;
use numax_introspect::{HistoryQuery, KeyHistory, RuntimeIntrospection};

use crate::location::{Params, View};
use crate::widgets::{alert, command, failure, text};

/// The history of a key, if the page asks for it.
pub(crate) async fn render(node: &dyn RuntimeIntrospection, params: &Params) -> Option<Markup> {
    let (family, key) = params.history.as_deref()?.split_once('/')?;
    let family = Some(family.to_owned()).filter(|family| !family.is_empty());
    let found =
        node.key_history(HistoryQuery { key: key.to_owned(), family, ..HistoryQuery::default() }).await;
    Some(html! {
        article id="history" {
            header {
                h2 { "History of " span.mono { (text(key)) } }
                a href=(View::Values.url(params)) { "Close" }
            }
            @match found {
                Ok(history) => {
                    (changes(&history))
                    footer {
                        p { "Newest first; " (history.extent()) "." }
                        (command("history", &node.node().datastore, &[key]))
                    }
                }
                Err(problem) => { (failure(problem)) }
            }
        }
    })
}

fn changes(history: &KeyHistory) -> Markup {
    html! {
        @for note in &history.notes { (alert(Severity::Warning, note, None)) }
        @if !history.changes.is_empty() {
            div.scroll { table aria-label="Changes" {
                thead { tr { th { "Time" } th { "Author" } th { "Family" } th { "Value" } } }
                tbody {
                    @for change in &history.changes {
                        tr {
                            td.mono { (change.time) }
                            td { (text(&change.node)) }
                            td { span.tag { (change.family) } }
                            td.wrap.mono { (text(&change.summary())) }
                        }
                    }
                }
            } }
        }
    }
}
