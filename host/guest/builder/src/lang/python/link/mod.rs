//! Links the Python engine statically.
//!
//! componentize-py leaves CPython as a dozen shared libraries. Every instance would resolve their 2,300 imports by name, and fill
//! a table of 5,800 functions. In one module the calls are direct, addresses are constants, and wasmtime fills the table lazily.
//!
//! The component's types, imports and exports keep their indices. Its core items are written anew, each at its first use.

mod graph;
mod leak;
mod library;
mod merge;

use crate::snapshot::{component as part, sections};
use graph::{Graph, Item};
use library::Library;
use merge::{IMPORTS, Merged};
use std::collections::{BTreeMap, HashMap};
use wasm_encoder::reencode::{Error, Reencode, ReencodeComponent};
use wasm_encoder::{
    Alias, CanonicalFunctionSection, Component, ComponentAliasSection, ExportKind, InstanceSection,
    ModuleArg, ModuleSection, RawSection,
};
use wasmparser::{
    BinaryReader, CanonicalFunction, ComponentAlias, ExternalKind, Instance, SectionLimited, TypeRef,
};

type Result<T> = std::result::Result<T, Error<String>>;

/// A node shares the code of a module between components if an export marks its memory as a snapshot, as wizer's do.
const SNAPSHOT_MARK: &str = "wizer.memory";

/// The index of the merged module.
const MERGED: u32 = 0;

fn unknown(what: &str) -> Error<String> {
    Error::UserError(format!("the Python engine has an unknown shape: {what}"))
}

/// A valid component with its libraries merged. The merged module also has their exports that are named in `kept`.
pub(super) fn link<'a>(component: &'a [u8], kept: &[&'a str]) -> Result<Vec<u8>> {
    let sections = sections(component).map_err(|error| unknown(&error.to_string()))?;
    let graph = Graph::read(&sections)?;
    let mut libraries = BTreeMap::new();
    let mut others = BTreeMap::new();
    for (index, instance) in (0..).zip(&graph.instances) {
        if let Instance::Instantiate { module_index, .. } = instance {
            let library = Library::read(graph.modules[*module_index as usize])?;
            let group = if library.uses_memory() { &mut libraries } else { &mut others };
            group.insert(index, library);
        }
    }
    let merged = Merged::plan(&graph, libraries)?;
    let mut exports = vec![(SNAPSHOT_MARK.to_owned(), merged.find("memory")?)];
    for name in kept {
        exports.push(((*name).to_owned(), merged.find(name)?));
    }
    let mut writer = Writer {
        graph: &graph,
        merged: &merged,
        others: &others,
        exports,
        out: Component::new(),
        items: Vec::new(),
        instances: HashMap::new(),
        instance_count: 0,
        module_count: MERGED + 1,
    };
    for (id, data) in sections {
        writer.section(id, data)?;
    }
    // Some instances only fill a table, and nothing refers to them.
    for instance in others.keys() {
        writer.instance(*instance)?;
    }
    let mut first = Component::new();
    first.section(&ModuleSection(&merged.encode(&writer.exports)?));
    Ok([first.as_slice(), &writer.out.as_slice()[Component::HEADER.len()..]].concat())
}

/// The imports of an instance: their names, kinds and indices, by module name.
type Arguments<'a> = BTreeMap<&'a str, BTreeMap<String, (ExportKind, u32)>>;

/// Writes all of the new component except the merged module.
struct Writer<'a, 'plan> {
    graph: &'plan Graph<'a>,
    merged: &'plan Merged<'a>,
    /// The instances that stay separate.
    others: &'plan BTreeMap<u32, Library<'a>>,
    /// What the merged module must export.
    exports: Vec<(String, Item<'a>)>,
    out: Component,
    /// The new core index spaces, interleaved.
    items: Vec<(ExportKind, Item<'a>)>,
    /// The new index of each instance, once its imports are written. The merged one has the key `None`.
    instances: HashMap<Option<u32>, Option<u32>>,
    instance_count: u32,
    module_count: u32,
}

impl<'a> Writer<'a, '_> {
    /// Copies a section without its core items.
    fn section(&mut self, id: u8, data: &'a [u8]) -> Result<()> {
        let reader = BinaryReader::new(data, 0);
        match id {
            part::CUSTOM | part::MODULE | part::CORE_INSTANCES => {}
            part::ALIASES => {
                for alias in SectionLimited::new(reader)? {
                    let alias = alias?;
                    if !matches!(alias, ComponentAlias::CoreInstanceExport { .. }) {
                        let alias = self.component_alias(alias)?;
                        self.out.section(ComponentAliasSection::new().alias(alias));
                    }
                }
            }
            part::CANONICAL => {
                for function in SectionLimited::new(reader)? {
                    if let lift @ CanonicalFunction::Lift { .. } = function? {
                        self.canonical(lift)?;
                    }
                }
            }
            _ => {
                self.out.section(&RawSection { id, data });
            }
        }
        Ok(())
    }

    fn canonical(&mut self, function: CanonicalFunction) -> Result<()> {
        let mut section = CanonicalFunctionSection::new();
        self.parse_component_canonical(&mut section, function)?;
        self.out.section(&section);
        Ok(())
    }

    /// The new index of an item.
    fn item(&mut self, kind: ExportKind, item: Item<'a>) -> Result<u32> {
        if !self.items.contains(&(kind, item)) {
            match item {
                Item::Canonical(index) => self.canonical(self.graph.canonical[index].clone())?,
                Item::Export { instance, name } => {
                    let mut name = name.to_owned();
                    if self.merged.contains(instance) {
                        name = format!("{instance}:{name}");
                        self.exports.push((name.clone(), item));
                    }
                    let alias =
                        Alias::CoreInstanceExport { instance: self.instance(instance)?, kind, name: &name };
                    self.out.section(ComponentAliasSection::new().alias(alias));
                }
            }
            self.items.push((kind, item));
        }
        let space = self.items.iter().filter(|(of, _)| *of == kind);
        Ok(space.take_while(|(_, earlier)| *earlier != item).count() as u32)
    }

    /// The new index of an instance.
    fn instance(&mut self, old: u32) -> Result<u32> {
        let separate = self.others.get(&old);
        let key = separate.map(|_| old);
        if let Some(known) = self.instances.get(&key) {
            return known.ok_or_else(|| unknown("a cycle of instances"));
        }
        self.instances.insert(key, None);
        let (module, arguments) = match separate {
            Some(library) => self.separate_module(old, library)?,
            None => (MERGED, self.merged_arguments()?),
        };
        let mut section = InstanceSection::new();
        for items in arguments.values() {
            section.export_items(items.iter().map(|(name, (kind, index))| (name, *kind, *index)));
        }
        let indices = (self.instance_count..).map(ModuleArg::Instance);
        section.instantiate(module, Vec::from_iter(arguments.into_keys().zip(indices)));
        self.out.section(&section);
        self.instance_count += section.len();
        self.instances.insert(key, Some(self.instance_count - 1));
        Ok(self.instance_count - 1)
    }

    fn merged_arguments(&mut self) -> Result<Arguments<'a>> {
        let mut functions = BTreeMap::new();
        for (index, (item, _)) in self.merged.imports.iter().enumerate() {
            functions.insert(index.to_string(), (ExportKind::Func, self.item(ExportKind::Func, *item)?));
        }
        Ok(Arguments::from([(IMPORTS, functions)]))
    }

    /// Writes a module that is not merged, and returns its index and arguments.
    fn separate_module(&mut self, instance: u32, library: &Library<'a>) -> Result<(u32, Arguments<'a>)> {
        let mut arguments = Arguments::new();
        for import in &library.imports {
            let kind = match import.ty {
                TypeRef::Func(_) => ExportKind::Func,
                TypeRef::Table(_) => ExportKind::Table,
                _ => return Err(unknown(import.name)),
            };
            let index = self.item(kind, self.graph.import(instance, import.module, import.name)?)?;
            arguments.entry(import.module).or_default().insert(import.name.to_owned(), (kind, index));
        }
        self.out.section(&RawSection { id: part::MODULE, data: library.bytes });
        self.module_count += 1;
        Ok((self.module_count - 1, arguments))
    }
}

impl Reencode for Writer<'_, '_> {
    type Error = String;

    fn function_index(&mut self, old: u32) -> Result<u32> {
        self.item(ExportKind::Func, self.graph.item(ExternalKind::Func, old)?)
    }

    fn memory_index(&mut self, old: u32) -> Result<u32> {
        self.item(ExportKind::Memory, self.graph.item(ExternalKind::Memory, old)?)
    }
}

impl ReencodeComponent for Writer<'_, '_> {}
