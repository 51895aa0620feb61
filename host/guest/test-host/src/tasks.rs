//! Decides which request runs next. A client has one task until it forks, and each reply continues exactly one task.
//!
//! The order is fixed, and lets all tasks read before any of them commits. So a check without a lock fails in every run.

use crate::protocol::{self, Id, Reply, Request};
use crate::world::{Parked, Progress, World};
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};

/// What a task does next.
enum Step {
    Start(Request),
    Resume(Parked),
    /// Its wait ends when no other task can run.
    Sleep,
    Continue,
}

/// What has come of one pass over the queue.
enum Round {
    Replied(Id, Reply),
    /// A task has begun to wait.
    Waits,
    /// No task can run.
    Stuck,
}

#[derive(Default)]
pub(crate) struct Tasks {
    world: World,
    /// The task that got the last reply, and so sends the next request.
    current: Id,
    /// The other tasks that can run or wait, in order of arrival.
    queue: VecDeque<(Id, Step)>,
    /// Each forked task that has not exited, with the task that waits for it.
    parents: BTreeMap<Id, Id>,
}

impl Tasks {
    /// Takes the request of the current task, and returns the reply that continues a task.
    pub(crate) async fn answer(&mut self, line: &str) -> Value {
        let request = serde_json::from_str(line).map_err(|error| {
            format!("cannot read the request: {error}; use the numax program that wrote this SDK")
        });
        if let Err(mistake) = request.and_then(|request| self.enqueue(request)) {
            return protocol::line(self.current, Err(mistake.into()));
        }
        let (task, reply) = self.run().await;
        self.current = task;
        let settled = self.world.settle().await;
        protocol::line(task, settled.and(reply))
    }

    fn enqueue(&mut self, request: Request) -> Result<(), String> {
        let task = self.current;
        match request {
            Request::Fork { tasks } => self.fork(&tasks)?,
            Request::Exit => {
                let parent = self.parents.remove(&task).ok_or("only a forked task can exit")?;
                if self.parents.values().all(|other| *other != parent) {
                    self.queue.push_back((parent, Step::Continue));
                }
            }
            // Events wait until all forked tasks have exited.
            Request::Event { .. } if !self.parents.is_empty() => {
                self.queue.push_front((task, Step::Continue))
            }
            request if lets_others_run(&request) => self.queue.push_back((task, Step::Start(request))),
            request => self.queue.push_front((task, Step::Start(request))),
        }
        Ok(())
    }

    fn fork(&mut self, tasks: &[Id]) -> Result<(), String> {
        let mut parents = self.parents.clone();
        if tasks.iter().any(|task| *task == 0 || parents.insert(*task, self.current).is_some()) {
            return Err("each forked task needs a number of its own, above 0".to_owned());
        }
        self.parents = parents;
        let next = if tasks.is_empty() { std::slice::from_ref(&self.current) } else { tasks };
        self.queue.extend(next.iter().map(|task| (*task, Step::Continue)));
        Ok(())
    }

    /// Runs steps until one has a reply.
    async fn run(&mut self) -> (Id, Reply) {
        let mut must_time_out = false;
        loop {
            let result = match self.run_first(std::mem::take(&mut must_time_out)).await {
                Round::Replied(task, reply) => return (task, reply),
                Round::Waits => self.world.settle().await,
                // A postponed commit may free a lock, and so may a task that wakes.
                Round::Stuck => self.world.flush_oldest().await.map(|has_flushed| {
                    must_time_out = !has_flushed && !self.wake_all();
                }),
            };
            if let Err(failure) = result {
                let task = self.queue.pop_front().map_or(self.current, |(task, _)| task);
                return (task, Err(failure));
            }
        }
    }

    /// Runs the first task of the queue that can run.
    async fn run_first(&mut self, must_time_out: bool) -> Round {
        let mut skipped = VecDeque::new();
        let mut round = Round::Stuck;
        while matches!(round, Round::Stuck)
            && let Some((task, step)) = self.queue.pop_front()
        {
            match step {
                Step::Start(request) => round = self.start(task, request).await,
                Step::Resume(parked) => match self.world.resume(parked, must_time_out).await {
                    Progress::Done(reply) => round = Round::Replied(task, reply),
                    Progress::Blocked(parked) => skipped.push_back((task, Step::Resume(parked))),
                },
                Step::Sleep => skipped.push_back((task, Step::Sleep)),
                Step::Continue => round = Round::Replied(task, Ok(Value::Null)),
            }
        }
        skipped.append(&mut self.queue);
        self.queue = skipped;
        round
    }

    async fn start(&mut self, task: Id, request: Request) -> Round {
        let sleeps = matches!(request, Request::Wait { .. });
        let next = match self.world.start(request).await {
            Progress::Blocked(parked) => Step::Resume(parked),
            Progress::Done(Ok(_)) if sleeps && !self.parents.is_empty() => Step::Sleep,
            Progress::Done(reply) => return Round::Replied(task, reply),
        };
        self.queue.push_back((task, next));
        Round::Waits
    }

    /// Ends the waits of all sleeping tasks together. Returns whether there were any.
    fn wake_all(&mut self) -> bool {
        let mut has_woken = false;
        for (_, step) in self.queue.iter_mut().filter(|(_, step)| matches!(step, Step::Sleep)) {
            *step = Step::Continue;
            has_woken = true;
        }
        has_woken
    }
}

/// Whether the other tasks run before a request. These requests commit, take a lock or a document, or are slow on a real node.
fn lets_others_run(request: &Request) -> bool {
    match request {
        Request::Call { name, .. } => matches!(
            name.split_once('.'),
            Some(
                ("turn", "commit" | "lock" | "lock-here" | "once")
                    | ("claims", "claim")
                    | ("docs", "set" | "insert" | "remove" | "clear" | "apply-update")
                    | ("passwords", _)
            )
        ),
        Request::Wait { .. } | Request::Respond { .. } | Request::End { .. } => true,
        _ => false,
    }
}
