//! The changes of a key.

use std::collections::VecDeque;

use numax_api_types::format::clip;
use numax_api_types::problem::unavailable;
use numax_api_types::{HistoryQuery, KeyChange, KeyHistory, Problem};
use numax_crdt::names;
use numax_history::{Change, ChangeFilter, parse_time, quiet};
use numax_peer_reports::Names;
use numax_store_tools::store;
use numax_store_tools::value::Value;
use numax_text::escape::escape;

use super::{NodePast, problem, refuse_local};

const DEFAULT_LIMIT: usize = 20;
const MAX_LIMIT: usize = 1000;
/// Bytes of values after which older changes are left out. Each change has the whole value.
const MAX_BYTES: usize = 16 << 20;
/// Characters of a value, and of an entry's name, in a line for people.
const PREVIEW_CHARS: usize = 200;
const ENTRY_CHARS: usize = 40;

impl NodePast {
    pub(crate) async fn changes(&self, query: HistoryQuery) -> Result<KeyHistory, Problem> {
        refuse_local(query.family.as_deref())?;
        let limit = query.limit.unwrap_or(DEFAULT_LIMIT);
        if !(1..=MAX_LIMIT).contains(&limit) {
            return Err(Problem::usage(format!("the limit is {limit}; it must be from 1 to {MAX_LIMIT}")));
        }
        let now_ms = self.0.open().await.map_err(unavailable)?.now_ms();
        let from = query.from.map(|text| parse_time(&text, now_ms)).transpose().map_err(Problem::usage)?;
        let filter = ChangeFilter {
            key: store::key(&query.key).map_err(Problem::from)?,
            kinds: store::kinds(query.family.as_deref()).map_err(Problem::from)?,
            from_ms: from.as_ref().map_or(0, |from| from.ms),
            limit,
        };
        let nodes = self.0.names();
        let history = self.read(move |timeline| {
            let nodes = nodes();
            let mut latest = VecDeque::new();
            let mut bytes = 0;
            let mut more = false;
            let mut add = |change: Change| {
                let change = describe(&change, &nodes);
                let size = change.value.as_ref().map_or(0, |value| value.to_string().len());
                bytes += size;
                latest.push_front((change, size));
                while latest.len() > limit || (bytes > MAX_BYTES && latest.len() > 1) {
                    bytes -= latest.pop_back().map_or(0, |(_, size)| size);
                    more = true;
                }
            };
            let searched = timeline.changes(&filter, &quiet, &mut add).map_err(problem)?;
            Ok(KeyHistory {
                key: escape(filter.key.as_bytes()),
                changes: latest.into_iter().map(|(change, _)| change).collect(),
                from: names::time(searched.from_ms),
                more: more || searched.more,
                notes: from.and_then(|from| from.note).into_iter().chain(searched.notes).collect(),
            })
        });
        history.await
    }
}

fn describe(change: &Change, nodes: &Names) -> KeyChange {
    let shown = change.value.as_ref().map(Value::shown);
    KeyChange {
        time: names::time(change.time_ms),
        time_ms: change.time_ms,
        node: nodes.of(change.batch.origin.node),
        batch: names::dot(&change.batch),
        family: change.kind.config_name().to_owned(),
        value: change.value.as_ref().map(Value::json),
        preview: shown.map_or_else(|| "<removed>".to_owned(), |shown| clip(&shown, PREVIEW_CHARS)),
        entries: change.entries.iter().map(|name| clip(&escape(name), ENTRY_CHARS)).collect(),
    }
}
