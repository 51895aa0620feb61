//! Core module → component.

use crate::BuildError;
use crate::wit::{Wit, internal};
use numax_policy::Handler;
use std::path::Path;
use wasi_preview1_component_adapter_provider::WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER;
use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};

/// Makes a component of the core module `core` (of preview 1, as a reactor), for the worlds of the handlers that it
/// exports and everything numax offers to import; what it does not import is left out.
///
/// # Errors
/// When the module exports no handler or does not fit the worlds. `shown` names it there.
pub fn encode_reactor(core: &[u8], shown: &Path) -> Result<Vec<u8>, BuildError> {
    let unfit = |detail: String| BuildError::Component { file: shown.to_path_buf(), detail };
    let names = core_exports(core).map_err(&unfit)?;
    let (mut resolve, package) = Wit.resolve()?;
    let everything = resolve.select_world(&[package], Some("everything")).map_err(internal)?;
    let mut exports = resolve.worlds[everything].exports.clone();
    // `everything` leaves these handlers out.
    for handler in [Handler::Request, Handler::Job] {
        if let Some(&world) = resolve.packages[package].worlds.get(handler.world()) {
            exports.extend(resolve.worlds[world].exports.clone());
        }
    }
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
