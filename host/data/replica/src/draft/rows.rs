//! What registers, maps and sets of a draft have in common: rows that are read, written and removed by name.

use bytes::Bytes;
use numax_crdt::{
    ApplyError, Dot, Key, Kind, Range, Rows, Write,
    family::{entries, lists, named},
    row,
};

use super::{Cost, Draft, DraftError, Page, RowWrite, Takes, Writes, both, each, page};

/// How many entries a value has: in the row that the commit will write with each entry.
fn size(rows: &dyn Rows, kind: Kind) -> Result<u64, ApplyError> {
    if kind == Kind::Register { Ok(0) } else { entries::size(rows, kind) }
}

/// Bytes of a row; none if it is not there.
fn row_bytes(rows: &dyn Rows, kind: Kind, name: &[u8]) -> Result<usize, ApplyError> {
    Ok(rows.get(&named(kind, name))?.map_or(0, |row| row.len()))
}

impl Draft {
    /// What the turn did to a value's rows.
    pub(super) fn writes(&self, kind: Kind, key: &Key) -> &Writes {
        static NONE: Writes = Writes::new();
        // Most turns write few values, and a look-up would need a key of its own.
        let found = match self.values.is_empty() {
            true => None,
            false => self.values.get(&(kind, key.clone())),
        };
        found.unwrap_or(&NONE)
    }

    /// What the turn sees under a name.
    pub(super) fn row_get(&self, kind: Kind, key: &Key, name: &[u8]) -> Result<Option<Bytes>, DraftError> {
        self.may_name(key)?;
        match self.writes(kind, key).get(name) {
            Some(own) => Ok(own.put.clone()),
            None => self.committed(kind, key, |rows| entries::get(rows, kind, name)),
        }
    }

    /// All committed writes under a name, the visible one first.
    pub(super) fn row_writes(&self, kind: Kind, key: &Key, name: &[u8]) -> Result<Vec<Write>, DraftError> {
        self.may_name(key)?;
        self.committed(kind, key, |rows| {
            rows.get(&named(kind, name))?.map_or(Ok(Vec::new()), |found| row::writes(kind, rows, &found))
        })
    }

    /// Removes exactly these writes, in place of what the turn did to the row before.
    pub(super) fn row_remove_writes(
        &mut self,
        kind: Kind,
        key: &Key,
        name: &[u8],
        mut dots: Vec<Dot>,
    ) -> Result<(), DraftError> {
        if dots.is_empty() {
            return Ok(());
        }
        dots.sort_unstable();
        dots.dedup();
        let removal = self.row_removal(kind, key, name)?;
        self.row_write(kind, key, name, RowWrite { takes: Takes::Seen(dots), ..removal })
    }

    /// Overwrites whatever is there.
    pub(super) fn row_set(
        &mut self,
        kind: Kind,
        key: &Key,
        name: &[u8],
        value: Bytes,
    ) -> Result<(), DraftError> {
        self.may_name(key)?;
        let (replaces, _) =
            self.committed(kind, key, |rows| both(row_bytes(rows, kind, name), size(rows, kind)))?;
        self.row_write(kind, key, name, RowWrite { takes: Takes::All, put: Some(value), replaces })
    }

    /// Writes where there is nothing, so that any other write wins over it.
    pub(super) fn row_set_default(
        &mut self,
        kind: Kind,
        key: &Key,
        name: &[u8],
        value: Bytes,
    ) -> Result<(), DraftError> {
        if self.row_get(kind, key, name)?.is_some() {
            return Ok(());
        }
        // What the turn has removed is still there.
        let removed = self.writes(kind, key).get(name).map(|own| (own.takes.clone(), own.replaces));
        let (takes, replaces) = removed.unwrap_or((Takes::Default, 0));
        self.row_write(kind, key, name, RowWrite { takes, put: Some(value), replaces })
    }

    /// Removes what is seen; that there is nothing is no error.
    pub(super) fn row_remove(&mut self, kind: Kind, key: &Key, name: &[u8]) -> Result<(), DraftError> {
        let removal = self.row_removal(kind, key, name)?;
        if removal.takes == Takes::Seen(Vec::new()) {
            // Only this turn has seen the write: dropping it is enough.
            return self.row_forget(kind, key, name);
        }
        self.row_write(kind, key, name, removal)
    }

    /// What removes the committed writes that the turn has seen under a name until now.
    pub(super) fn row_removal(&self, kind: Kind, key: &Key, name: &[u8]) -> Result<RowWrite, DraftError> {
        self.may_name(key)?;
        let (mut dots, replaces) = self.committed(kind, key, |rows| {
            let (dots, _) = both(entries::dots(rows, kind, name), size(rows, kind))?;
            Ok((dots, row_bytes(rows, kind, name)?))
        })?;
        if let Some(RowWrite { takes: Takes::Seen(before) | Takes::Adding(before), .. }) =
            self.writes(kind, key).get(name)
        {
            dots.extend(before);
        }
        dots.sort_unstable();
        dots.dedup();
        Ok(RowWrite { takes: Takes::Seen(dots), put: None, replaces })
    }

    /// Up to `limit` entries of a range.
    pub(super) fn row_entries(
        &self,
        kind: Kind,
        key: &Key,
        range: &Range,
        limit: usize,
    ) -> Result<Page<(Bytes, Bytes)>, DraftError> {
        self.may_name(key)?;
        page::merged(
            range,
            limit,
            self.step,
            self.writes(kind, key),
            |own| own.put.clone(),
            |range, limit| self.committed(kind, key, |rows| entries::list(rows, kind, range, limit)),
            Bytes::len,
        )
    }

    /// How many entries the turn sees.
    pub(super) fn row_count(&self, kind: Kind, key: &Key) -> Result<u64, DraftError> {
        self.may_name(key)?;
        // A row that holds the place of a list's moved element is no entry.
        let is_entry = |name: &Bytes| kind != Kind::List || lists::element_of(name).len() == name.len();
        let writes = || self.writes(kind, key).iter().filter(|(name, _)| is_entry(name));
        let (size, there) = self.committed(kind, key, |rows| {
            both(size(rows, kind), each(writes(), |(name, _)| entries::contains(rows, kind, name)))
        })?;
        let count = |size: u64, (own, was): (&RowWrite, bool)| match (own.put.is_some(), was) {
            (true, false) => size.saturating_add(1),
            (false, true) => size.saturating_sub(1),
            _ => size,
        };
        Ok(writes().map(|(_, own)| own).zip(there).fold(size, count))
    }

    /// Puts a write in the place of what the turn did to the row before.
    pub(super) fn row_write(
        &mut self,
        kind: Kind,
        key: &Key,
        name: &[u8],
        write: RowWrite,
    ) -> Result<(), DraftError> {
        self.may_add(write.put.is_some())?;
        let cost = |write: &RowWrite| Cost::row(key.as_bytes(), name, write);
        let old = self.writes(kind, key).get(name).map_or(Cost::default(), cost);
        self.usage.replace(old, cost(&write))?;
        let writes = self.values.entry((kind, key.clone())).or_default();
        match writes.get_mut(name) {
            Some(own) => *own = write,
            None => _ = writes.insert(Bytes::copy_from_slice(name), write),
        }
        Ok(())
    }

    /// Forgets what the turn did to a row.
    pub(super) fn row_forget(&mut self, kind: Kind, key: &Key, name: &[u8]) -> Result<(), DraftError> {
        let value = (kind, key.clone());
        let Some(writes) = self.values.get_mut(&value) else { return Ok(()) };
        if let Some(own) = writes.remove(name) {
            self.usage.replace(Cost::row(key.as_bytes(), name, &own), Cost::default())?;
        }
        if writes.is_empty() {
            self.values.remove(&value);
        }
        Ok(())
    }
}
