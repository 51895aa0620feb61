//! The committer: the one thread through which every write goes.

use std::{
    fs::File,
    io,
    sync::{Arc, PoisonError, mpsc::Receiver},
    thread,
    time::Duration,
};

use super::{Inner, handover, keeper, queue::Submission};
use crate::{
    core::machine::{Event, Task},
    error::OpenError,
};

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
            commit(&inner, group);
        }
        inner.end_tasks();
        for keeper in keepers {
            // If one has panicked, the close writes what it left.
            let _ = keeper.join();
        }
        let result = {
            let mut machine = inner.machine();
            let result = machine.core.close();
            let (leaving, last) = (machine.leaving(), machine.core.last_written());
            inner.publish(&machine.core, leaving);
            drop(machine);
            // Only the holder of the lock knows that no other process continues from here.
            if let (true, Some(last), Ok(())) =
                (lock.is_some() && inner.config.given.is_none(), last, &result)
            {
                handover::leave(last, &inner.config.core.random);
            }
            result
        };
        if let Err(error) = &result {
            tracing::error!(error, "the datastore could not be closed in order");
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
                Err("the committer ended by a fault of numax; restart the node".to_string())
            });
            unexpected
        });
    }
}

/// Closes the engine, as soon as readers that are in it have come out.
fn close_engine(inner: &Inner) {
    let engine = inner.machine().core.close_engine();
    let saver = inner.saver.lock().unwrap_or_else(PoisonError::into_inner).take();
    if let Some(saver) = saver {
        let _ = saver.join();
    }
    for _ in 0..1000 {
        if Arc::strong_count(&engine) == 1 {
            return;
        }
        thread::sleep(Duration::from_millis(5));
    }
    tracing::warn!("a read of the engine does not end; its files stay open until it does");
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<thread::JoinHandle<()>, OpenError> {
    let failed = |error: io::Error| OpenError::Io {
        what: format!("starting thread {name}"),
        detail: error.to_string(),
    };
    thread::Builder::new().name(name.to_string()).spawn(run).map_err(failed)
}

/// Processes a group.
fn commit(inner: &Inner, group: Vec<Submission>) {
    inner.wait_for_room();
    let (requests, replies): (Vec<_>, Vec<_>) = group
        .into_iter()
        .map(|submission| (submission.request, (submission.reply, submission._held)))
        .unzip();
    let results = inner.step(Event::Requests { requests, unix_ms: inner.config.now_ms() }).results;
    for ((reply, held), result) in replies.into_iter().zip(results) {
        drop(held);
        // The caller may be gone; the batch is in the log all the same.
        let _ = reply.send(result);
    }
}
