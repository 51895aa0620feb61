//! The topology, this node, and the table of members.

use maud::{Markup, html};
use numax_api_types::NodeFacts;
use numax_api_types::format::{latency, rate, size};
use numax_api_types::text::short_hash;
use numax_api_types::views::{ClusterFacts, ClusterNode};

use super::versions;
use crate::actions::Action;
use crate::location::{Params, View};
use crate::topology;
use crate::widgets::{or_dash, stable_id, state, text};

pub(super) fn render(cluster: &ClusterFacts, node: &NodeFacts, is_admin: bool) -> Markup {
    html! {
        div.split {
            article {
                header {
                    h2 { "Topology" }
                    @if !cluster.links.is_empty() {
                        div.legend { span.first { "links of this node" } span.faint { "other links" } }
                    }
                }
                (topology::render(cluster))
                @if cluster.nodes.len() < 2 { (how_to_add_a_peer(node)) }
            }
            (this_node(node, is_admin))
        }
        article.scroll {
            table aria-label="Members" {
                thead { tr {
                    th { "Node" } th { "State" } th { "Replication" } th.number { "Round trip" } th.number { "Ops/s" }
                    th { "Address" } th { "Link" } th { "Version" } th.number { "Uptime" }
                } }
                tbody { @for member in &cluster.nodes { (row(member)) } }
            }
        }
        (versions::table(cluster, cluster.module_names()))
    }
}

fn how_to_add_a_peer(node: &NodeFacts) -> Markup {
    html! {
        footer { p {
            "This node has no peers. "
            @if let Some(address) = node.listeners.get("cluster") {
                "Start another node with " code { "--peer " (address) } "."
            } @else {
                "Start it with " code { "--listen 127.0.0.1:9000" } " and another node with "
                code { "--peer 127.0.0.1:9000" } ", or try " code { "numax dev --nodes 3" } "."
            }
        } }
    }
}

fn this_node(node: &NodeFacts, is_admin: bool) -> Markup {
    let facts = [
        ("State", Some(node.state.to_string())),
        ("Id", node.id.as_deref().map(|id| short_hash(id).to_owned())),
        ("Cluster", node.cluster.clone()),
        ("HTTP", node.listeners.get("http").cloned()),
        ("Datastore", Some(node.datastore.display().to_string())),
        ("Engine", node.engine.map(str::to_owned)),
        ("Durability", Some(node.durability.clone())),
        ("Copies", Some(node.copies())),
        ("Voters", Some(node.voting())),
        ("Took over", node.last_takeover.as_ref().map(ToString::to_string)),
        ("Last snapshot", Some(node.last_snapshot())),
        ("Certificate", node.certificate_expiry()),
        ("Free disk", node.disk_free.map(size)),
    ];
    html! {
        article {
            header { h2 { "This node" } (Action::Snapshot.button(None, is_admin)) }
            dl { @for (name, value) in facts { dt { (name) } dd { (or_dash(value)) } } }
        }
    }
}

fn row(node: &ClusterNode) -> Markup {
    let operations = View::Operations.url(&Params { peer: node.name.clone(), ..Params::default() });
    html! {
        tr id=(stable_id(&node.id)) {
            td {
                a href=(operations) title=(node.id) { (text(&node.name)) }
                @if node.is_self { " " span.tag { "this node" } }
            }
            td { (state(node.severity(), &node.state)) }
            td { (node.progress()) }
            td.number { (or_dash(node.rtt_us.map(latency))) }
            td.number { (or_dash(node.ops_per_s.map(rate))) }
            td.mono { (or_dash(Some(node.address.clone()))) }
            td { (or_dash(node.transport.as_deref().map(str::to_uppercase))) }
            td { (or_dash(node.version.clone())) }
            td.number { (or_dash(node.uptime())) }
        }
    }
}
