//! How a function of WASI becomes a commit point.

use crate::instance::Data;
use wasmtime::component::Linker;

/// A linker while functions in it are wrapped, with the names of the commit points made so far.
pub(crate) struct Wraps<'a> {
    pub(crate) linker: &'a mut Linker<Data>,
    pub(crate) points: Vec<(&'static str, &'static str)>,
}

/// Wraps a function of WASI as a commit point: the turn's batch is committed, then the function runs.
///
/// ```text
/// point!(linker, "wasi:io/poll", "[method]pollable.block", |data, p: Resource<DynPollable>| HostPollable::block(&mut data.table, p).await.map(|()| ((),)))
/// ```
/// A function that is synchronous in WASI may be linked like this too; for the guest nothing changes. An optional
/// `unless` condition says when the call is no commit point, and `before` is done while the turn is still open.
macro_rules! point {
    ($linker:ident, $interface:literal, $function:literal, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {
        point!($linker, $interface, $function, unless false, |$data $(, $arg: $ty)*| $body)
    };
    ($linker:ident, $interface:literal, $function:literal, before $before:expr, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {
        point!($linker, $interface, $function, unless { $before; false }, |$data $(, $arg: $ty)*| $body)
    };
    ($linker:ident, $interface:literal, $function:literal, unless $exempt:expr, |$data:ident $(, $arg:ident : $ty:ty)*| $body:expr) => {{
        $linker.points.push(($interface, $function));
        $crate::linker::wrap::wrap!($linker.linker, $interface, $function, |$data $(, $arg: $ty)*| {
            if !$exempt {
                $data.session.commit().await?;
            }
            $body
        });
    }};
}
pub(crate) use point;
