//! A replica with a scheduler and one queue. The tests play the handler and the network.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use numax_crdt::{Kind, Range};
use numax_fixture::run;
use numax_jobs::{
    Announcement, Attempt, Changes, Config, Effect, Event, Facts, JobId, JobName, Need, NewJob, Now, Outcome,
    QueueConfig, QueueName, Scheduler, WRITER,
};
use numax_replica::{Applied, Draft, DraftError, Replica};
use tokio::sync::broadcast::Receiver;

/// The start of all wall clocks. It is a multiple of an hour.
pub const START: u64 = 1_800_000_000_000;
pub const HOUR: u64 = 3_600_000;

pub fn queue() -> QueueName {
    QueueName::new("shop", "mail")
}

pub fn keyed(key: &str) -> JobName {
    queue().job(JobId::of_key("mail", key))
}

pub struct Node {
    pub replica: Replica,
    pub scheduler: Scheduler,
    pub config: QueueConfig,
    pub facts: Facts,
    pub now: Now,
    pub announced: Announcement,
    /// The confirmations that the test has yet to answer.
    pub confirming: Vec<Need>,
    pub catch_ups: usize,
    pub peer_catch_ups: usize,
    /// How many pieces of work have run.
    pub works: usize,
    pub refuses_commits: bool,
    started: Vec<Attempt>,
    applied: Receiver<Arc<Applied>>,
    random: u64,
    _dir: tempfile::TempDir,
}

impl Node {
    pub fn new(id: u8, config: QueueConfig) -> Self {
        let now = Now { steady_ms: 0, wall_ms: START };
        let (replica, dir) = numax_fixture::open(id, |_| {});
        let mut node = Self {
            scheduler: Scheduler::new(
                Config::new(replica.node(), 0, replica.vector()),
                Facts::default(),
                now,
            ),
            applied: replica.applied(),
            replica,
            config,
            facts: Facts::default(),
            now,
            announced: Announcement::default(),
            confirming: Vec::new(),
            catch_ups: 0,
            peer_catch_ups: 0,
            works: 0,
            refuses_commits: false,
            started: Vec::new(),
            random: u64::from(id) << 32,
            _dir: dir,
        };
        node.restart();
        node
    }

    /// Replaces the scheduler, as a kill and a restart do.
    pub fn restart(&mut self) {
        self.notices();
        let config = Config::new(self.replica.node(), self.draw(), self.replica.vector());
        self.scheduler = Scheduler::new(config, self.facts.clone(), self.now);
        self.declare();
    }

    pub fn declare(&mut self) {
        self.step(Event::Module(
            "shop".to_owned(),
            BTreeMap::from([("mail".to_owned(), self.config.clone())]),
        ));
    }

    fn draw(&mut self) -> u64 {
        self.random += 1;
        numax_crdt::mix(self.random)
    }

    pub fn notices(&mut self) -> Changes {
        // A batch is announced a moment after its commit returns, and before the next request is answered.
        run(self.replica.heads());
        self.replica.view().unwrap();
        let mut changes = Changes::default();
        while let Ok(applied) = self.applied.try_recv() {
            changes.note(&applied);
        }
        changes
    }

    /// Takes an event, and carries out the effects until there are none.
    pub fn step(&mut self, event: Event) {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let changes = Event::Changed(self.notices());
            for effect in self.scheduler.step_all(self.now, [event, changes]) {
                match effect {
                    Effect::Work(work) => {
                        let mut draft = self.draft(WRITER);
                        let findings = work.run(&mut draft);
                        let is_refused = self.refuses_commits && !draft.is_empty();
                        let committed = if is_refused { Err("full".to_owned()) } else { self.commit(draft) };
                        events.push_back(Event::Worked(findings, committed));
                        self.works += 1;
                    }
                    Effect::Start(attempt) => self.started.push(attempt),
                    Effect::Confirm(need, _) => self.confirming.push(need),
                    Effect::CatchUp => self.catch_ups += 1,
                    Effect::CatchUpWithPeers => self.peer_catch_ups += 1,
                    Effect::Announce(announced) => self.announced = announced,
                    Effect::Report(_) => {}
                }
            }
        }
    }

    pub fn set_facts(&mut self, change: impl FnOnce(&mut Facts)) {
        change(&mut self.facts);
        self.step(Event::Facts(self.facts.clone()));
    }

    pub fn meet(&mut self, other: &Self) {
        self.set_facts(|facts| _ = facts.peers.insert(other.replica.node(), other.announced.clone()));
    }

    /// Applies the other node's batches.
    pub fn pull(&mut self, other: &Self) {
        numax_fixture::send(&other.replica, &self.replica);
    }

    /// Moves both clocks, and returns the attempts that have started since the last call.
    pub fn after(&mut self, ms: u64) -> Vec<Attempt> {
        self.now = Now { steady_ms: self.now.steady_ms + ms, wall_ms: self.now.wall_ms + ms };
        self.step(Event::Timer);
        std::mem::take(&mut self.started)
    }

    /// The same where exactly one attempt has started.
    #[track_caller]
    pub fn one_after(&mut self, ms: u64) -> Attempt {
        <[Attempt; 1]>::try_from(self.after(ms)).unwrap().into_iter().next().unwrap()
    }

    pub fn draft(&self, writer: u64) -> Draft {
        numax_fixture::draft(&self.replica, writer)
    }

    pub fn commit(&self, mut draft: Draft) -> Result<(), String> {
        run(self.replica.commit(draft.take())).map(drop).map_err(|error| error.to_string())
    }

    /// Runs and commits one turn.
    pub fn turn<T>(&self, calls: impl FnOnce(&mut Draft, u64) -> Result<T, DraftError>) -> T {
        numax_fixture::commit(&self.replica, |draft| calls(draft, self.now.wall_ms).unwrap())
    }

    /// A job whose home is this node. An empty key is none.
    pub fn job(&mut self, key: &str, delay_ms: u64, payload: &'static str) -> NewJob {
        let token = self.draw();
        NewJob {
            name: if key.is_empty() {
                queue().job(JobId::generate(START, u128::from(token) << 64))
            } else {
                keyed(key)
            },
            key: Some(key.to_owned()).filter(|key| !key.is_empty()),
            payload: payload.into(),
            delay_ms,
            home: self.replica.node(),
            token,
            trace: None,
        }
    }

    pub fn add(&self, job: &NewJob) -> bool {
        self.turn(|draft, now| numax_jobs::enqueue(draft, job, now))
    }

    pub fn enqueue(&mut self, key: &str, delay_ms: u64, payload: &'static str) -> bool {
        let job = self.job(key, delay_ms, payload);
        self.add(&job)
    }

    pub fn finish(&mut self, attempt: Attempt) {
        self.turn(|draft, now| attempt.done(draft, now));
        self.step(Event::Ended(attempt, Outcome::Done));
    }

    /// The waiting, running and failed jobs.
    pub fn counts(&self) -> [u64; 3] {
        let status = self.scheduler.status();
        [status.queues[0].waiting, status.queues[0].running, status.queues[0].failed]
    }

    pub fn has_maps(&self) -> bool {
        !self.draft(1).keys_with_reserved(Kind::Map, &Range::default(), 1).unwrap().items.is_empty()
    }
}
