//! How one function of wasmtime's WASI is wrapped.

use crate::instance::Data;
use crate::session::CallMemory;
use wasmtime::component::{Linker, Resource, ResourceType};
use wasmtime::{Result, bail};

/// The version under which wasmtime registers WASI. A name in another version would be a second interface beside the
/// first, which nobody calls.
pub(crate) const WASI: &str = "0.2.12";

/// The name under which an interface is linked. One without a version belongs to WASI 0.2.
pub(crate) fn versioned(interface: &str) -> String {
    if interface.contains('@') { interface.to_owned() } else { format!("{interface}@{WASI}") }
}

/// Refuses to shadow a name that is not there: a linker that allows shadowing takes a misspelt or renamed one for a new
/// function, and the real one stays unwrapped.
pub(crate) fn must_exist(linker: &mut Linker<Data>, interface: &str, function: &str) -> Result<()> {
    linker.allow_shadowing(false);
    let fresh = linker.instance(interface)?.func_new(function, |_, _, _, _| bail!("never called"));
    linker.allow_shadowing(true);
    if fresh.is_ok() {
        bail!("{interface}#{function} is to be wrapped and does not exist");
    }
    Ok(())
}

/// Wraps the destructor of a resource, which gives back its room among the node's open files if it has any.
pub(crate) fn closes<T: Send + 'static>(
    linker: &mut Linker<Data>,
    interface: &str,
    resource: &str,
    forget: fn(&mut Data, u32),
) -> Result<()> {
    let interface = format!("{interface}@{WASI}");
    must_exist(linker, &interface, resource)?;
    linker.instance(&interface)?.resource(resource, ResourceType::host::<T>(), move |mut cx, handle| {
        let data = cx.data_mut();
        data.table.delete(Resource::<T>::new_own(handle))?;
        data.outputs.closed(handle);
        forget(data, handle);
        Ok(())
    })
}

/// Counts large arguments as the module's memory: their call may wait for a commit, the disk or a client, in each of its instances.
pub(crate) fn hold(data: &Data, bytes: usize) -> Result<Option<CallMemory>> {
    Ok(data.session.hold_bytes(bytes).map_err(|_| data.session.memory.used_up())?)
}

/// Puts an asynchronous function in the place of one of WASI.
macro_rules! wrap {
    ($linker:expr, $interface:expr, $function:literal, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {{
        let interface = $crate::linker::wrap::versioned($interface);
        $crate::linker::wrap::must_exist($linker, &interface, $function)?;
        $linker.instance(&interface)?.func_wrap_async(
            $function,
            |mut cx: wasmtime::StoreContextMut<'_, $crate::instance::Data>, ($($arg,)*): ($($ty,)*)| {
                Box::new(async move {
                    let $data = cx.data_mut();
                    let _held = $crate::linker::wrap::hold($data, 0 $(+ $crate::instance::bytes_of(&$arg))*)?;
                    $body
                })
            },
        )?;
    }};
}
pub(crate) use wrap;

/// The same for one that never waits, and so needs no future.
macro_rules! wrap_sync {
    ($linker:expr, $interface:expr, $function:expr, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {{
        let interface = $crate::linker::wrap::versioned($interface);
        $crate::linker::wrap::must_exist($linker, &interface, $function)?;
        $linker.instance(&interface)?.func_wrap(
            $function,
            move |mut cx: wasmtime::StoreContextMut<'_, $crate::instance::Data>, ($($arg,)*): ($($ty,)*)| {
                let $data = cx.data_mut();
                $body
            },
        )?;
    }};
}
pub(crate) use wrap_sync;
