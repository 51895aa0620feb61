//! Turns: what a guest writes becomes one batch at the next commit point, and output waits for the batch before it.
//!
//! The commit points are a closed list of functions ([`points`]), wrapped one by one over wasmtime's own WASI: each
//! commits and then does what it always did. [`table`] says of every function that is linked whether it is one.

mod body;
mod gate;
mod outputs;
mod point;
mod points;
mod points_fs;
mod points_sockets;
pub mod table;

pub use gate::{Gate, Tag};

pub(crate) use body::Tags;

/// Wraps everything that has to do with turns, and says which functions became commit points. The linker must have WASI
/// and wasi:http already.
pub(crate) fn add_to_linker(
    linker: &mut wasmtime::component::Linker<crate::instance::Data>,
) -> wasmtime::Result<Vec<(&'static str, &'static str)>> {
    let mut wraps = point::Wraps { linker, points: Vec::new() };
    points::add_to_linker(&mut wraps)?;
    points_fs::add_to_linker(&mut wraps)?;
    points_sockets::add_to_linker(&mut wraps)?;
    outputs::add_to_linker(&mut wraps)?;
    Ok(wraps.points)
}
