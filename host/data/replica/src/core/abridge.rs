//! Abridged pages of state: one hash stands for the rows of which the receiver covers every write.
//!
//! A node that was away has most rows already, and their names and dots would be most of a transfer. It fills them in from
//! its own rows. If the hash does not match, something in the range was removed on one side, and it asks for the whole page.

use bytes::Bytes;
use numax_crdt::{
    Kind, Range,
    codec::{put_bytes, put_origin, put_varint},
    family::is_replicated,
    row,
};
use numax_store::overlaid;
use sha2::{Digest, Sha256};

use super::page::{Content, Page};
use crate::{
    error::CoreError,
    rows::{
        name::{self, end_of_rows},
        shared::Shared,
        view::{Access, Supplied, View},
    },
};

/// Rows read at once.
const STEP: usize = 64;
/// Bytes of its own rows that the receiver reads for a page, while commits wait. Beyond, it asks for the whole page.
const MAX_READ: usize = 32 << 20;
/// What reading a row costs besides its bytes.
const ROW_COST: usize = 256;

/// Leaves out the rows that have dots only.
pub(super) fn abridge(page: &mut Page) {
    let is_covered = |(_, content): &mut (Bytes, Content)| matches!(content, Content::Writes(writes) if writes.iter().all(|(_, value)| value.is_none()));
    let covered: Vec<_> = page.rows.extract_if(.., is_covered).collect();
    page.left_out = Some(hash(&covered));
}

/// The page with what was left out of it; none if the rows here are not those.
pub(super) fn complete(mut page: Page, ours: &Shared) -> Result<Option<Page>, CoreError> {
    let Some(left_out) = page.left_out.take() else { return Ok(Some(page)) };
    let supplied = Supplied::default();
    let access = Access::new(ours, &supplied, true);
    let to = Some(page.to.clone().unwrap_or_else(end_of_rows));
    let mut rest = Some(Range { from: page.from.clone(), to, back: false });
    let mut covered = Vec::new();
    let mut read = 0;
    while let Some(range) = rest.filter(|_| read < MAX_READ) {
        let (rows, next) = access.rows(&range, STEP, false)?;
        rest = next;
        for (name, row) in rows {
            read += ROW_COST + name.len() + row.len();
            let Some((kind, key, sub)) = name::parse(&name) else { continue };
            let is_sent = page.rows.binary_search_by(|(sent, _)| sent.cmp(&name)).is_ok();
            if is_sent || kind == Kind::Doc || !is_replicated(kind, sub) {
                continue;
            }
            let writes = row::writes(kind, &View::new(&access, kind, &key), &row)?;
            let known = writes.iter().filter(|write| page.vector.covers(write.dot));
            let dots: Vec<_> = known.map(|write| (write.dot, None)).collect();
            if !dots.is_empty() {
                covered.push((name, Content::Writes(dots)));
            }
        }
    }
    if hash(&covered) != left_out {
        return Ok(None);
    }
    page.rows = overlaid(page.rows, covered, false).collect();
    Ok(Some(page))
}

/// Of names and dots. Part of the protocol.
fn hash(rows: &[(Bytes, Content)]) -> [u8; 32] {
    let mut hash = Sha256::new();
    let mut out = Vec::new();
    for (name, content) in rows {
        let Content::Writes(writes) = content else { continue };
        out.clear();
        put_bytes(&mut out, name);
        put_varint(&mut out, writes.len() as u64);
        for (dot, _) in writes {
            put_origin(&mut out, &dot.origin);
            put_varint(&mut out, dot.seq);
        }
        hash.update(&out);
    }
    hash.finalize().into()
}
