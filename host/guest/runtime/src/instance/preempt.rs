//! Interrupts a guest at its calls of the host. wasmtime looks at the epoch only where a function or a loop of the guest
//! begins, so thousands of costly calls in a row, without either, would hold their thread to the end. A guest that stalls waits
//! here whenever it is to go on. And here it pays for the handles that a call has made.

use super::data::Data;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use wasmtime::{CallHook, CallHookHandler, Result, StoreContextMut};

pub(crate) struct Preempt;

impl CallHookHandler<Data> for Preempt {
    // Written out, because `async_trait` would allocate twice for every call of the host.
    fn handle_call_event<'hook, 'store, 'future>(
        &'hook self,
        mut store: StoreContextMut<'store, Data>,
        event: CallHook,
    ) -> Pin<Box<dyn Future<Output = Result<()>> + Send + 'future>>
    where
        'hook: 'future,
        'store: 'future,
    {
        if let (CallHook::ReturningFromHost, Data { handles, table, session, .. }) = (event, store.data_mut())
            && let Err(error) = handles.reserve(table, session)
        {
            return Box::pin(std::future::ready(Err(error.into())));
        }
        let waits = match event {
            CallHook::CallingHost => store.data().cpu.is_overdue(),
            CallHook::CallingWasm | CallHook::ReturningFromHost => store.data().cpu.lacks_slice(),
            CallHook::ReturningFromWasm => false,
        };
        if waits {
            return Box::pin(async move {
                store.data_mut().session.next_slice().await?;
                // Or the ticks of the wait would take the slice away again.
                store.set_epoch_deadline(1);
                Ok(())
            });
        }
        // This future has no size, so its box allocates nothing.
        Box::pin(poll_fn(|_| Poll::Ready(Ok(()))))
    }
}
