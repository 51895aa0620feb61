//! Updates as sets of structs and deletions.

use std::{cmp::Reverse, collections::BTreeMap};

use bytes::Bytes;
use numax_crdt::{
    codec::put_varint,
    text::{Clocks, Deletes, Ranges},
};

use crate::{
    Error,
    input::Input,
    structs::{GAP, Struct},
};

/// Consecutive encoded structs of one client. A run is copied without being decoded.
#[derive(Debug, Clone)]
pub(crate) struct Run {
    pub clock: u32,
    pub end: u32,
    pub count: u64,
    pub bytes: Bytes,
}

impl Run {
    pub fn structs(&self, client: u64) -> impl Iterator<Item = Result<Struct<'_>, Error>> {
        let mut input = Input::new(&self.bytes);
        let mut clock = self.clock;
        (0..self.count).map(move |_| Struct::read(&mut input, client, clock).inspect(|item| clock = item.end))
    }

    /// The units from `clock` on.
    fn since(&self, client: u64, clock: u32) -> Result<Self, Error> {
        if clock <= self.clock {
            return Ok(self.clone());
        }
        let mut bytes = Vec::new();
        let mut count = 0;
        for item in self.structs(client) {
            let mut item = item?;
            if item.end > clock {
                if item.clock < clock {
                    item.split_to(clock)?;
                }
                item.write(&mut bytes);
                count += 1;
            }
        }
        Ok(Self { clock, end: self.end, count, bytes: bytes.into() })
    }
}

/// A Yjs update. Clones share the content.
#[derive(Debug, Clone, Default)]
pub struct Update {
    /// By client and first clock. Runs do not overlap.
    pub(crate) runs: BTreeMap<(u64, u32), Run>,
    pub(crate) deletes: Deletes,
}

impl Update {
    /// Whether it neither inserts nor deletes.
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty() && self.deletes.is_empty()
    }

    /// Whether it inserts something.
    pub fn inserts(&self) -> bool {
        !self.runs.is_empty()
    }

    /// An upper bound of its bytes, as an update or in a segment.
    pub fn size(&self) -> usize {
        let runs = self.runs.values().map(|run| 28 + run.bytes.len());
        runs.chain(self.deletes.values().map(|ranges| 12 + 10 * ranges.len())).sum()
    }

    /// Adds an update whose structs it lacks.
    pub(crate) fn extend(&mut self, news: Self) {
        self.runs.extend(news.runs);
        for (client, ranges) in news.deletes {
            self.deletes.entry(client).or_default().union(ranges);
        }
    }

    pub(crate) fn runs_of(&self, client: u64) -> impl Iterator<Item = &Run> {
        self.runs.range((client, 0)..=(client, u32::MAX)).map(|(_, run)| run)
    }

    /// Its clients, in ascending order.
    pub(crate) fn clients(&self) -> Vec<u64> {
        let mut clients: Vec<u64> = self.runs.keys().map(|(client, _)| *client).collect();
        clients.dedup();
        clients
    }

    /// The ids of its structs.
    pub(crate) fn ids(&self) -> Deletes {
        let ranges = |client| Ranges::collect(self.runs_of(client).map(|run| (run.clock, run.end)).collect());
        self.clients().into_iter().map(|client| (client, ranges(client))).collect()
    }

    /// The structs of all `updates` beyond `known`, without deletions.
    pub(crate) fn structs_since(updates: &[&Self], known: &Clocks) -> Result<Self, Error> {
        let known = |client: u64| known.get(&client).copied().unwrap_or(0);
        let all = updates.iter().flat_map(|update| &update.runs);
        let mut new: Vec<_> = all.filter(|((client, _), run)| run.end > known(*client)).collect();
        new.sort_by_key(|(id, run)| (**id, Reverse(run.end)));
        let mut union = Self::default();
        for (&(client, _), run) in new {
            let last = union.runs.last_key_value().filter(|((last, _), _)| *last == client);
            let covered = last.map_or(known(client), |(_, last)| last.end);
            if run.end > covered {
                let run = run.since(client, covered)?;
                union.runs.insert((client, run.clock), run);
            }
        }
        Ok(union)
    }

    /// The same with all deletions, because a state vector does not say which of them are known.
    pub(crate) fn union(updates: &[&Self], known: &Clocks) -> Result<Self, Error> {
        Ok(Self { deletes: Self::deletes_of(updates), ..Self::structs_since(updates, known)? })
    }

    pub(crate) fn deletes_of(updates: &[&Self]) -> Deletes {
        let mut all = BTreeMap::<u64, Vec<(u32, u32)>>::new();
        for (client, ranges) in updates.iter().flat_map(|update| &update.deletes) {
            all.entry(*client).or_default().extend(ranges.iter());
        }
        all.into_iter().map(|(client, ranges)| (client, Ranges::collect(ranges))).collect()
    }

    /// Encodes it in the Yjs update format, version 1.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.size() + 8);
        let clients = self.clients();
        put_varint(&mut out, clients.len() as u64);
        for client in clients.into_iter().rev() {
            let runs = || self.runs_of(client);
            let gaps = runs().zip(runs().skip(1)).filter(|(run, next)| run.end < next.clock).count();
            let mut clock = runs().next().map_or(0, |run| run.clock);
            put_varint(&mut out, runs().fold(gaps as u64, |sum, run| sum + run.count));
            put_varint(&mut out, client);
            put_varint(&mut out, clock.into());
            for run in runs() {
                if clock < run.clock {
                    out.push(GAP);
                    put_varint(&mut out, (run.clock - clock).into());
                }
                out.extend_from_slice(&run.bytes);
                clock = run.end;
            }
        }
        self.write_deletes(&mut out);
        out
    }

    pub(crate) fn write_deletes(&self, out: &mut Vec<u8>) {
        put_varint(out, self.deletes.len() as u64);
        for (client, ranges) in self.deletes.iter().rev() {
            put_varint(out, *client);
            put_varint(out, ranges.len() as u64);
            for (start, end) in ranges.iter() {
                put_varint(out, start.into());
                put_varint(out, (end - start).into());
            }
        }
    }
}

/// The ids that are in both sets.
pub(crate) fn common(ids: &Deletes, others: &Deletes) -> Deletes {
    let both = ids
        .iter()
        .filter_map(|(client, ranges)| Some((*client, ranges.without(&ranges.without(others.get(client)?)))));
    both.filter(|(_, ranges)| !ranges.is_empty()).collect()
}
