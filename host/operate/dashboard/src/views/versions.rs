//! The table of which version of a module runs on which nodes.

use maud::{Markup, html};
use numax_api_types::views::ClusterFacts;

use crate::widgets::{or_dash, prose, state, text};

pub(super) fn table<'a>(cluster: &ClusterFacts, modules: impl IntoIterator<Item = &'a str>) -> Markup {
    let rows = modules
        .into_iter()
        .flat_map(|module| cluster.versions_of(module).into_iter().map(move |row| (module, row)));
    let rows = Vec::from_iter(rows);
    html! {
        @if !rows.is_empty() {
            article.scroll {
                table id="versions" aria-label="Versions" {
                    thead { tr { th { "Module" } th { "Version" } th.key { "Nodes" } th { "State" } } }
                    tbody {
                        @for (module, row) in rows {
                            tr {
                                td { (text(module)) }
                                td { (or_dash(Some(row.version))) }
                                td.wrap { (text(&row.nodes.join(", "))) }
                                td.wrap {
                                    (state(row.severity, &row.state))
                                    @if let Some(trouble) = row.trouble { p.muted { (prose(trouble)) } }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use numax_api_types::views::{ClusterNode, ModuleVersion};

    use super::*;

    #[test]
    fn what_a_peer_reports_stays_text() {
        let hostile = || "<script>".to_owned();
        let version = ModuleVersion {
            sha256: Some(hostile()),
            state: hostile(),
            trouble: Some(hostile()),
            ..ModuleVersion::default()
        };
        let node = ClusterNode {
            name: hostile(),
            versions: Some([(hostile(), version)].into()),
            ..ClusterNode::default()
        };
        let cluster = ClusterFacts { nodes: vec![node], links: Vec::new() };
        assert_eq!(table(&cluster, cluster.module_names()).0.matches("&lt;script&gt;").count(), 5);
    }
}
