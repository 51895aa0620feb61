//! The cluster as an SVG graph. Nodes sit on a ring in the order of their names, so a change of state moves nothing.

use std::collections::BTreeMap;

use maud::{Markup, html};
use numax_api_types::format::{clip, latency, rate};
use numax_api_types::views::{ClusterFacts, ClusterNode, Severity};

use crate::widgets::{class_of, text};

/// Larger clusters get small dots, radial names and no figures.
const MAX_DETAILED: usize = 6;

const DENSE_RADIUS: f64 = 165.0;

struct Placed<'a> {
    node: &'a ClusterNode,
    /// Degrees clockwise from the right.
    angle: f64,
    x: i32,
    y: i32,
}

pub(crate) fn render(cluster: &ClusterFacts) -> Markup {
    let nodes = place(cluster);
    let is_dense = nodes.len() > MAX_DETAILED;
    let links = cluster
        .links
        .iter()
        .filter_map(|link| Some((nodes.get(&*link.from)?, nodes.get(&*link.to)?, link.rtt_us)));
    let (own, others): (Vec<_>, Vec<_>) =
        links.partition(|(from, to, _)| from.node.is_self || to.node.is_self);
    let view_box = match nodes.len() {
        _ if is_dense => "-270 -270 540 540",
        3 => "-220 -175 440 295",
        ..3 => "-220 -125 440 280",
        _ => "-220 -175 440 350",
    };
    html! {
        svg.topology.dense[is_dense] viewBox=(view_box) role="img" aria-label="The nodes and their links" {
            @for (class, links) in [("link", &others), ("link own", &own)] {
                path class=(class) d=(links.iter().map(|(from, to, _)| link(from, to, is_dense)).collect::<String>()) {}
            }
            @if !is_dense {
                // From four nodes on, links cross and their labels would overlap.
                @for (from, to, rtt_us) in own.iter().chain(others.iter().filter(|_| nodes.len() < 4)) {
                    @if let Some(rtt_us) = rtt_us {
                        g.rtt transform={ "translate(" (from.x.midpoint(to.x)) " " (from.y.midpoint(to.y)) ")" } {
                            rect x="-29" y="-10" width="58" height="20" rx="10" {}
                            text { (latency(*rtt_us)) }
                        }
                    }
                }
            }
            @for placed in nodes.values() { (node(placed, is_dense)) }
        }
    }
}

/// Places the nodes, starting with this node at the top. The keys are node ids.
fn place(cluster: &ClusterFacts) -> BTreeMap<&str, Placed<'_>> {
    let mut nodes: Vec<_> = cluster.nodes.iter().collect();
    nodes.sort_by_key(|node| (!node.is_self, &node.name, &node.id));
    let (first_angle, radius_x, radius_y) = match nodes.len() {
        1 => (0.0, 0.0, 0.0),
        2 => (180.0, 130.0, 0.0),
        3..=MAX_DETAILED => (-90.0, 160.0, 110.0),
        _ => (-90.0, DENSE_RADIUS, DENSE_RADIUS),
    };
    let mut placed = BTreeMap::new();
    for (index, &node) in nodes.iter().enumerate() {
        let angle = first_angle + 360.0 * index as f64 / nodes.len() as f64;
        let (sin, cos) = angle.to_radians().sin_cos();
        let x = (radius_x * cos).round() as i32;
        let y = (radius_y * sin).round() as i32;
        placed.insert(node.id.as_str(), Placed { node, angle, x, y });
    }
    placed
}

/// In a dense ring, links bend towards the centre so that they do not run through other nodes.
fn link(from: &Placed, to: &Placed, is_dense: bool) -> String {
    let bend =
        if is_dense { format!("Q{} {} ", (from.x + to.x) / 4, (from.y + to.y) / 4) } else { "L".to_owned() };
    format!("M{} {}{bend}{} {}", from.x, from.y, to.x, to.y)
}

fn node(&Placed { node, angle, x, y }: &Placed, is_dense: bool) -> Markup {
    let severity = node.severity();
    let caption = match node.ops_per_s {
        _ if node.state == "alive" && node.is_behind() => "behind".to_owned(),
        Some(ops) if severity == Severity::Ok => format!("{} ops/s", rate(ops)),
        _ => node.state.clone(),
    };
    let symbol = match severity {
        Severity::Ok => "M-6 0l4 4 8-8",
        Severity::Warning => "M0-7v8M0 6v.5",
        Severity::Error => "M-5-5 5 5M5-5-5 5",
    };
    let name = text(&short_name(&node.name));
    html! {
        g.node.(class_of(severity)).own[node.is_self] transform={ "translate(" (x) " " (y) ")" } {
            title { (text(&node.name)) ": " (caption) }
            g.mark { circle r="17" {} path d=(symbol) {} }
            @if is_dense {
                @let (turn, offset, anchor) = if x < 0 { (angle - 180.0, -14, "end") } else { (angle, 14, "start") };
                text.name x=(offset) text-anchor=(anchor) transform={ "rotate(" (turn.round()) ")" } { (name) }
            } @else {
                @let top = if y < 0 { -47 } else { 32 };
                text.name y=(top) { (name) }
                text y=(top + 16) { (caption) }
            }
        }
    }
}

/// Keeps the end of a long name, which usually has the node's number.
fn short_name(name: &str) -> String {
    match name.chars().count() {
        ..=14 => name.to_owned(),
        length => clip(name, 8).chars().chain(name.chars().skip(length - 6)).collect(),
    }
}

#[cfg(test)]
mod tests {
    use numax_api_types::views::LinkFacts;

    use super::*;

    fn full_mesh(size: usize) -> ClusterFacts {
        let node = |index: usize| ClusterNode {
            id: index.to_string(),
            name: format!("<b>warehouse-{index:02}"),
            is_self: index == 0,
            state: "alive".to_owned(),
            ..ClusterNode::default()
        };
        let link = |from: usize, to: usize| LinkFacts {
            from: from.to_string(),
            to: to.to_string(),
            rtt_us: Some(400),
        };
        let links = (0..size).flat_map(|from| (0..from).map(move |to| link(from, to))).collect();
        ClusterFacts { nodes: (0..size).map(node).collect(), links }
    }

    #[test]
    fn up_to_fifty_nodes_are_named_and_do_not_overlap() {
        for size in 1..=50 {
            let cluster = full_mesh(size);
            let placed = Vec::from_iter(place(&cluster).into_values());
            for (index, a) in placed.iter().enumerate() {
                assert!(
                    placed[..index].iter().all(|b| f64::from(a.x - b.x).hypot(f64::from(a.y - b.y)) > 18.0)
                );
            }
            let svg = render(&cluster).0;
            assert!((0..size).all(|index| svg.contains(&format!("-{index:02}</text>"))));
            assert!(!svg.contains("<b>") && svg.len() < 50_000, "{size} nodes: {} bytes", svg.len());
        }
    }

    #[test]
    fn a_node_that_dies_keeps_its_place() {
        let mut cluster = full_mesh(5);
        let angles = |cluster: &ClusterFacts| Vec::from_iter(place(cluster).values().map(|node| node.angle));
        let before = angles(&cluster);
        cluster.nodes.reverse();
        cluster.nodes[0].state = "dead".to_owned();
        assert_eq!(angles(&cluster), before);
        assert!(render(&cluster).0.contains(">dead</text>"));
    }
}
