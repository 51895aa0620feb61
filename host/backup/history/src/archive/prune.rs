//! Removes the files of a pruned span.
//!
//! The location may hold anybody's files, so a name proves nothing. A log file is removed only if it begins with the header
//! of this archive, span and number. A snapshot is removed only if its manifest names this node.

use numax_crdt::NodeId;
use numax_snapshots::Repository;

use super::{
    ArchiveError,
    index::{Span, Token},
};

pub(super) fn remove(archive: &Repository, id: Token, node: NodeId, span: &Span) -> Result<(), ArchiveError> {
    let folder = span.folder(archive);
    let objects = folder.objects();
    // A crash can leave one more file than the index names, complete or under its temporary name.
    let unlisted = span.file(id, span.files);
    let listed = (0..=span.files).map(|number| span.file(id, number)).map(|file| (file.name(), file));
    for (name, file) in listed.chain([(format!("{}.new", unlisted.name()), unlisted)]) {
        let header = file.header();
        if objects.read_start(&name, header.len())?.is_some_and(|start| start == header) {
            objects.delete(&name)?;
        }
    }
    folder.prune(0, Some(&node.to_string()))?;
    folder.remove_leftovers()?;
    objects.remove_if_empty();
    Ok(())
}
