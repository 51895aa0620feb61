//! Compares the rows of this node and one peer while both keep writing.
//!
//! Each side takes a snapshot with an exact version vector. A row can legitimately differ only if it was written by a batch
//! that just one snapshot has. The logs name those rows, and both sides skip them. Any other difference is a divergence, so
//! timing cannot cause a false finding. Hashes of buckets, and then of single rows, locate it.

use std::collections::{BTreeMap, BTreeSet};

use numax_api_types::format::now_ms;
use numax_api_types::views::{Cause, Finding, Side};
use numax_crdt::NodeId;
use numax_replica::Replica;
use serde::de::DeserializeOwned;

use crate::calls::{Calls, Request};
use crate::names::Names;
use crate::sessions::{STEP_TIMEOUT, Session};
use crate::snapshot::{BUCKETS, Digest, Row, Step};

/// The most rows that one comparison describes.
const MAX_FINDINGS: usize = 20;

#[derive(Default)]
pub(crate) struct Outcome {
    pub rows: u64,
    pub skipped: BTreeSet<u64>,
    /// By row id. The first side is this node.
    pub findings: BTreeMap<u64, Finding>,
    differing: BTreeSet<u64>,
    /// Buckets that differ and were not searched.
    unsearched: BTreeSet<u64>,
}

impl Outcome {
    /// Whether the comparison has shown that a row is the same on both nodes.
    pub(crate) fn is_equal(&self, id: u64) -> bool {
        !self.skipped.contains(&id)
            && !self.differing.contains(&id)
            && !self.unsearched.contains(&(id % BUCKETS))
    }

    pub(crate) fn is_truncated(&self) -> bool {
        !self.unsearched.is_empty() || self.differing.len() > self.findings.len()
    }
}

pub(crate) async fn compare(
    calls: &Calls,
    replica: &Replica,
    names: &Names,
    peer: NodeId,
) -> Result<Outcome, String> {
    let pair = Pair { calls, replica, names, peer, number: rand::random(), own: Session::default() };
    let outcome = pair.compare().await;
    calls.notify(peer, Request::Close(pair.number)).await;
    outcome
}

struct Pair<'a> {
    calls: &'a Calls,
    replica: &'a Replica,
    names: &'a Names,
    peer: NodeId,
    number: u64,
    own: Session,
}

impl Pair<'_> {
    async fn compare(&self) -> Result<Outcome, String> {
        let [ours, theirs] = self.on_both(Step::Vector).await?;
        let in_transit: [Vec<u64>; 2] = self.run(Step::InTransit(theirs), Step::InTransit(ours)).await?;
        let skipped = BTreeSet::from_iter(in_transit.concat());

        let [ours, theirs]: [Digest; 2] = self.on_both(Step::Digest(skipped.clone())).await?;
        let damaged = [ours.damaged, theirs.damaged];
        let mut buckets =
            (0..BUCKETS).filter(|at| ours.sums.get(*at as usize) != theirs.sums.get(*at as usize));
        let searched = BTreeSet::from_iter(buckets.by_ref().take(MAX_FINDINGS));
        let mut outcome =
            Outcome { rows: ours.rows, skipped, unsearched: buckets.collect(), ..Outcome::default() };
        if searched.is_empty() {
            return Ok(outcome);
        }

        let [ours, theirs]: [BTreeMap<u64, u64>; 2] = self.on_both(Step::Hashes(searched)).await?;
        outcome.differing =
            ours.keys().chain(theirs.keys()).copied().filter(|id| ours.get(id) != theirs.get(id)).collect();

        let ids = Vec::from_iter(outcome.differing.iter().copied().take(MAX_FINDINGS));
        let [ours, theirs]: [BTreeMap<u64, Row>; 2] = self.on_both(Step::Describe(ids.clone())).await?;
        let finding = |id| Some((id, self.finding(id, [ours.get(&id), theirs.get(&id)], damaged)?));
        outcome.findings = ids.into_iter().filter_map(finding).collect();
        Ok(outcome)
    }

    async fn on_both<T: DeserializeOwned>(&self, step: Step) -> Result<[T; 2], String> {
        self.run(step.clone(), step).await
    }

    async fn run<T: DeserializeOwned>(&self, here: Step, there: Step) -> Result<[T; 2], String> {
        let theirs = self.calls.call(self.peer, Request::Compare(self.number, there), STEP_TIMEOUT);
        let (ours, theirs) = tokio::join!(self.own.run(self.replica, here), theirs);
        Ok([serde_json::from_value(ours?).map_err(|error| error.to_string())?, theirs?])
    }

    fn finding(&self, id: u64, [ours, theirs]: [Option<&Row>; 2], damaged: [bool; 2]) -> Option<Finding> {
        let look_alike = ours.zip(theirs).is_some_and(|(ours, theirs)| ours.content == theirs.content);
        let side = |node: NodeId, row: Option<&Row>, damaged| Side {
            id: node.to_string(),
            name: self.names.of(node),
            content: match row {
                Some(row) if look_alike => format!("{} (hash {:016x})", row.content, row.hash),
                Some(row) => row.content.clone(),
                None => "(no row)".to_owned(),
            },
            batch: row.and_then(|row| row.writes.first()).map(|(batch, _)| batch.clone()),
            damaged,
        };
        let cause = match ours.zip(theirs) {
            _ if damaged.contains(&true) => Cause::DamagedRows,
            Some((ours, theirs)) if disagree_on_a_batch(ours, theirs) => Cause::TwoBatches,
            _ => Cause::Unknown,
        };
        let row = ours.or(theirs)?;
        Some(Finding {
            id: format!("{id:016x}"),
            family: row.family.clone(),
            key: row.key.clone(),
            row: row.name.clone(),
            sides: vec![side(self.replica.node(), ours, damaged[0]), side(self.peer, theirs, damaged[1])],
            cause,
            explanation: String::new(),
            next: String::new(),
            found_ms: now_ms(),
            healed_ms: None,
        })
    }
}

fn disagree_on_a_batch(ours: &Row, theirs: &Row) -> bool {
    ours.writes
        .iter()
        .any(|(batch, hash)| theirs.writes.iter().any(|other| other.0 == *batch && other.1 != *hash))
}
