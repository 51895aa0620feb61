//! A draft that belongs to a session, and the rows of [proposals](crate::proposals).

use bytes::Bytes;
use numax_crdt::{Key, Kind, Origin, Range, family::is_replicated};

use super::{Draft, DraftError, amount};
use crate::{
    proposals::{PARTS, last_key, parse_session, parts_key},
    rows::name,
    texts::Acquired,
};

/// The number of keys or parts that are listed at once.
const PAGE: usize = 256;

impl Draft {
    /// From now on the draft also reads this session's undecided proposals, and its batch becomes the next one. With none, the draft
    /// is an ordinary one again. That is allowed only while it is empty, because its writes may name those proposals.
    pub fn set_session(&mut self, session: Option<Origin>) {
        self.session = session;
    }

    /// The rows that this draft reads differently because of its session's undecided proposals, each with its value's kind and key.
    /// The row of a counter or register has an empty name. Documents are left out.
    pub fn undecided(&self) -> Vec<(Kind, Key, Bytes)> {
        let Some(session) = self.session else { return Vec::new() };
        let state = self.reader.shared.state();
        let rows = state.layers.get(&session).into_iter().flat_map(|layer| layer.rows.iter());
        let named = |row: &Bytes| {
            let (kind, key, sub) = name::parse(row).filter(|(kind, _, sub)| is_replicated(*kind, sub))?;
            let is_counter = matches!(kind, Kind::Counter | Kind::PnCounter);
            let name = sub.get(1..).filter(|_| !is_counter).unwrap_or_default();
            Some((kind, key, row.slice_ref(name)))
        };
        rows.filter_map(|(row, _)| named(row)).collect()
    }

    /// The sessions of all nodes whose proposals have rows.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn proposing_sessions(&mut self) -> Result<Vec<Origin>, DraftError> {
        let mut range = Range::default().within(PARTS.as_bytes());
        let mut sessions = Vec::new();
        loop {
            let page = self.keys_with_reserved(Kind::Map, &range, PAGE)?;
            let names =
                page.items.iter().filter_map(|key| std::str::from_utf8(key).ok()?.strip_prefix(PARTS));
            sessions.extend(names.filter_map(parse_session));
            match page.next {
                Some(last) => range = range.behind(&last),
                None => return Ok(sessions),
            }
        }
    }

    /// The number of a session's last proposal that has reached this node, or 0.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn last_proposal(&mut self, session: Origin) -> Result<u64, DraftError> {
        let last = self.as_system(|draft| draft.row_get(Kind::Register, &last_key(session), b""))?;
        Ok(last.as_deref().map_or(0, amount))
    }

    /// Removes some parts of a session's proposals, and returns whether those were the last. The session must have ended, and this
    /// node must have all its batches that will ever be published. The draft must load rows inline.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn remove_proposals(&mut self, session: Origin) -> Result<bool, DraftError> {
        let key = parts_key(session);
        self.as_system(|draft| {
            let page = draft.row_entries(Kind::Map, &key, &Range::default(), PAGE)?;
            page.items.iter().try_for_each(|(name, _)| draft.row_remove(Kind::Map, &key, name))?;
            Ok(page.next.is_none())
        })
    }

    /// Ends with [`DraftError::Busy`] while an undecided proposal of the draft's session edits a document that is `wanted`.
    pub(super) fn wait_for_proposed_texts(&self, wanted: impl Fn(&Key) -> bool) -> Result<(), DraftError> {
        let Some(session) = self.session else { return Ok(()) };
        let shared = &self.reader.shared;
        let edited = shared.state().layers.get(&session).map(|layer| layer.texts.clone());
        for key in edited.iter().flatten().filter(|key| wanted(key) && !self.texts.contains_key(key)) {
            match shared.texts.acquire(self.turn, key) {
                Acquired::Held(_) => {}
                Acquired::Busy(busy) => return Err(DraftError::Busy(busy.only_to_read())),
                Acquired::Deadlock => return Err(super::text::deadlock(key)),
            }
        }
        Ok(())
    }
}
