//! Folds that are made apart from where updates are applied, and written later.

use bytes::Bytes;

use super::{FOLD_BYTES, HEAD, Head, PART, gather, part_key, store};
use crate::{
    Key,
    folds::Fold,
    rows::{ApplyError, Rows, RowsMut},
};

impl Fold {
    /// Folds a text if that is due, perhaps with an update that has not been applied yet.
    ///
    /// # Errors
    /// See [`read`](super::read); also if it is folded meanwhile.
    pub fn of(rows: &dyn Rows, key: &Key, update: Option<Bytes>) -> Result<Option<Fold>, ApplyError> {
        let head = Head::read(rows)?.unwrap_or_default();
        let after = update.as_ref().map_or(head, |update| head.with(key, update));
        if !after.is_due(0) {
            return Ok(None);
        }
        let mut of = gather(rows, head, head.first)?;
        of.updates.extend(update);
        Ok(Some(Fold { state: of.union()?.store(), update_bytes: after.update_bytes, of }))
    }

    /// Writes it, if it is still of use. Later updates stay.
    ///
    /// # Errors
    /// When rows cannot be read or written, or are damaged.
    pub fn write(&self, rows: &mut dyn RowsMut) -> Result<(), ApplyError> {
        let Some(head) = Head::read(rows)? else { return Ok(()) };
        let folded = self.replace(rows, head)?;
        if folded != head {
            rows.put(HEAD, folded.encode())?;
        }
        Ok(())
    }

    /// The same for all rows but the head, which it answers.
    pub(super) fn replace(&self, rows: &mut dyn RowsMut, head: Head) -> Result<Head, ApplyError> {
        let folded = Head { next: head.first.saturating_add(self.of.updates.len() as u64), ..head };
        let update_bytes = head.update_bytes.saturating_sub(self.update_bytes);
        // The state may have shrunk, and a head with more updates than that allows is taken for damaged.
        let rest = Head { first: folded.next, state_bytes: self.state.len() as u64, update_bytes, ..head };
        if !rest.is_possible() || self.of != gather(rows, folded, head.first)? {
            return Ok(head);
        }
        Ok(Head { next: head.next, update_bytes, ..store(rows, folded, &self.state)? })
    }
}

/// The subkeys and values of all rows that a text would have after a fold. They hold no deleted characters. Returns `None` if the
/// text is folded already.
///
/// # Errors
/// See [`read`](super::read).
pub fn folded_rows(rows: &dyn Rows) -> Result<Option<Vec<(Bytes, Bytes)>>, ApplyError> {
    let Some(head) = Head::read(rows)?.filter(|head| head.first < head.next) else { return Ok(None) };
    let state = gather(rows, head, head.first)?.union()?.store();
    let mut folded = Vec::new();
    let mut parts = 0;
    for part in state.chunks(PART) {
        folded.push((Bytes::copy_from_slice(&part_key(parts)), Bytes::copy_from_slice(part)));
        parts += 1;
    }
    let head = Head { first: head.next, parts, state_bytes: state.len() as u64, update_bytes: 0, ..head };
    folded.insert(0, (Bytes::from_static(HEAD), head.encode()));
    Ok(Some(folded))
}

/// Bytes that an update makes due for a fold, after so many of other texts; mostly none. A text that was as due before has been left to
/// somebody else, or each letter that is typed meanwhile would fold it.
///
/// # Errors
/// See [`read`](super::read).
pub fn due(rows: &dyn Rows, key: &Key, update: &[u8], folded: u64) -> Result<Option<u64>, ApplyError> {
    let before = Head::read(rows)?.unwrap_or_default();
    let head = before.with(key, update);
    let is_more_due = head.times_due(FOLD_BYTES) > before.times_due(FOLD_BYTES);
    Ok((is_more_due && head.is_due(folded)).then(|| head.stored()))
}
