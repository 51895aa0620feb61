//! Reads the content of tables from the replica's rows.

use bytes::Bytes;
use numax_crdt::{
    Key, Kind, Origin, RowError, Rows,
    family::{self, HEAD, counters, entries},
};
use numax_policy::tables::{Source, Table};
use numax_replica::{Draft, DraftError, Reader};

use crate::{changes::RowId, columns::Content, error::Fault};

/// Reads one row, or `None` if it does not exist. The draft must load inline.
pub(crate) fn read(draft: &mut Draft, table: &Table, row: &RowId) -> Result<Option<Content>, DraftError> {
    let RowId { key, entry, .. } = row;
    Ok(match table.source {
        Source::Maps if draft.map_size(key)? == 0 => None,
        Source::Maps => {
            let fields = table.columns.iter().map(|column| draft.map_get(key, column.name.as_bytes()));
            Some(Content::Fields(fields.collect::<Result<_, _>>()?))
        }
        Source::Fields => draft.map_get(key, entry)?.map(Content::Object),
        Source::Sets => draft.set_contains(key, entry)?.then_some(Content::Element),
        Source::Registers => draft.register_get(key)?.map(Content::Object),
        Source::Counters | Source::PnCounters if !draft.counter_was_written(table.source.kind(), key)? => {
            None
        }
        Source::Counters => Some(Content::Count(draft.counter_value(key)?.into())),
        Source::PnCounters => Some(Content::Count(draft.pn_counter_value(key)?.into())),
    })
}

/// Passes every row of a table to `visit`, with its key and entry, in one pass over the replica's rows.
pub(crate) fn scan(
    reader: &Reader,
    table: &Table,
    mut visit: impl FnMut(&Key, &[u8], Content) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let kind = table.source.kind();
    // The map whose fields are being collected.
    let mut map: Option<(Key, Vec<Option<Bytes>>)> = None;
    reader.scan(kind, table.keys.start().as_bytes(), |key, subkey, row| {
        let is_counter = matches!(kind, Kind::Counter | Kind::PnCounter);
        let is_content = if is_counter { subkey == HEAD } else { family::is_replicated(kind, subkey) };
        if !is_content || table.id_of(key.as_bytes()).is_none() {
            return Ok(());
        }
        let row = OneRow(row);
        let entry = subkey.get(1..).unwrap_or_default();
        let content = match table.source {
            Source::Maps => {
                if let Some((key, fields)) = map.take_if(|(current, _)| current != key) {
                    visit(&key, b"", Content::Fields(fields))?;
                }
                let (_, fields) = map.get_or_insert_with(|| (key.clone(), vec![None; table.columns.len()]));
                if let Some(index) = table.columns.iter().position(|column| column.name.as_bytes() == entry) {
                    fields[index] = entries::get(&row, kind, entry)?;
                }
                return Ok(());
            }
            Source::Fields | Source::Registers => {
                Content::Object(entries::get(&row, kind, entry)?.unwrap_or_default())
            }
            Source::Sets => Content::Element,
            Source::Counters => Content::Count(counters::g_value(counters::sums(&row, kind)?).into()),
            Source::PnCounters => Content::Count(counters::pn_value(counters::sums(&row, kind)?).into()),
        };
        visit(key, entry, content)
    })?;
    map.map_or(Ok(()), |(key, fields)| visit(&key, b"", Content::Fields(fields)))
}

/// Lets a family decode a row that has been read already.
struct OneRow<'a>(&'a Bytes);

impl Rows for OneRow<'_> {
    fn get(&self, _: &[u8]) -> Result<Option<Bytes>, RowError> {
        Ok(Some(self.0.clone()))
    }

    fn origin(&self, number: u32) -> Result<Origin, RowError> {
        Err(RowError::UnknownOrigin(number))
    }
}
