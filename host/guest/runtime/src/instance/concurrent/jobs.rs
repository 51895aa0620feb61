//! Work of asynchronous imports that needs the session across a wait.
//!
//! An `async func` shares the store with the guest's other tasks, so it cannot keep `&mut Data` while a row loads. It queues a
//! job, which the driver runs outside the event loop. Waiting for a job does not end the turn.

use crate::instance::Data;
use futures_util::future::BoxFuture;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;
use wasmtime::Result;
use wasmtime::component::Accessor;

/// Bytes that a queued job counts as, beside its arguments.
const JOB_BYTES: usize = 512;

type Work = Box<dyn for<'a> FnOnce(&'a mut Data) -> BoxFuture<'a, Result<()>> + Send>;

pub(super) struct Job {
    work: Work,
    /// Alive until the import has its result, or is cancelled.
    caller: Weak<()>,
}

impl Job {
    pub(super) async fn run(self, data: &mut Data) -> Result<()> {
        (self.work)(data).await
    }
}

/// The jobs of one instance. They run one at a time, in the order of their calls.
#[derive(Default)]
pub(super) struct Jobs {
    queue: VecDeque<Job>,
    /// The caller of the last job that was started.
    current: Weak<()>,
}

impl Jobs {
    /// Whether a result is still on its way to its caller.
    pub(super) fn is_busy(&self) -> bool {
        self.current.strong_count() > 0
    }

    /// The next job that is not cancelled, once the previous result has been taken.
    pub(super) fn start_next(&mut self) -> Option<Job> {
        if self.is_busy() {
            return None;
        }
        let job = std::iter::from_fn(|| self.queue.pop_front()).find(|job| job.caller.strong_count() > 0)?;
        self.current = job.caller.clone();
        Some(job)
    }
}

/// Runs `work` with the store's data while no guest code runs. `bytes` is the size of the arguments that it holds.
///
/// # Errors
/// If the module has no memory for the job. An error of `work` stops the guest.
pub(crate) async fn with_data<R, F>(accessor: &Accessor<Data>, bytes: usize, work: F) -> Result<R>
where
    R: Send + 'static,
    F: for<'a> FnOnce(&'a mut Data) -> BoxFuture<'a, Result<R>> + Send + 'static,
{
    let (sender, result) = oneshot::channel();
    let caller = Arc::new(());
    accessor.with(|mut store| {
        let data = store.data_mut();
        let memory = data.session.memory.reserve((JOB_BYTES + bytes) as u64)?;
        let work: Work = Box::new(move |data| {
            Box::pin(async move {
                let _memory = memory;
                // No guest code runs meanwhile, so the caller is still there.
                let _ = sender.send(work(data).await?);
                Ok(())
            })
        });
        data.concurrent.jobs.queue.push_back(Job { work, caller: Arc::downgrade(&caller) });
        Result::<()>::Ok(())
    })?;
    Ok(result.await?)
}
