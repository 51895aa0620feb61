//! What this crate promises, with real files and real tools.

#![allow(clippy::expect_used, clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

mod examples;
mod generated;
mod js;
mod python;
mod refusals;
mod wit;

/// What a component imports and exports.
fn surface(wasm: &std::path::Path) -> numax_policy::Surface {
    numax_runtime::Artifact::without_policy(wasm).unwrap().surface().clone()
}

/// Whether a component imports `turn.lock`.
fn imports_locks(wasm: &std::path::Path) -> bool {
    surface(wasm).functions.iter().any(|function| function.ends_with("#lock"))
}
