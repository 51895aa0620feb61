//! The node-local store of a draft: durable, ordered, never replicated; its writes are part of the turn's batch.

use bytes::Bytes;
use numax_crdt::{
    Range,
    limits::{MAX_KEY, MAX_VALUE, RESERVED_PREFIX},
    rows::past,
};
use numax_store::Table;

use super::{Cost, Draft, DraftError, Page, allowed, begins_at_key, page, within};
use crate::rows::name;

impl Draft {
    /// A key's value.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn kv_get(&mut self, key: &[u8]) -> Result<Option<Bytes>, DraftError> {
        kv_key(key)?;
        match self.local.get(key) {
            Some(own) => Ok(own.clone()),
            None => self.access(|access| Ok(access.row(&name::local(key))?)),
        }
    }

    /// Writes a key.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn kv_set(&mut self, key: &[u8], value: Bytes) -> Result<(), DraftError> {
        kv_key(key)?;
        within("value", &value, MAX_VALUE)?;
        self.kv_write(key, Some(value))
    }

    /// Deletes a key; that it is not there is no error.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn kv_delete(&mut self, key: &[u8]) -> Result<(), DraftError> {
        kv_key(key)?;
        self.kv_write(key, None)
    }

    /// Whether a key is there.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn kv_exists(&mut self, key: &[u8]) -> Result<bool, DraftError> {
        Ok(self.kv_get(key)?.is_some())
    }

    /// Keys of a range and their values; at most 1 MiB of them, or one.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn kv_scan(&mut self, range: &Range, limit: usize) -> Result<Page<(Bytes, Bytes)>, DraftError> {
        begins_at_key(range)?;
        let committed = |range: &Range, limit| self.kv_committed(range, limit);
        page::merged(range, limit, self.step, &self.local, Clone::clone, committed, Bytes::len)
    }

    fn kv_committed(&self, range: &Range, limit: usize) -> Result<Vec<(Bytes, Bytes)>, DraftError> {
        let names = range.within(&[Table::Local as u8]);
        let system = Range { from: name::local(RESERVED_PREFIX.as_bytes()).into(), ..Range::default() };
        let system = Range { to: past(&system.from), ..system };
        self.access(|access| {
            let mut out = Vec::new();
            let mut rest = Some(names.clone());
            while let Some(range) = rest.take().filter(|_| out.len() < limit) {
                let (rows, next) = access.rows(&range, limit - out.len(), false)?;
                // The system's own are there for nobody; past all of them at once.
                let in_system = rows.last().is_some_and(|(row, _)| system.contains(row));
                let rows = rows.into_iter().filter(|(row, _)| !system.contains(row));
                out.extend(rows.map(|(row, value)| (row.slice(1..), value)));
                rest = next.map(|next| match (in_system, next.back) {
                    (false, _) => next,
                    (true, false) => Range { from: system.to.clone().unwrap_or_default(), ..next },
                    (true, true) => Range { to: Some(system.from.clone()), ..next },
                });
            }
            Ok(out)
        })
    }

    fn kv_write(&mut self, key: &[u8], value: Option<Bytes>) -> Result<(), DraftError> {
        self.may_add(value.is_some())?;
        let old = self.local.get(key).map_or(Cost::default(), |own| Cost::local(key, own.as_deref()));
        self.usage.replace(old, Cost::local(key, value.as_deref()))?;
        self.local.insert(Bytes::copy_from_slice(key), value);
        Ok(())
    }
}

fn kv_key(key: &[u8]) -> Result<(), DraftError> {
    allowed(key)?;
    within("key", key, MAX_KEY)
}
