//! What `numax keys`, `get` and `inspect` ask of a datastore: the same of one at rest as of one that a node has open.

use numax_crdt::{Key, Kind};
use numax_introspect::{KeyFacts, KeyPage, KeyQuery, ValueFacts, ValueQuery};
use serde_json::{Value as Json, json};

use crate::{
    RestError,
    escape::{escape, unescape},
    inspect::inspect,
    store::{Store, key, kinds},
    value::{Value, is_there},
};

/// Keys of one answer, and rows, unless somebody says otherwise.
const LIMIT: usize = 1000;

/// A page of keys that have a value, by family and then in order.
///
/// # Errors
/// When the question is none, and when rows cannot be read or are damaged.
pub fn keys(store: &Store, query: &KeyQuery) -> Result<KeyPage, RestError> {
    let prefix = unescape(&query.prefix).map_err(|error| RestError::Usage(format!("PREFIX: {error}")))?;
    let mut kinds = kinds(query.family.as_deref())?;
    let mut after = None;
    if let Some((family, last)) = query.cursor.as_deref().and_then(|cursor| cursor.split_once(' ')) {
        let kind = Kind::from_config_name(family);
        kinds.drain(..kinds.iter().position(|found| Some(*found) == kind).unwrap_or_default());
        after = Some(key(last)?);
    }
    let mut page = KeyPage::default();
    for kind in kinds {
        while let Some(key) = store.rows().next_key(kind, &prefix, after.as_ref())? {
            if is_there(store, kind, &key)? {
                if page.keys.len() >= query.limit.unwrap_or(LIMIT).clamp(1, LIMIT) {
                    page.next = page.keys.last().map(|last| format!("{} {}", last.family, last.key));
                    return Ok(page);
                }
                let (family, key) = (kind.config_name().to_owned(), escape(key.as_bytes()));
                page.keys.push(KeyFacts { family, key });
            }
            after = Some(key);
        }
        after = None;
    }
    Ok(page)
}

/// What stands under a key, in every family that has it.
///
/// # Errors
/// When nothing does, and as [`keys`].
pub fn values(store: &Store, name: &str, query: &ValueQuery) -> Result<ValueFacts, RestError> {
    let (key, kinds) = (key(name)?, kinds(query.family.as_deref())?);
    let (lines, json) =
        if query.rows { rows(store, &key, &kinds, query)? } else { whole(store, &key, &kinds, query.unset)? };
    if lines.is_empty() {
        return Err(RestError::Nothing(match &query.row {
            Some(row) => {
                format!("{name:?} has no row {row:?}; `numax inspect` without --row shows how rows are named")
            }
            None => {
                let among =
                    query.family.as_ref().map(|family| format!(" among the {family}")).unwrap_or_default();
                format!("there is nothing under {name:?}{among}; `numax keys` lists what there is")
            }
        }));
    }
    Ok(ValueFacts { text: lines.join("\n"), json: format!("{:#}", Json::Array(json)) })
}

fn whole(
    store: &Store,
    key: &Key,
    kinds: &[Kind],
    unset: bool,
) -> Result<(Vec<String>, Vec<Json>), RestError> {
    let (name, mut found) = (escape(key.as_bytes()), (Vec::new(), Vec::new()));
    for kind in kinds {
        if unset || is_there(store, *kind, key)? {
            let (family, value) = (kind.config_name(), Value::read(store, *kind, key)?);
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
) -> Result<(Vec<String>, Vec<Json>), RestError> {
    let limit = query.limit.unwrap_or(LIMIT);
    let mut found = inspect(store, key, kinds)?;
    if let Some(row) = &query.row {
        found.iter_mut().for_each(|one| one.keep_row(row));
        found.retain(|one| !one.rows.is_empty());
    }
    let lines = found.iter().flat_map(|one| one.lines(limit)).collect();
    Ok((lines, found.iter().map(|one| one.json(limit)).collect()))
}
