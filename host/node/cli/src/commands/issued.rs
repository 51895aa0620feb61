//! The nodes that an authority has certified, a line each: a machine that is lost can no longer be asked for its id.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use numax_crdt::NodeId;

/// Digits of an id that logs show.
const SHORT: usize = 8;

pub(super) fn path(authority: &Path) -> PathBuf {
    authority.join("issued.txt")
}

/// Adds a node, and what it did. Its certificate is good without that.
pub(super) fn note(authority: &Path, node: NodeId, what: &str) {
    let path = path(authority);
    let line = format!("{node} {}\n", what.escape_debug());
    let file = File::options().create(true).append(true).open(&path);
    if let Err(error) = file.and_then(|mut file| file.write_all(line.as_bytes())) {
        eprintln!("warning: cannot record the node in {}: {error}", path.display());
    }
}

/// The node that an id or its beginning means, and what was noted of it last.
pub(super) fn find(authority: &Path, id: &str) -> Result<(NodeId, Option<String>), String> {
    let path = path(authority);
    let text = numax_text::decode(&fs::read(&path).unwrap_or_default()).lossy();
    let lines = text.lines().rev().filter_map(|line| line.split_once(' '));
    let mut found = lines.filter(|(node, _)| id.len() >= SHORT && node.starts_with(id));
    let (node, what) = found.next().map_or((id, None), |(node, what)| (node, Some(what.to_owned())));
    let node = node.parse().ok().filter(|_| found.all(|(other, _)| other == node));
    node.map(|node| (node, what)).ok_or_else(|| {
        format!(
            "{id:?} is not a node id, a unique prefix of one in {}, or a name that the node of --data knows; \
             `numax peers` lists the names and ids",
            path.display()
        )
    })
}
