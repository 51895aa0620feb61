//! Replicas that share a clock, and a host that records what an undo reports.

use numax_api_types::{UndoEntry, UndoOutcome};
use numax_crdt::Batch;
use numax_fixture::Clock;
use numax_replica::{Draft, DraftError, Replica, at_rest::StateView};
use numax_undo::{Claim, Host, Options, Prefixes, Undo, UndoError};

pub use numax_fixture::{RUNTIME, key};

/// The start of the clock. It is a multiple of an hour.
const START: u64 = 1_800_000_000_000;
pub const HOUR: u64 = 3_600_000;

pub struct Node {
    pub replica: Replica,
    clock: Clock,
    _dir: tempfile::TempDir,
}

/// Nodes that exchange batches only when a test says so.
pub fn nodes<const N: usize>() -> [Node; N] {
    let clock = Clock::new(START);
    std::array::from_fn(|index| {
        let (replica, dir) =
            numax_fixture::open(index as u8 + 1, |config| config.given = Some(clock.given()));
        Node { replica, clock: clock.clone(), _dir: dir }
    })
}

/// Gives every node the batches of all others.
pub fn sync(nodes: &[&Node]) {
    for (to, from) in nodes.iter().flat_map(|to| nodes.iter().map(move |from| (to, from))) {
        let batches = from.batches_after(&to.replica.vector());
        RUNTIME.block_on(to.replica.ingest(batches)).unwrap();
    }
}

/// The states at both ends of a period.
pub struct Period(pub StateView, pub StateView);

impl Node {
    pub fn wait(&self, ms: u64) {
        self.clock.advance(ms);
    }

    /// Runs and commits one turn, a moment after the last one.
    pub fn turn<T>(&self, calls: impl FnOnce(&mut Draft) -> Result<T, DraftError>) -> T {
        self.wait(10);
        numax_fixture::commit(&self.replica, |draft| calls(draft).unwrap())
    }

    pub fn set(&self, name: &str, value: &'static str) {
        self.turn(|draft| draft.register_set(&key(name), value.into()));
    }

    pub fn clear(&self, name: &str) {
        self.turn(|draft| draft.register_clear(&key(name)));
    }

    pub fn get(&self, name: &str) -> Option<String> {
        self.turn(|draft| draft.register_get(&key(name)))
            .map(|value| String::from_utf8(value.into()).unwrap())
    }

    pub fn view(&self) -> StateView {
        self.replica.view().unwrap()
    }

    /// The period in which `changes` runs.
    pub fn during(&self, changes: impl FnOnce()) -> Period {
        let before = self.view();
        changes();
        Period(before, self.view())
    }

    pub fn batches_after(&self, known: &numax_crdt::VersionVector) -> Vec<bytes::Bytes> {
        // A view makes every commit available to peers.
        self.view();
        numax_fixture::batches_after(&self.replica, known)
    }

    /// Undoes a period under the prefix `a`, and returns what was reported.
    pub fn undo(&self, period: &Period) -> Vec<UndoEntry> {
        let mut host = Recorder::default();
        self.undo_with(period, options("a"), &mut host).unwrap();
        host.entries
    }

    pub fn undo_with(
        &self,
        period: &Period,
        options: Options,
        host: &mut Recorder<'_>,
    ) -> Result<(), UndoError> {
        self.wait(10);
        let _runtime = RUNTIME.enter();
        let mut undo = Undo::new(&self.replica, &period.0, &period.1, options);
        for bytes in self.batches_after(period.1.vector()) {
            Batch::decode(bytes).unwrap().ops.iter().try_for_each(|op| undo.note_later(op))?;
        }
        undo.run(host).map(drop)
    }
}

/// The prefixes are separated by commas.
pub fn options(prefixes: &str) -> Options {
    let prefixes = Prefixes::parse(prefixes.split(',')).unwrap();
    Options { prefixes, write: true, counters_blocked: None }
}

/// The key and the outcome of each entry, sorted by key.
pub fn outcomes(entries: &[UndoEntry]) -> Vec<(&str, UndoOutcome)> {
    let mut all = Vec::from_iter(entries.iter().map(|entry| (entry.key.as_str(), entry.outcome)));
    all.sort_by_key(|(key, _)| *key);
    all
}

pub type Vote = Result<bool, String>;

#[derive(Default)]
pub struct Recorder<'a> {
    pub entries: Vec<UndoEntry>,
    /// Is called with the progress. The undo is interrupted if it returns false.
    pub on_progress: Option<&'a dyn Fn(u64) -> bool>,
    /// Decides a vote. Without it, the voters are known to be unavailable.
    pub voters: Option<&'a dyn Fn(&Claim) -> Vote>,
}

impl Host for Recorder<'_> {
    fn report(&mut self, entry: UndoEntry) -> Result<(), UndoError> {
        self.entries.push(entry);
        Ok(())
    }

    fn progress(&mut self, compared: u64) -> Result<(), UndoError> {
        self.on_progress.is_none_or(|go_on| go_on(compared)).then_some(()).ok_or(UndoError::Interrupted)
    }

    fn check_voters(&mut self) -> Result<(), String> {
        self.voters.map(drop).ok_or("no majority".to_owned())
    }

    fn vote(&mut self, claims: &[Claim]) -> Vec<Vote> {
        claims.iter().map(self.voters.unwrap()).collect()
    }
}
