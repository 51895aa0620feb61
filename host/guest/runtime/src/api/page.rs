//! Listings: what of a collection lies within a range, a page at a time, without what the guest may not see.

use super::Answer;
use super::bindings::host::common::Range;
use crate::session::stretch::{after, stretch};
use crate::session::{Cost, Session, SessionError};
use bytes::Bytes;
use numax_crdt::limits::MAX_VALUE;
use numax_crdt::rows::next;
use numax_crdt::{Key, Kind, Range as Names};
use numax_policy::{Capability, Subject, Values};
use numax_replica::{Draft, DraftError, Page};

/// Entries of one page; whoever asks for more gets this many and the place to go on.
const MAX_ENTRIES: usize = 10_000;

/// Bytes of a page's names and values, unless it has only one: a guest has to hold the page and what it makes of it.
const MAX_BYTES: usize = 1 << 20;

/// Entries that are read at a time.
const STEP: usize = 1000;

/// How many times the host has the names of a range while it is read. An element of a set, and so a name, can have a megabyte.
const COPIES: usize = 12;

/// Bytes that the host has for an entry beside its name and value.
const ENTRY: usize = 64;

/// A page for a guest: entries, and where to go on.
pub(super) type Part<T> = (Vec<T>, Option<String>);

/// How many entries a page of a range may have.
pub(super) fn limit(range: &Range) -> usize {
    match usize::try_from(range.limit) {
        Ok(0) | Err(_) => MAX_ENTRIES,
        Ok(limit) => limit.min(MAX_ENTRIES),
    }
}

/// Whether a page may have an entry beside so many others, all of them with so many bytes.
pub(super) fn fits(others: usize, bytes: usize, limit: usize) -> bool {
    others == 0 || others < limit && bytes <= MAX_BYTES
}

/// Counts a page of so many entries and bytes as the module's memory.
pub(crate) fn hold(session: &mut Session, entries: usize, bytes: usize) -> Answer<()> {
    session.hold_answer(entries * ENTRY + bytes)
}

/// One value, or none.
pub(super) fn one(session: &mut Session, value: Option<Vec<u8>>) -> Answer<Option<Vec<u8>>> {
    value.map(|value| session.give(value)).transpose()
}

/// The bytes of an entry's value.
pub(super) trait Size {
    fn size(&self) -> usize;
}

macro_rules! size {
    ($($ty:ty: |$value:ident| $size:expr;)*) => {
        $(impl Size for $ty {
            fn size(&self) -> usize {
                let $value = self;
                $size
            }
        })*
    };
}

size! {
    (): |_value| 0;
    u64: |_value| 8;
    i64: |_value| 8;
    Bytes: |value| value.len();
    Vec<u8>: |value| value.len();
    Option<Vec<u8>>: |value| value.as_ref().map_or(0, Vec::len);
}

/// The names that are meant.
fn names_of(range: &Range) -> Names {
    let mut names = Names::default().within(range.prefix.as_bytes());
    if let Some(after) = &range.after {
        names.from = names.from.max(next(after.as_bytes()));
    }
    if let Some(before) = &range.before {
        let before = Bytes::copy_from_slice(before.as_bytes());
        names.to = Some(names.to.map_or(before.clone(), |to| to.min(before)));
    }
    Names { back: range.backwards, ..names }
}

/// The entries within a range. `read` gives those of a range of names. Names that are no text are left out; and if they are the
/// keys of `values`, those that the module may not read.
pub(super) async fn within<T: Size>(
    session: &mut Session,
    range: &Range,
    values: Option<Values>,
    mut read: impl FnMut(&mut Draft, &Names, usize) -> Result<Page<(Bytes, T)>, DraftError>,
) -> Answer<Part<(String, T)>> {
    let bounds = [Some(&range.prefix), range.after.as_ref(), range.before.as_ref()].into_iter().flatten();
    bounds.clone().try_for_each(|name| crate::session::fits("name in a range", name.len(), MAX_VALUE))?;
    let _held = session.hold_bytes(COPIES * bounds.map(String::len).sum::<usize>())?;
    let grant = session.grant().clone();
    let access = values.map(|values| grant.policy().access(values));
    if let Some(values) = values {
        session.listable(values, &range.prefix)?;
    }
    let limit = limit(range);
    let mut rest = names_of(range);
    let mut found = Vec::<(String, T)>::new();
    let mut bytes = 0;
    loop {
        let Some(stretch) = access.map_or_else(|| Some(rest.clone()), |it| stretch(&it.read, &rest)) else {
            break;
        };
        let page = session.step(|draft| read(draft, &stretch, STEP.min(limit + 1))).await?;
        for (name, value) in page.items {
            let Ok(name) = String::from_utf8(name.into()) else { continue };
            if access.is_some_and(|access| !access.can_read(name.as_bytes())) {
                continue;
            }
            bytes += name.len() + value.size();
            if !fits(found.len(), bytes, limit) {
                let next = found.last().map(|(name, _)| name.clone());
                return Ok((found, next));
            }
            found.push((name, value));
            hold(session, found.len(), bytes)?;
        }
        let Some(left) = after(&rest, &stretch, page.next.as_deref()) else { break };
        rest = left;
    }
    Ok((found, None))
}

/// The keys of a family that lie within a range and that the module may read.
pub(crate) async fn keys(session: &mut Session, kind: Kind, range: &Range) -> Answer<Part<String>> {
    let read = |draft: &mut Draft, range: &Names, limit: usize| {
        draft.keys(kind, range, limit).map(|page| names(page, |key| key))
    };
    let (keys, next) = within(session, range, Some(kind.into()), read).await?;
    Ok((keys.into_iter().map(|(key, ())| key).collect(), next))
}

/// The names of a page's entries.
pub(super) fn names<T>(page: Page<T>, name: impl Fn(T) -> Bytes) -> Page<(Bytes, ())> {
    Page { items: page.items.into_iter().map(|entry| (name(entry), ())).collect(), next: page.next }
}

/// Entries as a guest takes them.
pub(super) fn owned(entries: Vec<(String, Bytes)>) -> Vec<(String, Vec<u8>)> {
    entries.into_iter().map(|(name, value)| (name, value.into())).collect()
}

/// The values within a range of keys, of a family whose values are one thing each. One that is gone by then is left out.
pub(super) async fn entries<T: Size>(
    session: &mut Session,
    kind: Kind,
    range: &Range,
    mut get: impl FnMut(&mut Draft, &Key) -> Result<Option<T>, DraftError>,
) -> Answer<Part<(String, T)>> {
    let (keys, next) = keys(session, kind, range).await?;
    let _keys = session.hold_bytes(keys.iter().map(|key| ENTRY + key.len()).sum())?;
    let mut found = Vec::<(String, T)>::new();
    let mut bytes = 0;
    for name in keys {
        let key = Session::key(&name)?;
        let Some(value) = session.step(|draft| get(draft, &key)).await? else { continue };
        bytes += name.len() + value.size();
        if !fits(found.len(), bytes, MAX_ENTRIES) {
            let next = found.last().map(|(name, _)| name.clone());
            return Ok((found, next));
        }
        found.push((name, value));
        hold(session, found.len(), bytes)?;
    }
    Ok((found, next))
}

/// The values of these keys, or of the first that fit a page.
pub(super) async fn many<T: Size>(
    session: &mut Session,
    kind: impl Into<Values> + Copy,
    keys: &[String],
    get: impl FnMut(&mut Draft, &Key) -> Result<T, DraftError>,
) -> Answer<Vec<T>> {
    let _held = session.hold_list(keys.iter().map(String::len))?;
    let keys: Vec<Key> = keys.iter().map(|key| session.readable(kind, key)).collect::<Answer<_>>()?;
    first(session, &keys, get).await
}

/// What stands under these names, or under the first of them that fit a page.
pub(super) async fn first<N, T: Size>(
    session: &mut Session,
    names: &[N],
    mut get: impl FnMut(&mut Draft, &N) -> Result<T, DraftError>,
) -> Answer<Vec<T>> {
    let mut found = Vec::new();
    let mut bytes = 0;
    for name in names {
        let value = session.step(|draft| get(draft, name)).await?;
        bytes += value.size();
        if !fits(found.len(), bytes, MAX_ENTRIES) {
            break;
        }
        found.push(value);
        hold(session, found.len(), bytes)?;
    }
    Ok(found)
}

/// Removes what lies within a range, one after the other, until the turn takes no more; whether that was all. The caller
/// has asked for the right to.
pub(super) async fn clear(
    session: &mut Session,
    of: (Values, Subject<'_>),
    mut range: Range,
    mut read: impl FnMut(&mut Draft, &Names, usize) -> Result<Page<(Bytes, ())>, DraftError>,
    mut remove: impl FnMut(&mut Draft, &str) -> Result<(), DraftError>,
) -> Answer<bool> {
    let limit = range.limit;
    let mut removed = 0;
    loop {
        let (names, next) = match within(session, &range, None, &mut read).await {
            // A call that fails has changed nothing.
            Err(_) if removed > 0 => return Ok(false),
            page => page?,
        };
        if !remove_all(session, of, &names, &mut removed, |draft, (name, ())| remove(draft, name)).await? {
            return Ok(false);
        }
        if next.is_none() || limit > 0 && removed >= limit {
            return Ok(true);
        }
        range.limit = limit.saturating_sub(removed);
        if range.backwards {
            range.before = next;
        } else {
            range.after = next;
        }
    }
}

/// Removes these and counts them; false when the turn takes no more. Each is one operation for the quotas.
///
/// # Errors
/// Only if nothing has been removed: else it is for the next call to say why this one had to stop.
pub(super) async fn remove_all<N>(
    session: &mut Session,
    (values, subject): (Values, Subject<'_>),
    names: &[N],
    removed: &mut u32,
    mut remove: impl FnMut(&mut Draft, &N) -> Result<(), DraftError>,
) -> Answer<bool> {
    for name in names {
        let done = match session.authorise(Capability::Write(values), subject, Cost::Write(0)) {
            Ok(()) => session.step(|draft| remove(draft, name)).await,
            Err(e) => Err(e),
        };
        session.charge_batch();
        match done {
            Ok(()) => *removed += 1,
            // The batch is full.
            Err(SessionError::Invalid(_)) => return Ok(false),
            Err(_) if *removed > 0 => return Ok(false),
            Err(e) => return Err(e),
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_room_for_one_entry_of_any_size() {
        assert!(fits(0, 3 * MAX_BYTES, 1));
        assert!(fits(1, MAX_BYTES, 2) && !fits(1, MAX_BYTES + 1, 2) && !fits(2, 2, 2));
    }
}
