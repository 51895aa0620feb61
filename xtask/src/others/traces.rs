//! The OpenTelemetry Collector's receiver takes the spans of three nodes.

use super::collector::Collector;
use crate::setup::{self, Language};
use anyhow::{Result, ensure};
use numax_harness::{Node, PATIENCE, agree, retry};
use std::path::Path;

pub fn three_nodes(numax: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    let collector = Collector::start(home.path())?;
    let mut a = Node::new(numax, home.path(), "a", &setup::guest(numax, Language::Rust)?)?;
    let mut b = a.sibling("b")?;
    let mut c = a.sibling("c")?;
    a.flag("--copies", 3);
    a.flag("--copies-wait", "15s");
    a.join(&[]);
    b.join(&[a.cluster]);
    c.join(&[a.cluster]);
    for node in [&mut a, &mut b, &mut c] {
        collector.trace(node);
        node.launch()?;
    }
    // A node refuses this write until it has both peers.
    let state = retry(PATIENCE, || a.visit(1)).map_err(|error| a.explain(&error))?;
    agree(&[&a, &b, &c], &state)?;

    let request = collector.trace_across(&a, &b)?;
    ensure!(collector.trace_across(&a, &c)? == request, "the nodes applied the write in different traces");
    let has_status = request["attributes"]["http.response.status_code"] == 200;
    ensure!(has_status && request["failed"] == false && request["parent"] == "", "{request}");
    for name in ["queue", "copies"] {
        collector.span(name, |span| span["parent"] == request["id"])?;
    }
    Ok(())
}
