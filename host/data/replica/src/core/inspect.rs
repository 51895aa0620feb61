//! A digest of the state, to compare replicas.

use bytes::Bytes;
use numax_crdt::{
    ApplyError, Kind, Range, Rows, Told,
    codec::{put_bytes, put_origin},
    family::{is_replicated, text},
    row,
};
use numax_store::Table;
use sha2::{Digest, Sha256};

use super::Core;
use crate::{
    draft::DraftError,
    error::StateError,
    rows::{
        name::{self, end_of_rows, first_row},
        shared::Shared,
        state_view::StateView,
        view::{Access, Supplied, View},
    },
};

const STEP: usize = 1024;
/// What reading a row costs besides its bytes.
const ROW_COST: usize = 128;

impl Core {
    /// A hash over all replicated rows, with origins written out: equal for replicas that have applied the same batches, in
    /// whatever order. Reads everything, so it is for tests, the simulator and diagnosis.
    ///
    /// # Errors
    /// When rows cannot be read or are damaged.
    pub fn state_hash(&self) -> Result<[u8; 32], DraftError> {
        state_hash(&self.now.shared)
    }
}

/// See [`Core::state_hash`].
pub(crate) fn state_hash(shared: &Shared) -> Result<[u8; 32], DraftError> {
    let failed = |error: ApplyError| DraftError::Unavailable(error.to_string());
    let supplied = Supplied::default();
    let access = Access::new(shared, &supplied, true);
    let mut hash = Sha256::new();
    let mut rest = Some(Range { from: first_row(), to: Some(end_of_rows()), back: false });
    while let Some(range) = rest {
        let (rows, next) = access.rows(&range, STEP, false).map_err(|error| failed(error.into()))?;
        for (name, row) in &rows {
            let Some((kind, key, sub)) = name::parse(name) else { continue };
            if is_replicated(kind, sub) {
                hash.update(portable(kind, &View::new(&access, kind, &key), name, row).map_err(failed)?);
            }
        }
        rest = next;
    }
    Ok(hash.finalize().into())
}

/// The same hash of a view, for peers. Rows that do not match their checksum have none. Blocks, long.
pub(super) fn digest(view: &StateView) -> Result<Told, StateError> {
    let mut hash = Sha256::new();
    let mut bytes = 0;
    view.verify::<StateError>(&[Table::Rows], |(table, key, row)| {
        bytes += (ROW_COST + key.len() + row.len()) as u64;
        let name = [&[table as u8], &key[..]].concat();
        if let Some((kind, key, sub)) = name::parse(&name)
            && is_replicated(kind, sub)
        {
            hash.update(portable(kind, &view.value(kind, &key), &name, &row)?);
        }
        Ok(())
    })?;
    Ok(Told::Digest { vector: view.vector().clone(), rows: hash.finalize().into(), bytes })
}

/// A row in a form that is the same on every node. Part of the protocol.
fn portable(kind: Kind, value: &dyn Rows, name: &[u8], row: &Bytes) -> Result<Vec<u8>, ApplyError> {
    let mut out = Vec::with_capacity(64 + name.len() + row.len());
    put_bytes(&mut out, name);
    if kind == Kind::Doc {
        put_bytes(&mut out, &text::read(value)?.0.store());
        return Ok(out);
    }
    for write in row::writes(kind, value, row)? {
        put_origin(&mut out, &write.dot.origin);
        out.extend_from_slice(&write.dot.seq.to_be_bytes());
        out.extend_from_slice(&write.hlc.as_u64().to_be_bytes());
        put_bytes(&mut out, &write.value);
    }
    Ok(out)
}
