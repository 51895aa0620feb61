//! Continues the trace of a write on the nodes that apply it.
//!
//! A batch contains no trace context. The writer announces the commit spans of sampled batches in an optional message, which
//! can arrive before or after the batch. So a node remembers both for a while, and records a span when it has both.
//!
//! The message lists the nodes that it was sent to. A receiver forwards it to its other peers, so it also reaches nodes that have
//! no link with the writer. It is never repeated: a lost message costs a span, and nothing else.

use std::collections::{BTreeSet, HashMap};
use std::time::SystemTime;

use bytes::Bytes;
use numax_crdt::codec::{Reader, put_origin, put_varint};
use numax_crdt::{BatchHeader, CodecError, Dot, NodeId};
use numax_runtime::Bus;
use numax_traces::{Span, SpanRef, TraceId};
use tokio::sync::mpsc;

/// The writes in one message.
const MAX_WRITES: usize = 256;

/// A node remembers at least this many recent batches, and at most twice as many. That takes about 2 MiB.
const REMEMBERED: usize = 7000;

/// A batch, and the span of its commit.
type Write = (Dot, SpanRef);

/// The body of a `Traces` message.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Announcement {
    /// The nodes that have sent or were sent this, by the first eight bytes of their ids.
    informed: BTreeSet<u64>,
    writes: Vec<Write>,
}

impl Announcement {
    /// Returns the `peers` that still need this announcement, and the message body for them.
    pub(super) fn address(mut self, own: NodeId, mut peers: BTreeSet<NodeId>) -> (BTreeSet<NodeId>, Bytes) {
        let prefix = |node: &NodeId| u64::from_be_bytes(node.0.first_chunk().copied().unwrap_or_default());
        self.informed.insert(prefix(&own));
        peers.retain(|peer| !self.writes.is_empty() && self.informed.insert(prefix(peer)));
        let body = if peers.is_empty() { Bytes::new() } else { self.encode() };
        (peers, body)
    }

    fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        put_varint(&mut out, self.informed.len() as u64);
        self.informed.iter().for_each(|node| out.extend(node.to_be_bytes()));
        put_varint(&mut out, self.writes.len() as u64);
        for (batch, span) in &self.writes {
            put_origin(&mut out, &batch.origin);
            put_varint(&mut out, batch.seq);
            out.extend(span.trace.0.to_be_bytes());
            out.extend(span.id.to_be_bytes());
        }
        out.into()
    }

    /// Ignores trailing bytes, so that a later version can append fields.
    fn decode(body: &[u8]) -> Result<Announcement, CodecError> {
        const WHAT: &str = "trace context";
        let mut body = Reader::borrowing(body);
        let mut decoded = Announcement::default();
        for _ in 0..body.count(WHAT, numax_swim::MAX_MEMBERS + 1, 1)? {
            decoded.informed.insert(u64::from_be_bytes(body.array(WHAT)?));
        }
        for _ in 0..body.count(WHAT, MAX_WRITES, 1)? {
            let batch = Dot { origin: body.origin()?, seq: body.varint(WHAT)? };
            let trace = TraceId(u128::from_be_bytes(body.array(WHAT)?));
            decoded.writes.push((batch, SpanRef { trace, id: u64::from_be_bytes(body.array(WHAT)?) }));
        }
        Ok(decoded)
    }
}

/// What this node knows of another node's batch.
#[derive(Debug, Default)]
struct Progress {
    received: Option<SystemTime>,
    applied: Option<SystemTime>,
    commit: Option<SpanRef>,
}

impl Progress {
    /// Records the span, if both the batch and its context have arrived.
    fn record(&self, batch: Dot, own: NodeId) {
        if let (Some(commit), Some(applied)) = (self.commit, self.applied) {
            let mut span = Span::caused_by(commit, "apply", self.received.unwrap_or(applied), applied);
            span.set_text("numax.batch", || batch.to_string());
            span.set_text("numax.node", || own.short());
        }
    }
}

/// The most recent batches. When the newer map is full, it replaces the older one.
#[derive(Debug, Default)]
struct Recent {
    newer: HashMap<Dot, Progress>,
    older: HashMap<Dot, Progress>,
}

impl Recent {
    fn entry(&mut self, batch: Dot) -> &mut Progress {
        if self.newer.len() >= REMEMBERED {
            std::mem::swap(&mut self.newer, &mut self.older);
            self.newer.clear();
        }
        self.newer.entry(batch).or_insert_with(|| self.older.remove(&batch).unwrap_or_default())
    }
}

/// The tracing state of the cluster's task. It exists only while tracing is on.
pub(super) struct Traces {
    pub(super) own: NodeId,
    local: mpsc::Receiver<Write>,
    recent: Recent,
}

impl Traces {
    pub(super) fn new(own: NodeId, bus: &Bus) -> Option<Traces> {
        numax_traces::is_on().then(|| Traces {
            own,
            local: bus.traced_writes().subscribe(),
            recent: Recent::default(),
        })
    }

    /// Waits for sampled writes of this node. Returns none at once if tracing is off. It is safe to cancel.
    pub(super) async fn next_local(traces: &mut Option<Traces>) -> Option<Announcement> {
        let mut writes = Vec::new();
        traces.as_mut()?.local.recv_many(&mut writes, MAX_WRITES).await;
        (!writes.is_empty()).then(|| Announcement { informed: BTreeSet::new(), writes })
    }

    /// Notes that a peer's batches go to the committer.
    pub(super) fn note_received(&mut self, batches: &[Bytes]) {
        let now = SystemTime::now();
        for header in batches.iter().filter_map(|batch| BatchHeader::peek(batch).ok()) {
            self.recent.entry(header.dot()).received.get_or_insert(now);
        }
    }

    /// Notes that another node's batch is applied.
    pub(super) fn note_applied(&mut self, batch: Dot) {
        let progress = self.recent.entry(batch);
        progress.applied = Some(SystemTime::now());
        progress.record(batch, self.own);
    }

    /// Handles a peer's message. Returns the writes that were new, to be forwarded.
    pub(super) fn note_announced(&mut self, body: &[u8]) -> Announcement {
        let decoded = Announcement::decode(body);
        let decoded = decoded.inspect_err(|error| tracing::debug!(%error, "ignored a peer's trace contexts"));
        let mut announcement = decoded.unwrap_or_default();
        announcement.writes.retain(|&(batch, commit)| {
            let progress = self.recent.entry(batch);
            let is_new = progress.commit.replace(commit).is_none();
            if is_new {
                progress.record(batch, self.own);
            }
            is_new
        });
        announcement
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::Origin;

    fn node(number: u8) -> NodeId {
        NodeId([number; 32])
    }

    fn batch(seq: u64) -> Dot {
        Dot { origin: Origin { node: node(1), start: 0 }, seq }
    }

    fn announcement() -> Announcement {
        Announcement {
            informed: BTreeSet::new(),
            writes: vec![(batch(3), SpanRef { trace: TraceId(4), id: 5 })],
        }
    }

    fn traces(own: u8) -> Traces {
        Traces { own: node(own), local: mpsc::channel(1).1, recent: Recent::default() }
    }

    #[test]
    fn the_message_keeps_its_bytes_and_a_truncated_one_is_an_error() {
        let (_, body) = announcement().address(node(1), [node(2)].into());
        let nodes = [&[2][..], &[1; 8], &[2; 8]].concat();
        let write = [&[1; 33][..], &[0; 8], &[3], &4u128.to_be_bytes(), &5u64.to_be_bytes()].concat();
        assert_eq!(body, [nodes, write].concat());
        assert_eq!(
            Announcement::decode(&[&body[..], b"later"].concat()).unwrap().writes,
            announcement().writes
        );
        assert!((0..body.len()).all(|end| Announcement::decode(&body[..end]).is_err()));
    }

    #[test]
    fn a_message_is_forwarded_once_and_only_to_nodes_that_lack_it() {
        let (_, body) = announcement().address(node(1), [node(2), node(3)].into());
        let mut second = traces(2);
        let peers = BTreeSet::from([1, 3, 4].map(node));
        assert_eq!(second.note_announced(&body).address(node(2), peers.clone()).0, [node(4)].into());
        assert!(second.note_announced(&body).address(node(2), peers).0.is_empty());
    }

    #[test]
    fn only_recent_batches_are_remembered() {
        let mut traces = traces(2);
        let last = 10 * REMEMBERED as u64;
        (1..=last).for_each(|seq| traces.note_applied(batch(seq)));
        assert!(traces.recent.newer.len() + traces.recent.older.len() <= 2 * REMEMBERED);
        assert!(traces.recent.entry(batch(last + 1 - REMEMBERED as u64)).applied.is_some());
        assert!(traces.recent.entry(batch(1)).applied.is_none());
    }
}
