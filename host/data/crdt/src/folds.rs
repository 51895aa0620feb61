//! Prepared folds of texts, as the data that [rows](crate::RowsMut::folds) hold. [`family::text`](crate::family::text) computes and writes them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::key::Key;

/// Texts that are noted as due. The others are at a later edit.
const NOTED: usize = 1024;

/// The folds of those who hold up all other writers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Folds {
    /// Bytes of the texts that they have folded themselves.
    pub bytes: u64,
    /// Folds that need not be made again.
    pub ahead: BTreeMap<Key, Fold>,
    /// Texts that they have left for somebody else to fold.
    pub due: BTreeSet<Key>,
}

impl Folds {
    pub(crate) fn note(&mut self, key: &Key) {
        if self.due.len() < NOTED && !self.due.contains(key) {
            // A copy, so that it does not keep its batch in memory.
            self.due.extend(Key::new(Bytes::copy_from_slice(key.as_bytes())));
        }
    }
}

/// A fold that was made while nobody waited for it. It is of use as long as the text's rows begin with those that it was made of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fold {
    pub(crate) of: Gathered,
    /// What those updates count in the head.
    pub(crate) update_bytes: u64,
    pub(crate) state: Vec<u8>,
}

/// Rows of a text, as they are stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gathered {
    pub(crate) state: Vec<u8>,
    pub(crate) updates: Vec<Bytes>,
}
