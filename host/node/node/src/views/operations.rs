//! Samples applied operations while somebody polls for them.
//!
//! One task drains the replica's notices on a timer, so a commit never wakes it or waits for it. Viewers with the same
//! filter share a bounded feed. Filters apply before sampling, so a rare key shows up under any load.

use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_api_types::Problem;
use numax_api_types::format::split_end;
use numax_api_types::views::{Operation, OperationPage, OperationQuery};
use numax_crdt::{Batch, Kind, NodeId, OpKind, RowName};
use numax_peer_reports::Names;
use numax_replica::{Applied, Change, Replica};
use numax_store_tools::extended::readable;
use numax_store_tools::summary::{content, preview};
use numax_text::escape::{escape, unescape};
use parking_lot::Mutex;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;

use super::family;

/// The characters that are kept of the end of a long key.
const KEY_END: usize = 40;
const DRAIN_INTERVAL: Duration = Duration::from_millis(40);
/// Operations that a feed may record per interval, which is 50 a second, and after a quiet second.
const PER_INTERVAL: usize = 2;
const BURST: usize = 50;
const KEPT: usize = 100;
/// A feed ends this long after its last poll.
const LEASE: Duration = Duration::from_secs(10);
/// A further filter replaces the one that was polled longest ago.
const MAX_FEEDS: usize = 32;

#[derive(Default)]
pub(crate) struct Tap(Mutex<State>);

/// The task runs while there are feeds.
#[derive(Default)]
struct State {
    feeds: Vec<Feed>,
    last_seq: u64,
}

struct Feed {
    query: OperationQuery,
    prefix: Vec<u8>,
    kind: Option<Kind>,
    /// Whether each writer matches the query. Cleared at each poll, because names can change.
    writers: BTreeMap<NodeId, bool>,
    polled: Instant,
    allowance: usize,
    recent: VecDeque<Operation>,
    counts: OperationPage,
}

impl Tap {
    pub(crate) fn poll(
        self: &Arc<Self>,
        query: &OperationQuery,
        replica: Option<&Replica>,
        names: impl Fn() -> Names + Send + 'static,
    ) -> Result<OperationPage, Problem> {
        let new = Feed::new(query)?;
        let Some(replica) = replica else { return Ok(OperationPage::default()) };
        let feeds = &mut self.0.lock().feeds;
        if feeds.is_empty() {
            numax_tasks::spawn(self.clone().run(replica.applied(), names));
        }
        let mut feed = feeds.iter().position(|feed| feed.query == *query).map_or(new, |at| feeds.remove(at));
        feed.polled = Instant::now();
        feed.writers.clear();
        let page = OperationPage { operations: feed.recent.iter().cloned().collect(), ..feed.counts };
        feeds.insert(0, feed);
        feeds.truncate(MAX_FEEDS);
        Ok(page)
    }

    async fn run(self: Arc<Self>, mut notices: Receiver<Arc<Applied>>, names: impl Fn() -> Names) {
        loop {
            tokio::time::sleep(DRAIN_INTERVAL).await;
            let mut state = self.0.lock();
            state.feeds.retain(|feed| feed.polled.elapsed() < LEASE);
            if state.feeds.is_empty() {
                return;
            }
            state.feeds.iter_mut().for_each(|feed| feed.allowance = BURST.min(feed.allowance + PER_INTERVAL));
            let names = LazyCell::new(&names);
            for _ in 0..notices.len() {
                match notices.try_recv() {
                    Ok(applied) => state.offer(&applied, &names),
                    Err(TryRecvError::Lagged(batches)) => {
                        state.feeds.iter_mut().for_each(|feed| feed.counts.missed += batches)
                    }
                    Err(_) => break,
                }
            }
        }
    }
}

impl State {
    fn offer(&mut self, applied: &Applied, names: &Names) {
        let Some(writer) = applied.dot.map(|dot| dot.origin.node) else { return };
        let batch = LazyCell::new(|| Batch::decode(applied.bytes.clone()));
        for feed in &mut self.feeds {
            if !feed.follows(writer, names) {
                continue;
            }
            let matches = |change: &&Change| {
                // The chunks of a file have internal keys. Its manifest shows the write.
                change.kind != Kind::BLOB_CHUNKS
                    // The votes on a lock, and the proposals of its turns, would bury the writes under it.
                    && !numax_claims::rows::is_lock(&change.key)
                    && !numax_replica::is_proposal_key(change.key.as_bytes())
                    && feed.kind.is_none_or(|kind| kind == change.kind)
                    && change.key.as_bytes().starts_with(&feed.prefix)
            };
            for change in applied.changes.iter().filter(matches) {
                feed.counts.matched += 1;
                if feed.allowance > 0
                    && let Ok(batch) = &*batch
                {
                    feed.allowance -= 1;
                    self.last_seq += 1;
                    let key = preview(change.key.bytes());
                    let whole_key = escape(change.key.as_bytes());
                    feed.recent.push_front(Operation {
                        seq: self.last_seq,
                        time_ms: batch.hlc.ms(),
                        author: names.of(writer),
                        author_id: writer.to_string(),
                        remote: applied.remote,
                        family: change.kind.config_name().to_owned(),
                        key_end: (key != whole_key).then(|| split_end(&whole_key, KEY_END).1.to_owned()),
                        key,
                        change: describe(change, batch),
                    });
                    feed.recent.truncate(KEPT);
                } else {
                    feed.counts.omitted += 1;
                }
            }
        }
    }
}

impl Feed {
    fn new(query: &OperationQuery) -> Result<Self, Problem> {
        Ok(Self {
            query: query.clone(),
            prefix: unescape(&query.prefix).map_err(|error| Problem::usage(format!("prefix: {error}")))?,
            kind: family(&query.family)?,
            writers: BTreeMap::new(),
            polled: Instant::now(),
            allowance: BURST,
            recent: VecDeque::new(),
            counts: OperationPage::default(),
        })
    }

    fn follows(&mut self, writer: NodeId, names: &Names) -> bool {
        let peer = &self.query.peer;
        // A short name such as `a` is also the start of many ids.
        let matches = || names.of(writer) == *peer || peer.len() >= 8 && writer.to_string().starts_with(peer);
        peer.is_empty() || *self.writers.entry(writer).or_insert_with(matches)
    }
}

/// Describes the last operation of a batch on a value.
fn describe(change: &Change, batch: &Batch) -> String {
    let mut ops = batch.ops.iter().filter(|op| op.kind == change.kind && op.key == change.key);
    let Some(op) = ops.next_back() else { return String::new() };
    let row = if let RowName::Named(name) = &op.row { preview(name) } else { String::new() };
    let name = if let RowName::Named(name) = &op.row { &name[..] } else { &[] };
    let written = op.put.as_ref().map(|put| content(op.kind, &readable(op.kind, name, &put.value)));
    let text = match (op.kind, written) {
        (Kind::Doc, _) => "edit".to_owned(),
        (Kind::Map | Kind::Set, None) => format!("remove {row}"),
        (_, None) => "remove".to_owned(),
        (Kind::Counter | Kind::PnCounter, Some(share)) => format!("writer's {share}"),
        (Kind::Map, Some(value)) => format!("set {row}={value}"),
        (Kind::Set, _) => format!("add {row}"),
        (Kind::List, Some(value)) if change.op == OpKind::Insert => format!("insert {value}"),
        (Kind::List, _) => "update".to_owned(),
        (_, Some(value)) => format!("set {value}"),
    };
    match ops.count() {
        0 => text,
        more => format!("{text} and {more} more"),
    }
}
