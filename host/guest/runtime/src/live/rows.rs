//! Reads values as the JSON rows of a feed.

use crate::session::live::Selection;
use crate::session::stretch::stretch;
use crate::session::{Session, SessionError};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use numax_crdt::{Key, Kind, Position, Range};
use numax_policy::KeyPatterns;
use numax_replica::{Draft, DraftError};
use serde_json::{Value, json};

/// A page of current rows ends once it has this many bytes.
const PAGE_BYTES: usize = 32 << 10;

/// Keys or fields that are listed at once.
const LISTED: usize = 64;

/// Bytes as a JSON string, or as `{"base64": …}` if they are not UTF-8.
pub(crate) fn text(bytes: &[u8]) -> Value {
    str::from_utf8(bytes).map_or_else(|_| json!({ "base64": BASE64_STANDARD.encode(bytes) }), Value::from)
}

/// An integer as a JSON number, or as a string of digits if `JSON.parse` could round it.
pub(super) fn integer(number: i128) -> Value {
    match i64::try_from(number) {
        Ok(small) if small.unsigned_abs() < 1 << f64::MANTISSA_DIGITS => small.into(),
        _ => number.to_string().into(),
    }
}

pub(super) fn has_fields(kind: Kind) -> bool {
    matches!(kind, Kind::Map | Kind::Set | Kind::List)
}

/// A family, a key and a field. The field is empty in families that have none.
pub(super) type RowId = (Kind, Key, Bytes);

/// Appends the current state of a row to a comma-separated list.
pub(super) async fn append(rows: &mut String, session: &mut Session, id: &RowId) -> Result<(), SessionError> {
    let row = session.step(|draft| read(draft, id)).await?;
    if !rows.is_empty() {
        rows.push(',');
    }
    rows.push_str(&row.to_string());
    Ok(())
}

fn read(draft: &mut Draft, (kind, key, field): &RowId) -> Result<Value, DraftError> {
    let mut row = json!({ "family": kind.config_name(), "key": key.as_str() });
    let optional = |value: Option<Bytes>| Value::from(value.as_deref().map(text));
    if has_fields(*kind) {
        row["field"] = text(field);
    }
    row["value"] = match kind {
        Kind::Counter => integer(draft.counter_value(key)?.into()),
        Kind::PnCounter => integer(draft.pn_counter_value(key)?.into()),
        Kind::Register => optional(draft.register_get(key)?),
        Kind::Map => optional(draft.map_get(key, field)?),
        Kind::Set => draft.set_contains(key, field)?.then_some(true).into(),
        Kind::List => {
            let damaged = || DraftError::Unavailable("the id of a list element is damaged".to_owned());
            let id = Position::parse(field.clone()).ok_or_else(damaged)?;
            row["field"] = id.to_string().into();
            row["position"] = draft.list_position(key, &id)?.to_string().into();
            optional(draft.list_get(key, &id)?)
        }
        _ => true.into(),
    };
    Ok(row)
}

/// Lists the fields after `last`. Also returns where to continue, unless they were the last ones.
fn fields(
    draft: &mut Draft,
    kind: Kind,
    key: &Key,
    last: Option<&Bytes>,
) -> Result<(Vec<Bytes>, Option<Bytes>), DraftError> {
    let range = Range::after(last.map(|field| &field[..]));
    Ok(match kind {
        Kind::Map => {
            let page = draft.map_entries(key, &range, LISTED)?;
            (page.items.into_iter().map(|(field, _)| field).collect(), page.next)
        }
        Kind::Set => draft.set_elements(key, &range, LISTED).map(|page| (page.items, page.next))?,
        // By id and not by position: an element that moves between two pages must not make the scan skip others.
        Kind::List => draft.list_ids(key, &range, LISTED).map(|page| (page.items, page.next))?,
        _ => (vec![Bytes::new()], None),
    })
}

/// A pass over the current rows of a selection. Each list is in reverse order.
pub(super) struct Scan {
    ranges: Vec<(Kind, Range)>,
    /// With the last field that was listed.
    values: Vec<(Kind, Key, Option<Bytes>)>,
    rows: Vec<RowId>,
}

impl Scan {
    pub(super) fn new(selection: &Selection) -> Scan {
        let ranges = selection.iter().rev().filter_map(|(kind, keys)| {
            Some((*kind, stretch(&KeyPatterns::new(vec![keys.clone()]), &Range::default())?))
        });
        Scan { ranges: ranges.collect(), values: Vec::new(), rows: Vec::new() }
    }

    /// The next rows, separated by commas. Empty at the end.
    pub(super) async fn page(&mut self, mut session: Session) -> Result<String, SessionError> {
        let mut page = String::new();
        while page.len() < PAGE_BYTES {
            if let Some(row) = self.rows.pop() {
                append(&mut page, &mut session, &row).await?;
            } else if let Some((kind, key, last)) = self.values.pop() {
                let (found, next) = session.step(|draft| fields(draft, kind, &key, last.as_ref())).await?;
                self.rows.extend(found.into_iter().rev().map(|field| (kind, key.clone(), field)));
                self.values.extend(next.map(|last| (kind, key, Some(last))));
            } else if let Some((kind, range)) = self.ranges.pop() {
                let found = session.step(|draft| draft.keys(kind, &range, LISTED)).await?;
                let keys = found.items.into_iter().rev().filter_map(|key| Key::new(key).ok());
                self.values.extend(keys.filter(|key| key.as_str().is_some()).map(|key| (kind, key, None)));
                self.ranges.extend(found.next.map(|last| (kind, range.behind(&last))));
            } else {
                break;
            }
        }
        Ok(page)
    }
}
