//! A rich document in memory: its plain text, its segments, and the edits of the open turn.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{
    ApplyError, Rows, RowsInOrder,
    family::text::{self, Version},
    text::{Clocks, EditError, State},
};

use crate::{
    Error, MAX_DOCUMENT, MAX_EDIT, Piece,
    builder::Strip,
    garbage::Garbage,
    outline::Outline,
    segment::{self, Segment, Source, damaged},
    update::{Update, common},
};

/// A write to a row of [`Kind::DOC_SEGMENTS`](numax_crdt::Kind::DOC_SEGMENTS).
#[derive(Debug)]
pub struct RowChange {
    /// The row's name.
    pub name: Bytes,
    /// Its new value, or `None` to remove it.
    pub value: Option<Bytes>,
    /// Bytes of the stored row, at most.
    pub replaces: usize,
}

/// The union of a document's updates.
#[derive(Debug, Default)]
pub struct RichDocument {
    /// What was written while the document was plain, here or on any other node.
    plain: Update,
    pub(crate) segments: BTreeMap<Bytes, Segment>,
    pub(crate) written: Update,
    /// Uploaded pieces that the open turn makes visible.
    pub(crate) published: Vec<Piece>,
    /// Brought up to date only to check an update.
    outline: Outline,
    /// What the latest sweep found.
    pub(crate) garbage: Garbage,
    /// About how many bytes were inserted or deleted since then.
    pub(crate) unswept: usize,
    /// Whether the next commit rewrites every segment that has deleted content.
    pub(crate) must_erase: bool,
}

impl RichDocument {
    /// A document without segments.
    ///
    /// # Errors
    /// The state does not encode to a valid update.
    pub fn from_plain(state: &State) -> Result<Self, Error> {
        Ok(Self { plain: Update::decode(&state.write_update())?, ..Self::default() })
    }

    /// Reads what was committed after `known`, and returns the new version. Every batch that changes segments also has a
    /// plain update, so the version of the plain rows stands for both.
    ///
    /// # Errors
    /// Rows cannot be read or are damaged. The call can be repeated.
    pub fn refresh(
        &mut self,
        plain: &dyn Rows,
        segments: &dyn RowsInOrder,
        known: Version,
    ) -> Result<Version, ApplyError> {
        loop {
            let version = text::version(plain)?;
            if version == known {
                return Ok(version);
            }
            let index = segment::index(segments)?;
            let (news, reached) = text::read_since(plain, known)?;
            // A scan during a commit can miss both a compaction's input and its output.
            if reached != version {
                continue;
            }
            if !news.is_empty() {
                self.plain = Update::decode(&text::read(plain)?.0.write_update()).map_err(|_| damaged())?;
            }
            for (id, entry) in &index {
                if !self.segments.contains_key(id)
                    && let Some(segment) = Segment::load(segments, id, entry)?
                {
                    self.count_loaded(&segment);
                    self.segments.insert(id.clone(), segment);
                }
            }
            self.segments.retain(|id, _| index.binary_search_by_key(&id, |(id, _)| id).is_ok());
            if self.segments.len() == index.len() {
                self.sweep_if_due();
                return Ok(version);
            }
            if text::version(plain)? == version {
                return Err(damaged());
            }
        }
    }

    pub(crate) fn updates(&self) -> Vec<&Update> {
        let stored = self.segments.values().map(|segment| &segment.update);
        let published = self.published.iter().map(|piece| &piece.segment.update);
        stored.chain(published).chain([&self.plain, &self.written]).collect()
    }

    pub(crate) fn size(&self) -> usize {
        self.segments.values().map(Segment::size).sum::<usize>() + self.plain.size() + self.written.size()
    }

    /// About how many bytes of the segments a compaction would save.
    fn waste(&self) -> usize {
        self.segments.values().map(|segment| segment.waste.min(segment.size())).sum()
    }

    /// About how many bytes of memory it keeps.
    pub fn memory(&self) -> usize {
        let tables = |update: &&Update| {
            let ranges: usize = update.deletes.values().map(|ranges| 64 + ranges.memory()).sum();
            1024 + 128 * update.runs.len() + ranges
        };
        let analyses = self.outline.memory() + self.garbage.memory();
        self.size() + analyses + self.updates().iter().map(tables).sum::<usize>()
    }

    /// The state vector.
    pub fn clocks(&self) -> Clocks {
        let runs = self.updates().into_iter().flat_map(|update| &update.runs);
        let mut ranges: Vec<_> = runs.map(|(start, run)| (*start, run.end)).collect();
        ranges.sort_unstable();
        let mut clocks = Clocks::new();
        for ((client, start), end) in ranges {
            if (start..end).contains(clocks.get(&client).unwrap_or(&0)) {
                clocks.insert(client, end);
            }
        }
        clocks
    }

    /// The Yjs update that a replica with the state vector `known` lacks. It has no deleted content.
    ///
    /// # Errors
    /// A segment is damaged, as for every function here.
    pub fn diff(&self, known: &Clocks) -> Result<Vec<u8>, Error> {
        let diff = Update::union(&self.updates(), known)?;
        // A small edit can overwrite a large concurrent one without making a sweep due.
        let is_swept = self.unswept == 0 && !self.has_written();
        let current = match (is_swept || !diff.inserts(), known.is_empty()) {
            (true, _) => None,
            (false, true) => Some(Garbage::of(&diff)?),
            (false, false) => Some(Garbage::of(&Update::union(&self.updates(), &Clocks::new())?)?),
        };
        Ok(diff.stripped(&diff.deletes, current.as_ref().unwrap_or(&self.garbage), Strip::All)?.encode())
    }

    /// The whole document as compaction would leave it.
    pub(crate) fn compacted(&self) -> Result<Update, Error> {
        self.compacted_with(&Update::default())
    }

    fn compacted_with(&self, news: &Update) -> Result<Update, Error> {
        let all = Update::union(&[self.updates(), vec![news]].concat(), &Clocks::new())?;
        all.stripped(&all.deletes, &Garbage::of(&all)?, Strip::IfSmaller)
    }

    /// The part of an update that the document lacks.
    ///
    /// # Errors
    /// See [`diff`](Self::diff).
    pub fn news(&self, update: &Update) -> Result<Update, Error> {
        let mut news = Update::structs_since(&[update], &self.clocks())?;
        let updates = self.updates();
        for (client, ranges) in &update.deletes {
            let known = updates.iter().filter_map(|known| known.deletes.get(client));
            let new = known.fold(ranges.clone(), |rest, known| rest.without(known));
            news.deletes.extend((!new.is_empty()).then_some((*client, new)));
        }
        Ok(news)
    }

    /// The same for an encoded update from a client, which must not write as the node's client `own`.
    ///
    /// # Errors
    /// The update is malformed or forged.
    pub fn foreign_news(&self, update: &[u8], own: u64) -> Result<Update, Error> {
        let news = self.news(&Update::decode(update)?)?;
        if news.runs_of(own).next().is_some() { Err(EditError::Forged.into()) } else { Ok(news) }
    }

    /// The news that delete all content.
    ///
    /// # Errors
    /// See [`diff`](Self::diff).
    pub fn clearing(&mut self) -> Result<Update, Error> {
        let all = |(client, clock)| (client, numax_crdt::text::Ranges::collect(vec![(0, clock)]));
        let deletes = self.outline()?.clocks().into_iter().map(all).collect();
        self.news(&Update { deletes, ..Update::default() })
    }

    pub(crate) fn outline(&mut self) -> Result<&mut Outline, Error> {
        let unseen = Update::structs_since(&self.updates(), &self.outline.clocks())?;
        self.outline.extend(&unseen, |_, _| Ok(()))?;
        Ok(&mut self.outline)
    }

    pub(crate) fn check_size(&self, news: &Update) -> Result<(), Error> {
        if news.inserts()
            && let stored = self.size() + news.size()
            && stored > MAX_DOCUMENT
            // The waste is an estimate, so it decides only for a document that is far below the limit without it.
            && stored - self.waste() > MAX_DOCUMENT / 2
        {
            let size = self.compacted_with(news)?.size();
            if size > MAX_DOCUMENT {
                return Err(Error::LargeDocument(size));
            }
        }
        Ok(())
    }

    /// Checks that the open turn may [`add`](Self::add) these [`news`](Self::news). Returns the bytes of its edits then.
    ///
    /// # Errors
    /// They exceed a limit, or do not fit the document's structure.
    pub fn check(&mut self, news: &Update) -> Result<usize, Error> {
        self.check_size(news)?;
        self.outline()?.check(news, drop)?;
        let size = self.written.size() + news.size();
        if size > MAX_EDIT { Err(Error::LargeEdit(size)) } else { Ok(size) }
    }

    /// Whether these news only delete, and free more than they take.
    pub fn shrinks(&self, news: &Update) -> bool {
        !news.inserts() && self.freed_by(&news.deletes) >= news.size()
    }

    /// Adds checked news to the open turn.
    pub fn add(&mut self, news: Update) {
        self.written.extend(news);
    }

    /// Whether the open turn has edits.
    pub fn has_written(&self) -> bool {
        !self.written.is_empty() || !self.published.is_empty()
    }

    /// The open turn's deletions of plain text. Only the plain rows can free that text.
    pub fn plain_deletions(&self) -> Update {
        Update { deletes: common(&self.written.deletes, &self.plain.ids()), ..Update::default() }
    }

    /// Turns the open turn's edits into a segment, and compacts others within `budget`. The changes must be committed in one batch.
    pub fn commit(&mut self, budget: &mut crate::Budget) -> Vec<RowChange> {
        self.count_written();
        let erases = std::mem::take(&mut self.must_erase);
        if erases {
            self.unswept += self.size();
        }
        let has_swept = self.sweep_if_due();
        let mut changes = if erases { self.erase(budget) } else { self.compact(budget) };
        self.commit_published(&mut changes);
        if self.has_written() {
            let written = std::mem::take(&mut self.written);
            self.insert(Segment::new(written, Source::Edit), &mut changes);
        }
        if has_swept {
            self.measure_new_segments();
        }
        changes
    }

    pub(crate) fn insert(&mut self, (id, segment): (Bytes, Segment), changes: &mut Vec<RowChange>) {
        let put = |(name, value)| RowChange { name, value: Some(value), replaces: 0 };
        changes.extend(segment.rows(&id).into_iter().map(put));
        self.segments.insert(id, segment);
    }
}
