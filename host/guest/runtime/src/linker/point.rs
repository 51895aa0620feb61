//! How a function of WASI becomes a commit point.

use crate::error::RunError;
use crate::instance::Data;
use wasmtime::component::Linker;

/// A linker while functions in it are wrapped, with the names of the commit points made so far.
pub(crate) struct Wraps<'a> {
    pub(crate) linker: &'a mut Linker<Data>,
    pub(crate) points: Vec<(&'static str, &'static str)>,
}

/// Runs before a commit point in the middle of a handler, which would release the turn's locks.
///
/// # Errors
/// If the guest relies on a lock.
pub(crate) fn check_locks(data: &mut Data, interface: &str, function: &str) -> Result<(), RunError> {
    let action = match interface.split_once('/').map_or(interface, |(package, _)| package) {
        _ if function.starts_with("[method]input-stream.") => "read a body, a file or a socket",
        _ if interface == "wasi:io/poll" => "waited for a timer, a body or a response",
        _ if interface == "wasi:http/outgoing-handler" => "sent an HTTP request",
        "wasi:filesystem" => "changed a file",
        "wasi:sockets" => "used the network",
        _ => "wrote to a request, a file or a socket",
    };
    data.session.forbid_under_lock(action, &format!("{interface}#{function}"))
}

/// Whether a commit point has an effect outside the guest, and does not only wait or read.
#[inline]
pub(crate) fn is_output(interface: &str, function: &str) -> bool {
    interface != "wasi:io/poll" && !function.starts_with("[method]input-stream.")
}

/// Wraps a function of WASI as a commit point: the turn's batch is committed, then the function runs.
///
/// ```text
/// point!(linker, "wasi:io/poll", "[method]pollable.block", |data, p: Resource<DynPollable>| HostPollable::block(&mut data.table, p).await.map(|()| ((),)))
/// ```
/// A function that is synchronous in WASI may be linked like this too; for the guest nothing changes. An optional
/// `unless` condition says when the call is no commit point. A `responds` condition after it says when the call sends the response
/// or ends the guest, and so may end a turn that holds a lock.
macro_rules! point {
    ($linker:ident, $interface:literal, $function:literal, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {
        point!($linker, $interface, $function, unless false, |$data $(, $arg: $ty)*| $body)
    };
    ($linker:ident, $interface:literal, $function:literal, unless $exempt:expr, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {
        point!($linker, $interface, $function, unless $exempt, responds false, |$data $(, $arg: $ty)*| $body)
    };
    ($linker:ident, $interface:literal, $function:literal, unless $exempt:expr, responds $responds:expr, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {{
        $linker.points.push(($interface, $function));
        $crate::linker::wrap::wrap!($linker.linker, $interface, $function, |$data $(, $arg: $ty)*| {
            if !$exempt {
                if $data.session.is_in_locked_section() && !$responds {
                    $crate::linker::point::check_locks($data, $interface, $function)?;
                }
                $data.session.commit().await?;
                if $crate::linker::point::is_output($interface, $function) {
                    $data.session.note_output();
                }
            }
            $body
        });
    }};
}
pub(crate) use point;
