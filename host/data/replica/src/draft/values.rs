//! Registers, maps and sets of a draft, and the keys of all families.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{
    Dot, Key, Kind, Range, Write,
    family::exists,
    limits::{MAX_FIELD, MAX_VALUE},
    rows::past,
};

use super::{Draft, DraftError, Page, RowWrite, allowed, begins_at_key, page, within};
use crate::rows::name;

impl Draft {
    /// Writes a register.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn register_set(&mut self, key: &Key, value: Bytes) -> Result<(), DraftError> {
        within("value", &value, MAX_VALUE)?;
        self.row_set(Kind::Register, key, b"", value)
    }

    /// Writes a register that has no value. It gives way to any other write, wherever and whenever that was made.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn register_set_default(&mut self, key: &Key, value: Bytes) -> Result<(), DraftError> {
        within("value", &value, MAX_VALUE)?;
        self.row_set_default(Kind::Register, key, b"", value)
    }

    /// A register's value; none when it was never written or is cleared.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn register_get(&mut self, key: &Key) -> Result<Option<Bytes>, DraftError> {
        self.row_get(Kind::Register, key, b"")
    }

    /// Clears a register. One without a value stays as it is.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn register_clear(&mut self, key: &Key) -> Result<(), DraftError> {
        self.row_remove(Kind::Register, key, b"")
    }

    /// Writes a field.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_set(&mut self, key: &Key, field: &[u8], value: Bytes) -> Result<(), DraftError> {
        within("field", field, MAX_FIELD)?;
        within("value", &value, MAX_VALUE)?;
        self.row_set(Kind::Map, key, field, value)
    }

    /// Writes a field that has no value. It gives way to any other write, wherever and whenever that was made.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_set_default(&mut self, key: &Key, field: &[u8], value: Bytes) -> Result<(), DraftError> {
        within("field", field, MAX_FIELD)?;
        within("value", &value, MAX_VALUE)?;
        self.row_set_default(Kind::Map, key, field, value)
    }

    /// Writes a field with half of the batch's time. It gives way to a concurrent [`Draft::map_set`]. Among such writes, the later
    /// batch wins in all its fields.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_set_early(&mut self, key: &Key, field: &[u8], value: Bytes) -> Result<(), DraftError> {
        self.map_set(key, field, value)?;
        if let Some(write) = self.values.get_mut(&(Kind::Map, key.clone())).and_then(|it| it.get_mut(field)) {
            write.takes = super::Takes::AllEarly;
        }
        Ok(())
    }

    /// A field's value; none when it was never written or is removed.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_get(&mut self, key: &Key, field: &[u8]) -> Result<Option<Bytes>, DraftError> {
        within("field", field, MAX_FIELD)?;
        self.row_get(Kind::Map, key, field)
    }

    /// Whether a field has a value.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_contains(&mut self, key: &Key, field: &[u8]) -> Result<bool, DraftError> {
        Ok(self.map_get(key, field)?.is_some())
    }

    /// Removes a field; that it has no value is no error.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_remove(&mut self, key: &Key, field: &[u8]) -> Result<(), DraftError> {
        within("field", field, MAX_FIELD)?;
        self.row_remove(Kind::Map, key, field)
    }

    /// All committed writes of a field, the visible one first. This turn's writes and removals are not included.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_writes(&self, key: &Key, field: &[u8]) -> Result<Vec<Write>, DraftError> {
        within("field", field, MAX_FIELD)?;
        self.row_writes(Kind::Map, key, field)
    }

    /// Like [`named_remove_writes`](Self::named_remove_writes), for writes from [`map_writes`](Self::map_writes).
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_remove_writes(&mut self, key: &Key, field: &[u8], dots: Vec<Dot>) -> Result<(), DraftError> {
        within("field", field, MAX_FIELD)?;
        self.row_remove_writes(Kind::Map, key, field, dots)
    }

    /// Fields and values of a range; at most 1 MiB of them, or one.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_entries(
        &mut self,
        key: &Key,
        range: &Range,
        limit: usize,
    ) -> Result<Page<(Bytes, Bytes)>, DraftError> {
        self.row_entries(Kind::Map, key, range, limit)
    }

    /// How many fields have a value.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn map_size(&mut self, key: &Key) -> Result<u64, DraftError> {
        self.row_count(Kind::Map, key)
    }

    /// Adds an element. One that is there is added anew: the new addition survives a removal that has not seen it.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn set_add(&mut self, key: &Key, element: Bytes) -> Result<(), DraftError> {
        within("element", &element, MAX_VALUE)?;
        let removal = self.row_removal(Kind::Set, key, &element)?;
        self.row_write(Kind::Set, key, &element, RowWrite { put: Some(Bytes::new()), ..removal })
    }

    /// Removes an element as far as it is seen; that it is not there is no error.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn set_remove(&mut self, key: &Key, element: &[u8]) -> Result<(), DraftError> {
        within("element", element, MAX_VALUE)?;
        self.row_remove(Kind::Set, key, element)
    }

    /// Whether the set holds an element.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn set_contains(&mut self, key: &Key, element: &[u8]) -> Result<bool, DraftError> {
        within("element", element, MAX_VALUE)?;
        Ok(self.row_get(Kind::Set, key, element)?.is_some())
    }

    /// Elements of a range; at most 1 MiB of them, or one.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn set_elements(
        &mut self,
        key: &Key,
        range: &Range,
        limit: usize,
    ) -> Result<Page<Bytes>, DraftError> {
        Ok(self.row_entries(Kind::Set, key, range, limit)?.map(|(element, _)| element))
    }

    /// How many elements the set holds.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn set_size(&mut self, key: &Key) -> Result<u64, DraftError> {
        self.row_count(Kind::Set, key)
    }

    /// Keys of a kind that have a value and lie in a range. Those of the system are left out.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn keys(&mut self, kind: Kind, range: &Range, limit: usize) -> Result<Page<Bytes>, DraftError> {
        self.list_keys(kind, range, limit, false)
    }

    /// Like [`keys`](Self::keys), with the committed keys of the system.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn keys_with_reserved(
        &mut self,
        kind: Kind,
        range: &Range,
        limit: usize,
    ) -> Result<Page<Bytes>, DraftError> {
        self.list_keys(kind, range, limit, true)
    }

    fn list_keys(
        &self,
        kind: Kind,
        range: &Range,
        limit: usize,
        reserved: bool,
    ) -> Result<Page<Bytes>, DraftError> {
        begins_at_key(range)?;
        if kind == Kind::Doc {
            self.wait_for_proposed_texts(|edited| range.contains(edited.as_bytes()))?;
        }
        let mut own: BTreeMap<Bytes, bool> = BTreeMap::new();
        for key in self.own_keys(kind) {
            if range.contains(key.as_bytes()) && !key.is_reserved() {
                own.insert(key.bytes().clone(), self.own_is_live(kind, &key)?);
            }
        }
        let committed = |range: &Range, limit| self.committed_keys(kind, range, limit, reserved);
        let page = page::merged(range, limit, self.step, &own, |live| live.then_some(()), committed, |()| 0)?;
        Ok(page.map(|(key, ())| key))
    }

    /// Up to `limit` keys that exist for a reader; fewer at the end.
    fn committed_keys(
        &self,
        kind: Kind,
        keys: &Range,
        limit: usize,
        reserved: bool,
    ) -> Result<Vec<(Bytes, ())>, DraftError> {
        let end = keys.to.as_ref().map(|to| name::key_prefix(kind, to).into());
        let names = Range {
            from: name::key_prefix(kind, &keys.from).into(),
            to: end.or_else(|| past(&name::key_prefix(kind, b""))),
            back: keys.back,
        };
        self.access(|access| {
            let mut out = Vec::new();
            let mut rest = Some(names.clone());
            while let Some(range) = rest.take().filter(|_| out.len() < limit) {
                let (rows, next) = access.rows(&range, limit - out.len(), true)?;
                for (row, head) in &rows {
                    if let Some((_, key, _)) = name::parse(row)
                        && (reserved || allowed(key.as_bytes()).is_ok())
                        && exists(kind, head)?
                    {
                        out.push((key.bytes().clone(), ()));
                    }
                }
                rest = next;
            }
            Ok(out)
        })
    }

    fn own_keys(&self, kind: Kind) -> Vec<Key> {
        let of_kind = |(found, key): &(Kind, Key)| (*found == kind).then(|| key.clone());
        let mut keys: Vec<Key> = self.values.keys().chain(self.counters.keys()).filter_map(of_kind).collect();
        if kind == Kind::Doc {
            keys.extend(self.own_texts());
        }
        keys
    }

    /// Whether a key that this turn wrote exists for the turn.
    fn own_is_live(&self, kind: Kind, key: &Key) -> Result<bool, DraftError> {
        match kind {
            Kind::Register => Ok(self.row_get(kind, key, b"")?.is_some()),
            Kind::Map | Kind::Set | Kind::List | Kind::Other(_) => Ok(self.row_count(kind, key)? > 0),
            _ => Ok(true),
        }
    }
}
