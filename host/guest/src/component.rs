//! Core module → component, and what a component imports and exports.

use crate::BuildError;
use crate::wit::{Wit, internal};
use numax_policy::{Handler, NotWasm, Surface};
use std::fs;
use std::path::Path;
use wasi_preview1_component_adapter_provider::WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER;
use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};

/// What the component in `wasm` imports and exports.
///
/// # Errors
/// When the file cannot be read or is no WebAssembly.
pub fn surface(wasm: &Path) -> Result<Surface, BuildError> {
    let bytes = fs::read(wasm).map_err(BuildError::io("read", wasm))?;
    let unfit = |why: NotWasm| BuildError::Component { file: wasm.to_path_buf(), detail: why.to_string() };
    Surface::of(&bytes).map_err(unfit)
}

/// That `wasm` is a component which exports something numax calls.
///
/// # Errors
/// When it is not.
pub fn check(wasm: &Path) -> Result<Surface, BuildError> {
    let surface = surface(wasm)?;
    if surface.core {
        let detail = "it is a core module, not a component".to_owned();
        return Err(BuildError::Component { file: wasm.to_path_buf(), detail });
    }
    if surface.handlers().is_empty() {
        let detail = format!(
            "it exports none of {}. Register a handler (for example on_http) or write a main function",
            Handler::ALL.map(Handler::interface).join(", ")
        );
        return Err(BuildError::Component { file: wasm.to_path_buf(), detail });
    }
    Ok(surface)
}

/// Makes a component of the core module `core` (of preview 1, as a reactor), for the worlds of the handlers that it
/// exports and everything numax offers to import; what it does not import is left out.
///
/// # Errors
/// When the module exports no handler or does not fit the worlds. `shown` names it there.
pub fn encode_reactor(wit: Wit, core: &[u8], shown: &Path) -> Result<Vec<u8>, BuildError> {
    let unfit = |detail: String| BuildError::Component { file: shown.to_path_buf(), detail };
    let names = core_exports(core).map_err(&unfit)?;
    let (mut resolve, package) = wit.resolve()?;
    let everything = resolve.select_world(&[package], Some("everything")).map_err(internal)?;
    let mut exports = resolve.worlds[everything].exports.clone();
    exports.retain(|key, _| {
        let prefix = format!("{}#", resolve.name_world_key(key));
        names.iter().any(|n| n.starts_with(&prefix))
    });
    if exports.is_empty() {
        return Err(unfit(
            "it exports no handler. Import one of the SDK's handler packages, for example onhttp".into(),
        ));
    }
    let mut module = core.to_vec();
    resolve.worlds[everything].exports = exports;
    embed_component_metadata(&mut module, &resolve, everything, StringEncoding::UTF8).map_err(internal)?;
    ComponentEncoder::default()
        .validate(true)
        .module(&module)
        .and_then(|e| e.adapter("wasi_snapshot_preview1", WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER))
        .and_then(|mut e| e.encode())
        .map_err(|e| unfit(format!("{e:#}")))
}

fn core_exports(core: &[u8]) -> Result<Vec<String>, String> {
    let mut names = Vec::new();
    for payload in Parser::new(0).parse_all(core) {
        if let Payload::ExportSection(section) = payload.map_err(|e| e.to_string())? {
            for export in section {
                names.push(export.map_err(|e| e.to_string())?.name.to_string());
            }
        }
    }
    Ok(names)
}
