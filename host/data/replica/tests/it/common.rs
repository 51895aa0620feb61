//! A node on simulated hardware.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use bytes::Bytes;
use numax_crdt::{BatchHeader, Dot, Key, NodeId, Range, VersionVector};
use numax_replica::{
    Applied, Ask, CommitError, CommitTicket, Core, CoreConfig, Draft, Durability, GroupOutcome, Ingested,
    LocalBatch, LogError, OpenError, PageRequest, Random, Request, Response, Told, TransferState,
};
use numax_store::{Faults, MemDisk, MemGenerations, Survives};

/// The wall clock of all simulated nodes, in milliseconds.
pub const NOW: u64 = 1_700_000_000_000;

pub fn key(name: &str) -> Key {
    Key::new(name.to_string()).unwrap()
}

pub fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

/// Numbers that are the same in each run, and never the same twice.
pub fn random(seed: u64) -> Random {
    let state = AtomicU64::new(seed);
    Random::new(move || {
        let step = state.fetch_add(0x9e37_79b9_7f4a_7c15, Relaxed).wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (step ^ (step >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed ^ (mixed >> 27)
    })
}

pub fn config(node: u8, durability: Durability) -> CoreConfig {
    CoreConfig { durability, random: random(node.into()), ..CoreConfig::new(NodeId([node; 32])) }
}

/// What begins with something.
pub fn begins(with: &str) -> Range {
    Range::default().within(with.as_bytes())
}

/// The vector that knows these batches and those before them.
pub fn vector(dots: &[Dot]) -> VersionVector {
    dots.iter().map(|dot| (dot.origin, dot.seq)).collect()
}

/// A datastore on a simulated disk and engines.
pub struct Node {
    pub core: Core,
    pub disk: MemDisk,
    pub rows: MemGenerations,
    pub config: CoreConfig,
}

impl Node {
    pub fn new(node: u8) -> Self {
        Self::with(config(node, Durability::Fsync))
    }

    pub fn with(config: CoreConfig) -> Self {
        Self::on(config, Faults::default()).unwrap()
    }

    /// A new datastore on hardware with faults.
    pub fn on(config: CoreConfig, faults: Faults) -> Result<Self, OpenError> {
        Self::open(config, MemDisk::with_faults(faults.clone()), MemGenerations::with_faults(faults))
    }

    pub fn open(config: CoreConfig, disk: MemDisk, rows: MemGenerations) -> Result<Self, OpenError> {
        let core = Core::open(config.clone(), Arc::new(disk.clone()), Arc::new(rows.clone()), NOW)?;
        Ok(Self { core, disk, rows, config })
    }

    /// Crashes and opens again.
    pub fn crash(&self, survives: Survives) -> Result<Self, OpenError> {
        Self::open(self.config.clone(), self.disk.crash(survives), self.rows.crash(survives))
    }

    /// A copy of everything, as it stands, opened beside this one.
    pub fn copy(&self) -> Self {
        Self::open(self.config.clone(), self.disk.snapshot(), self.rows.snapshot()).unwrap()
    }

    pub fn draft(&self) -> Draft {
        let mut draft = Draft::new(self.core.reader(), 7);
        draft.load_inline(true);
        draft
    }

    /// A batch of what `write` does.
    pub fn batch(&self, write: impl FnOnce(&mut Draft)) -> LocalBatch {
        let mut draft = self.draft();
        write(&mut draft);
        draft.take()
    }

    /// Processes a group, and commits it at the node's durability.
    pub fn group(&mut self, requests: Vec<Request>) -> GroupOutcome {
        let outcome = self.core.run_group(requests, NOW);
        if self.config.durability == Durability::Fsync {
            // A failure shows in the datastore's health.
            let _ = self.core.sync();
        }
        outcome
    }

    pub fn one(&mut self, request: Request) -> Result<Response, CommitError> {
        self.group(vec![request]).results.remove(0)
    }

    pub fn try_commit(
        &mut self,
        write: impl FnOnce(&mut Draft),
    ) -> Result<(CommitTicket, Vec<Arc<Applied>>), CommitError> {
        let batch = self.batch(write);
        let mut outcome = self.group(vec![Request::Commit(batch)]);
        match outcome.results.remove(0)? {
            Response::Committed(ticket) if self.core.committed() < ticket.position => {
                Err(CommitError::ReadOnly("it was appended and could not be synced".to_string()))
            }
            Response::Committed(ticket) => Ok((ticket, outcome.applied)),
            other => panic!("{other:?}"),
        }
    }

    /// Commits and answers what goes to peers.
    pub fn commit(&mut self, write: impl FnOnce(&mut Draft)) -> Arc<Applied> {
        self.try_commit(write).unwrap().1.remove(0)
    }

    pub fn ingest(&mut self, batches: Vec<Bytes>) -> Ingested {
        match self.one(Request::Peer(Ask::Ingest(batches))).unwrap() {
            Response::Told(Told::Ingested(ingested)) => ingested,
            Response::Partly(mut ingested, rest) => {
                ingested += self.ingest(rest);
                ingested
            }
            other => panic!("{other:?}"),
        }
    }

    pub fn counter(&self, name: &str) -> u64 {
        self.draft().counter_value(&key(name)).unwrap()
    }

    pub fn register(&self, name: &str) -> Option<Bytes> {
        self.draft().register_get(&key(name)).unwrap()
    }

    pub fn elements(&self, name: &str) -> Vec<Bytes> {
        self.draft().set_elements(&key(name), &Range::default(), 1000).unwrap().items
    }

    pub fn hash(&self) -> [u8; 32] {
        self.core.state_hash().unwrap()
    }

    /// Every batch in the log, in order.
    pub fn log(&mut self) -> Vec<Bytes> {
        let mut batches = Vec::new();
        let mut cursor = None;
        loop {
            let page = self.core.log_page(cursor, 1 << 20).unwrap();
            batches.extend(page.batches);
            match page.next {
                Some(next) => cursor = Some(next),
                None => return batches,
            }
        }
    }

    /// Takes all batches that another has and this one lacks.
    pub fn pull(&mut self, from: &mut Node) -> Result<(), LogError> {
        let vector = self.core.vector();
        let mut cursor = None;
        loop {
            let page = from.core.batches_after(&vector, cursor, 1 << 16)?;
            let ingested = self.ingest(page.batches);
            assert_eq!((ingested.rejected, self.core.pending()), (0, 0), "{ingested:?}");
            match page.next {
                Some(next) => cursor = Some(next),
                None => return Ok(()),
            }
        }
    }

    /// The next page of state that another gives to this one.
    pub fn page(&self, from: &mut Node, max_bytes: usize) -> Bytes {
        let first = || TransferState { knows: self.core.rows_vector().clone(), ..Default::default() };
        let TransferState { from: at, knows, needs, abridged, .. } =
            self.core.transfer_state().unwrap_or_else(first);
        from.core.flush(true).unwrap();
        // Later than any view that was made before.
        let now = from.core.position() * 100_000 + NOW;
        from.core.state_page(&PageRequest { from: at, knows, needs, abridged, max_bytes }, now).unwrap()
    }

    pub fn transfer(&mut self, request: Request) -> Result<Option<TransferState>, CommitError> {
        match self.one(request)? {
            Response::Told(Told::Progress { transfer, .. }) => Ok(transfer),
            other => panic!("{other:?}"),
        }
    }

    /// Takes one page, and works it off.
    pub fn take_page(&mut self, from: &mut Node, max_bytes: usize) -> Option<TransferState> {
        let page = self.page(from, max_bytes);
        let mut state = self.transfer(Request::Peer(Ask::TakePage(page))).unwrap();
        // What the page knows has to come first.
        self.pull(from).unwrap();
        while state.as_ref().is_some_and(|state| state.finishing) {
            self.core.flush(true).unwrap();
            state = self.transfer(Request::Peer(Ask::FinishTransfer)).unwrap();
        }
        state
    }

    /// A whole transfer, in pages of so many bytes.
    pub fn take_state(&mut self, from: &mut Node, max_bytes: usize) {
        while self.take_page(from, max_bytes).is_some() {}
        self.pull(from).unwrap();
    }
}

pub fn dot(batch: &Bytes) -> Dot {
    BatchHeader::peek(batch).unwrap().dot()
}

/// Brings nodes to one state, by batches.
pub fn exchange(nodes: &mut [&mut Node]) {
    for _ in 0..2 {
        for at in 1..nodes.len() {
            let (left, right) = nodes.split_at_mut(at);
            left[at - 1].pull(right[0]).unwrap();
            right[0].pull(left[at - 1]).unwrap();
        }
    }
    for at in (1..nodes.len()).rev() {
        let (left, right) = nodes.split_at_mut(at);
        left[at - 1].pull(right[0]).unwrap();
    }
    for pair in nodes.windows(2) {
        assert_eq!(pair[0].core.vector(), pair[1].core.vector());
        assert_eq!(pair[0].hash(), pair[1].hash());
    }
}
