//! A call on a file keeps its permit and its room for as long as its thread works. That goes on when the guest is dropped, and clients
//! that ask and leave at once would else take all threads, on which the rows of other modules are read too.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::runtime::Handle;

/// Calls a method of wasi:filesystem's descriptor, and gives its result with what it has `held`. The call has the guest's handles
/// meanwhile, so that it needs nothing of the instance.
macro_rules! file_call {
    ($data:ident, $held:expr, $method:ident($($arg:expr),*)) => {{
        use wasmtime_wasi::filesystem::{WasiFilesystemCtx, WasiFilesystemCtxView};
        let (held, mut table) = ($held, std::mem::take(&mut $data.table));
        let call = async move {
            let mut view = WasiFilesystemCtxView { ctx: &mut WasiFilesystemCtx::default(), table: &mut table };
            (HostDescriptor::$method(&mut view $(, $arg)*).await, table, held)
        };
        let (result, table, held) = $crate::wasi::file_call::ToItsEnd(Some(Box::pin(call))).await;
        $data.table = table;
        (result, held)
    }};
}
pub(crate) use file_call;

/// A future that becomes a task if it is dropped before its end.
pub(crate) struct ToItsEnd<T: Send + 'static>(pub(crate) Option<Pin<Box<dyn Future<Output = T> + Send>>>);

impl<T: Send> Future for ToItsEnd<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        let Some(call) = &mut self.0 else { return Poll::Pending };
        let result = ready!(call.as_mut().poll(cx));
        self.0 = None;
        Poll::Ready(result)
    }
}

impl<T: Send> Drop for ToItsEnd<T> {
    fn drop(&mut self) {
        let (Some(call), Ok(runtime)) = (self.0.take(), Handle::try_current()) else { return };
        runtime.spawn(async move {
            let result = call.await;
            // It may close a removed file, or free a long listing.
            tokio::task::spawn_blocking(move || drop(result));
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tokio::sync::{Semaphore, oneshot};

    #[tokio::test]
    async fn a_dropped_call_keeps_its_permit_until_it_ends() {
        let (permits, (end, ended)) = (Arc::new(Semaphore::new(1)), oneshot::channel());
        let permit = permits.clone().acquire_owned().await;
        drop(ToItsEnd(Some(Box::pin(async { (ended.await, permit) }))));
        tokio::task::yield_now().await;
        assert_eq!(permits.available_permits(), 0);
        end.send(()).unwrap();
        assert!(permits.acquire().await.is_ok());
    }
}
