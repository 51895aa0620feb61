//! Gives a row an earlier value again. `numax undo` writes this way.
//!
//! The batch is an ordinary one with the current time. Only the write in it carries an earlier time, which the batch format
//! has always allowed. A concurrent write with a later time therefore still wins.

use numax_crdt::{
    Dot, Hlc, Key, Kind, Put, Write,
    family::{entries, named},
    row,
};

use super::{Draft, DraftError, RowWrite, Takes};

/// Refuses the families whose operations do not name a row.
fn check(kind: Kind) -> Result<(), DraftError> {
    match kind {
        Kind::Heads | Kind::Counter | Kind::PnCounter | Kind::Doc => {
            Err(DraftError::Invalid(format!("the rows of the family {kind} cannot be restored")))
        }
        _ => Ok(()),
    }
}

impl Draft {
    /// All committed writes of a row, the visible one first. This turn's writes are not included.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn committed_writes(&self, kind: Kind, key: &Key, name: &[u8]) -> Result<Vec<Write>, DraftError> {
        check(kind)?;
        self.may_name(key)?;
        self.committed(kind, key, |rows| {
            rows.get(&named(kind, name))?.map_or(Ok(Vec::new()), |found| row::writes(kind, rows, &found))
        })
    }

    /// Replaces the writes `seen` by `put`, which keeps its time. `seen` comes from [`committed_writes`](Self::committed_writes).
    /// If the row holds other writes at the commit, the batch leaves this row unchanged.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn restore_row(
        &mut self,
        kind: Kind,
        key: &Key,
        name: &[u8],
        seen: &[Write],
        put: Option<Put>,
    ) -> Result<(), DraftError> {
        check(kind)?;
        self.may_name(key)?;
        if kind != Kind::Register {
            // The commit reads the head too.
            self.committed(kind, key, |rows| entries::size(rows, kind))?;
        }
        let dots: Vec<Dot> = seen.iter().map(|write| write.dot).collect();
        let takes = Takes::Exactly(dots, put.as_ref().map_or(Hlc::ZERO, |put| put.hlc));
        let replaces = seen.iter().map(|write| write.value.len()).sum();
        self.row_write(kind, key, name, RowWrite { takes, put: put.map(|put| put.value), replaces })
    }
}
