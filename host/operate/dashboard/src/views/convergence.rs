//! Rows that differ between nodes, and each node's lag and version vector.

use maud::{Markup, html};
use numax_api_types::format::count;
use numax_api_types::views::{ClusterFacts, ClusterNode, Convergence, Finding, Severity};

use crate::location::{Params, View};
use crate::widgets::{class_of, empty, or_dash, prose, stable_id, state, text};

pub(super) fn render(convergence: &Convergence, cluster: &ClusterFacts) -> Markup {
    html! {
        @if cluster.nodes.len() < 2 && convergence.findings.is_empty() {
            (empty("No peers to compare with", "Add a node with `--peer`, or try `numax dev --nodes 3`.", None))
        } @else {
            (verdict(convergence))
        }
        @for found in &convergence.findings { (finding(found)) }
        (vectors(cluster))
    }
}

fn verdict(convergence: &Convergence) -> Markup {
    let (severity, headline) = convergence.headline();
    html! {
        div id="verdict" class={ "alert " (class_of(severity)) } {
            strong { (headline) }
            @if convergence.comparing {
                p { "Comparing rows with the peers…" }
            } @else if let Some(last) = &convergence.last {
                p { (last.summary()) }
                @if !last.not_compared.is_empty() {
                    p.muted { @for member in &last.not_compared { (text(&member.to_string())) ". " } }
                }
            }
        }
    }
}

fn finding(finding: &Finding) -> Markup {
    let Finding { family, key, sides, .. } = finding;
    let is_minority =
        |content: &str| 2 * sides.iter().filter(|side| side.content == content).count() <= sides.len();
    html! {
        article.finding id=(stable_id(&finding.id)) {
            header {
                h2 { (text(&finding.title())) }
                (state(finding.severity(), &finding.status()))
            }
            div.halves {
                div.scroll { table {
                    thead { tr {
                        th { "Node" } th { @if finding.healed_ms.is_some() { "Held" } @else { "Holds" } } th { "Batch" }
                    } }
                    tbody {
                        @for side in sides {
                            tr {
                                td { (text(&side.name)) @if side.damaged { " " (state(Severity::Error, "damaged")) } }
                                td.mono.wrap {
                                    @if is_minority(&side.content) { mark { (text(&side.content)) } } @else { (text(&side.content)) }
                                }
                                td.mono.muted { (or_dash(side.batch.clone())) }
                            }
                        }
                    }
                } }
                dl {
                    dt { "Cause" } dd { (prose(&finding.explanation)) }
                    dt { "Next" } dd {
                        (prose(&finding.next)) " "
                        a href=(View::Values.url(&Params::for_key(family, key).with_value(family, key))) { "Open the value" }
                    }
                }
            }
        }
    }
}

fn vectors(cluster: &ClusterFacts) -> Markup {
    let writers = cluster.writers();
    html! {
        article id="vectors" {
            header { h2 { "Version vectors" } span.muted { "Batches that each node has applied, by writer" } }
            div.scroll { table {
                thead { tr {
                    th { "Node" } th { "Replication" }
                    @for (id, _) in &writers { th.number { "from " (text(cluster.name_of(id))) } }
                } }
                tbody { @for node in &cluster.nodes { (vector(node, &writers)) } }
            } }
        }
    }
}

fn vector(node: &ClusterNode, writers: &[(&str, u64)]) -> Markup {
    let is_unknown = node.vector.is_none() && !node.is_behind();
    html! {
        tr {
            td { (text(&node.name)) @if node.is_self { " " span.tag { "this node" } } }
            td { @if is_unknown { span.muted { (node.progress()) } } @else { (state(node.severity(), &node.progress())) } }
            @for (id, most) in writers {
                @let applied = node.vector.as_ref().map(|vector| vector.get(*id).copied().unwrap_or(0));
                td.number {
                    // Nodes report at different moments, so a small gap means nothing unless the node lags.
                    @if let Some(applied) = applied.filter(|applied| node.is_behind() && applied < most) {
                        mark { "−" (count(most - applied)) } " "
                    }
                    (or_dash(applied.map(count)))
                }
            }
        }
    }
}
