//! Sets: an addition wins over a concurrent removal.

use super::{Call, Family, PAGE, Value, all_pages, counted, unknown, with_rows};
use crate::deeds::{Deed, Deeds};
use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError};

pub(super) struct Set;

impl Family for Set {
    fn name(&self) -> &'static str {
        Kind::Set.config_name()
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Set)
    }

    fn verbs(&self) -> &'static [(&'static str, u32)] {
        // `unique` adds an element that no other call adds.
        &[("add", 7), ("remove", 4), ("clear", 1), ("unique", 3)]
    }

    fn run(&self, draft: &mut Draft, number: u64, call: &Call, deeds: &mut Deeds) -> Result<(), DraftError> {
        let key = call.key()?;
        let element = call.item();
        match call.verb {
            "add" => add(draft, &key, element, deeds)?,
            "unique" => add(draft, &key, Bytes::from(number.to_string()), deeds)?,
            "remove" => {
                with_rows(draft, |draft| draft.set_remove(&key, &element))?;
                deeds.did(Kind::Set, &key, element, Deed::Remove);
            }
            "clear" => {
                for (element, _) in self.read(draft, &key)? {
                    with_rows(draft, |draft| draft.set_remove(&key, &element))?;
                    deeds.did(Kind::Set, &key, element, Deed::Remove);
                }
                match with_rows(draft, |draft| draft.set_size(&key))? {
                    0 => {}
                    size => {
                        return Err(DraftError::Invalid(format!("a set has {size} elements after a clear")));
                    }
                }
            }
            _ => return Err(unknown(call)),
        }
        Ok(())
    }

    fn read(&self, draft: &mut Draft, key: &Key) -> Result<Value, DraftError> {
        let all = all_pages(draft, |draft, range| draft.set_elements(key, range, PAGE))?;
        let size = with_rows(draft, |draft| draft.set_size(key))?;
        counted(all.into_iter().map(|element| (element, Bytes::new())).collect(), size)
    }
}

/// Adds an element.
///
/// # Errors
/// The draft's.
pub(crate) fn add(draft: &mut Draft, key: &Key, element: Bytes, deeds: &mut Deeds) -> Result<(), DraftError> {
    with_rows(draft, |draft| draft.set_add(key, element.clone()))?;
    deeds.did(Kind::Set, key, element, Deed::Put(Bytes::new()));
    Ok(())
}
