//! Storage as families see it: the rows of one value.

use bytes::Bytes;

use crate::{codec::CodecError, folds::Folds, id::Origin, kind::Kind};

/// The rows of **one** (kind, key), ordered by their subkey.
///
/// The row under the empty subkey sorts first; while it is live the value exists (see
/// [`family::exists`](crate::family::exists)).
///
/// Rows name origins by small numbers that the implementation gives out. They are local to a datastore and never
/// leave it.
pub trait Rows {
    /// The row under a subkey.
    ///
    /// # Errors
    /// See [`RowError`], as for every function here.
    fn get(&self, sub: &[u8]) -> Result<Option<Bytes>, RowError>;

    /// The origin with a number.
    ///
    /// # Errors
    /// [`RowError::UnknownOrigin`] when the number was never given out.
    fn origin(&self, number: u32) -> Result<Origin, RowError>;
}

/// Rows that can also be read in order. Applying an operation needs no such reads.
pub trait RowsInOrder: Rows {
    /// Up to `limit` rows of a range, in its direction. Fewer mean that there are no more.
    ///
    /// # Errors
    /// See [`RowError`].
    fn scan(&self, range: &Range, limit: usize) -> Result<Vec<(Bytes, Bytes)>, RowError>;
}

/// Rows that can also be written.
pub trait RowsMut: Rows {
    /// Writes a row.
    ///
    /// # Errors
    /// See [`RowError`], as for every function here.
    fn put(&mut self, sub: &[u8], value: Bytes) -> Result<(), RowError>;

    /// Writes a row that is known not to exist, without reading it.
    ///
    /// # Errors
    /// See [`RowError`].
    fn add(&mut self, sub: &[u8], value: Bytes) -> Result<(), RowError>;

    /// Removes a row; that it is not there is no error.
    ///
    /// # Errors
    /// See [`RowError`].
    fn delete(&mut self, sub: &[u8]) -> Result<(), RowError>;

    /// The number of an origin, if it has one.
    fn lookup(&self, origin: &Origin) -> Option<u32>;

    /// The same; gives it one when it has none.
    fn intern(&mut self, origin: &Origin) -> u32;

    /// The folds of texts while others wait for these rows.
    fn folds(&mut self) -> &mut Folds;
}

/// A range of names, and the direction in which it is read.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Range {
    /// The first name that may be in it.
    pub from: Bytes,
    /// The first name after it; none when it has no end.
    pub to: Option<Bytes>,
    /// From the end to the beginning.
    pub back: bool,
}

impl Range {
    /// Everything after a name; all without one.
    pub fn after(name: Option<&[u8]>) -> Self {
        Self { from: name.map_or_else(Bytes::new, next), ..Self::default() }
    }

    /// Whether a name is in it.
    pub fn contains(&self, name: &[u8]) -> bool {
        name >= &self.from[..] && self.to.as_ref().is_none_or(|to| name < &to[..])
    }

    /// What is left of it after a name, in its direction.
    #[must_use]
    pub fn behind(&self, name: &[u8]) -> Self {
        let mut rest = self.clone();
        if !self.back {
            rest.from = rest.from.max(next(name));
        } else if self.to.as_ref().is_none_or(|to| name < &to[..]) {
            rest.to = Some(Bytes::copy_from_slice(name));
        }
        rest
    }

    /// The part of it up to a name in it, in its direction, with the name.
    #[must_use]
    pub fn up_to(&self, name: &[u8]) -> Self {
        match self.back {
            false => Self { to: Some(next(name)), ..self.clone() },
            true => Self { from: Bytes::copy_from_slice(name), ..self.clone() },
        }
    }

    /// The same with something in front of all names.
    #[must_use]
    pub fn within(&self, prefix: &[u8]) -> Self {
        let from = [prefix, &self.from].concat().into();
        let to = self.to.as_ref().map_or_else(|| past(prefix), |to| Some([prefix, to].concat().into()));
        Self { from, to, back: self.back }
    }
}

/// A row's bytes, to be shared. A small one lies beside its reference count: reading it misses the processor's cache once
/// and not twice, and such misses are most of what an operation costs.
pub(crate) fn shared(row: Vec<u8>) -> Bytes {
    let mut small = [0; 24];
    let Some(front) = small.get_mut(..row.len()) else { return row.into() };
    front.copy_from_slice(&row);
    let mut bytes = Bytes::from_owner(small);
    bytes.truncate(row.len());
    bytes
}

/// The first name after another.
pub fn next(name: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(name.len() + 1);
    out.extend_from_slice(name);
    out.push(0);
    out.into()
}

/// The first name after all that begin with a prefix; none when there is none.
pub fn past(prefix: &[u8]) -> Option<Bytes> {
    let end = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    let mut out = prefix.get(..=end)?.to_vec();
    if let Some(last) = out.last_mut() {
        *last += 1;
    }
    Some(out.into())
}

/// Why rows could not be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    /// The row is not in memory and the implementation does not block. It knows which row it was; load that and call
    /// again. Nothing is wrong.
    #[error("the row is not in memory yet")]
    Miss,
    /// A row names an origin that was never given out.
    #[error(
        "a row refers to the unknown origin number {0}; the datastore is damaged, so restore it from a snapshot"
    )]
    UnknownOrigin(u32),
    /// Storage failed; the text says how.
    #[error("{0}")]
    Unavailable(String),
}

/// Why an operation could not be applied or a value not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// Storage failed, or the row is not in memory.
    #[error(transparent)]
    Row(#[from] RowError),
    /// A stored row is not what its family writes.
    #[error("a row of the family {kind} is damaged ({source}); stop the node and run `numax repair`")]
    Damaged {
        /// The family.
        kind: Kind,
        /// What is wrong with the row.
        source: CodecError,
    },
}

impl ApplyError {
    /// Whether a row was read and makes no sense.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. } | Self::Row(RowError::UnknownOrigin(_)))
    }
}

/// Marks a codec error in a row of `kind`.
pub(crate) fn damaged(kind: Kind) -> impl Fn(CodecError) -> ApplyError {
    move |source| ApplyError::Damaged { kind, source }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn ranges_are_cut_where_they_are_read(
            from: Vec<u8>, to: Option<Vec<u8>>, back: bool, at: Vec<u8>, name: Vec<u8>, prefix: Vec<u8>,
        ) {
            let range = Range { from: from.into(), to: to.map(Bytes::from), back };
            let behind = if back { name < at } else { name > at };
            prop_assert_eq!(range.behind(&at).contains(&name), behind && range.contains(&name));
            if range.contains(&at) {
                let before = range.up_to(&at).contains(&name);
                prop_assert_eq!(before, range.contains(&name) && !range.behind(&at).contains(&name));
            }
            let whole = [&prefix[..], &name].concat();
            prop_assert_eq!(range.within(&prefix).contains(&whole), range.contains(&name));
            let after = past(&prefix).is_none_or(|past| whole < past);
            prop_assert!(after && next(&name) > name);
        }
    }
}
