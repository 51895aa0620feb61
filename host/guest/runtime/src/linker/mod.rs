//! The linker of an engine: WASI, wasi:http and numax's own interfaces, with turns around them.
//!
//! Every module is linked against all of it; what a module may do is decided by its session and its WASI context at
//! each call. So an import list says what a module can do, and its policy what it may.
//!
//! What a guest writes becomes one batch at the next commit point. The commit points are a closed list of WASI functions, each
//! wrapped to commit first. The [import table](crate::import_table) says which they are.

mod denials;
mod file_call;
mod files;
pub(crate) mod headers;
mod lookup;
mod nesting;
mod outputs;
mod point;
mod points;
mod points_fs;
mod points_sockets;
mod sockets;
#[cfg(test)]
mod tests;
#[cfg(feature = "wasi-03")]
mod wasi_03;
mod wrap;

use crate::api;
use crate::instance::Data;
use wasmtime::Result;
use wasmtime::component::Linker;

/// Builds the linker. About half a millisecond: once per engine.
pub(crate) fn build(engine: &wasmtime::Engine) -> Result<Linker<Data>> {
    let mut l = Linker::new(engine);
    wasmtime_wasi::p2::add_to_linker_async(&mut l)?;
    wasmtime_wasi_http::p2::add_only_http_to_linker_async(&mut l)?;
    add_commit_points(&mut l)?;
    lookup::add_to_linker(&mut l)?;
    sockets::add_to_linker(&mut l)?;
    files::add_to_linker(&mut l)?;
    denials::add_to_linker(&mut l)?;
    headers::add_to_linker(&mut l)?;
    // Wrapping has switched it on.
    l.allow_shadowing(false);
    api::add_to_linker(&mut l)?;
    crate::compat::add_to_linker(&mut l)?;
    api::crypto::add_to_linker(&mut l)?;
    api::passwords::add_to_linker(&mut l)?;
    #[cfg(feature = "experimental-crdts")]
    crate::crdts::add_to_linker(&mut l)?;
    // A 0.3 component still imports WASI 0.2 for its standard library.
    #[cfg(feature = "wasi-03")]
    if engine.get_concurrency_support() {
        wasi_03::add_to_linker(&mut l)?;
    }
    Ok(l)
}

/// Wraps the functions that end a turn or produce output, and returns the names of the commit points. WASI must be linked already.
fn add_commit_points(linker: &mut Linker<Data>) -> Result<Vec<(&'static str, &'static str)>> {
    let mut wraps = point::Wraps { linker, points: Vec::new() };
    points::add_to_linker(&mut wraps)?;
    points_fs::add_to_linker(&mut wraps)?;
    points_sockets::add_to_linker(&mut wraps)?;
    outputs::add_to_linker(&mut wraps)?;
    Ok(wraps.points)
}
