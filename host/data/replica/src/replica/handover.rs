//! Continuing the origin of the process before.
//!
//! An origin costs every node some bytes for ever, and a job that runs each minute would add half a million a year.
//! So an orderly stop leaves the dot of its last batch to the next process, in memory and never on a disk, which may
//! be cloned or restored. The file is renamed before it is read, so only one process can take it. Without such a
//! place each process gets a new origin. The [session](crate::proposals) is passed on in the same way.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::PathBuf,
};

use numax_crdt::{Dot, NodeId, Origin};
use numax_os::owner;
use numax_os::replace::{Access, Temporary, replace_file};

use crate::random::Random;

fn file(node: NodeId) -> PathBuf {
    PathBuf::from(numax_os::memory::FOLDER).join(format!("numax-{node}"))
}

/// Leaves the origin and the session to the next process.
pub(super) fn leave(last: Dot, session: Option<Origin>) {
    let session = session.map(|session| format!(" {:016x}", session.start)).unwrap_or_default();
    let text = format!("{:016x} {}{session}\n", last.origin.start, last.seq);
    if let Err(error) =
        replace_file(&file(last.origin.node), text.as_bytes(), Access::Owner, Temporary::Random)
    {
        tracing::debug!(error = %error.source, "the next process will write under a name of its own");
    }
}

/// Takes what a node's last process left: the dot of its last batch, and its session.
pub(super) fn take(node: NodeId, random: &Random) -> Option<(Dot, Option<Origin>)> {
    let path = file(node);
    let taken = path.with_extension(format!("{:016x}", random.draw()));
    fs::rename(&path, &taken).ok()?;
    let text = read(&taken);
    // Its new name is random, so nobody else finds it.
    fs::remove_file(&taken).ok()?;
    let text = text.ok()?;
    let origin = |start| Some(Origin { node, start: u64::from_str_radix(start, 16).ok()? });
    let mut words = text.split_whitespace();
    let last = Dot { origin: origin(words.next()?)?, seq: words.next()?.parse().ok()? };
    Some((last, words.next().and_then(origin)))
}

fn read(path: &PathBuf) -> io::Result<String> {
    let mut text = String::new();
    let file = File::open(path)?;
    let meta = file.metadata()?;
    if !owner::is_own(&meta) || owner::mode(&meta) & 0o077 != 0 || !meta.is_file() {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    file.take(100).read_to_string(&mut text)?;
    Ok(text)
}
