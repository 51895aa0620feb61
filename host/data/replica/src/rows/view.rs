//! Reading committed rows of one value without blocking: what is not in memory is noted, to be loaded elsewhere.

use std::{cell::RefCell, collections::HashSet, sync::Arc};

use bytes::Bytes;
use numax_crdt::{Key, Kind, Origin, Range, RowError, Rows, RowsInOrder};

use super::{
    leases::Lease,
    map::HashMap,
    name::{self, NameBuffer},
    overlay::{Cell, Overlay},
    scan::{self, Page, Part, Want},
    shared::{Shared, row_error},
    state::State,
};

/// Pages that a reader was given.
pub(crate) type Supplied = HashMap<Want, (Arc<Lease>, Page)>;

/// How a read reaches the engine.
pub(crate) struct Access<'a> {
    pub(crate) shared: &'a Shared,
    pub(crate) supplied: &'a Supplied,
    /// Whether reads may block; otherwise they end with [`RowError::Miss`].
    pub(crate) inline: bool,
    /// What was missed.
    missed: RefCell<Vec<Want>>,
    /// Bytes at which a read of [rows](Self::rows) ends with fewer than it was asked for.
    enough: usize,
    /// The session whose layer it reads.
    session: Option<Origin>,
}

impl<'a> Access<'a> {
    pub(crate) fn new(shared: &'a Shared, supplied: &'a Supplied, inline: bool) -> Self {
        Self { shared, supplied, inline, missed: RefCell::default(), enough: usize::MAX, session: None }
    }

    /// The same for a reader that sees the undecided proposals of a session.
    pub(crate) fn in_session(self, session: Option<Origin>) -> Self {
        Self { session, ..self }
    }

    fn layer<'s>(&self, state: &'s State) -> Option<&'s Overlay> {
        Some(&state.layers.get(self.session.as_ref()?)?.rows)
    }

    /// The same for a reader who goes on where a read has ended, and would rather have fewer rows than more bytes than these.
    pub(crate) fn up_to(self, enough: usize) -> Self {
        Self { enough, ..self }
    }

    /// What has to be loaded. If a flush has made a page stale, that is all stale ones: a long read that found them out one after the
    /// other would begin anew with each flush.
    pub(crate) fn wants(self) -> Vec<Want> {
        let mut wants = self.missed.into_inner();
        if wants.iter().any(|want| self.supplied.contains_key(want)) {
            let missed = wants.iter().collect::<HashSet<_>>();
            let stale = self
                .supplied
                .iter()
                .filter(|(want, (lease, _))| !lease.holds(&self.shared.state()) && !missed.contains(want));
            let stale: Vec<_> = stale.map(|(want, _)| want.clone()).collect();
            wants.extend(stale);
        }
        wants
    }

    /// One row.
    pub(crate) fn row(&self, row: &[u8]) -> Result<Cell, RowError> {
        let want = {
            let state = self.shared.state();
            if let Some(cell) = self.layer(&state).and_then(|layer| layer.get(row)) {
                return Ok(cell.clone());
            }
            if let Some(cell) = state.get(row) {
                return Ok(cell);
            }
            let want = Want::Row(Bytes::copy_from_slice(row));
            if let Some(page) = self.supplied(&state, &want) {
                return Ok(page.rows.first().map(|(_, value)| value.clone()));
            }
            want
        };
        if self.inline {
            return self.shared.get_blocking(row).map_err(|error| row_error(&error));
        }
        self.missed.borrow_mut().push(want);
        Err(RowError::Miss)
    }

    fn supplied(&self, state: &State, want: &Want) -> Option<&'a Page> {
        self.supplied.get(want).filter(|(lease, _)| lease.holds(state)).map(|(_, page)| page)
    }

    /// Up to `limit` rows of a range of names within one table, in its direction, and what is left of it; none at its end.
    /// With `heads`, heads of values only.
    pub(crate) fn rows(&self, range: &Range, limit: usize, heads: bool) -> Result<Part, RowError> {
        let limit = limit.max(1);
        let mut out: Vec<(Bytes, Bytes)> = Vec::new();
        let mut range = range.clone();
        let mut bytes = 0;
        loop {
            let (rows, rest) = self.step(&range, limit - out.len(), heads)?;
            bytes += rows.iter().map(|(name, row)| name.len() + row.len()).sum::<usize>();
            out.extend(rows);
            match rest {
                Some(rest) if out.len() < limit && bytes < self.enough => range = rest,
                rest => return Ok((out, rest)),
            }
        }
    }

    fn step(&self, range: &Range, limit: usize, heads: bool) -> Result<Part, RowError> {
        let keep = |row: &[u8]| !heads || name::value_prefix_len(row) == Some(row.len());
        let want = Want::Rows { range: range.clone(), limit, heads };
        {
            let state = self.shared.state();
            if !heads && let Some(page) = whole(&state, range, limit) {
                return Ok(scan::merge(&state, self.layer(&state), range, &page, limit, keep));
            }
        }
        if let Some((lease, page)) = self.supplied.get(&want)
            && let Some(part) = self.merge(range, (lease, page), limit, keep)
        {
            return Ok(part);
        }
        if !self.inline {
            self.missed.borrow_mut().push(want);
            return Err(RowError::Miss);
        }
        loop {
            let (lease, page) = self.shared.load(&want, self.enough).map_err(|error| row_error(&error))?;
            if let Some(part) = self.merge(range, (&lease, &page), limit, keep) {
                return Ok(part);
            }
        }
    }

    /// Uses a page up, and lets the committer in between. None if it is stale from the start.
    fn merge(
        &self,
        range: &Range,
        (lease, page): (&Lease, &Page),
        limit: usize,
        keep: impl Fn(&[u8]) -> bool,
    ) -> Option<Part> {
        let part = |range: &Range, limit| {
            let state = self.shared.state();
            lease.holds(&state).then(|| scan::merge(&state, self.layer(&state), range, page, limit, &keep))
        };
        let (mut rows, mut rest) = part(range, limit)?;
        while rows.len() < limit
            && rest != page.rest
            && let Some((more, behind)) = rest.as_ref().and_then(|rest| part(rest, limit - rows.len()))
        {
            rows.extend(more);
            rest = behind;
        }
        Some((rows, rest))
    }
}

/// A page out of a value that is kept whole.
fn whole(state: &State, range: &Range, limit: usize) -> Option<Page> {
    let value = range.from.slice(..name::value_prefix_len(&range.from)?);
    range.to.as_ref().filter(|to| **to <= name::past_value(&value))?;
    let want = limit.saturating_add(1).max(64);
    let rows = state.ranges.scan(&value, range, want)?;
    let rest = rows.last().filter(|_| rows.len() == want).map(|(row, _)| range.behind(row));
    Some(Page { rows, rest, whole: None })
}

/// The rows of one value, for a family to read.
pub(crate) struct View<'a> {
    access: &'a Access<'a>,
    name: NameBuffer,
}

impl<'a> View<'a> {
    pub(crate) fn new(access: &'a Access<'a>, kind: Kind, key: &Key) -> Self {
        Self { access, name: NameBuffer::new(kind, key) }
    }
}

impl Rows for View<'_> {
    fn get(&self, sub: &[u8]) -> Result<Option<Bytes>, RowError> {
        self.name.with(sub, |row| self.access.row(row))
    }

    fn origin(&self, number: u32) -> Result<Origin, RowError> {
        self.access.shared.state().origins.origin(number).ok_or(RowError::UnknownOrigin(number))
    }
}

impl RowsInOrder for View<'_> {
    fn scan(&self, range: &Range, limit: usize) -> Result<Vec<(Bytes, Bytes)>, RowError> {
        let prefix = self.name.with(b"", Bytes::copy_from_slice);
        let (rows, _) = self.access.rows(&range.within(&prefix), limit, false)?;
        Ok(rows.into_iter().map(|(row, value)| (row.slice(prefix.len()..), value)).collect())
    }
}
