//! The names that are locked in the cluster, oldest first.

use maud::{Markup, html};
use numax_api_types::format::{ago, counted};
use numax_api_types::{LockFacts, LockKind, Problem, RuntimeIntrospection};

use crate::location::{Params, View};
use crate::widgets::{empty, key_cell, prose, stable_id, state, text};

const MAX_ROWS: usize = 100;

pub(super) async fn render(node: &dyn RuntimeIntrospection) -> Result<Markup, Problem> {
    let locks = node.locks().await?.locks;
    if locks.is_empty() {
        let advice = "A name appears here while a turn holds it with `turn.lock` or `turn.once`. Most holds last only milliseconds.";
        return Ok(empty("No name is locked", advice, None));
    }
    Ok(html! {
        article {
            header { h2 { "Oldest first" } span.muted { (counted(locks.len() as u64, "hold", "holds")) } }
            div.scroll { table id="locks" aria-label="Locks" {
                thead { tr { th { "Name" } th { "State" } th { "Node" } th.number { "Age" } th { "Module" } } }
                tbody { @for lock in locks.iter().take(MAX_ROWS) { (row(lock)) } }
            } }
            @if locks.len() > MAX_ROWS {
                p.note { (prose(&format!("These are the oldest {MAX_ROWS}; `numax locks` lists all."))) }
            }
        }
    })
}

fn row(lock: &LockFacts) -> Markup {
    html! {
        tr id=(stable_id((&lock.module, &lock.name, lock.kind.name(), &lock.node_id))) {
            td.mono.clipped.lock-name { (key_cell(&lock.name)) }
            td { (state(lock.state.severity(), lock.state.name())) }
            td title=(lock.node_id) { (text(&lock.node)) }
            td.number { (ago(lock.since_ms)) }
            td {
                a href=(View::Modules.url(&Params::for_module(&lock.module))) { (text(&lock.module)) }
                @if lock.kind == LockKind::Once { " " span.tag { "once" } }
            }
        }
    }
}
