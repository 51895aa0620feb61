//! Documents.

use crate::range::pages;
use crate::{Pages, Range, Result, host, named};

named! {
    "docs",
    /// A document that many edit at once, browsers too: a Yjs document. A text is its part `text`.
    Doc,
    /// All documents whose keys begin so.
    Docs
}

impl<'k> Doc<'k> {
    /// The part that a text needs.
    pub fn text(&self) -> Part<'k> {
        self.part("text")
    }

    /// A part: a top-level text of the document.
    pub fn part(&self, name: &'k str) -> Part<'k> {
        Part { key: self.0, name }
    }

    /// The whole document as JSON: text as a list of Quill's operations.
    pub fn json(&self) -> Result<String> {
        Ok(host::docs::json(self.0)?)
    }

    /// Removes all content.
    pub fn clear(&self) -> Result {
        Ok(host::docs::clear(self.0)?)
    }

    /// The state vector as Yjs writes it.
    pub fn state_vector(&self) -> Result<Vec<u8>> {
        Ok(host::docs::state_vector(self.0)?)
    }

    /// What a replica with the state vector `since` lacks (`None`: everything), as a Yjs update in format 1.
    pub fn diff(&self, since: Option<&[u8]>) -> Result<Vec<u8>> {
        Ok(host::docs::diff(self.0, since)?)
    }

    /// Merges a Yjs update in format 1.
    ///
    /// # Errors
    /// `Invalid` when it is none, or builds on edits that are not here.
    pub fn apply_update(&self, update: &[u8]) -> Result {
        Ok(host::docs::apply_update(self.0, update)?)
    }
}

impl<'k> Docs<'k> {
    /// Their keys.
    pub fn keys(&self, within: impl Into<Range>) -> Pages<'k, String> {
        pages!(within.into().below(self.0), |range| host::docs::keys(range), keys)
    }
}

/// The text of a part of a document. An index counts UTF-16 code units, as browsers do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part<'k> {
    key: &'k str,
    name: &'k str,
}

impl Part<'_> {
    /// The text.
    pub fn get(&self) -> Result<String> {
        Ok(host::docs::get(self.key, self.name)?)
    }

    /// Makes it read `text`, by editing only what differs.
    pub fn set(&self, text: impl AsRef<str>) -> Result {
        Ok(host::docs::set(self.key, self.name, text.as_ref())?)
    }

    /// Inserts before the unit at `index`.
    ///
    /// # Errors
    /// `Invalid` beyond the end and within a surrogate pair.
    pub fn insert(&self, index: u32, chunk: impl AsRef<str>) -> Result {
        Ok(host::docs::insert(self.key, self.name, index, chunk.as_ref())?)
    }

    /// Removes `length` units from `index` on.
    ///
    /// # Errors
    /// As [`Part::insert`].
    pub fn remove(&self, index: u32, length: u32) -> Result {
        Ok(host::docs::remove(self.key, self.name, index, length)?)
    }
}
