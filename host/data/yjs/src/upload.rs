//! Updates that exceed a batch.
//!
//! Editors must never see a part of an update: ProseMirror deletes a list item whose paragraph has not arrived. So the content
//! rows of several segments are written first, in separate batches. Readers find them only when a last batch adds the index rows.

use bytes::Bytes;
use numax_crdt::NodeId;

use crate::{
    Error, MAX_EDIT, PIECE, RichDocument, RowChange, Update,
    builder::Pieces,
    segment::{Segment, Source, hash},
};

/// How to commit a checked update.
#[derive(Debug)]
pub enum Upload {
    /// This update has all that is new, and fits in a turn.
    Whole(Bytes),
    /// Stage each piece in its own turn, then publish all in one.
    Pieces(Vec<Piece>),
}

/// A segment of an upload. Clones share the content.
#[derive(Debug, Clone)]
pub struct Piece {
    id: Bytes,
    pub(crate) segment: Segment,
}

impl Piece {
    /// Its bytes.
    pub fn size(&self) -> usize {
        self.segment.size()
    }

    /// The names and values of the rows to stage.
    pub fn content_rows(&self) -> Vec<(Bytes, Bytes)> {
        let mut rows = self.segment.rows(&self.id);
        rows.pop();
        rows
    }

    /// The row that publishes it.
    pub fn index_row(&self) -> Option<(Bytes, Bytes)> {
        self.segment.rows(&self.id).pop()
    }
}

impl RichDocument {
    /// Checks [`news`](Self::news) of any size, and prepares them to be committed on `node`.
    ///
    /// # Errors
    /// See [`check`](Self::check).
    pub fn split(&mut self, news: Update, node: NodeId) -> Result<Upload, Error> {
        if news.size() <= MAX_EDIT {
            return self.check(&news).map(|_| Upload::Whole(news.encode().into()));
        }
        self.check_size(&news)?;
        let mut pieces = Pieces::new(PIECE);
        self.outline()?.check(&news, |item| pieces.push(item))?;
        let piece = |update| {
            let (id, segment) = Segment::new(update, Source::Upload);
            // A retry reuses its rows. No other node shares them, because its compaction would remove them while they are staged.
            Piece { id: hash(&[&node.0[..], &id].concat()), segment }
        };
        Ok(Upload::Pieces(pieces.finish(&news.deletes).into_iter().map(piece).collect()))
    }

    /// The pieces that still have news. Others may have edited the document while they were staged.
    ///
    /// # Errors
    /// The document would be too large.
    pub fn unpublished(&self, pieces: &[Piece]) -> Result<Vec<Piece>, Error> {
        let mut needed = Vec::new();
        let mut all = Update::default();
        for piece in pieces {
            let news = self.news(&piece.segment.update)?;
            needed.extend((!news.is_empty()).then(|| piece.clone()));
            all.extend(news);
        }
        self.check_size(&all).map(|()| needed)
    }

    /// Adds staged pieces to the open turn.
    pub fn publish(&mut self, pieces: Vec<Piece>) {
        self.published.extend(pieces);
    }

    pub(crate) fn commit_published(&mut self, changes: &mut Vec<RowChange>) {
        for piece in std::mem::take(&mut self.published) {
            changes.extend(piece.index_row().map(|(name, value)| RowChange {
                name,
                value: Some(value),
                replaces: 0,
            }));
            self.segments.insert(piece.id, piece.segment);
        }
    }
}
