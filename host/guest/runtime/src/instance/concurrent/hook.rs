//! The call hook of a WASI 0.3 instance. It counts the guest's steps and pays for its tasks, and then preempts as usual.

use crate::error::RunError;
use crate::gate::Progress;
use crate::instance::{Data, MAX_HANDLES, Preempt};
use std::pin::Pin;
use std::sync::Arc;
use wasmtime::{AsContextMut, CallHook, CallHookHandler, Result, Store, StoreContextMut};

/// Entries of wasmtime's table of tasks, streams and futures that are paid for at once. As many are free.
const STEP: usize = 64;

/// Bytes that an entry counts as, with the future or buffer behind it.
const ENTRY_BYTES: u64 = 4 << 10;

/// Entries after the paid ones that are checked. A call frees its own entries again, so the first ones can look unused.
const CHECKED: usize = 8;

/// Entries that the table may have beyond the paid ones: more than one call or work item adds.
const AHEAD: usize = 128;

/// Replaces the store's call hook, if its module is one of WASI 0.3.
pub(crate) fn install_hook(store: &mut Store<Data>) {
    if let Some(progress) = store.data().session.gate().progress().cloned() {
        store.call_hook_async(Hook(progress));
    }
}

struct Hook(Arc<Progress>);

impl Drop for Hook {
    fn drop(&mut self) {
        // The store ends here.
        self.0.close();
    }
}

impl CallHookHandler<Data> for Hook {
    fn handle_call_event<'hook, 'store, 'future>(
        &'hook self,
        mut store: StoreContextMut<'store, Data>,
        event: CallHook,
    ) -> Pin<Box<dyn Future<Output = Result<()>> + Send + 'future>>
    where
        'hook: 'future,
        'store: 'future,
    {
        self.0.step();
        if matches!(event, CallHook::ReturningFromHost)
            && let Err(error) = pay_for_tasks(store.as_context_mut())
        {
            return Box::pin(std::future::ready(Err(error.into())));
        }
        Preempt.handle_call_event(store, event)
    }
}

/// The table reuses free entries before it grows and never shrinks, so its length is paid for.
fn pay_for_tasks(mut store: StoreContextMut<'_, Data>) -> Result<(), RunError> {
    loop {
        let paid = STEP * (1 + store.data().concurrent.task_memory.len());
        let Some(table) = store.concurrent_resource_table() else { return Ok(()) };
        let is_used = |index| u32::try_from(index).is_ok_and(|index| table.get_any_mut(index).is_ok());
        if !(paid..paid + CHECKED).any(is_used) {
            table.set_max_capacity(MAX_HANDLES.min(paid + AHEAD));
            return Ok(());
        }
        let data = store.data_mut();
        data.concurrent.task_memory.push(data.session.memory.reserve(STEP as u64 * ENTRY_BYTES)?);
    }
}
