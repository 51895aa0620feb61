//! Listing and clearing collections.

use super::bindings::{Answer, Failure};
use crate::api::bindings::host::common;
use crate::session::{Cost, Session, SessionError};
use bytes::Bytes;
use numax_crdt::Range;
use numax_crdt::limits::{MAX_BATCH_BYTES, MAX_BATCH_OPS};
use numax_policy::{Capability, Subject, Values};
use numax_replica::{Draft, DraftError, Page};

/// The most entries in a page.
const MAX_ENTRIES: u32 = 10_000;

/// Entries that [`clear`] reads at a time.
const STEP: usize = 1000;

/// Checks a page's limit. Unlike in the released API, zero is an error.
pub(super) fn limit(asked: u32) -> Answer<u32> {
    if asked == 0 {
        return Err(SessionError::Invalid("a page's limit must be at least 1".to_owned()).into());
    }
    Ok(asked.min(MAX_ENTRIES))
}

/// The arguments of a listing, as the released API takes them.
pub(super) fn range(prefix: String, after: Option<String>, asked: u32) -> Answer<common::Range> {
    Ok(common::Range { prefix, after, before: None, backwards: false, limit: limit(asked)? })
}

/// Removes all entries that `read` lists in a range, and returns their number.
///
/// The guest expects all or nothing. So a failure after the first removal is a trap, which rolls the turn back.
pub(super) async fn clear(
    session: &mut Session,
    (values, subject): (Values, Subject<'_>),
    mut rest: Range,
    read: impl Fn(&mut Draft, &Range, usize) -> Result<Page<Bytes>, DraftError>,
    remove: impl Fn(&mut Draft, &Bytes) -> Result<(), DraftError>,
) -> Answer<u64> {
    session.authorise(Capability::Write(values), subject, Cost::Free)?;
    let (mut names, mut bytes, mut held) = (Vec::new(), 0, session.hold());
    loop {
        let page = session.step(|draft| read(draft, &rest, STEP)).await?;
        bytes += page.items.iter().map(Bytes::len).sum::<usize>();
        names.extend(page.items);
        if names.len() > MAX_BATCH_OPS || bytes > MAX_BATCH_BYTES {
            let what = "the entries do not fit one batch; remove them in several turns";
            return Err(SessionError::Invalid(what.to_owned()).into());
        }
        held.resize(bytes + size_of_val(names.as_slice()))?;
        let Some(last) = page.next else { break };
        rest = rest.behind(&last);
    }
    for (removed, name) in names.iter().enumerate() {
        let failure = |error: SessionError| match removed {
            0 => error.into(),
            _ => Failure::Trap(wasmtime::Error::msg(format!(
                "cannot remove {} entries in one call ({error}); the turn is rolled back",
                names.len()
            ))),
        };
        session.authorise(Capability::Write(values), subject, Cost::Write(0)).map_err(failure)?;
        session.step(|draft| remove(draft, name)).await.map_err(failure)?;
        session.charge_batch();
    }
    Ok(names.len() as u64)
}

/// A page without its values.
pub(super) fn names(page: Page<(Bytes, Bytes)>) -> Page<Bytes> {
    Page { items: page.items.into_iter().map(|(name, _)| name).collect(), next: page.next }
}
