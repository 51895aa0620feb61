//! Carries an archive of files inside a component, as a passive data segment.
//!
//! The segment is mapped with the compiled code, and is no part of an instance's memory. The guest copies out the ranges that
//! it needs. The host takes no part, so reading a file needs no grant and is no commit point.

use wasm_encoder::{
    CodeSection, DataCountSection, DataSection, EntityType, ExportKind, ExportSection, Function,
    FunctionSection, ImportSection, MemArg, MemoryType, Module, TypeSection, ValType,
};

/// The names of the module's imports and of its export.
pub(super) const ENV: &str = "env";
pub(super) const MEMORY: &str = "memory";
pub(super) const REALLOC: &str = "realloc";
pub(super) const READ: &str = "read";

/// An archive, as `numax/_guest/archive.py` writes it.
pub(super) struct Archive {
    /// The engine's import that reads it, a `func(offset: u32, length: u32) -> list<u8>`.
    pub(super) import: &'static str,
    pub(super) bytes: Vec<u8>,
}

impl Archive {
    /// A core module that implements the import in the canonical ABI.
    pub(super) fn module(&self) -> Module {
        let mut types = TypeSection::new();
        types.ty().function([ValType::I32; 4], [ValType::I32]);
        types.ty().function([ValType::I32; 3], []);
        let memory =
            MemoryType { minimum: 0, maximum: None, memory64: false, shared: false, page_size_log2: None };
        let mut imports = ImportSection::new();
        imports.import(ENV, MEMORY, memory).import(ENV, REALLOC, EntityType::Function(0));

        let offset = 0;
        let length = 1;
        let result = 2;
        let list = 3;
        let field = |offset| MemArg { offset, align: 2, memory_index: 0 };
        let mut read = Function::new([(1, ValType::I32)]);
        let mut code = read.instructions();
        code.i32_const(0).i32_const(0).i32_const(1).local_get(length).call(0).local_tee(list);
        code.local_get(offset).local_get(length).memory_init(0, 0);
        code.local_get(result).local_get(list).i32_store(field(0));
        code.local_get(result).local_get(length).i32_store(field(4)).end();

        let mut module = Module::new();
        module.section(&types).section(&imports).section(FunctionSection::new().function(1));
        module.section(ExportSection::new().export(READ, ExportKind::Func, 1));
        module.section(&DataCountSection { count: 1 }).section(CodeSection::new().function(&read));
        module.section(DataSection::new().passive(self.bytes.iter().copied()));
        module
    }
}
