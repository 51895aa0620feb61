//! Which operations each family writes.

use bytes::Bytes;

use super::{counters, lists};
use crate::{
    codec::CodecError,
    kind::Kind,
    limits::{self, MAX_FIELD, MAX_TEXT_UPDATE, MAX_VALUE},
    op::{Op, RowName},
    text,
};

impl Op {
    /// Whether it is one that its family writes, as every reader asks. Of families that are not known only sizes are
    /// looked at.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn check(&self) -> Result<(), CodecError> {
        let malformed = Err(CodecError::Malformed { what: "operation" });
        let value = self.put.as_ref().map(|put| &put.value);
        let size = value.map_or(0, Bytes::len);
        limits::check("value", size, if self.kind == Kind::Doc { MAX_TEXT_UPDATE } else { MAX_VALUE })?;
        let name = match (&self.row, self.kind) {
            (RowName::Own, Kind::Counter | Kind::PnCounter) => {
                return match value {
                    Some(value) => counters::check(self.kind, value),
                    None => malformed,
                };
            }
            (RowName::Own, Kind::Other(_)) => return Ok(()),
            (RowName::Own, _) => return malformed,
            (RowName::Named(name), _) => name,
        };
        match self.kind {
            Kind::Heads | Kind::Counter | Kind::PnCounter => return malformed,
            Kind::Register if !name.is_empty() => return malformed,
            Kind::Register => {}
            Kind::Map => limits::check("field", name.len(), MAX_FIELD)?,
            Kind::Set if size > 0 => return malformed,
            Kind::Set | Kind::Other(_) => limits::check("element", name.len(), MAX_VALUE)?,
            Kind::List => lists::check(name, value)?,
            Kind::Doc => match value {
                Some(update) if name.is_empty() && self.takes.is_empty() => {
                    text::check_update(update).map_err(|_| CodecError::Malformed { what: "text update" })?;
                }
                _ => return malformed,
            },
        }
        Ok(())
    }
}
