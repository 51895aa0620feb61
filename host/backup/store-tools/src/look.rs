//! What `numax keys`, `get` and `inspect` ask of a datastore: the same of one at rest as of one that a node has open.

use std::ops::Bound;

use numax_api_types::{KeyFacts, KeyPage, KeyQuery, ValueFacts, ValueQuery};
use numax_crdt::names::time;
use numax_crdt::{Key, Kind};
use numax_store::Table;
use numax_text::escape::{escape, unescape};
use serde_json::{Value as Json, json};

use crate::{
    DatastoreError,
    extended::Extended,
    inspect::inspect,
    pieces::Pieces,
    store::{Store, key, kinds},
    value::{Value, has_backslash, is_there},
};

/// Keys of one answer, and rows, unless somebody says otherwise.
const LIMIT: usize = 1000;

/// A page with values ends after this many bytes.
const PAGE_BYTES: usize = 4 << 20;

/// The name of the node-local store, where a family is expected.
pub const LOCAL: &str = "local";

/// The prefix of the reserved keys that hold the data of `wasi:keyvalue` stores.
pub const KEYVALUE_PREFIX: &str = "__nx/kv/";

/// Whether a key, or every key with this prefix, belongs to an app. Of the reserved keys, those are the data of `wasi:keyvalue`
/// stores and the receipts of `turn.once`.
#[must_use]
pub fn is_app_data(key: &[u8]) -> bool {
    let has = |prefix: &str| key.starts_with(prefix.as_bytes());
    !has(numax_crdt::limits::RESERVED_PREFIX) || has(KEYVALUE_PREFIX) || has(numax_expiry::RECEIPTS)
}

/// Starts a line of [`past_values`] that is not a value. No family has this name.
pub const WARNING: &str = "warning: ";

#[derive(Clone, Copy)]
enum Family {
    Replicated(Kind),
    Local,
}

impl Family {
    /// The family with this name, or all replicated families.
    fn listed(name: Option<&str>) -> Result<Vec<Self>, DatastoreError> {
        if name == Some(LOCAL) {
            return Ok(vec![Self::Local]);
        }
        let kinds = kinds(name).map_err(|error| DatastoreError::Usage(format!("{error}, {LOCAL}")))?;
        Ok(kinds.into_iter().map(Self::Replicated).collect())
    }

    /// The family with this name, or all families including the local store.
    fn searched(name: Option<&str>) -> Result<Vec<Self>, DatastoreError> {
        Ok(Self::listed(name)?.into_iter().chain(name.is_none().then_some(Self::Local)).collect())
    }

    fn name(self) -> &'static str {
        match self {
            Self::Replicated(kind) => kind.config_name(),
            Self::Local => LOCAL,
        }
    }

    fn next_key(
        self,
        store: &Store,
        prefix: &[u8],
        after: Option<&Key>,
    ) -> Result<Option<Key>, DatastoreError> {
        let after = after.filter(|after| after.as_bytes() >= prefix);
        if after.is_some_and(|after| !after.as_bytes().starts_with(prefix)) {
            return Ok(None);
        }
        if let Self::Replicated(kind) = self {
            return Ok(store.rows().next_key(kind, prefix, after)?);
        }
        let from = after.map_or(Bound::Included(prefix), |after| Bound::Excluded(after.as_bytes()));
        let row = store.rows().rows().scan(Table::Local, (from, Bound::Unbounded), false, 1)?.pop();
        let key = row.filter(|(key, _)| key.starts_with(prefix)).map(|(key, _)| Key::new(key));
        key.transpose().map_err(|error| DatastoreError::Rows(error.to_string()))
    }

    fn has(self, store: &Store, key: &Key) -> Result<bool, DatastoreError> {
        match self {
            Self::Replicated(Kind::CLAIMS) if numax_claims::rows::is_lock(key) => Ok(false),
            _ if numax_replica::is_proposal_key(key.as_bytes()) => Ok(false),
            Self::Replicated(kind) => is_there(store, kind, key),
            Self::Local => Ok(!store.is_past() && self.read(store, key)? != Value::Register(None)),
        }
    }

    fn read(self, store: &Store, key: &Key) -> Result<Value, DatastoreError> {
        match self {
            Self::Replicated(kind) => Value::read(store, kind, key),
            Self::Local => Ok(Value::Register(store.rows().rows().get(Table::Local, key.as_bytes())?)),
        }
    }
}

/// A page of keys that have a value, by family and then in order.
///
/// # Errors
/// The query is invalid, or rows cannot be read or are damaged.
pub fn keys(store: &Store, query: &KeyQuery) -> Result<KeyPage, DatastoreError> {
    let prefix =
        unescape(&query.prefix).map_err(|error| DatastoreError::Usage(format!("PREFIX: {error}")))?;
    let family = query.family.as_deref();
    let mut families = if query.local { Family::searched(family)? } else { Family::listed(family)? };
    let mut after = None;
    let mut file = None;
    if let Some(cursor) = query.cursor.as_deref().filter(|cursor| !cursor.is_empty()) {
        let (name, last) = cursor.split_once(' ').ok_or_else(DatastoreError::invalid_cursor)?;
        let (name, position) = name.split_once('@').map_or((name, None), |(name, at)| (name, Some(at)));
        families.drain(
            ..families
                .iter()
                .position(|family| family.name() == name)
                .ok_or_else(DatastoreError::invalid_cursor)?,
        );
        let last = key(last)?;
        file = position.map(|position| Pieces::resume(store, last.clone(), position)).transpose()?;
        after = Some(last);
    }
    let mut page = Page { keys: Vec::new(), bytes: 0, limit: query.limit.unwrap_or(LIMIT).clamp(1, LIMIT) };
    for family in families {
        loop {
            while let Some(pieces) = &mut file
                && let Some(position) = pieces.position()
            {
                if page.is_full() {
                    return Ok(page.ending_at(&format!("@{position}")));
                }
                let piece = pieces.next(store)?;
                page.push(family, pieces.key(), Some(piece), None);
            }
            let Some(key) = family.next_key(store, &prefix, after.as_ref())? else { break };
            if family.has(store, &key)? {
                if page.is_full() {
                    return Ok(page.ending_at(""));
                }
                match query.values.then(|| family.read(store, &key)).transpose()? {
                    Some(Value::Extended(Extended::File(manifest))) => {
                        file = Some(Pieces::new(key.clone(), manifest))
                    }
                    found => page.push(
                        family,
                        &key,
                        found.as_ref().map(Value::json),
                        found.and_then(|it| it.update()),
                    ),
                }
            }
            after = Some(key);
        }
        after = None;
    }
    Ok(KeyPage { keys: page.keys, ..KeyPage::default() })
}

/// A page of keys that is being filled.
struct Page {
    keys: Vec<KeyFacts>,
    bytes: usize,
    limit: usize,
}

impl Page {
    fn is_full(&self) -> bool {
        self.keys.len() >= self.limit || self.bytes >= PAGE_BYTES
    }

    fn push(&mut self, family: Family, key: &Key, value: Option<Json>, update: Option<String>) {
        self.bytes += update.as_ref().map_or(0, String::len);
        self.bytes += value.as_ref().map_or(0, |value| value.to_string().len());
        let key = escape(key.as_bytes());
        let has_escape = value.as_ref().is_some_and(|value| has_backslash(family.name(), &key, value));
        let escaped = has_escape.then_some(true);
        self.keys.push(KeyFacts { family: family.name().to_owned(), key, value, update, escaped });
    }

    /// `position` says where the next page continues within the last key, and is empty if that key is complete.
    fn ending_at(self, position: &str) -> KeyPage {
        let next = self.keys.last().map(|last| format!("{}{position} {}", last.family, last.key));
        KeyPage { keys: self.keys, next, ..KeyPage::default() }
    }
}

/// The names of the families in which a key has a value. `only` restricts the search to one family.
///
/// # Errors
/// There is no such family, and as [`keys`].
pub fn families_of(
    store: &Store,
    name: &str,
    only: Option<&str>,
) -> Result<Vec<&'static str>, DatastoreError> {
    let key = key(name)?;
    let mut found = Vec::new();
    for family in Family::searched(only)? {
        found.extend(family.has(store, &key)?.then(|| family.name()));
    }
    if found.is_empty() { Err(DatastoreError::Nothing(absent(name, only))) } else { Ok(found) }
}

fn absent(name: &str, family: Option<&str>) -> String {
    let among = family.map(|family| format!(" among the {family}")).unwrap_or_default();
    format!("there is nothing under {name:?}{among}; `numax keys` lists the keys")
}

/// What stands under a key, in every family that has it.
///
/// # Errors
/// When nothing does, and as [`keys`].
pub fn values(store: &Store, name: &str, query: &ValueQuery) -> Result<ValueFacts, DatastoreError> {
    let key = key(name)?;
    let family = query.family.as_deref();
    let (lines, json) = if query.rows {
        rows(store, &key, &kinds(family)?, query)?
    } else {
        whole(store, &key, &Family::searched(family)?, query.unset)?
    };
    if lines.is_empty() {
        return Err(DatastoreError::Nothing(match &query.row {
            Some(row) => {
                format!("{name:?} has no row {row:?}; `numax inspect` without --row shows how rows are named")
            }
            None => absent(name, family),
        }));
    }
    Ok(ValueFacts { text: lines.join("\n"), json: format!("{:#}", Json::Array(json)) })
}

/// The values of a key in a [past](Store::past) state, with the time and the warnings that belong to that state.
///
/// # Errors
/// As [`values`].
pub fn past_values(
    store: &Store,
    name: &str,
    family: Option<&str>,
    notes: &[String],
) -> Result<ValueFacts, DatastoreError> {
    let at = time(store.now_ms());
    let warnings = notes.iter().map(|note| format!("\n{WARNING}{note}"));
    let (lines, mut json) = whole(store, &key(name)?, &Family::listed(family)?, false)?;
    if lines.is_empty() {
        let among = family.map(|family| format!(" among the {family}")).unwrap_or_default();
        let notes: String = notes.iter().map(|note| format!("; {note}")).collect();
        return Err(DatastoreError::Nothing(format!(
            "there was nothing under {name:?}{among} at {at}; `numax history` lists the changes of a key{notes}"
        )));
    }
    for value in &mut json {
        (value["at"], value["notes"]) = (json!(at), json!(notes));
    }
    Ok(ValueFacts {
        text: lines.join("\n") + &warnings.collect::<String>(),
        json: format!("{:#}", Json::Array(json)),
    })
}

fn whole(
    store: &Store,
    key: &Key,
    families: &[Family],
    unset: bool,
) -> Result<(Vec<String>, Vec<Json>), DatastoreError> {
    let name = escape(key.as_bytes());
    let mut found = (Vec::new(), Vec::new());
    for family in families {
        // Released clients expect the same unset families as before.
        let is_extended = matches!(family, Family::Replicated(Kind::Other(_))) && families.len() > 1;
        if unset && !is_extended || family.has(store, key)? {
            let (family, value) = (family.name(), family.read(store, key)?);
            found.0.push(format!("{family} {name} = {}", value.shown()));
            found.1.push(json!({ "family": family, "key": name, "value": value.json() }));
        }
    }
    Ok(found)
}

fn rows(
    store: &Store,
    key: &Key,
    kinds: &[Kind],
    query: &ValueQuery,
) -> Result<(Vec<String>, Vec<Json>), DatastoreError> {
    let limit = query.limit.unwrap_or(LIMIT);
    let mut found = inspect(store, key, kinds)?;
    if let Some(row) = &query.row {
        found.iter_mut().for_each(|one| one.keep_row(row));
        found.retain(|one| !one.rows.is_empty());
    }
    let lines = found.iter().flat_map(|one| one.lines(limit)).collect();
    Ok((lines, found.iter().map(|one| one.json(limit)).collect()))
}
