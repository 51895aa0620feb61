//! The changes of a value. Finding them reads the log, so the page requests them once and updates skip them.

use maud::{Markup, html};
use numax_api_types::format::{clip_middle, clock};
use numax_api_types::views::Severity;
use numax_api_types::{HistoryQuery, KeyChange, Problem, RuntimeIntrospection};

use crate::location::{Params, View};
use crate::widgets::{alert, author, command, stable_id, text, whole_value};

/// The characters that stand for a long value until the viewer opens it.
const SUMMARY_CHARS: usize = 120;

/// The card beside the list. It shows the current value, if there is one, and loads the changes.
pub(super) async fn panel(
    node: &dyn RuntimeIntrospection,
    params: &Params,
    family: &str,
    key: &str,
) -> Markup {
    let current = node.value_detail(family.to_owned(), key.to_owned()).await.ok();
    let source = format!("history{}", Params::default().with_history(family, key).query());
    html! {
        article id="history" {
            header {
                h2.mono { (text(key)) }
                @if current.is_some() { a href=(View::Values.url(&params.with_value(family, key))) { "Rows" } }
                a href=(View::Values.url(&params.without_details())) data-key="Escape" { "Close" }
            }
            @if let Some(current) = &current { p.preview.mono { (text(&current.summary.preview)) } }
            div.changes id=(stable_id(&source)) hx-get=(source) hx-trigger="load" hx-morph-skip {
                p.note { "Reading the history…" }
            }
            footer { (command("history", &node.node().datastore, &[key])) }
        }
    }
}

/// The changes that [`panel`] loads.
pub(crate) async fn changes(node: &dyn RuntimeIntrospection, params: &Params) -> Result<Markup, Problem> {
    let named = params.history.as_deref().and_then(|history| history.split_once('/'));
    let (family, key) = named.ok_or_else(|| Problem::usage("name a key, as in history=FAMILY/KEY"))?;
    let family = Some(family.to_owned()).filter(|family| !family.is_empty());
    let show_family = family.is_none();
    let history =
        node.key_history(HistoryQuery { key: key.to_owned(), family, ..HistoryQuery::default() }).await?;
    Ok(html! {
        @for note in &history.notes { (alert(Severity::Warning, note, None)) }
        @if !history.changes.is_empty() {
            div.scroll { table aria-label="Changes" {
                thead { tr { th { "Time (UTC)" } th { "Author" } th { "Value" } } }
                tbody {
                    @for day in history.changes.chunk_by(|a, b| date(a) == date(b)) {
                        tr.day { td colspan="3" { (day.first().map_or("", date)) } }
                        @for change in day { (row(change, show_family)) }
                    }
                }
            } }
        }
        p.note { "Newest first; " (history.extent()) "." }
    })
}

fn date(change: &KeyChange) -> &str {
    change.time.split('T').next().unwrap_or_default()
}

fn row(change: &KeyChange, show_family: bool) -> Markup {
    html! {
        tr {
            td.mono.muted title=(change.time) { (clock(change.time_ms)) }
            td { (author(&change.node)) }
            td.wrap {
                @if show_family { span.tag { (change.family) } " " }
                (value(change))
                @if !change.entries.is_empty() { p.entries { "changed: " (text(&change.entries.join(", "))) } }
            }
        }
    }
}

/// A long value shows both of its ends, and opens to the whole text.
fn value(change: &KeyChange) -> Markup {
    let Some(value) = change.value.as_ref().filter(|_| change.preview.ends_with('…')) else {
        return html! { span.mono.muted[change.value.is_none()] { (text(&change.preview)) } };
    };
    let whole = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    html! {
        details.whole-value {
            summary.mono { (text(&clip_middle(&whole, SUMMARY_CHARS))) }
            (whole_value(&whole))
        }
    }
}
