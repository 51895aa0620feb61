//! A call on a file keeps its permit and its room for as long as its thread works. That goes on when the guest is dropped, and clients
//! that ask and leave at once would else take all threads, on which the rows of other modules are read too.

use std::any::Any;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::runtime::Handle;
use wasmtime::component::{Resource, ResourceTable, ResourceTableError};
use wasmtime_wasi::filesystem::Descriptor;

/// Calls a method of wasi:filesystem's descriptor on a table of its own, so that it needs nothing of the instance. Gives its result, that
/// table, and what it has `held`.
macro_rules! file_call {
    ($data:ident, $held:expr, $method:ident($($arg:ident),*)) => {{
        use wasmtime_wasi::filesystem::{WasiFilesystemCtx, WasiFilesystemCtxView};
        let held = $held;
        let mut table = wasmtime::component::ResourceTable::new();
        $(let $arg = $crate::linker::file_call::pass($arg, &$data.table, &mut table)?;)*
        let call = async move {
            let mut view = WasiFilesystemCtxView { ctx: &mut WasiFilesystemCtx::default(), table: &mut table };
            (HostDescriptor::$method(&mut view $(, $arg)*).await, table, held)
        };
        $crate::linker::file_call::ToItsEnd(Some(Box::pin(call))).await
    }};
}
pub(crate) use file_call;

/// An argument as it is; but a descriptor is copied to the other table.
pub(crate) fn pass<T: Any>(
    mut argument: T,
    from: &ResourceTable,
    to: &mut ResourceTable,
) -> Result<T, ResourceTableError> {
    if let Some(fd) = (&mut argument as &mut dyn Any).downcast_mut::<Resource<Descriptor>>() {
        *fd = to.push(from.get(fd)?.clone())?;
    }
    Ok(argument)
}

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
            numax_tasks::spawn_blocking(move || drop(result));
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
        let permits = Arc::new(Semaphore::new(1));
        let (end, ended) = oneshot::channel();
        let permit = permits.clone().acquire_owned().await;
        drop(ToItsEnd(Some(Box::pin(async { (ended.await, permit) }))));
        tokio::task::yield_now().await;
        assert_eq!(permits.available_permits(), 0);
        end.send(()).unwrap();
        assert!(permits.acquire().await.is_ok());
    }
}
