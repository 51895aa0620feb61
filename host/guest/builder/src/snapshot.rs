//! What an engine's memory is once a module's top level has run there, put into the WebAssembly of that engine.

use crate::BuildError;
use crate::wit::internal;
use wasm_encoder::reencode::{Error, Reencode as _, RoundtripReencoder};
use wasm_encoder::{
    CodeSection, Component, ConstExpr, DataCountSection, DataSection, Encode as _, ExportKind, ExportSection,
    Function, FunctionSection, MemorySection, MemoryType, Module, RawSection, TypeSection,
};
use wasmparser::types::Types;
use wasmparser::{
    BinaryReader, FuncType, MemorySectionReader, Parser, ValType, ValidPayload, Validator, WasmFeatures,
};

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// Numbers of the sections of a core module.
pub(crate) mod core {
    pub(crate) const CUSTOM: u8 = 0;
    pub(crate) const FUNCTIONS: u8 = 3;
    pub(crate) const MEMORIES: u8 = 5;
    pub(crate) const EXPORTS: u8 = 7;
    pub(crate) const CODE: u8 = 10;
    pub(crate) const DATA: u8 = 11;
    pub(crate) const DATA_COUNT: u8 = 12;
}

/// Numbers of the sections of a component.
pub(crate) mod component {
    pub(crate) const CUSTOM: u8 = 0;
    pub(crate) const MODULE: u8 = 1;
    pub(crate) const CORE_INSTANCES: u8 = 2;
    pub(crate) const INSTANCES: u8 = 5;
    pub(crate) const ALIASES: u8 = 6;
    pub(crate) const TYPES: u8 = 7;
    pub(crate) const CANONICAL: u8 = 8;
    pub(crate) const IMPORTS: u8 = 10;
    pub(crate) const EXPORTS: u8 = 11;
}

/// The bytes before the first section.
pub(crate) const HEAD: usize = 8;

/// Memory is kept in pieces of this size, without those that are empty: that is how the host maps it.
const PAGE: usize = 4096;

/// The sections of a core module or a component: numbers and contents.
pub(crate) fn sections(wasm: &[u8]) -> Result<Vec<(u8, &[u8])>> {
    let mut reader = BinaryReader::new(wasm, 0);
    reader.read_bytes(HEAD)?;
    let mut found = Vec::new();
    while !reader.eof() {
        let id = reader.read_u8()?;
        let length = reader.read_var_u32()?;
        found.push((id, reader.read_bytes(length as usize)?));
    }
    Ok(found)
}

/// The types of a component's items. The bodies of its functions are not looked at.
pub(crate) fn types(component: &[u8]) -> std::result::Result<Types, BuildError> {
    let mut validator = Validator::new_with_features(WasmFeatures::all());
    let mut last = None;
    for payload in Parser::new(0).parse_all(component) {
        if let ValidPayload::End(types) = payload.and_then(|p| validator.payload(&p)).map_err(internal)? {
            last = Some(types);
        }
    }
    last.ok_or_else(|| internal("a component without an end"))
}

/// A component of one memory, with this in it.
pub(crate) fn component_with_memory(wasm: &[u8], memory: &[u8]) -> Result<Vec<u8>> {
    // Growing a buffer of this size would copy it several times.
    let mut out = Vec::with_capacity(wasm.len() + memory.len());
    out.extend_from_slice(&Component::HEADER);
    for (id, data) in sections(wasm)? {
        out.push(id);
        if id == component::MODULE && sections(data)?.iter().any(|(id, _)| *id == core::MEMORIES) {
            module_with_memory(data, memory)?.encode(&mut out);
        } else {
            data.encode(&mut out);
        }
    }
    Ok(out)
}

/// A core module with this in its memory, and nothing of what it had there.
pub(crate) fn module_with_memory(module: &[u8], memory: &[u8]) -> Result<Vec<u8>> {
    let mut data = DataSection::new();
    let mut full = None;
    for at in (0..=memory.len()).step_by(PAGE) {
        let page = memory.get(at..(at + PAGE).min(memory.len())).unwrap_or_default();
        if ![0; PAGE].starts_with(page) {
            full.get_or_insert(at);
        } else if let Some(start) = full.take() {
            // A 32-bit address as WebAssembly writes it.
            let address = ConstExpr::i32_const(start as u32 as i32);
            data.active(
                0,
                &address,
                memory.get(start..at.min(memory.len())).unwrap_or_default().iter().copied(),
            );
        }
    }
    let mut out = Module::new();
    for (id, body) in sections(module)? {
        match id {
            core::MEMORIES => {
                let mut memories = MemorySection::new();
                for ty in MemorySectionReader::new(BinaryReader::new(body, 0))? {
                    let ty = RoundtripReencoder.memory_type(ty?)?;
                    memories.memory(MemoryType { minimum: memory.len() as u64 >> 16, ..ty });
                }
                out.section(&memories);
            }
            core::DATA_COUNT => {
                out.section(&DataCountSection { count: data.len() });
            }
            core::DATA => {}
            _ => {
                out.section(&RawSection { id, data: body });
            }
        }
    }
    // Behind everything else.
    out.section(&data);
    Ok(out.finish())
}

/// A core module of functions that trap. With a `constant`, those that only return 64 bits return that.
pub(crate) fn traps(functions: &[(&str, FuncType)], constant: Option<i64>) -> Result<Vec<u8>> {
    let mut types = TypeSection::new();
    let mut numbers = FunctionSection::new();
    let mut exports = ExportSection::new();
    let mut code = CodeSection::new();
    for (i, (name, ty)) in (0..).zip(functions) {
        types.ty().func_type(&RoundtripReencoder.func_type(ty.clone())?);
        numbers.function(i);
        exports.export(name, ExportKind::Func, i);
        let mut f = Function::new([]);
        match (ty.params(), ty.results(), constant) {
            ([], [ValType::I64], Some(constant)) => f.instructions().i64_const(constant).end(),
            _ => f.instructions().unreachable().end(),
        };
        code.function(&f);
    }
    let mut out = Module::new();
    out.section(&types).section(&numbers).section(&exports).section(&code);
    Ok(out.finish())
}
