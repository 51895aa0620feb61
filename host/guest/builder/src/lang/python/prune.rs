//! Takes imports and exports out of a component: the engine has all that numax offers, a module what it uses.
//!
//! Items of a component refer to earlier ones only, so one pass will do: an item goes if it is unwanted or refers to one that
//! went. Core modules stay byte for byte, which lets all modules share their machine code; where one imports a function that
//! went, it gets one that traps, or the reader of an [`Archive`].

use super::archive::{self, Archive};
use crate::BuildError;
use crate::snapshot::{HEAD, Result, component as part, sections, traps, types};
use crate::wit::internal;
use std::collections::HashMap;
use std::convert::Infallible;
use wasm_encoder::reencode::{Reencode, ReencodeComponent, component_utils};
use wasm_encoder::{
    Alias, CanonicalFunctionSection, Component, ComponentAliasSection, ComponentExportSection,
    ComponentImportSection, ComponentInstanceSection, ComponentSection, ComponentTypeSection, ExportKind,
    InstanceSection, InstanceType, ModuleArg, ModuleSection, RawSection,
};
use wasmparser::types::Types;
use wasmparser::{
    BinaryReader, CanonicalFunction, CanonicalOption, ComponentAlias, ComponentExport,
    ComponentExternalKind as Kind, ComponentImport, ComponentOuterAliasKind, ComponentTypeRef, ExternalKind,
    FuncType, InstanceTypeDeclaration, SectionLimited,
};

/// The component without the imports and exports whose names are not `wanted`. `types` are the component's.
/// It also leaves out the functions called `unused`, from every interface that has them.
pub(super) fn prune(
    component: &[u8],
    types: &Types,
    archives: &[Archive],
    unused: &'static [&'static str],
    wanted: impl Fn(Side, &str) -> bool,
) -> Result<Vec<u8>> {
    let mut pruner = Pruner {
        archives: archives.iter().map(|archive| archive.import).collect(),
        unused,
        ..Pruner::default()
    };
    for (id, data) in sections(component)? {
        pruner.section(id, data, types, &wanted)?;
    }
    let functions: Vec<_> = pruner.trapping.iter().map(|(name, ty)| (name.as_str(), ty.clone())).collect();
    let mut instance = InstanceSection::new();
    instance.instantiate::<_, &str>(TRAPS, [] as [(&str, ModuleArg); 0]);
    let mut first = Component::new();
    first.section(&RawSection { id: part::MODULE, data: &traps(&functions, None)? }).section(&instance);
    for archive in archives {
        first.section(&ModuleSection(&archive.module()));
    }
    Ok([first.as_slice(), &pruner.out.as_slice()[HEAD..]].concat())
}

/// Any component without the imported functions called `unused`. A call of one traps.
pub(crate) fn without_functions(
    component: Vec<u8>,
    unused: &'static [&'static str],
) -> std::result::Result<Vec<u8>, BuildError> {
    if unused.is_empty() {
        return Ok(component);
    }
    prune(&component, &types(&component)?, &[], unused, |_, _| true).map_err(internal)
}

/// Where a name stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Import,
    Export,
}

/// The index of the core module that traps, and of its instance. The modules of the archives follow it.
const TRAPS: u32 = 0;

/// An index space: the new index of each item, unless it went.
#[derive(Default)]
struct Space {
    new: Vec<Option<u32>>,
    kept: u32,
}

#[derive(Default)]
struct Pruner {
    out: Component,
    types: Space,
    functions: Space,
    instances: Space,
    /// How many core functions there were so far. They keep their indices.
    core_functions: u32,
    trapping: Vec<(String, FuncType)>,
    /// The imports that archives implement.
    archives: Vec<&'static str>,
    /// The functions that go although their interface stays.
    unused: &'static [&'static str],
    /// For the old index of each such function, the index of its core module.
    readers: HashMap<u32, u32>,
    /// How many core instances the original had so far.
    core_instances: u32,
    /// For each core instance that was added for an archive, the old index of the next instance.
    added_instances: Vec<u32>,
    /// How deep inside of a type the item at hand is. Such a type has index spaces of its own.
    depth: u32,
    /// Whether the item at hand goes.
    goes: bool,
}

impl Pruner {
    fn section(
        &mut self,
        id: u8,
        data: &[u8],
        types: &Types,
        wanted: &dyn Fn(Side, &str) -> bool,
    ) -> Result<()> {
        let reader = BinaryReader::new(data, 0);
        match id {
            // Names of items by their old indices.
            part::CUSTOM => {}
            part::CORE_INSTANCES => {
                let mut section = InstanceSection::new();
                self.parse_instance_section(&mut section, SectionLimited::new(reader)?)?;
                self.core_instances += section.len();
                self.out.section(&section);
            }
            part::INSTANCES => {
                for instance in SectionLimited::new(reader)? {
                    let mut section = ComponentInstanceSection::new();
                    self.parse_component_instance(&mut section, instance?)?;
                    self.item(Some(Kind::Instance), &section);
                }
            }
            part::ALIASES => {
                SectionLimited::new(reader)?.into_iter().try_for_each(|alias| self.alias(alias?))?
            }
            part::TYPES => {
                for ty in SectionLimited::new(reader)? {
                    let mut section = ComponentTypeSection::new();
                    self.parse_component_type(section.ty(), ty?)?;
                    self.item(Some(Kind::Type), &section);
                }
            }
            part::CANONICAL => {
                SectionLimited::new(reader)?.into_iter().try_for_each(|f| self.canonical(f?, types))?
            }
            part::IMPORTS => {
                for import in SectionLimited::<ComponentImport<'_>>::new(reader)? {
                    let import = import?;
                    let mut section = ComponentImportSection::new();
                    self.goes = !wanted(Side::Import, import.name.name);
                    if let Some(at) = self.archives.iter().position(|name| *name == import.name.name) {
                        self.readers.insert(self.functions.new.len() as u32, TRAPS + 1 + at as u32);
                    }
                    section.import(import.name, self.component_type_ref(import.ty)?);
                    self.item(Some(import.ty.kind()), &section);
                }
            }
            part::EXPORTS => {
                for export in SectionLimited::<ComponentExport<'_>>::new(reader)? {
                    let export = export?;
                    let mut section = ComponentExportSection::new();
                    let kind = export.kind;
                    self.goes = !wanted(Side::Export, export.name.name);
                    self.parse_component_export(&mut section, export)?;
                    self.item(Some(kind), &section);
                }
            }
            _ => self.item(None, &RawSection { id, data }),
        }
        Ok(())
    }

    fn alias(&mut self, alias: ComponentAlias<'_>) -> Result<()> {
        let kind = match alias {
            ComponentAlias::InstanceExport { kind, name, .. } => {
                self.goes |= kind == Kind::Func && self.unused.contains(&name);
                Some(kind)
            }
            ComponentAlias::Outer { kind, .. } => {
                (kind == ComponentOuterAliasKind::Type).then_some(Kind::Type)
            }
            ComponentAlias::CoreInstanceExport { kind, .. } => {
                self.core_functions += u32::from(kind == ExternalKind::Func);
                None
            }
        };
        let alias = self.component_alias(alias)?;
        self.item(kind, ComponentAliasSection::new().alias(alias));
        Ok(())
    }

    fn canonical(&mut self, function: CanonicalFunction, types: &Types) -> Result<()> {
        if let CanonicalFunction::Lower { func_index, options } = &function
            && let Some(&module) = self.readers.get(func_index)
        {
            self.reader(module, options);
            return Ok(());
        }
        let lifts = matches!(function, CanonicalFunction::Lift { .. });
        let mut section = CanonicalFunctionSection::new();
        self.parse_component_canonical(&mut section, function)?;
        if lifts {
            self.item(Some(Kind::Func), &section);
            return Ok(());
        }
        if self.goes {
            let name = self.core_functions.to_string();
            let trap = Alias::CoreInstanceExport { instance: TRAPS, kind: ExportKind::Func, name: &name };
            self.out.section(ComponentAliasSection::new().alias(trap));
            let ty = &types[types.as_ref().core_function_at(self.core_functions)];
            self.trapping.push((name, ty.unwrap_func().clone()));
        }
        self.core_functions += 1;
        self.item(None, &section);
        Ok(())
    }

    /// Defines the next core function as the export of an archive's module, with the memory and allocator of a lowering.
    fn reader(&mut self, module: u32, options: &[CanonicalOption]) {
        let env = options.iter().filter_map(|option| match *option {
            CanonicalOption::Memory(index) => Some((archive::MEMORY, ExportKind::Memory, index)),
            CanonicalOption::Realloc(index) => Some((archive::REALLOC, ExportKind::Func, index)),
            _ => None,
        });
        let next = self.instance_index(self.core_instances);
        let mut instances = InstanceSection::new();
        instances.export_items(env.collect::<Vec<_>>());
        instances.instantiate(module, [(archive::ENV, ModuleArg::Instance(next))]);
        let read =
            Alias::CoreInstanceExport { instance: next + 1, kind: ExportKind::Func, name: archive::READ };
        self.out.section(&instances).section(ComponentAliasSection::new().alias(read));
        self.added_instances.extend([self.core_instances; 2]);
        self.core_functions += 1;
    }

    /// Ends an item: writes its section unless it goes, and notes its new index.
    fn item(&mut self, kind: Option<Kind>, section: &impl ComponentSection) {
        let stays = !std::mem::take(&mut self.goes);
        if stays {
            self.out.section(section);
        }
        if let Some(space) = kind.and_then(|kind| self.space(kind)) {
            space.new.push(stays.then_some(space.kept));
            space.kept += u32::from(stays);
        }
    }

    fn space(&mut self, kind: Kind) -> Option<&mut Space> {
        match kind {
            Kind::Type => Some(&mut self.types),
            Kind::Func => Some(&mut self.functions),
            Kind::Instance => Some(&mut self.instances),
            Kind::Module | Kind::Component | Kind::Value => None,
        }
    }

    /// The new index of what the item at hand refers to, so many levels further out.
    fn index(&mut self, kind: Kind, out: u32, old: u32) -> u32 {
        if out != self.depth {
            return old;
        }
        let new = self.space(kind).and_then(|space| *space.new.get(old as usize)?);
        self.goes |= new.is_none();
        new.unwrap_or(old)
    }
}

impl Reencode for Pruner {
    type Error = Infallible;
}

impl ReencodeComponent for Pruner {
    fn push_depth(&mut self) {
        self.depth += 1;
    }

    fn pop_depth(&mut self) {
        self.depth -= 1;
    }

    fn parse_component_instance_type_declaration(
        &mut self,
        instance: &mut InstanceType,
        declaration: InstanceTypeDeclaration<'_>,
    ) -> Result<()> {
        match &declaration {
            InstanceTypeDeclaration::Export { name, ty: ComponentTypeRef::Func(_) }
                if self.unused.contains(&name.name) =>
            {
                Ok(())
            }
            _ => component_utils::parse_component_instance_type_declaration(self, instance, declaration),
        }
    }

    fn component_type_index(&mut self, old: u32) -> u32 {
        self.index(Kind::Type, 0, old)
    }

    fn outer_component_type_index(&mut self, out: u32, old: u32) -> u32 {
        self.index(Kind::Type, out, old)
    }

    fn component_func_index(&mut self, old: u32) -> u32 {
        self.index(Kind::Func, 0, old)
    }

    fn component_instance_index(&mut self, old: u32) -> u32 {
        self.index(Kind::Instance, 0, old)
    }

    fn module_index(&mut self, old: u32) -> u32 {
        old + 1 + self.archives.len() as u32
    }

    fn instance_index(&mut self, old: u32) -> u32 {
        old + 1 + self.added_instances.partition_point(|next| *next <= old) as u32
    }
}
