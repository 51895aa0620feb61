//! The committer: the one thread through which every write goes.

use std::{
    fs::File,
    io,
    sync::{Arc, mpsc::Receiver},
    thread,
    time::{Duration, Instant},
};

use super::{Inner, handover, keeper, queue::Submission};
use crate::{
    core::Response,
    core::machine::{Event, Task},
    error::OpenError,
};

/// After a group that has taken so long, light writes [go first](serve_light).
const LONG: Duration = Duration::from_millis(10);

/// A write is light beside one of so many times its weight. That of peers is not known, and taken to be this.
const LIGHTER: usize = 8;
const PEERS_WEIGHT: usize = 64 << 10;

/// How long the committer waits for the next light write: until the last one's writer, or the next holder of its lock, has made it.
const ANTICIPATION: Duration = Duration::from_millis(5);

/// Starts the threads, those beside the committer each with the times of its task. `lock`, if there is one, is held until
/// all of them have ended.
pub(super) fn start(
    inner: Arc<Inner>,
    tasks: [(Task, Receiver<Option<u64>>); 3],
    lock: Option<File>,
) -> Result<(), OpenError> {
    let mut keepers = Vec::new();
    for (task, times) in tasks {
        let kept = inner.clone();
        let name = match task {
            Task::Sync => "numax-sync",
            Task::Flush => "numax-flush",
            Task::Fold => "numax-fold",
        };
        keepers.push(spawn(name, move || keeper::keep(&kept, task, &times))?);
    }
    spawn("numax-commit", move || {
        let _ended = Ended(inner.clone());
        while let Some(group) = inner.queue.take() {
            let light =
                group.iter().map(|it| it.weight().unwrap_or(PEERS_WEIGHT)).max().unwrap_or(0) / LIGHTER;
            let had_light = group.iter().any(|it| it.is_within(light));
            let took = commit(&inner, group);
            if took >= LONG {
                serve_light(&inner, light, took / 2, had_light);
            }
        }
        inner.end_tasks();
        for keeper in keepers {
            // If one has panicked, the close writes what it left.
            let _ = keeper.join();
        }
        let result = {
            let mut machine = inner.machine.lock();
            let result = machine.core.close();
            let leaving = machine.leaving();
            // The next process would reuse the Yjs ids of an undecided edit.
            let last = machine.core.last_written().filter(|_| !machine.core.has_undecided());
            inner.publish(&machine.core, leaving);
            drop(machine);
            // Only the holder of the lock knows that no other process continues from here.
            if let (true, Some(last), Ok(())) =
                (lock.is_some() && inner.config.given.is_none(), last, &result)
            {
                handover::leave(last, *inner.session.lock());
            }
            result
        };
        if let Err(error) = &result {
            tracing::error!(error, "the datastore did not close cleanly");
        }
        close_engine(&inner);
        drop(lock);
        inner.closed.send_replace(Some(result));
    })?;
    Ok(())
}

/// Wakes everybody who waits when the committer ends, also by a panic.
struct Ended(Arc<Inner>);

impl Drop for Ended {
    fn drop(&mut self) {
        self.0.queue.close();
        self.0.queue.clear();
        self.0.end_tasks();
        self.0.closed.send_if_modified(|closed| {
            let unexpected = closed.is_none();
            closed.get_or_insert_with(|| {
                Err("the committer stopped because of a bug in numax; restart the node".to_string())
            });
            unexpected
        });
    }
}

/// Closes the engine, as soon as readers that are in it have come out.
fn close_engine(inner: &Inner) {
    let engine = inner.machine.lock().core.close_engine();
    let threads = std::mem::take(&mut *inner.long_jobs.lock());
    for thread in threads {
        let _ = thread.join();
    }
    for _ in 0..1000 {
        if Arc::strong_count(&engine) == 1 {
            return;
        }
        thread::sleep(Duration::from_millis(5));
    }
    tracing::warn!("a read of the storage engine is stuck; its files stay open until the read returns");
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<thread::JoinHandle<()>, OpenError> {
    let failed = |error: io::Error| OpenError::Io {
        what: format!("starting thread {name}"),
        detail: error.to_string(),
    };
    thread::Builder::new().name(name.to_string()).spawn(run).map_err(failed)
}

/// Commits only writes up to some weight for a `time`, while they keep coming. Handlers and holders of a lock commit one after the
/// other, and beside a flood each would wait for a whole group of that. It waits for the first only if it `expects` one.
fn serve_light(inner: &Inner, most: usize, time: Duration, mut expects: bool) {
    let began = Instant::now();
    while began.elapsed() < time
        && let Some(group) = inner.queue.take_light(most, if expects { ANTICIPATION } else { Duration::ZERO })
    {
        commit(inner, group);
        expects = true;
    }
}

/// Processes a group, and says how long that has taken once there was room for it.
fn commit(inner: &Inner, group: Vec<Submission>) -> Duration {
    inner.wait_for_room();
    let began = Instant::now();
    let (requests, replies): (Vec<_>, Vec<_>) =
        group.into_iter().map(|submission| (submission.request, (submission.reply, submission.held))).unzip();
    let unix_ms = inner.config.now_ms();
    let effects = inner.step(Event::Requests { requests, unix_ms });
    inner.meters.count_applied(&effects.applied, unix_ms);
    for ((reply, (room, committed)), result) in replies.into_iter().zip(effects.results) {
        drop(room);
        match &result {
            Ok(Response::Committed(ticket) | Response::Compared(_, ticket)) => committed(ticket),
            _ => drop(committed),
        }
        // The caller may be gone; the batch is in the log all the same.
        let _ = reply.send(result);
    }
    began.elapsed()
}
