//! `db_*`: the values of `numax:runtime/local`, under keys of any bytes.

use super::call::{Answer, Call, Failure, Listing, Span, invalid, with_room};
use crate::grant::Cost;
use crate::session::stretch::{after, stretch};
use bytes::Bytes;
use numax_crdt::Range;
use numax_policy::Capability::{Read, Write};
use numax_policy::Values::Local;

/// Most rows that one scan may ask for.
const MAX_LIMIT: u32 = 1024;

async fn read(c: &mut Call<'_>, key: Span) -> Answer<Option<Bytes>> {
    let key = c.memory.raw_key(key)?;
    c.data.session.authorise(Read(Local), key, Cost::Free)?;
    Ok(c.data.session.step(|d| d.kv_get(key)).await?)
}

async fn write(c: Call<'_>, key: Span, value: Option<Bytes>) -> Answer {
    let key = c.memory.raw_key(key)?;
    let session = &mut c.data.session;
    session.authorise(Write(Local), key, Cost::Write(key.len() + value.as_ref().map_or(0, Bytes::len)))?;
    let written = with_room(session).await?.step(|d| match &value {
        Some(value) => d.kv_set(key, value.clone()),
        None => d.kv_delete(key),
    });
    written.await?;
    Ok(0)
}

pub(super) async fn db_get(mut c: Call<'_>, key: Span, out: Span) -> Answer {
    out.check_capacity()?;
    let value = read(&mut c, key).await?;
    c.memory.write(out, &value.ok_or(Failure::NotFound)?)
}

pub(super) async fn db_exists(mut c: Call<'_>, key: Span) -> Answer {
    Ok(read(&mut c, key).await?.is_some().into())
}

pub(super) async fn db_set(c: Call<'_>, key: Span, value: Span) -> Answer {
    let value = c.memory.value(value)?;
    write(c, key, Some(value)).await
}

pub(super) async fn db_delete(c: Call<'_>, key: Span) -> Answer {
    write(c, key, None).await
}

pub(super) async fn db_scan(c: Call<'_>, prefix: Span, skip: u64, limit: u32, out: Span) -> Answer {
    Scan { prefix, after: None, skip, limit, values: true }.run(c, out).await
}

pub(super) async fn db_keys(c: Call<'_>, prefix: Span, skip: u64, limit: u32, out: Span) -> Answer {
    Scan { prefix, after: None, skip, limit, values: false }.run(c, out).await
}

pub(super) async fn db_scan_after(c: Call<'_>, prefix: Span, after: Span, limit: u32, out: Span) -> Answer {
    Scan { prefix, after: Some(after), skip: 0, limit, values: true }.run(c, out).await
}

pub(super) async fn db_keys_after(c: Call<'_>, prefix: Span, after: Span, limit: u32, out: Span) -> Answer {
    Scan { prefix, after: Some(after), skip: 0, limit, values: false }.run(c, out).await
}

/// A page of rows. Rows that the module may not read are left out, and count for neither `skip` nor `limit`.
struct Scan {
    prefix: Span,
    after: Option<Span>,
    skip: u64,
    limit: u32,
    values: bool,
}

impl Scan {
    /// The keys that are asked for.
    fn range(&self, c: &Call<'_>) -> Answer<Range> {
        if !(1..=MAX_LIMIT).contains(&self.limit) {
            return Err(invalid(format!("the limit is {}, and must be from 1 to {MAX_LIMIT}", self.limit)));
        }
        let prefix = c.memory.raw_key(self.prefix)?;
        let mut range = Range::default().within(prefix);
        if let Some(after) = self.after.filter(|after| after.len > 0) {
            let after = c.memory.raw_key(after)?;
            if !after.starts_with(prefix) {
                return Err(invalid("the key to start after does not begin with the prefix"));
            }
            range = range.behind(&Bytes::copy_from_slice(after));
        }
        let text = prefix.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        c.data.session.listable(Local, text)?;
        Ok(range)
    }

    async fn run(mut self, mut c: Call<'_>, out: Span) -> Answer {
        let mut listing = Listing::new(out, &c.data.session)?;
        let mut rest = self.range(&c)?;
        let grant = c.data.session.grant().clone();
        let access = grant.policy().access(Local);
        while let Some(stretch) = stretch(&access.read, &rest) {
            let wanted =
                self.skip.saturating_add((self.limit - listing.count()).into()).min(MAX_LIMIT.into());
            let page = c.data.session.step(|d| d.kv_scan(&stretch, wanted as usize)).await?;
            for (key, value) in page.items.iter().filter(|(key, _)| access.can_read(key)) {
                match self.skip.checked_sub(1) {
                    Some(left) => self.skip = left,
                    None if self.values => listing.push(&[key, value])?,
                    None => listing.push(&[key])?,
                }
            }
            let left = after(&rest, &stretch, page.next.as_deref());
            let Some(left) = left.filter(|_| listing.count() < self.limit) else { break };
            rest = left;
        }
        listing.write(&mut c.memory)
    }
}
