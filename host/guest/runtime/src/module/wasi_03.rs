//! Why a component of WASI 0.3 is refused before it is compiled.

use numax_policy::{Policy, Surface, TRAP_IMPORTS, WasiVersion};

const BUILD_FOR_0_2: &str = "build it for WASI 0.2 (Rust: `--target wasm32-wasip2` with 0.2 bindings; Spin: the template http-rust-p2, or spin-sdk 5)";

/// The reason, with what to do about it. Imports that this node lacks are reported with all others.
pub(super) fn refusal(surface: &Surface, policy: &Policy) -> Option<String> {
    let has_key = policy.wasi() == WasiVersion::P3;
    let sign = match surface.wasi_0_3().next() {
        Some(name) => format!("it uses {name}"),
        None if has_key => "its policy says wasi = \"0.3\"".to_owned(),
        None => return None,
    };
    let is_candidate = |name: &&String| {
        WasiVersion::of(name) == WasiVersion::P3
            && name.split_once('@').is_some_and(|(_, version)| version.contains('-'))
    };
    let refused = if policy.traps_imports() { &[] } else { surface.imports.as_slice() };
    let or_trap = format!("; if it never calls that, add {TRAP_IMPORTS} at the top of its policy");
    // A component can export a release candidate beside the final version, which is then the one that is called.
    let is_final_too = |name: &String| {
        let final_version = format!("{}@0.3.", name.split('@').next().unwrap_or_default());
        surface.exports.iter().any(|other| other.starts_with(&final_version) && !is_candidate(&other))
    };
    let export = surface.exports.iter().filter(is_candidate).find(|name| !is_final_too(name));
    if !cfg!(feature = "wasi-03") {
        Some(format!(
            "{sign}, and this numax was built without the Cargo feature `wasi-03`; use a release of numax, or {BUILD_FOR_0_2}"
        ))
    } else if let Some(name) = export.or_else(|| refused.iter().find(is_candidate)) {
        Some(format!(
            "it uses {name}, a release candidate, which differs from the final interface; build it again with bindings for \
             0.3.0 (Rust: wasip3 0.7 or spin-sdk 7; Python: spin-sdk 5){}",
            if export.is_some() { "" } else { &or_trap }
        ))
    } else if let Some(name) = refused.iter().find(|name| name.starts_with("wasi:http/handler@")) {
        Some(format!(
            "it imports {name}, so it is middleware; compose it with a service first, for example with `wac plug`{or_trap}"
        ))
    } else {
        (!has_key).then(|| format!("{sign}; add the line wasi = \"0.3\" at the top of its policy"))
    }
}
