//! An unchanged Spin app is pushed to a registry, runs from there on two nodes, converges, and shows one trace across both.

use super::collector::Collector;
use super::{registry, wasi03};
use crate::shell;
use anyhow::{Result, ensure};
use numax_harness::{AGREE, Node};
use std::path::Path;
use std::process::Command;

pub fn from_a_registry(numax: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let home = folder.path();
    let collector = Collector::start(home)?;
    let registry = registry::start(home, false)?;
    let reference = format!("oci://{}/acme/notes:1", registry.address);
    shell::run(Command::new(numax).arg("push").arg(wasi03::spin_notes(home)?).arg(&reference))?;

    let start = |name: &str, peer: Option<&Node>| {
        let mut node = Node::new(numax, home, name, reference.as_ref())?;
        node.module("--accept-policy".as_ref());
        node.variable("XDG_CACHE_HOME", &home.join(name).join("cache"));
        node.join(peer.map(|peer| peer.cluster).as_slice());
        collector.trace(&mut node);
        node.launch()?;
        anyhow::Ok(node)
    };
    let a = start("a", None)?;
    let b = start("b", Some(&a))?;
    // The first write shows that the nodes are connected. Only then does a write's trace reach the peer.
    for (writer, reader, note) in [(&b, &a, "/bread"), (&a, &b, "/milk")] {
        ensure!(writer.post(note, &writer.name)?.status == 200, "{}", writer.tail());
        reader.until(
            &format!("it has {note}"),
            AGREE,
            || Ok(reader.ask("GET", note)?.body == writer.name),
        )?;
    }
    for node in [&a, &b] {
        let list = node.ask("GET", "/")?.body;
        ensure!(list == "Notes: bread, milk\n", "node {} lists {list:?}", node.name);
    }
    collector.trace_across(&a, &b).map(drop)
}
