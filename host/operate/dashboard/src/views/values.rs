//! The CRDT explorer: a page of values, and the rows or the history of one of them.

use std::path::Path;

use maud::{Markup, html};
use numax_api_types::format::counted;
use numax_api_types::views::{SummaryPage, SummaryQuery, ValueDetail};
use numax_api_types::{Problem, RuntimeIntrospection, ValueQuery};

use super::history;
use crate::location::{Params, View};
use crate::widgets::{
    author, command, empty, failure, key_cell, no_details, stable_id, text, time_ago, whole_value,
};

pub(super) async fn render(node: &dyn RuntimeIntrospection, params: &Params) -> Result<Markup, Problem> {
    let Params { prefix, family, cursor, reserved, .. } = params.clone();
    let page = node.summaries(SummaryQuery { prefix, family, cursor, hide_reserved: !reserved }).await?;
    let opened = match selected(params).and_then(|value| value.split_once('/')) {
        Some((family, key)) if params.history.is_some() => {
            Some(history::panel(node, params, family, key).await)
        }
        Some((family, key)) => {
            let value = node.value_detail(family.to_owned(), key.to_owned()).await;
            Some(match value {
                Ok(value) => details(&value, params, &node.node().datastore),
                Err(problem) => missing(problem, params, family, key),
            })
        }
        None => None,
    };
    Ok(html! {
        div.split.with-details[opened.is_some()] {
            @if !page.values.is_empty() {
                (list(&page, params))
            } @else if params.is_filtered() {
                @let removed = history_link(&page, params).map(|link| html! { p { (link) } });
                (empty("No values match", "The filter matches the start of a key. Shorten it, or choose all families.", removed))
            } @else {
                @let example = command("set", &node.node().datastore, &["greeting", "hello"]);
                @let hint = html! {
                    @if !reserved { p { "The data of " code { "wasi:keyvalue" } " stores is under Reserved keys." } }
                };
                (empty("No values yet", "Values appear when a module writes them. You can also write one yourself:", Some(html! { (example) (hint) })))
            }
            @if let Some(opened) = opened { (opened) }
        }
    })
}

/// The value that is open beside the list, as `FAMILY/KEY`.
fn selected(params: &Params) -> Option<&str> {
    params.history.as_deref().or(params.value.as_deref())
}

/// A removed key is not listed, so the filter leads to its history. Other keys may start with it.
fn history_link(page: &SummaryPage, params: &Params) -> Option<Markup> {
    let is_listed = page.values.iter().any(|value| value.key == params.prefix);
    (!params.prefix.is_empty() && !is_listed).then(|| {
        let url = View::Values.url(&params.with_history(&params.family, &params.prefix));
        html! { a.removed href=(url) { "Show the history of the key " span.mono { (text(&params.prefix)) } } }
    })
}

fn list(page: &SummaryPage, params: &Params) -> Markup {
    let page_at =
        |cursor: &str| View::Values.url(&Params { cursor: cursor.to_owned(), ..params.without_details() });
    html! {
        article {
            div.scroll { table id="values" class="fixed" aria-label="Values" {
                thead { tr {
                    th.key { "Key" } th.short { "Family" } th { "Value" } th.short.number { "Changed" } th.author { "Author" }
                } }
                tbody {
                    @for value in &page.values {
                        @let opened = params.with_value(&value.family, &value.key);
                        tr id=(stable_id(&opened.value)) aria-current=[(opened.value.as_deref() == selected(params)).then_some("true")] {
                            td.mono { a href=(View::Values.url(&opened)) {
                                @if value.key.is_empty() { i { "(empty key)" } } @else { (key_cell(&value.key)) }
                            } }
                            td { span.tag { (value.family) } }
                            td.mono { (text(&value.preview)) }
                            td.number { (time_ago(value.changed_ms)) }
                            td { (author(&value.author)) }
                        }
                    }
                }
            } }
            footer {
                p { (counted(page.values.len() as u64, "value", "values")) " on this page" }
                @if let Some(link) = history_link(page, params) { (link) }
                @if !params.cursor.is_empty() { a href=(page_at("")) { "First page" } }
                @if let Some(next) = &page.next { a rel="next" href=(page_at(next)) { "Next page" } }
            }
        }
    }
}

/// A value can be removed while it is open, which is no error.
fn missing(problem: Problem, params: &Params, family: &str, key: &str) -> Markup {
    let history = View::Values.url(&params.with_history(family, key));
    let reason = match problem.status {
        404 => html! { p { "This key has no value now. " a href=(history) { "Show its history" } } },
        _ => failure(problem),
    };
    no_details(key, &View::Values.url(&params.without_details()), &reason)
}

/// The whole value that [`details`] loads on request.
pub(crate) async fn whole(node: &dyn RuntimeIntrospection, params: &Params) -> Result<Markup, Problem> {
    let named = params.value.as_deref().and_then(|value| value.split_once('/'));
    let (family, key) = named.ok_or_else(|| Problem::usage("name a key, as in value=FAMILY/KEY"))?;
    let query = ValueQuery { family: Some(family.to_owned()), ..ValueQuery::default() };
    let value = node.values(key.to_owned(), query).await?;
    // The panel shows the family and the key already.
    let label = format!("{family} {key} = ");
    Ok(whole_value(value.text.strip_prefix(&label).unwrap_or(&value.text)))
}

fn details(ValueDetail { summary, rows, more }: &ValueDetail, params: &Params, datastore: &Path) -> Markup {
    html! {
        article id="details" {
            header {
                h2.mono { (text(&summary.key)) }
                a href=(View::Operations.url(&Params::for_key(&summary.family, &summary.key))) { "Watch" }
                a href=(View::Values.url(&params.with_history(&summary.family, &summary.key))) { "History" }
                a href=(View::Values.url(&params.without_details())) data-key="Escape" { "Close" }
            }
            p.preview.mono { (text(&summary.preview)) }
            @if summary.preview.contains('…') {
                @let source = format!("value{}", Params::default().with_value(&summary.family, &summary.key).query());
                // A change of the value changes the id, so that an update replaces the text that was loaded before it.
                details.whole-value id=(stable_id((&source, summary.changed_ms, &summary.preview))) hx-morph-skip
                    hx-get=(source) hx-trigger="toggle" hx-target="find div" {
                    summary { "Whole value" }
                    div { p.muted { "Reading the value…" } }
                }
            }
            div.scroll { table.rows aria-label="Rows" {
                thead { tr { th { "Row" } th { "Content" } th.number { "Changed" } th { "Author" } } }
                tbody {
                    @for row in rows {
                        tr {
                            td.wrap { (text(&row.row)) }
                            td.wrap.mono { (text(&row.content)) }
                            td.number { (time_ago(row.changed_ms)) }
                            td { (author(&row.author)) }
                        }
                    }
                }
            } }
            footer {
                @if *more { p { "These are the first " (rows.len()) " rows. To print the whole value:" } }
                (command("get", datastore, &[&summary.key]))
            }
        }
    }
}
