//! The file in which a voter keeps its [`Seat`]. All functions block.

use std::path::Path;
use std::{fs, io};

use numax_claims::Seat;
use numax_crdt::{Dot, Origin};
use numax_replica::Reader;
use numax_store::state_file;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Stored {
    name: String,
    voters: Vec<String>,
    token: u64,
    /// The batch that holds the binding: its node id, the start of its origin, and its number.
    batch: (String, u64, u64),
}

impl Stored {
    fn seat(self) -> Option<Seat> {
        let Self { name, voters, token, batch: (node, start, seq) } = self;
        let batch = Dot { origin: Origin { node: node.parse().ok()?, start }, seq };
        Some(Seat { name, voters: voters.into_iter().collect(), token, batch })
    }
}

/// The seat, if the file has one that belongs to these rows. Without one, the node catches up before it votes.
pub(crate) fn load(file: &Path, rows: &Reader) -> io::Result<Option<Seat>> {
    let Some(stored) = state_file::read::<Stored>(file)? else { return Ok(None) };
    let seat = stored.seat().filter(|seat| seat.batch.origin.node == rows.node() && rows.has(seat.batch));
    if seat.is_none() {
        // Peers will send the batch again, and the file must not look valid at the next start.
        let removed =
            fs::remove_file(file).and_then(|()| file.parent().map_or(Ok(()), numax_os::files::sync_dir));
        removed.map_err(|error| io::Error::other(format!("cannot remove {}: {error}", file.display())))?;
    }
    Ok(seat)
}

/// The voter list in the file, or an empty one.
pub fn seated_voters(file: &Path) -> Vec<String> {
    state_file::read::<Stored>(file).ok().flatten().map(|stored| stored.voters).unwrap_or_default()
}

pub(crate) fn save(file: &Path, Seat { name, voters, token, batch }: Seat) -> io::Result<()> {
    let batch = (batch.origin.node.to_string(), batch.origin.start, batch.seq);
    state_file::write(
        file,
        &Stored { name, voters: voters.names().map(str::to_owned).collect(), token, batch },
    )
}
