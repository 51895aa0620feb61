//! The export by which an instance of the engine hands over its memory. A component cannot export a memory itself.

use crate::snapshot::HEAD;
use wasm_encoder::{
    Alias, CanonicalFunctionSection, CanonicalOption, CodeSection, Component, ComponentAliasSection,
    ComponentExportKind, ComponentExportSection, ComponentTypeSection, ComponentValType, EntityType,
    ExportKind, ExportSection, Function, FunctionSection, GlobalType, ImportSection, InstanceSection, MemArg,
    MemoryType, Module, ModuleArg, ModuleSection, PrimitiveValType, TypeSection, ValType,
};
use wasmparser::types::Types;

/// What makes the adapter and the C library forget the handles of the build's host, as componentize-py does before its own
/// snapshot. The first stands beside the memory.
const RESET_ADAPTER: &str = "wasi_snapshot_preview1:reset_adapter_state";
const RESET_LIBC: &str = "__wasilibc_reset_preopens";

/// The core exports that sealing needs.
pub(super) const EXPORTS: [&str; 4] = ["memory", "__stack_pointer", RESET_ADAPTER, RESET_LIBC];

/// The component, whose types these are, with the export `seal: func() -> list<u8>`. None if componentize-py did not make it.
pub(super) fn with_seal(component: &[u8], types: &Types) -> Option<Vec<u8>> {
    let types = types.as_ref();
    let exporter = |name: &str| {
        (0..types.core_instance_count())
            .find(|i| types[types.core_instance_at(*i)].exports(types).contains_key(name))
    };
    let env = exporter(RESET_ADAPTER)?;
    let libc = exporter(RESET_LIBC)?;

    // Each new item has the next index of its kind.
    let mut instances = InstanceSection::new();
    instances.instantiate(
        types.module_count(),
        [("env", ModuleArg::Instance(env)), ("libc", ModuleArg::Instance(libc))],
    );
    let mut aliases = ComponentAliasSection::new();
    let instance = types.core_instance_count();
    aliases.alias(Alias::CoreInstanceExport { instance, kind: ExportKind::Func, name: "seal" });
    aliases.alias(Alias::CoreInstanceExport { instance: env, kind: ExportKind::Memory, name: "memory" });
    let mut signature = ComponentTypeSection::new();
    let list = types.component_type_count();
    signature.defined_type().list(PrimitiveValType::U8);
    signature.function().params::<_, ComponentValType>([]).result(Some(ComponentValType::Type(list)));
    let mut lifts = CanonicalFunctionSection::new();
    lifts.lift(types.function_count(), list + 1, [CanonicalOption::Memory(types.memory_count())]);
    let mut exports = ComponentExportSection::new();
    exports.export("seal", ComponentExportKind::Func, types.component_function_count(), None);

    let mut more = Component::new();
    more.section(&ModuleSection(&module())).section(&instances).section(&aliases);
    more.section(&signature).section(&lifts).section(&exports);
    Some([component, &more.as_slice()[HEAD..]].concat())
}

/// Resets, and returns a list that is all of the memory. Its address and length are put below the stack pointer, where
/// nothing lives while nothing runs.
fn module() -> Module {
    let mut types = TypeSection::new();
    types.ty().function([], []);
    types.ty().function([], [ValType::I32]);
    let mut imports = ImportSection::new();
    let memory =
        MemoryType { minimum: 0, maximum: None, memory64: false, shared: false, page_size_log2: None };
    imports.import("env", "memory", memory);
    imports.import(
        "env",
        "__stack_pointer",
        GlobalType { val_type: ValType::I32, mutable: true, shared: false },
    );
    imports.import("env", RESET_ADAPTER, EntityType::Function(0));
    imports.import("libc", RESET_LIBC, EntityType::Function(0));

    let mut seal = Function::new([(1, ValType::I32)]);
    let at = |offset| MemArg { offset, align: 2, memory_index: 0 };
    let mut code = seal.instructions();
    code.call(0).call(1);
    code.global_get(0).i32_const(16).i32_sub().local_set(0);
    code.local_get(0).i32_const(0).i32_store(at(0));
    code.local_get(0).memory_size(0).i32_const(16).i32_shl().i32_store(at(4));
    code.local_get(0).end();

    let mut module = Module::new();
    module.section(&types).section(&imports).section(FunctionSection::new().function(1));
    module.section(ExportSection::new().export("seal", ExportKind::Func, 2));
    module.section(CodeSection::new().function(&seal));
    module
}
