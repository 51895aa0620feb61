//! Operations as this node applies them, newest first.

use maud::{Markup, html};
use numax_api_types::format::clock;
use numax_api_types::views::{Operation, OperationQuery};
use numax_api_types::{Problem, RuntimeIntrospection};

use crate::location::{Params, View};
use crate::widgets::{command, empty, key_cell, stable_id, text};

pub(super) fn render(node: &dyn RuntimeIntrospection, params: &Params) -> Result<Markup, Problem> {
    let Params { prefix, peer, family, .. } = params.clone();
    let page = node.operations(&OperationQuery { prefix, peer, family })?;
    Ok(html! {
        @if !page.operations.is_empty() {
            article {
                header { h2 { "Newest first" } span.muted { (page.summary()) } }
                div.scroll { table id="operations" class="fixed" aria-label="Operations" {
                    thead { tr {
                        th.time { "Time (UTC)" } th.author { "Author" } th.key { "Key" } th.short { "Family" } th { "Change" }
                    } }
                    tbody { @for operation in &page.operations { (row(operation)) } }
                } }
            }
        } @else if params.is_filtered() {
            (empty("Waiting for operations", "No write has matched this filter since you set it.", None))
        } @else {
            @let example = command("set", &node.node().datastore, &["greeting", "hello"]);
            (empty("Waiting for operations", "Writes on any node appear here while this view is open. Try one:", Some(example)))
        }
    })
}

fn row(operation: &Operation) -> Markup {
    let Operation { family, key, .. } = operation;
    // A key that was cut is only a prefix, and may end inside an escape.
    let value = match key.strip_suffix('…') {
        Some(prefix) => Params::for_key(family, prefix.split('\\').next().unwrap_or_default()),
        None => Params::for_key(family, key).with_value(family, key),
    };
    html! {
        tr id=(stable_id(operation.seq)) {
            td.mono.muted { (clock(operation.time_ms)) }
            td.wrap { (text(&operation.author)) @if !operation.remote { " " span.tag { "this node" } } }
            td.mono { a href=(View::Values.url(&value)) { (key_cell(&operation.short_key())) } }
            td { span.tag { (family) } }
            td.mono { (text(&operation.change)) }
        }
    }
}
