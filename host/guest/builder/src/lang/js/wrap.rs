//! One engine for all modules: it imports everything that numax offers and binds every handler. Here a component is made of it
//! and of one module's memory that imports and exports what this module uses.
//!
//! So machine code of the engine, by far the most of a component, is the same in all of them, and a node compiles it once. What a
//! module does not use is answered by small modules beside the engine, which trap: it never gets there.

use super::two_steps;
use crate::BuildError;
use crate::snapshot::{core, module_with_memory, sections, traps};
use crate::uses::Uses;
use crate::wit::internal;
use std::collections::BTreeMap;
use std::path::Path;
use wasi_preview1_component_adapter_provider::WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER;
use wasm_encoder::reencode::{Error, Reencode as _, RoundtripReencoder};
use wasm_encoder::{CodeSection, ExportSection, Function, FunctionSection, MemArg, Module, RawSection};
use wasmparser::{
    BinaryReader, CodeSectionReader, ExportSectionReader, ExternalKind, FuncType, FunctionSectionReader,
    Parser, Payload, TypeRef,
};
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};

/// The functions of WASI's first preview, for which the engine is written.
const PREVIEW1: &str = "wasi_snapshot_preview1";

/// Those of them that an engine needs when it runs: to print, and to know its settings. It reads files only while the module
/// is built.
const RUNNING: [&str; 6] =
    ["fd_write", "fd_fdstat_get", "args_get", "args_sizes_get", "environ_get", "environ_sizes_get"];

/// What they need themselves: the engine has it from the same place, whether its module asks for it or not.
const THEIRS: [&str; 3] = ["wasi:io/streams", "wasi:cli/environment", "wasi:cli/stdin"];

/// What reads the clock there, and the interface that a module has for it.
const CLOCK: (&str, &str) = ("clock_time_get", "wasi:clocks/monotonic-clock");

/// What the engine exports for its start, which is over.
const START: [&str; 2] = ["_initialize", "componentize.wizer"];

/// What the clock says, and what a random number is, for a module that has neither: the engine itself asks when an instance
/// begins.
const CONSTANT: i64 = 1_700_000_000_000_000_000;

/// The component of a module that uses this and left this memory in `engine`. `without` are interfaces that the engine itself
/// would use for modules, and that this one does not need. `shown` names it in errors.
///
/// # Errors
/// When it does not fit together.
pub fn component(
    engine: &[u8],
    memory: &[u8],
    uses: &Uses,
    without: &[String],
    shown: &Path,
) -> Result<Vec<u8>, BuildError> {
    let unfit = |detail: String| BuildError::Component { file: shown.to_path_buf(), detail };
    let theirs = THEIRS.map(String::from);
    let uses = Uses { imports: [&uses.imports[..], &theirs].concat(), exports: uses.exports.clone() };
    let (resolve, world) = uses.resolve()?;
    let offered: Vec<String> = resolve.worlds[world]
        .imports
        .keys()
        .map(|name| track(&resolve.name_world_key(name)).to_owned())
        .collect();
    let without = |interface: &str| without.iter().any(|w| Some(w.as_str()) == interface.split('@').next());

    let mut silent = BTreeMap::<&str, Vec<(&str, FuncType)>>::new();
    let mut gone = Vec::new();
    let imports = imports(engine).map_err(internal)?;
    let engine = two_steps::add(engine, imports.len() as u32).map_err(internal)?;
    for (interface, function, ty) in imports {
        if interface == PREVIEW1 {
            let clock = function == CLOCK.0 && !without(CLOCK.1);
            if !clock && !RUNNING.contains(&function) {
                gone.push(function);
            }
        } else if without(interface) || !offered.iter().any(|name| name == track(interface)) {
            silent.entry(interface).or_default().push((function, ty));
        }
    }
    let mut core = module_with_memory(&started(&engine).map_err(internal)?, memory).map_err(internal)?;
    embed_component_metadata(&mut core, &resolve, world, StringEncoding::UTF8).map_err(internal)?;
    let adapter = preview1(&gone).map_err(internal)?;
    let encoder = ComponentEncoder::default();
    let adapted =
        encoder.validate(false).module(&core).and_then(|encoder| encoder.adapter(PREVIEW1, &adapter));
    let mut encoder = adapted.map_err(|e| unfit(format!("{e:#}")))?;
    for (interface, functions) in &silent {
        let module = traps(functions, Some(CONSTANT)).map_err(internal)?;
        encoder = encoder.adapter(interface, &module).map_err(|e| unfit(format!("{e:#}")))?;
    }
    encoder.encode().map_err(|e| unfit(format!("{e:#}")))
}

/// A name without the last number of its version, which says nothing of compatibility.
fn track(interface: &str) -> &str {
    interface.rsplit_once('.').map_or(interface, |(track, _)| track)
}

/// The functions that a core module imports: from where, name, and type.
fn imports(module: &[u8]) -> Result<Vec<(&str, &str, FuncType)>, Error> {
    let mut types = Vec::new();
    let mut found = Vec::new();
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::TypeSection(section) => {
                types = section.into_iter_err_on_gc_types().collect::<Result<_, _>>()?;
            }
            Payload::ImportSection(section) => {
                for import in section.into_imports() {
                    let import = import?;
                    if let TypeRef::Func(ty) = import.ty
                        && let Some(ty) = types.get(ty as usize)
                    {
                        found.push((import.module, import.name, FuncType::clone(ty)));
                    }
                }
            }
            Payload::CodeSectionStart { .. } => break,
            _ => {}
        }
    }
    Ok(found)
}

/// The engine without what it exports for its start, and without names and descriptions.
fn started(engine: &[u8]) -> Result<Vec<u8>, Error> {
    let mut out = Module::new();
    for (id, data) in sections(engine)? {
        if id == core::EXPORTS {
            let mut exports = ExportSection::new();
            for export in ExportSectionReader::new(BinaryReader::new(data, 0))? {
                let export = export?;
                if !START.contains(&export.name) {
                    RoundtripReencoder.parse_export(&mut exports, export)?;
                }
            }
            out.section(&exports);
        } else if id != core::CUSTOM {
            out.section(&RawSection { id, data });
        }
    }
    Ok(out.finish())
}

/// What makes WASI's second preview of the first, where these functions ask nobody. So a component does not import what they
/// would need.
fn preview1(gone: &[&str]) -> Result<Vec<u8>, Error> {
    let adapter = WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER;
    let imported = u32::try_from(imports(adapter)?.len()).unwrap_or(u32::MAX);
    let mut out = Module::new();
    let mut types = Vec::new();
    let mut added = Vec::new();
    // Exports stand between the two sections that they add to.
    for (id, data) in sections(adapter)? {
        let reader = BinaryReader::new(data, 0);
        match id {
            core::FUNCTIONS => {
                types = FunctionSectionReader::new(reader)?.into_iter().collect::<Result<Vec<u32>, _>>()?;
                added = muted(adapter, gone)?;
                let mut functions = FunctionSection::new();
                for ty in
                    types.iter().chain(added.iter().filter_map(|(_, i)| types.get((i - imported) as usize)))
                {
                    functions.function(*ty);
                }
                out.section(&functions);
            }
            core::EXPORTS => {
                let mut exports = ExportSection::new();
                for export in ExportSectionReader::new(reader)? {
                    let mut export = export?;
                    let new = (imported + types.len() as u32..)
                        .zip(&added)
                        .find(|(_, (name, _))| *name == export.name);
                    export.index = new.map_or(export.index, |(new, _)| new);
                    RoundtripReencoder.parse_export(&mut exports, export)?;
                }
                out.section(&exports);
            }
            core::CODE => {
                let mut code = CodeSection::new();
                for body in CodeSectionReader::new(reader)? {
                    code.raw(body?.as_bytes());
                }
                for (name, _) in &added {
                    let mut f = Function::new([]);
                    if *name == CLOCK.0 {
                        let at = MemArg { offset: 0, align: 3, memory_index: 0 };
                        f.instructions().local_get(2).i64_const(CONSTANT).i64_store(at).i32_const(0).end();
                    } else {
                        f.instructions().unreachable().end();
                    }
                    code.function(&f);
                }
                out.section(&code);
            }
            _ => {
                out.section(&RawSection { id, data });
            }
        }
    }
    Ok(out.finish())
}

/// The functions that a module exports under some of these names, with their numbers.
fn muted<'a>(module: &'a [u8], names: &[&str]) -> Result<Vec<(&'a str, u32)>, Error> {
    let mut found = Vec::new();
    for (_, data) in sections(module)?.into_iter().filter(|(id, _)| *id == core::EXPORTS) {
        for export in ExportSectionReader::new(BinaryReader::new(data, 0))? {
            let export = export?;
            if export.kind == ExternalKind::Func && names.contains(&export.name) {
                found.push((export.name, export.index));
            }
        }
    }
    Ok(found)
}
