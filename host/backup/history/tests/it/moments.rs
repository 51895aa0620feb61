//! Reads at random past moments against the reference model.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use numax_history::{
    Archived, Base, CheckpointTime, HistoryError, Progress, Scope, Source,
    archive::{Archive, Schedule, Writer, WriterOptions},
    quiet,
};
use numax_snapshots::Repository;
use numax_store::KvRead;
use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng, seq::IndexedRandom};

use super::{
    model::{Values, shown},
    node::{Node, key, moment},
};

/// Each has a value in every family. The first is a prefix of the second, and the last is outside the prefix `a/`.
const KEYS: [&str; 4] = ["a/1", "a/10", "a/rich", "b/rich"];

/// Two nodes. The first has an archive, and is the one that is read.
struct Cluster {
    /// The open snapshots of the archive.
    snapshots: Snapshots,
    writer: Writer,
    nodes: [Node; 2],
    location: Repository,
    checkpoint: Arc<CheckpointTime>,
    random: ChaCha8Rng,
    /// Every state of each key with its time and writer, oldest first.
    model: BTreeMap<&'static str, Vec<(u64, usize, Values)>>,
    /// The families that a read has found.
    found: BTreeSet<&'static str>,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let nodes = [Node::new(1), Node::new(2)];
        let location = Repository::folder(nodes[0].dir.path().join("snapshots"));
        let schedule = Schedule { period: Duration::from_secs(3600), snapshot_bytes: 15_000 };
        let options = WriterOptions {
            schedule,
            cluster: None,
            facts: Arc::new(|| Ok(Default::default())),
            is_retired: Arc::new(|_| false),
            uptime: Arc::new(|| Duration::ZERO),
        };
        let writer = Writer::new(nodes[0].replica.clone(), &location, options);
        writer.hold_log();
        writer.catch_up().unwrap();
        let model = KEYS.into_iter().map(|name| (name, vec![(0, 0, Values::default())])).collect();
        let (snapshots, checkpoint, found) = Default::default();
        Self {
            snapshots,
            writer,
            nodes,
            location,
            checkpoint,
            random: ChaCha8Rng::seed_from_u64(seed),
            model,
            found,
        }
    }

    /// One write. Its node first gets the key's last write. Other batches arrive late, out of the order of their times.
    fn write(&mut self, by: usize) {
        let name = *KEYS.choose(&mut self.random).unwrap();
        let states = self.model.get_mut(name).unwrap();
        let (_, last_by, mut values) = states.last().unwrap().clone();
        if last_by != by {
            self.nodes[by].pull(&self.nodes[last_by]);
        }
        let ms = values.write(&self.nodes[by], name, &mut self.random);
        states.push((ms, by, values));
        moment();
    }

    fn write_on_both(&mut self, writes: usize) {
        for count in 1..=writes {
            let by = self.random.random_range(0..2);
            self.write(by);
            if count % 40 == 0 {
                self.writer.catch_up().unwrap();
            }
        }
        self.nodes[0].pull(&self.nodes[1]);
        self.nodes[1].pull(&self.nodes[0]);
    }

    /// Compares reads in a period with the model. Returns how many were refused because of a gap.
    fn read(&mut self, period: Range<u64>, reads: usize) -> usize {
        let node = &self.nodes[0];
        let archive = Archive::open(&self.location, node.replica.node()).unwrap().unwrap();
        let source = Box::new(Cached { inner: archive, snapshots: self.snapshots.clone() });
        let timeline = node.timeline().remembering(self.checkpoint.clone()).with(source);
        let writes = self.model.values().flatten().map(|(ms, ..)| *ms);
        let edges =
            Vec::from_iter(writes.flat_map(|ms| [ms.saturating_sub(1), ms]).filter(|ms| period.contains(ms)));
        let mut refused = 0;
        for _ in 0..reads {
            let at_ms = match edges.choose(&mut self.random) {
                Some(edge) if self.random.random() => *edge,
                _ => self.random.random_range(period.clone()),
            };
            let scope = match self.random.random_range(0..10) {
                0 => Scope::Prefix("a/".into()),
                _ => Scope::Key(key(KEYS.choose(&mut self.random).unwrap())),
            };
            // Some states are built on another, which can also be a later one.
            let other = self.random.random_bool(0.3).then(|| self.random.random_range(period.clone()));
            let past = match other.and_then(|ms| timeline.state_at(ms, &scope, &quiet).ok()) {
                Some(other) => timeline.state_after(&other, at_ms, &quiet),
                None => timeline.state_at(at_ms, &scope, &quiet),
            };
            let past = match past {
                Err(HistoryError::Gap { .. }) => {
                    refused += 1;
                    continue;
                }
                past => past.unwrap(),
            };
            for (name, states) in self.model.iter().filter(|(name, _)| scope.contains(name.as_bytes())) {
                let expected = states.iter().rfind(|(ms, ..)| *ms <= at_ms).unwrap().2.shown(at_ms);
                assert_eq!(shown(&past, name), expected, "{name} at {at_ms}, in {period:?}");
                self.found.extend(expected.keys());
            }
        }
        refused
    }
}

#[test]
fn reads_at_a_thousand_moments_equal_the_model_across_trimming_and_a_state_transfer() {
    let mut cluster = Cluster::new(79);
    let start = moment();
    cluster.write_on_both(100);
    assert_eq!(cluster.read(start..moment(), 150), 0);

    cluster.nodes[0].trim(|| {
        cluster.nodes[1].pull(&cluster.nodes[0]);
        cluster.writer.catch_up().unwrap();
    });
    assert!(matches!(cluster.nodes[0].state_at(start), Err(HistoryError::BeforeHistory { .. })));
    // Reads of the later periods then need not search the filler.
    cluster.writer.snapshot().unwrap();
    let trimmed = moment();
    cluster.write_on_both(100);
    assert_eq!(cluster.read(trimmed..moment(), 200), 0);

    // Nobody can know when the batches of a transfer were written, so the gap starts after the peer's last batch before it.
    cluster.write(1);
    cluster.nodes[0].pull(&cluster.nodes[1]);
    let left = cluster.model.values().flatten().map(|(ms, ..)| ms + 1).max().unwrap();
    cluster.writer.catch_up().unwrap();
    (0..30).for_each(|_| cluster.write(1));
    cluster.nodes[0].take_state(&cluster.nodes[1]);
    cluster.writer.catch_up().unwrap();
    let returned = moment();
    cluster.write_on_both(100);

    assert_eq!(cluster.read(start..left, 350), 0);
    assert_eq!(cluster.read(returned..moment(), 300), 0);
    // In between, a read is either refused or right.
    assert!(cluster.read(left..returned, 50) > 0);
    assert_eq!(cluster.found.len(), 10, "{:?}", cluster.found);
    assert!(cluster.model["a/rich"].last().unwrap().2.shown(0)["docs"][1] != "");
}

type Snapshots = Arc<Mutex<BTreeMap<u64, Arc<dyn KvRead>>>>;

/// An archive or one of its bases. It copies each snapshot once, and not for every read.
struct Cached<T> {
    inner: T,
    snapshots: Snapshots,
}

impl Source for Cached<Archive> {
    fn bases(&self) -> Result<Vec<Box<dyn Base>>, HistoryError> {
        let cached = |inner| Box::new(Cached { inner, snapshots: self.snapshots.clone() }) as Box<dyn Base>;
        Ok(self.inner.bases()?.into_iter().map(cached).collect())
    }
}

impl Base for Cached<Box<dyn Base>> {
    fn time_ms(&self) -> u64 {
        self.inner.time_ms()
    }

    fn open(&self, scratch: &Path, progress: Progress<'_>) -> Result<Arc<dyn KvRead>, HistoryError> {
        let mut open = self.snapshots.lock().unwrap();
        Ok(open.entry(self.time_ms()).or_insert_with(|| self.inner.open(scratch, progress).unwrap()).clone())
    }

    fn archived(&self) -> Option<Archived> {
        self.inner.archived()
    }

    fn read_archived(
        &self,
        until_ms: u64,
        progress: Progress<'_>,
        visit: &mut dyn FnMut(&[u8]) -> Result<(), HistoryError>,
    ) -> Result<(), HistoryError> {
        self.inner.read_archived(until_ms, progress, visit)
    }
}
