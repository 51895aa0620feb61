//! Single values: the last writer wins.

use super::{Call, Family, Value, unknown, with_rows};
use crate::deeds::{Deed, Deeds};
use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError};

pub(super) struct Register;

impl Family for Register {
    fn name(&self) -> &'static str {
        Kind::Register.config_name()
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Register)
    }

    fn verbs(&self) -> &'static [(&'static str, u32)] {
        &[("set", 5), ("clear", 1), ("default", 1)]
    }

    fn run(&self, draft: &mut Draft, _: u64, call: &Call, deeds: &mut Deeds) -> Result<(), DraftError> {
        let key = call.key()?;
        let value = call.value();
        let deed = match call.verb {
            "set" => {
                with_rows(draft, |draft| draft.register_set(&key, value.clone()))?;
                if with_rows(draft, |draft| draft.register_get(&key))? != Some(value.clone()) {
                    return Err(DraftError::Invalid("a register does not hold what was written".into()));
                }
                Deed::Write(value)
            }
            "clear" => {
                with_rows(draft, |draft| draft.register_clear(&key))?;
                Deed::Remove
            }
            "default" => {
                let is_set = with_rows(draft, |draft| draft.register_get(&key))?.is_some();
                with_rows(draft, |draft| draft.register_set_default(&key, value.clone()))?;
                if is_set {
                    return Ok(());
                }
                Deed::Default(value)
            }
            _ => return Err(unknown(call)),
        };
        deeds.did(Kind::Register, &key, Bytes::new(), deed);
        Ok(())
    }

    fn read(&self, draft: &mut Draft, key: &Key) -> Result<Value, DraftError> {
        let value = with_rows(draft, |draft| draft.register_get(key))?;
        Ok(value.map(|value| vec![(Bytes::new(), value)]).unwrap_or_default())
    }
}
