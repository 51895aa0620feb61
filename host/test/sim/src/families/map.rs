//! Maps of fields: the last writer wins per field.

use super::{Call, Family, PAGE, Value, all_pages, counted, unknown, with_rows};
use crate::deeds::{Deed, Deeds};
use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError};

pub(super) struct Map;

impl Family for Map {
    fn name(&self) -> &'static str {
        Kind::Map.config_name()
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Map)
    }

    fn verbs(&self) -> &'static [(&'static str, u32)] {
        &[("set", 8), ("remove", 3), ("clear", 1), ("default", 1)]
    }

    fn run(&self, draft: &mut Draft, _: u64, call: &Call, deeds: &mut Deeds) -> Result<(), DraftError> {
        let key = call.key()?;
        let field = call.item();
        let value = call.value();
        let mut did = |field: Bytes, deed| deeds.did(Kind::Map, &key, field, deed);
        match call.verb {
            "set" => {
                with_rows(draft, |draft| draft.map_set(&key, &field, value.clone()))?;
                did(field, Deed::Write(value));
            }
            "remove" => {
                with_rows(draft, |draft| draft.map_remove(&key, &field))?;
                did(field, Deed::Remove);
            }
            "default" => {
                let is_set = with_rows(draft, |draft| draft.map_get(&key, &field))?.is_some();
                with_rows(draft, |draft| draft.map_set_default(&key, &field, value.clone()))?;
                if !is_set {
                    did(field, Deed::Default(value));
                }
            }
            "clear" => {
                for (field, _) in self.read(draft, &key)? {
                    with_rows(draft, |draft| draft.map_remove(&key, &field))?;
                    did(field, Deed::Remove);
                }
                match with_rows(draft, |draft| draft.map_size(&key))? {
                    0 => {}
                    size => {
                        return Err(DraftError::Invalid(format!("a map has {size} fields after a clear")));
                    }
                }
            }
            _ => return Err(unknown(call)),
        }
        Ok(())
    }

    fn read(&self, draft: &mut Draft, key: &Key) -> Result<Value, DraftError> {
        let all = all_pages(draft, |draft, range| draft.map_entries(key, range, PAGE))?;
        let size = with_rows(draft, |draft| draft.map_size(key))?;
        counted(all, size)
    }
}
