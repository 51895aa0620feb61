//! Merges the core instances that share one memory and one table into one module.

use super::graph::{Graph, Item};
use super::library::Library;
use super::{Result, leak, unknown};
use std::collections::{BTreeMap, HashSet};
use wasm_encoder::reencode::{Reencode, utils};
use wasm_encoder::{
    CodeSection, DataSection, ElementSection, EntityType, ExportSection, Function, FunctionSection,
    GlobalSection, ImportSection, Instruction, MemorySection, Module, TableSection, TypeSection,
};
use wasmparser::{Export, Operator, TypeRef};

/// The module name of all imports of the merged module. Their own names are their indices.
pub(super) const IMPORTS: &str = "outside";

/// The plan of the merged module.
pub(super) struct Merged<'a> {
    /// By the index of their instances. A library imports only from earlier ones.
    libraries: BTreeMap<u32, Library<'a>>,
    indices: BTreeMap<u32, Indices>,
    /// The functions that it still imports, with their types.
    pub(super) imports: Vec<(Item<'a>, u32)>,
    /// What becomes of each global that a library defines.
    globals: Vec<Global>,
    /// The linker's own functions, with their types. They follow all others.
    added: Vec<(u32, Function)>,
}

/// The index spaces of a library in terms of the merged module.
#[derive(Default)]
struct Indices {
    first_type: u32,
    functions: Vec<u32>,
    /// Indices into [`Merged::globals`].
    globals: Vec<usize>,
}

#[derive(Clone, Copy)]
enum Global {
    Constant(i32),
    Variable(u32),
}

impl<'a> Merged<'a> {
    pub(super) fn plan(graph: &Graph<'a>, libraries: BTreeMap<u32, Library<'a>>) -> Result<Self> {
        let count = |of: fn(&Library<'a>) -> usize| libraries.values().map(of).sum::<usize>();
        if count(|it| it.memories.len()) != 1 || count(|it| it.tables.len()) != 1 {
            return Err(unknown("not exactly one memory and one table"));
        }
        let mut merged = Merged {
            libraries,
            indices: BTreeMap::new(),
            imports: Vec::new(),
            globals: Vec::new(),
            added: Vec::new(),
        };
        merged.find_imports(graph)?;
        merged.assign_indices(graph)?;
        merged.free_passed_bytes()?;
        merged.find_constants()?;
        Ok(merged)
    }

    pub(super) fn contains(&self, instance: u32) -> bool {
        self.libraries.contains_key(&instance)
    }

    /// The first export with this name.
    pub(super) fn find(&self, name: &'a str) -> Result<Item<'a>> {
        let found = self.libraries.iter().find(|(_, library)| library.exports.contains_key(name));
        found.map(|(&instance, _)| Item::Export { instance, name }).ok_or_else(|| unknown(name))
    }

    /// The instance and the export that define an item, if a library does.
    fn definition(&self, item: Item<'a>) -> Option<(u32, Export<'a>)> {
        let Item::Export { instance, name } = item else { return None };
        Some((instance, *self.libraries.get(&instance)?.exports.get(name)?))
    }

    fn find_imports(&mut self, graph: &Graph<'a>) -> Result<()> {
        let mut first_type = 0;
        for (&instance, library) in &self.libraries {
            for import in &library.imports {
                let item = graph.import(instance, import.module, import.name)?;
                if self.definition(item).is_none() {
                    let TypeRef::Func(ty) = import.ty else { return Err(unknown(import.name)) };
                    self.imports.push((item, first_type + ty));
                }
            }
            first_type += library.types.len() as u32;
        }
        Ok(())
    }

    fn assign_indices(&mut self, graph: &Graph<'a>) -> Result<()> {
        let mut imports = 0_u32..;
        let mut functions = self.imports.len() as u32..;
        let mut globals = 0_usize..;
        let mut first_type = 0;
        for (&instance, library) in &self.libraries {
            let mut own = Indices { first_type, ..Indices::default() };
            for import in &library.imports {
                let definition = self.definition(graph.import(instance, import.module, import.name)?);
                match (import.ty, definition.map(|(of, export)| (&self.indices[&of], export.index as usize)))
                {
                    (_, None) => own.functions.extend(imports.next()),
                    (TypeRef::Func(_), Some((other, index))) => own.functions.push(other.functions[index]),
                    (TypeRef::Global(_), Some((other, index))) => own.globals.push(other.globals[index]),
                    _ => {}
                }
            }
            own.functions.extend(functions.by_ref().take(library.functions.len()));
            own.globals.extend(globals.by_ref().take(library.globals.len()));
            first_type += library.types.len() as u32;
            self.indices.insert(instance, own);
        }
        Ok(())
    }

    /// The index and the type of the first exported function with this name.
    fn function(&self, name: &'a str) -> Result<(u32, u32)> {
        let (instance, export) = self.definition(self.find(name)?).ok_or_else(|| unknown(name))?;
        let library = &self.libraries[&instance];
        let indices = &self.indices[&instance];
        let imported = indices.functions.len() - library.functions.len();
        let own = (export.index as usize).checked_sub(imported).ok_or_else(|| unknown(name))?;
        Ok((indices.functions[export.index as usize], indices.first_type + library.functions[own]))
    }

    /// Adds a function, which the libraries then import in place of `name`.
    fn replace(&mut self, name: &'a str, body: Function) -> Result<()> {
        let (old, ty) = self.function(name)?;
        let defined = self.libraries.values().map(|it| it.functions.len()).sum::<usize>();
        let new = (self.imports.len() + defined + self.added.len()) as u32;
        for (library, indices) in self.libraries.values().zip(self.indices.values_mut()) {
            let imported = indices.functions.len() - library.functions.len();
            indices.functions[..imported].iter_mut().filter(|it| **it == old).for_each(|it| *it = new);
        }
        self.added.push((ty, body));
        Ok(())
    }

    fn free_passed_bytes(&mut self) -> Result<()> {
        let pop_list = self.function(leak::POP_LIST)?.0;
        let deallocate = self.function(leak::DEALLOCATE)?.0;
        self.replace(leak::POP_LIST, leak::wrapper(pop_list, deallocate))
    }

    /// Most globals hold the address of a symbol, and no code sets them.
    fn find_constants(&mut self) -> Result<()> {
        let mut written = HashSet::new();
        for (instance, library) in &self.libraries {
            for body in &library.bodies {
                for operator in body.get_operators_reader()? {
                    if let Operator::GlobalSet { global_index } = operator? {
                        written.insert(self.indices[instance].globals[global_index as usize]);
                    }
                }
            }
        }
        let mut variables = 0;
        for (number, global) in self.libraries.values().flat_map(|library| &library.globals).enumerate() {
            let mut initial = global.init_expr.get_operators_reader();
            self.globals.push(match (initial.read()?, initial.read()?) {
                (Operator::I32Const { value }, Operator::End) if !written.contains(&number) => {
                    Global::Constant(value)
                }
                _ => {
                    variables += 1;
                    Global::Variable(variables - 1)
                }
            });
        }
        Ok(())
    }

    fn relocator(&self, instance: u32) -> Relocator<'_> {
        Relocator { indices: &self.indices[&instance], globals: &self.globals }
    }

    /// The module, with these exports.
    pub(super) fn encode(&self, exported: &[(String, Item<'a>)]) -> Result<Module> {
        let mut types = TypeSection::new();
        let mut imports = ImportSection::new();
        let mut functions = FunctionSection::new();
        let mut tables = TableSection::new();
        let mut memories = MemorySection::new();
        let mut globals = GlobalSection::new();
        let mut exports = ExportSection::new();
        let mut elements = ElementSection::new();
        let mut code = CodeSection::new();
        let mut data = DataSection::new();
        for (index, (_, ty)) in self.imports.iter().enumerate() {
            imports.import(IMPORTS, &index.to_string(), EntityType::Function(*ty));
        }
        let mut planned = self.globals.iter();
        for (&instance, library) in &self.libraries {
            let mut relocator = self.relocator(instance);
            for ty in &library.types {
                types.ty().func_type(&relocator.func_type(ty.clone())?);
            }
            for (ty, body) in library.functions.iter().zip(&library.bodies) {
                functions.function(relocator.type_index(*ty)?);
                relocator.parse_function_body(&mut code, body.clone())?;
            }
            for global in &library.globals {
                if let Some(Global::Variable(_)) = planned.next() {
                    relocator.parse_global(&mut globals, global.clone())?;
                }
            }
            for memory in &library.memories {
                memories.memory(relocator.memory_type(*memory)?);
            }
            library.tables.iter().try_for_each(|it| relocator.parse_table(&mut tables, it.clone()))?;
            library.elements.iter().try_for_each(|it| relocator.parse_element(&mut elements, it.clone()))?;
            library.data.iter().try_for_each(|it| relocator.parse_data(&mut data, it.clone()))?;
        }
        for (ty, body) in &self.added {
            functions.function(*ty);
            code.function(body);
        }
        for (name, item) in exported {
            let (instance, export) = self.definition(*item).ok_or_else(|| unknown(name))?;
            self.relocator(instance).parse_export(&mut exports, Export { name, ..export })?;
        }
        let mut module = Module::new();
        module.section(&types).section(&imports).section(&functions).section(&tables).section(&memories);
        module.section(&globals).section(&exports).section(&elements).section(&code).section(&data);
        Ok(module)
    }
}

/// Copies the parts of one library.
struct Relocator<'a> {
    indices: &'a Indices,
    globals: &'a [Global],
}

impl Relocator<'_> {
    fn global(&self, index: u32) -> Global {
        self.globals[self.indices.globals[index as usize]]
    }
}

impl Reencode for Relocator<'_> {
    type Error = String;

    fn type_index(&mut self, index: u32) -> Result<u32> {
        Ok(self.indices.first_type + index)
    }

    fn function_index(&mut self, index: u32) -> Result<u32> {
        self.indices
            .functions
            .get(index as usize)
            .copied()
            .ok_or_else(|| unknown("code in a library without exports"))
    }

    fn global_index(&mut self, index: u32) -> Result<u32> {
        match self.global(index) {
            Global::Variable(index) => Ok(index),
            Global::Constant(_) => Err(unknown("a constant global that is used outside")),
        }
    }

    fn data_index(&mut self, _: u32) -> Result<u32> {
        Err(unknown("passive data"))
    }

    fn element_index(&mut self, _: u32) -> Result<u32> {
        Err(unknown("passive elements"))
    }

    fn instruction<'a>(&mut self, operator: Operator<'a>) -> Result<Instruction<'a>> {
        if let Operator::GlobalGet { global_index } = operator
            && let Global::Constant(value) = self.global(global_index)
        {
            return Ok(Instruction::I32Const(value));
        }
        utils::instruction(self, operator)
    }
}
