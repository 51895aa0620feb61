//! A replica's text and a peer's as one, for new rows. That takes as long as a fold, so it can be made ahead too.

use super::{Gathered, HEAD, Head, gather, store, update_key};
use crate::{
    Key,
    id::Dot,
    rows::{ApplyError, Rows, RowsMut},
    text::State,
};

/// It is of use as long as the replica's rows begin with those that it was made of.
#[derive(Debug, Clone)]
pub struct Union {
    of: Gathered,
    state: Vec<u8>,
    /// Whether the peer has more.
    pub adds: bool,
}

fn all(rows: Option<&dyn Rows>) -> Result<Gathered, ApplyError> {
    let Some(rows) = rows else { return Ok(Gathered::default()) };
    gather(rows, Head::read(rows)?.unwrap_or_default(), 0)
}

impl Union {
    /// Merges the two.
    ///
    /// # Errors
    /// See [`read`](super::read); also if ours is folded meanwhile.
    pub fn of(ours: Option<&dyn Rows>, theirs: State) -> Result<Union, ApplyError> {
        let of = all(ours)?;
        let before = of.union()?;
        let mut state = before.clone();
        state.merge(theirs);
        Ok(Union { of, adds: state != before, state: state.store() })
    }

    /// That of a text which the peer lacks. It costs a copy.
    ///
    /// # Errors
    /// See [`read`](super::read).
    pub fn alone(ours: Option<&dyn Rows>) -> Result<Union, ApplyError> {
        let state = all(ours)?.state;
        Ok(Union { of: Gathered { state: state.clone(), updates: Vec::new() }, state, adds: false })
    }

    /// Writes it where there is no text yet, with the updates that ours has got since. False if it is of no use any more.
    ///
    /// # Errors
    /// When rows cannot be read or written, or are damaged.
    pub fn write(
        &self,
        ours: Option<&dyn Rows>,
        into: &mut dyn RowsMut,
        key: &Key,
        last: Dot,
    ) -> Result<bool, ApplyError> {
        let now = all(ours)?;
        let later = now.updates.strip_prefix(&self.of.updates[..]).filter(|_| now.state == self.of.state);
        let Some(later) = later else { return Ok(false) };
        let last = (into.intern(&last.origin), last.seq);
        let state_bytes = self.state.len() as u64;
        // A reader who has read nothing is before it.
        let begun = Head { first: 1, next: 1, last, state_bytes, ..Head::default() };
        let head = later.iter().fold(begun, |head, update| head.with(key, update));
        if !head.is_possible() {
            return Ok(false);
        }
        let parts = store(into, begun, &self.state)?.parts;
        for (number, update) in (head.first..).zip(later) {
            into.put(&update_key(number), update.clone())?;
        }
        into.put(HEAD, Head { parts, ..head }.encode())?;
        Ok(true)
    }
}
