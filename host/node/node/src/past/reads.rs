//! Keys and values at a time.

use bytes::Bytes;
use numax_api_types::problem::unavailable;
use numax_api_types::{KeyPage, KeyQuery, Problem, ValueFacts, ValueQuery};
use numax_crdt::names::time;
use numax_history::{Scope, Time, parse_time, quiet};
use numax_store_tools::{DatastoreError, look, store};
use numax_text::escape::unescape;

use super::{NodePast, problem, refuse_local};

impl NodePast {
    /// Checks what all reads have in common, before the long work.
    async fn prepare(&self, at: Option<&str>, family: Option<&str>) -> Result<Time, Problem> {
        refuse_local(family)?;
        store::kinds(family).map_err(Problem::from)?;
        let replica = self.0.open().await.map_err(unavailable)?;
        parse_time(at.unwrap_or_default(), replica.now_ms()).map_err(Problem::usage)
    }

    /// A page of the keys at `query.at`. The cursor holds the time, so `10m ago` is the same moment for all pages. It also
    /// holds the number of batches in the state, because a peer can still send an earlier write before the state is built again.
    pub(crate) async fn keys(&self, mut query: KeyQuery) -> Result<KeyPage, Problem> {
        let mut at = self.prepare(query.at.as_deref(), query.family.as_deref()).await?;
        let prefix =
            Bytes::from(unescape(&query.prefix).map_err(|error| Problem::usage(format!("PREFIX: {error}")))?);
        let mut earlier_batches = None;
        if let Some(cursor) = query.cursor.take().filter(|cursor| !cursor.is_empty()) {
            let parts = split_cursor(&cursor);
            let (ms, batches, position) =
                parts.ok_or_else(|| Problem::from(DatastoreError::invalid_cursor()))?;
            at.ms = ms;
            earlier_batches = Some(batches);
            query.cursor = Some(position.to_owned());
        }
        let listings = self.0.past.listings.clone();
        let page = self.read(move |timeline| {
            let past = match query.cursor.as_ref().and_then(|_| listings.take(&prefix, at.ms)) {
                Some(past) => past,
                None => timeline.state_at(at.ms, &Scope::Prefix(prefix.clone()), &quiet).map_err(problem)?,
            };
            let batches = past.vector().iter().map(|(_, seq)| seq).fold(0, u64::wrapping_add);
            if query.values && earlier_batches.is_some_and(|earlier| earlier != batches) {
                return Err(Problem::conflict(
                    "a write from before that time has arrived since the export began; export again",
                ));
            }
            let mut page = look::keys(past.store(), &query).map_err(Problem::from)?;
            page.at = Some(time(at.ms));
            page.notes = at.note.into_iter().chain(past.notes().iter().cloned()).collect();
            if let Some(next) = &mut page.next {
                *next = format!("{} {batches} {next}", at.ms);
                listings.keep(prefix, past);
                listings.expire_later();
            }
            Ok(page)
        });
        page.await
    }

    /// The values of a key at `query.at`.
    pub(crate) async fn values(&self, key: String, query: ValueQuery) -> Result<ValueFacts, Problem> {
        let at = self.prepare(query.at.as_deref(), query.family.as_deref()).await?;
        if query.rows || query.unset {
            return Err(Problem::usage("`at` cannot be combined with `rows` or `unset`"));
        }
        let scope = Scope::Key(store::key(&key).map_err(Problem::from)?);
        let found = self.read(move |timeline| {
            let past = timeline.state_at(at.ms, &scope, &quiet).map_err(problem)?;
            let notes = Vec::from_iter(at.note.into_iter().chain(past.notes().iter().cloned()));
            look::past_values(past.store(), &key, query.family.as_deref(), &notes).map_err(Problem::from)
        });
        found.await
    }
}

/// The time of a cursor in Unix milliseconds, its number of batches, and its position among the keys.
fn split_cursor(cursor: &str) -> Option<(u64, u64, &str)> {
    let mut parts = cursor.splitn(3, ' ');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?, parts.next()?))
}
