//! Reconciles a turn's earlier writes with the batches that were committed since.
//!
//! Reads show a row as the turn wrote it. That is also the result of the commit, except for two writes: a default gives way to
//! another write, and a removal spares the writes that it has not seen. A turn that takes a cluster lock must see those.

use numax_crdt::{Kind, family::entries};

use super::{Draft, DraftError, RowWrite, Takes, each};

impl Draft {
    /// Drops the defaults and removals that committed writes have overtaken, so that reads show what the commit would leave.
    ///
    /// # Errors
    /// See [`DraftError`]. The draft is unchanged after a miss.
    pub fn drop_overtaken_writes(&mut self) -> Result<(), DraftError> {
        // Claims and files remove chosen writes, and leave the others on purpose.
        let values = self.values.iter().filter(|((kind, _), _)| ![Kind::CLAIMS, Kind::BLOBS].contains(kind));
        let mut overtaken = Vec::new();
        for ((kind, key), writes) in values {
            let conditional =
                || writes.iter().filter(|(_, write)| write.put.is_none() || write.takes == Takes::Default);
            let committed = self.committed(*kind, key, |rows| {
                each(conditional(), |(name, _)| entries::dots(rows, *kind, name))
            })?;
            for ((name, write), mut dots) in conditional().zip(committed) {
                let seen = match &write.takes {
                    Takes::Seen(seen) => &seen[..],
                    Takes::Default => &[],
                    _ => continue,
                };
                if dots.iter().all(|dot| seen.contains(dot)) {
                    continue;
                }
                // A row that still has one of the seen writes was not replaced, only written concurrently. The removal stands.
                let removal = dots.iter().any(|dot| seen.contains(dot)).then(|| {
                    dots.sort_unstable();
                    RowWrite { takes: Takes::Seen(dots), ..write.clone() }
                });
                overtaken.push((*kind, key.clone(), name.clone(), removal));
            }
        }
        for (kind, key, name, removal) in overtaken {
            match removal {
                Some(removal) => self.row_write(kind, &key, &name, removal)?,
                None => self.row_forget(kind, &key, &name)?,
            }
        }
        Ok(())
    }
}
