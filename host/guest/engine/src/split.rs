//! Takes the engines of languages out of a component, so that each is compiled once and not once for every module.
//!
//! A component in JavaScript or Python is its language's engine, megabytes of code that all of them have alike, and a memory
//! in which that engine has read the module: a few kilobytes of it are the module's own. Here the code becomes a core module
//! that the component imports, and is kept by the hash of its own bytes. What is left compiles in a tenth of a second.
//!
//! Two shapes occur. componentize-py links Python of libraries, which are taken out as they are, around one module with the
//! memory. ComponentizeJS makes one module of code, memory and data. In both, memory and data move into the module that is
//! instantiated first, which has none, and the code imports them from there. So no number of anything changes.
//!
//! A module that asks for a [start-up snapshot](crate::startup) is divided in the same way. Its code is then compiled once, for
//! the snapshot and for its instances.
//!
//! Components come from strangers. One is looked at only when it is valid, and what comes of it goes through wasmtime's own
//! validation like any other. Whatever is unusual is left whole.

use crate::startup::{self, Image};
use std::collections::HashMap;
use wasm_encoder::reencode::{Reencode, ReencodeComponent, RoundtripReencoder as Same};
use wasm_encoder::{
    Component, ComponentImportSection, ComponentTypeRef, CoreTypeSection, EntityType, ExportKind,
    ExportSection, ImportSection, InstanceSection, MemoryType, Module, ModuleArg, ModuleType, RawSection,
};
use wasmparser::component_types::ComponentCoreModuleTypeId;
use wasmparser::types::{EntityType as Kind, Types};
use wasmparser::{
    BinaryReader, DataKind, ExportSectionReader, ImportSectionReader, Instance, InstanceSectionReader,
    Parser, Payload, ValidPayload, Validator, WasmFeatures,
};

/// Bytes of code from which on a module is an engine: Python's has 6 MB, JavaScript's 9 MB.
const ENGINE: usize = 1 << 20;

/// Libraries of an engine with less code than this are compiled with the component: a file for each costs more.
const SMALL: usize = 16 << 10;

/// Unless they have this many functions: each takes its time to compile, however short it is.
const MANY: u32 = 100;

/// Engines and libraries that are taken out at most. Each keeps a file open.
const MAX_ENGINES: usize = 32;

/// What wizer exports from a program that it stopped after its start. Such code is the same whatever its memory has
/// become, while that of a compiled guest is new after each edit.
const SNAPSHOT: &str = "wizer";

/// The name by which code imports the memory that was taken out of its module.
const MEMORY: &str = "numax-memory";

/// Numbers of the sections of a component.
mod part {
    pub(crate) const MODULE: u8 = 1;
    pub(crate) const CORE_INSTANCES: u8 = 2;
    pub(crate) const CORE_TYPES: u8 = 3;
}

/// Numbers of the sections of a core module.
mod core {
    pub(crate) const CUSTOM: u8 = 0;
    pub(crate) const IMPORTS: u8 = 2;
    pub(crate) const MEMORIES: u8 = 5;
    pub(crate) const EXPORTS: u8 = 7;
    pub(crate) const DATA: u8 = 11;
    pub(crate) const DATA_COUNT: u8 = 12;
}

/// A component in parts.
pub(crate) struct Parts {
    /// The component, which imports the engines by their names.
    pub(crate) component: Vec<u8>,
    /// Core modules and their names.
    pub(crate) engines: Vec<(String, Vec<u8>)>,
}

/// The hash of the engine that is imported by this name. A module that comes with such an import is refused before it is
/// compiled, as for any unknown one.
pub(crate) fn engine_hash(import: &str) -> Option<blake3::Hash> {
    import.strip_prefix("engine")?.split_once("-h")?.1.parse().ok()
}

/// Divides a component. None if it has no engine, or a shape that is not known here.
/// `snapshot` gets the code and the memory of a module that asks for one.
pub(crate) fn split(wasm: &[u8], snapshot: impl Fn(&[u8], &Image) -> Option<Image>) -> Option<Parts> {
    let whole = Whole::read(wasm)?;
    let engine = |m: &&Defined| {
        m.code >= ENGINE && (m.memory.is_none() || (m.snapshot || m.wants_snapshot) && !m.passive)
    };
    whole.modules.iter().find(engine)?;
    // The type of an engine is a core type, whose numbers would change.
    if whole.sections.iter().any(|(id, _)| *id == part::CORE_TYPES) {
        return None;
    }
    let program = match whole.modules.iter().filter(engine).find(|m| m.memory.is_some()) {
        Some(program) => Some((program, whole.holder(program)?)),
        None => {
            let linked =
                whole.modules.iter().find(|m| m.memory.is_some() && m.functions >= MANY && !m.passive);
            linked.and_then(|program| Some((program, whole.holder(program)?)))
        }
    };
    let memory = MemoryType { minimum: whole.least_pages(), ..ANY_MEMORY };
    let mut parts = Parts { component: Vec::new(), engines: Vec::new() };
    let mut out = Component::new();
    let mut modules = whole.modules.iter();
    for (id, body) in &whole.sections {
        match *id {
            part::MODULE => {
                let module = modules.next()?;
                let code = match program {
                    Some((program, _)) if program.number == module.number => {
                        Some(without_memory(program, memory)?)
                    }
                    Some((_, holder)) if holder == module.number => None,
                    _ if parts.engines.len() >= MAX_ENGINES => None,
                    _ if module.memory.is_none() && (module.code >= SMALL || module.functions >= MANY) => {
                        Some(body.to_vec())
                    }
                    // Data without a memory, such as Python's standard library, rarely changes with an edit either.
                    _ if module.memory.is_none() && body.len() >= ENGINE => Some(body.to_vec()),
                    _ => None,
                };
                if let Some(code) = code {
                    let name = format!("engine{}-h{}", module.number, blake3::hash(&code));
                    let own = program.is_some_and(|(program, _)| program.number == module.number);
                    let ty = module_type(
                        &whole.types,
                        whole.types.module_at(module.number),
                        own.then_some(memory),
                    )?;
                    let number = u32::try_from(parts.engines.len()).ok()?;
                    let mut types = CoreTypeSection::new();
                    let mut imports = ComponentImportSection::new();
                    types.ty().module(&ty);
                    imports.import(name.as_str(), ComponentTypeRef::Module(number));
                    out.section(&types).section(&imports);
                    parts.engines.push((name, code));
                    continue;
                }
                if let Some((program, holder)) = program
                    && holder == module.number
                {
                    let mut image =
                        Image { memories: program.memory?.to_vec(), data: program.data.map(<[u8]>::to_vec) };
                    if program.wants_snapshot {
                        image = snapshot(&without_memory(program, memory)?, &image).unwrap_or(image);
                    }
                    out.section(&RawSection { id: *id, data: &with_memory(body, &image)? });
                    continue;
                }
            }
            part::CORE_INSTANCES if program.is_some() => {
                out.section(&instances(body, program?.0.number)?);
                continue;
            }
            _ => {}
        }
        out.section(&RawSection { id: *id, data: body });
    }
    parts.component = out.finish();
    Some(parts)
}

/// A valid component.
struct Whole<'a> {
    /// Its outermost sections: numbers and contents.
    sections: Vec<(u8, &'a [u8])>,
    /// The core modules among them.
    modules: Vec<Defined<'a>>,
    types: Types,
}

/// What matters of a core module.
#[derive(Default)]
struct Defined<'a> {
    /// Among all core modules of the component.
    number: u32,
    /// The whole module.
    bytes: &'a [u8],
    /// Bytes of its code.
    code: usize,
    functions: u32,
    /// Its memories and data, as sections.
    memory: Option<&'a [u8]>,
    data: Option<&'a [u8]>,
    /// Whether wizer stopped it.
    snapshot: bool,
    /// Whether it exports [`startup::EXPORT`].
    wants_snapshot: bool,
    /// Whether some of its data is not placed at the start. Its code may ask for that, so the two stay together.
    passive: bool,
}

impl<'a> Whole<'a> {
    fn read(wasm: &'a [u8]) -> Option<Self> {
        let mut validator = Validator::new_with_features(WasmFeatures::all() - WasmFeatures::MULTI_MEMORY);
        let mut sections = Vec::new();
        let mut modules = Vec::<Defined>::new();
        let mut types = None;
        let mut depth = 0u32;
        for payload in Parser::new(0).parse_all(wasm) {
            let payload = payload.ok()?;
            let section = match payload.as_section() {
                Some((id, range)) if depth < 2 => Some((id, wasm.get(range)?)),
                _ => None,
            };
            match &payload {
                Payload::ModuleSection { .. } if depth == 0 => {
                    modules.push(Defined {
                        number: validator.types(0)?.module_count(),
                        bytes: section?.1,
                        ..Defined::default()
                    });
                }
                // Only modules have such sections, and at this depth it is the last that was found.
                Payload::MemorySection(_) if depth == 1 => modules.last_mut()?.memory = Some(section?.1),
                Payload::CodeSectionStart { size, count, .. } if depth == 1 => {
                    modules.last_mut()?.functions = *count;
                    modules.last_mut()?.code = usize::try_from(*size).ok()?;
                }
                Payload::DataSection(data) if depth == 1 => {
                    let module = modules.last_mut()?;
                    module.data = Some(section?.1);
                    let placed = |d: wasmparser::Data| matches!(d.kind, DataKind::Active { .. });
                    module.passive = !data.clone().into_iter().all(|d| d.is_ok_and(placed));
                }
                Payload::ExportSection(exports) if depth == 1 => {
                    let mut names = exports.clone().into_iter().flatten().map(|export| export.name);
                    modules.last_mut()?.snapshot = names.any(|name| name.starts_with(SNAPSHOT));
                    modules.last_mut()?.wants_snapshot =
                        exports.clone().into_iter().flatten().any(|export| export.name == startup::EXPORT);
                }
                _ => {}
            }
            if let (0, Some(section)) = (depth, section) {
                sections.push(section);
            }
            // Functions are looked at when they are compiled.
            if let ValidPayload::End(found) = validator.payload(&payload).ok()? {
                types = Some(found);
            }
            match payload {
                Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
                Payload::End(_) => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        Some(Self { sections, modules, types: types? })
    }

    /// The most pages that any module demands of a memory that it imports.
    fn least_pages(&self) -> u64 {
        let imports =
            self.modules.iter().flat_map(|m| self.types[self.types.module_at(m.number)].imports.values());
        imports
            .map(|kind| if let Kind::Memory(memory) = kind { memory.initial } else { 0 })
            .max()
            .unwrap_or(0)
    }

    /// The module that can hold the memory of `program`: it is instantiated before all others and has none. None if
    /// there is no such module, or the program runs more than once.
    fn holder(&self, program: &Defined<'_>) -> Option<u32> {
        let mut made = Vec::new();
        for (_, body) in self.sections.iter().filter(|(id, _)| *id == part::CORE_INSTANCES) {
            for instance in InstanceSectionReader::new(BinaryReader::new(body, 0)).ok()? {
                made.push(match instance.ok()? {
                    Instance::Instantiate { module_index, .. } => Some(module_index),
                    Instance::FromExports(_) => None,
                });
            }
        }
        let first = (*made.first()?)?;
        let holder = self.modules.iter().find(|m| m.number == first)?;
        let once = made.iter().filter(|m| **m == Some(program.number)).count() == 1;
        (once && holder.memory.is_none() && holder.code < SMALL).then_some(first)
    }
}

/// The sections of a core module: numbers and contents.
fn sections(module: &[u8]) -> Option<Vec<(u8, &[u8])>> {
    let mut reader = BinaryReader::new(module, 0);
    reader.read_bytes(8).ok()?;
    let mut found = Vec::new();
    while !reader.eof() {
        let id = reader.read_u8().ok()?;
        let length = usize::try_from(reader.read_var_u32().ok()?).ok()?;
        found.push((id, reader.read_bytes(length).ok()?));
    }
    Some(found)
}

/// Any memory: what stands here is part of the code, and the same whatever the memory holds.
const ANY_MEMORY: MemoryType =
    MemoryType { minimum: 0, maximum: None, memory64: false, shared: false, page_size_log2: None };

/// The code of a program: it imports the memory that it defined, and has no data. Only a guest's own code keeps its names.
fn without_memory(program: &Defined<'_>, memory: MemoryType) -> Option<Vec<u8>> {
    let mut out = Module::new();
    let mut imports = Some(ImportSection::new());
    for (id, data) in sections(program.bytes)? {
        if [core::MEMORIES, core::DATA, core::DATA_COUNT].contains(&id)
            || id == core::CUSTOM && !program.wants_snapshot
        {
            continue;
        }
        if id >= core::IMPORTS
            && let Some(mut imports) = imports.take()
        {
            if id == core::IMPORTS {
                let reader = ImportSectionReader::new(BinaryReader::new(data, 0)).ok()?;
                Same.parse_import_section(&mut imports, reader).ok()?;
            }
            imports.import(MEMORY, MEMORY, memory);
            out.section(&imports);
            if id == core::IMPORTS {
                continue;
            }
        }
        out.section(&RawSection { id, data });
    }
    Some(out.finish())
}

/// `module`, which has no memory, with this one.
fn with_memory(module: &[u8], image: &Image) -> Option<Vec<u8>> {
    let mut out = Module::new();
    let mut memory = Some(RawSection { id: core::MEMORIES, data: &image.memories });
    for (id, data) in sections(module)? {
        if id > core::MEMORIES
            && let Some(memory) = memory.take()
        {
            out.section(&memory);
        }
        if id == core::EXPORTS {
            let mut exports = ExportSection::new();
            let reader = ExportSectionReader::new(BinaryReader::new(data, 0)).ok()?;
            Same.parse_export_section(&mut exports, reader).ok()?;
            exports.export(MEMORY, ExportKind::Memory, 0);
            out.section(&exports);
        } else {
            out.section(&RawSection { id, data });
        }
    }
    if let Some(data) = &image.data {
        out.section(&RawSection { id: core::DATA, data });
    }
    Some(out.finish())
}

/// The instances of a section, where `program` imports its memory from the first instance of all.
fn instances(body: &[u8], program: u32) -> Option<InstanceSection> {
    let mut out = InstanceSection::new();
    for instance in InstanceSectionReader::new(BinaryReader::new(body, 0)).ok()? {
        match instance.ok()? {
            Instance::Instantiate { module_index, args } if module_index == program => {
                let mut with: Vec<_> = args.iter().map(|a| (a.name, ModuleArg::Instance(a.index))).collect();
                with.push((MEMORY, ModuleArg::Instance(0)));
                out.instantiate(module_index, with);
            }
            other => Same.parse_instance(&mut out, other).ok()?,
        }
    }
    Some(out)
}

/// The type of a core module, which imports `memory` in the place of its own.
fn module_type(
    types: &Types,
    module: ComponentCoreModuleTypeId,
    memory: Option<MemoryType>,
) -> Option<ModuleType> {
    let mut out = ModuleType::new();
    let mut functions = HashMap::new();
    let mut item = |out: &mut ModuleType, kind: &Kind| {
        Some(match kind {
            Kind::Func(id) => EntityType::Function(match functions.get(id) {
                Some(number) => *number,
                None => {
                    let function = Same.func_type(types[*id].unwrap_func().clone()).ok()?;
                    out.ty().func_type(&function);
                    functions.insert(*id, out.type_count() - 1);
                    out.type_count() - 1
                }
            }),
            Kind::Table(table) => EntityType::Table(Same.table_type(*table).ok()?),
            Kind::Memory(memory) => EntityType::Memory(Same.memory_type(*memory).ok()?),
            Kind::Global(global) => EntityType::Global(Same.global_type(*global).ok()?),
            Kind::Tag(_) | Kind::FuncExact(_) => return None,
        })
    };
    let module = &types[module];
    for ((from, name), kind) in &module.imports {
        let ty = item(&mut out, kind)?;
        out.import(from, name, ty);
    }
    if let Some(memory) = memory {
        out.import(MEMORY, MEMORY, EntityType::Memory(memory));
    }
    for (name, kind) in &module.exports {
        // Its size is another in each component.
        let ty = match (kind, memory) {
            (Kind::Memory(_), Some(memory)) => EntityType::Memory(memory),
            _ => item(&mut out, kind)?,
        };
        out.export(name, ty);
    }
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Allocation, WasmConfig};
    use crate::engine::WasmEngine;
    use wasm_encoder::{
        Alias, CanonicalFunctionSection, CanonicalOption, CodeSection, ComponentAliasSection,
        ComponentExportKind, ComponentExportSection, ComponentTypeSection, ConstExpr, DataSection, Function,
        FunctionSection, MemArg, MemorySection, ModuleSection, PrimitiveValType, TypeSection, ValType,
    };

    fn split(wasm: &[u8]) -> Option<Parts> {
        super::split(wasm, |_, _| None)
    }

    /// A core module with as much code as an engine, whose function `get` gives the word at 64. With `data` it defines its
    /// memory, else it imports that.
    fn engine(data: Option<u8>) -> Module {
        let mut out = Module::new();
        let mut types = TypeSection::new();
        types.ty().function([], [ValType::I32]);
        out.section(&types);
        if data.is_none() {
            let mut imports = ImportSection::new();
            imports.import("env", "memory", ANY_MEMORY);
            out.section(&imports);
        }
        let mut functions = FunctionSection::new();
        functions.function(0);
        out.section(&functions);
        if data.is_some() {
            out.section(&memory());
        }
        let mut exports = ExportSection::new();
        exports.export("memory", ExportKind::Memory, 0).export("get", ExportKind::Func, 0);
        exports.export("wizer.resume", ExportKind::Func, 0);
        out.section(&exports);
        let mut get = Function::new([]);
        for _ in 0..ENGINE {
            get.instructions().nop();
        }
        get.instructions().i32_const(64).i32_load8_u(MemArg { offset: 0, align: 0, memory_index: 0 }).end();
        let mut code = CodeSection::new();
        code.function(&get);
        out.section(&code);
        if let Some(byte) = data {
            out.section(&holding(byte));
        }
        out
    }

    fn memory() -> MemorySection {
        let mut memories = MemorySection::new();
        memories.memory(MemoryType { minimum: 1, ..ANY_MEMORY });
        memories
    }

    fn holding(byte: u8) -> DataSection {
        let mut data = DataSection::new();
        data.active(0, &ConstExpr::i32_const(64), [byte]);
        data
    }

    /// A core module that exports nothing of interest, or a memory.
    fn small(data: Option<u8>) -> Module {
        let mut out = Module::new();
        let mut exports = ExportSection::new();
        if data.is_some() {
            out.section(&memory());
            exports.export("memory", ExportKind::Memory, 0);
        }
        out.section(&exports);
        if let Some(byte) = data {
            out.section(&holding(byte));
        }
        out
    }

    /// A component that exports `get`. As ComponentizeJS makes it, or in the shape of componentize-py.
    fn component(byte: u8, linked: bool) -> Vec<u8> {
        let mut out = Component::new();
        out.section(&ModuleSection(&engine((!linked).then_some(byte))));
        out.section(&ModuleSection(&small(linked.then_some(byte))));
        let mut made = InstanceSection::new();
        made.instantiate::<[(&str, ModuleArg); 0], &str>(1, []);
        made.instantiate(0, [("env", ModuleArg::Instance(0))]);
        out.section(&made);
        let mut aliases = ComponentAliasSection::new();
        aliases.alias(Alias::CoreInstanceExport { instance: 1, kind: ExportKind::Func, name: "get" });
        aliases.alias(Alias::CoreInstanceExport { instance: 1, kind: ExportKind::Memory, name: "memory" });
        out.section(&aliases);
        let mut types = ComponentTypeSection::new();
        types
            .function()
            .params::<[(&str, PrimitiveValType); 0], _>([])
            .result(Some(PrimitiveValType::U32.into()));
        out.section(&types);
        let mut lifts = CanonicalFunctionSection::new();
        lifts.lift(0, 0, [CanonicalOption::Memory(0)]);
        out.section(&lifts);
        let mut exports = ComponentExportSection::new();
        exports.export("get", ComponentExportKind::Func, 0, None);
        out.section(&exports);
        out.finish()
    }

    fn caching() -> (tempfile::TempDir, WasmEngine) {
        let dir = tempfile::tempdir().unwrap();
        let config = WasmConfig {
            cache_dir: Some(dir.path().join("code")),
            allocation: Allocation::OnDemand,
            ..WasmConfig::default()
        };
        (dir, WasmEngine::new(config).unwrap())
    }

    #[test]
    fn components_of_one_engine_share_its_code_and_no_memory() {
        let (dir, engine) = caching();
        for linked in [false, true] {
            let code = |byte| split(&component(byte, linked)).unwrap().engines.remove(0).1;
            assert!(code(1) == code(2) && code(1).len() > ENGINE);
            for (byte, cached) in [(1, false), (2, false), (1, true)] {
                let compiled = engine.compile(&mut component(byte, linked).into()).unwrap();
                assert_eq!((compiled.engines.len(), compiled.cached), (1, cached));
                let mut linker = wasmtime::component::Linker::new(engine.wasmtime());
                compiled.offer(&mut linker).unwrap();
                let mut store = wasmtime::Store::new(engine.wasmtime(), ());
                store.set_epoch_deadline(1 << 20);
                let instance = linker.instantiate(&mut store, &compiled.component).unwrap();
                let get = instance.get_typed_func::<(), (u32,)>(&mut store, "get").unwrap();
                assert_eq!(get.call(&mut store, ()).unwrap(), (u32::from(byte),));
            }
        }
        // One engine in each shape, and what is left of two components.
        let entries = std::fs::read_dir(dir.path().join("code")).unwrap();
        let code = entries.filter(|e| e.as_ref().unwrap().path().extension().is_some_and(|e| e == "cwasm"));
        let code: Vec<_> = code.map(|entry| entry.unwrap().path()).collect();
        assert_eq!(code.len(), 6);

        // Whichever part the cache has dropped is compiled again.
        for entry in code {
            std::fs::remove_file(&entry).unwrap();
            for (byte, linked) in [(1, false), (2, false), (1, true), (2, true)] {
                assert_eq!(engine.compile(&mut component(byte, linked).into()).unwrap().engines.len(), 1);
            }
            assert!(entry.exists());
        }
    }

    #[test]
    fn what_describes_its_engines_counts_together_also_when_they_are_cached() {
        let (_dir, host) = caching();
        let loads = |letters: &[char]| {
            let mut out = Component::new();
            for letter in letters {
                let mut names = wasm_encoder::NameSection::new();
                (0..25_000).for_each(|number| names.module(&format!("{letter}{number:050}")));
                out.section(&ModuleSection(engine(None).section(&names)));
            }
            host.compile(&mut out.finish().into()).is_ok_and(|it| !it.engines.is_empty())
        };
        assert!(loads(&['a']) && loads(&['b']));
        assert!((0..2).all(|_| !loads(&['a', 'b'])));
    }

    #[test]
    fn what_is_damaged_ends_nobody_and_what_is_small_stays_whole() {
        let whole = component(1, false);
        for at in (0..whole.len()).filter(|at| *at < 100 || *at > ENGINE) {
            for flip in [1, 0x80] {
                let mut damaged = whole.clone();
                damaged[at] ^= flip;
                // Nothing here panics, whatever comes of it.
                let _ = split(&damaged);
            }
            // Between two sections it is whole, and has less in it.
            let _ = split(&whole[..at]);
        }
        for small in [&whole[..ENGINE], b"\0asm\x0d\0\x01\0", b""] {
            assert!(split(small).is_none());
        }
    }
}
