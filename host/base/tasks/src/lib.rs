//! Starts tokio tasks with less generated code.
//!
//! The compiler generates tokio's task code again for each type of future or closure that is spawned. These functions box the
//! work and its result, so all callers share one copy. That costs up to two allocations per task, so code that runs for every
//! request calls tokio directly.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::task::{JoinError, JoinHandle};

type BoxedResult = Box<dyn Any + Send>;
type BoxedFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Like [`tokio::spawn`], for a future without a result.
pub fn spawn(work: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    spawn_boxed(Box::pin(work))
}

/// Like [`tokio::spawn`], for a future whose result the caller awaits.
pub fn spawn_with_result<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> Task<T> {
    let handle = spawn_boxed_with_result(Box::pin(async { Box::new(work.await) as BoxedResult }));
    Task { handle, result: PhantomData }
}

/// Like [`tokio::task::spawn_blocking`].
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Task<T> {
    let handle = spawn_boxed_blocking(Box::new(|| Box::new(work())));
    Task { handle, result: PhantomData }
}

#[inline(never)]
fn spawn_boxed(work: BoxedFuture<()>) -> JoinHandle<()> {
    tokio::spawn(work)
}

#[inline(never)]
fn spawn_boxed_with_result(work: BoxedFuture<BoxedResult>) -> JoinHandle<BoxedResult> {
    tokio::spawn(work)
}

#[inline(never)]
fn spawn_boxed_blocking(work: Box<dyn FnOnce() -> BoxedResult + Send>) -> JoinHandle<BoxedResult> {
    tokio::task::spawn_blocking(work)
}

/// The result of a running task. As with a [`JoinHandle`], the task goes on when this is dropped.
pub struct Task<T> {
    handle: JoinHandle<BoxedResult>,
    result: PhantomData<fn() -> T>,
}

impl<T: 'static> Future for Task<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.handle).poll(cx).map_ok(|result| match result.downcast() {
            Ok(result) => *result,
            Err(_) => unreachable!("a Task<T> is only made for work that returns a T"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn results_and_panics_reach_the_caller() {
        assert_eq!(spawn_with_result(async { "text" }).await.unwrap(), "text");
        assert_eq!(spawn_blocking(|| vec![1, 2]).await.unwrap(), [1, 2]);
        assert!(spawn_blocking(|| "x".parse::<u8>().unwrap()).await.unwrap_err().is_panic());
    }

    #[tokio::test]
    async fn a_task_goes_on_without_its_handle() {
        let (sender, receiver) = oneshot::channel();
        drop(spawn_with_result(async { sender.send(7) }));
        assert_eq!(receiver.await, Ok(7));
    }
}
