//! A parsed core module.

use super::{Result, unknown};
use std::collections::HashMap;
use wasmparser::{
    Data, Element, Export, FuncType, FunctionBody, Global, Import, MemoryType, Parser, Payload, Table,
    TypeRef,
};

#[derive(Default)]
pub(super) struct Library<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) types: Vec<FuncType>,
    pub(super) imports: Vec<Import<'a>>,
    /// The type of each body.
    pub(super) functions: Vec<u32>,
    pub(super) bodies: Vec<FunctionBody<'a>>,
    pub(super) tables: Vec<Table<'a>>,
    pub(super) memories: Vec<MemoryType>,
    pub(super) globals: Vec<Global<'a>>,
    pub(super) exports: HashMap<&'a str, Export<'a>>,
    pub(super) elements: Vec<Element<'a>>,
    pub(super) data: Vec<Data<'a>>,
}

impl<'a> Library<'a> {
    pub(super) fn read(bytes: &'a [u8]) -> Result<Self> {
        let mut library = Library { bytes, ..Library::default() };
        for payload in Parser::new(0).parse_all(bytes) {
            match payload? {
                Payload::TypeSection(section) => library.types = all(section.into_iter_err_on_gc_types())?,
                Payload::ImportSection(section) => library.imports = all(section.into_imports())?,
                Payload::FunctionSection(section) => library.functions = all(section)?,
                Payload::CodeSectionEntry(body) => library.bodies.push(body),
                Payload::TableSection(section) => library.tables = all(section)?,
                Payload::MemorySection(section) => library.memories = all(section)?,
                Payload::GlobalSection(section) => library.globals = all(section)?,
                Payload::ExportSection(section) => {
                    library.exports = all(section)?.into_iter().map(|export| (export.name, export)).collect();
                }
                Payload::ElementSection(section) => library.elements = all(section)?,
                Payload::DataSection(section) => library.data = all(section)?,
                Payload::StartSection { .. } => return Err(unknown("a start function")),
                Payload::TagSection(_) => return Err(unknown("exception tags")),
                _ => {}
            }
        }
        if library.exports.is_empty() {
            // This code applied the relocations before componentize-py's snapshot. Without it, their globals are constants.
            library.functions.clear();
            library.bodies.clear();
        }
        Ok(library)
    }

    pub(super) fn uses_memory(&self) -> bool {
        !self.memories.is_empty() || self.imports.iter().any(|import| matches!(import.ty, TypeRef::Memory(_)))
    }
}

fn all<T>(items: impl IntoIterator<Item = wasmparser::Result<T>>) -> wasmparser::Result<Vec<T>> {
    items.into_iter().collect()
}
