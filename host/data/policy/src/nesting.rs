//! How large a component is when all that it instantiates is written out.
//!
//! The compiler does write it out, and each level of nested components can double it: two kilobytes would take gigabytes.

use wasmparser::{
    BinaryReader, Chunk, ComponentAlias, ComponentExternalKind, ComponentInstance, ComponentOuterAliasKind,
    ComponentType, ComponentTypeDeclaration, ElementItems, Instance, Parser, Payload,
};

use crate::not_wasm::NotWasm;

/// Bytes of a component written out, without its core modules.
const MAX_BYTES: usize = 4 << 20;

/// Bytes of a file's types of components. A type is read whole, at up to seventy times its size.
const MAX_TYPES: usize = 1 << 20;

/// Composing components nests them once for each step.
const MAX_DEPTH: usize = 32;

/// Bytes that the engine holds for a global, an export or an entry of a segment, with the reference to a function that it may be.
const SLOT: u64 = 48;

/// The same for an import, while it is looked up and afterwards.
const IMPORT: u64 = 128;

/// The same for each byte of a nested component: three make a type of resources.
const NESTED: u64 = 16;

/// The same for a type of functions, which is registered with the engine, and for each of its bytes.
const SIGNATURE: u64 = 1024;
const PARAMETER: u64 = 80;

/// The same for each byte of a core import's or export's name, and for an entry of the image from which a table is filled.
const NAMED: u64 = 3;
const ENTRY: u64 = 4;

/// Bytes of a page of memory.
const PAGE: u64 = 64 << 10;

/// The most [overhead](InstanceSize::overhead) of all instances of a component. Nothing interrupts the engine while it writes them.
const MAX_OVERHEAD: u64 = 8 << 20;

/// Bytes of a nested component's table of handles once it has had all that an instance may have. It does not shrink.
const HANDLES: u64 = 640 << 10;

/// The most bytes that describe core modules for as long as they are loaded, whether they are instantiated or not.
const MAX_DESCRIBED: u64 = 24 << 20;

/// What the file has defined so far.
#[derive(Default)]
struct Defined {
    /// The greatest [overhead](InstanceSize::overhead).
    heaviest: u64,
    /// Bytes with which the largest memory begins.
    memory: u64,
    described: u64,
    /// Of components at all levels, instantiated or not. Reading them takes several times as much.
    bytes: usize,
    type_bytes: usize,
}

impl Defined {
    /// Also before a section is read, which takes seconds if it has hundreds of megabytes.
    fn describe(&mut self, bytes: u64) -> Result<(), NotWasm> {
        let why = "its core modules have too many types, functions, globals, names and table entries";
        self.described += bytes;
        if self.described > MAX_DESCRIBED { Err(NotWasm::TooLarge(why.into())) } else { Ok(()) }
    }
}

/// What a component makes.
#[derive(Clone, Copy, Default)]
struct Size {
    bytes: usize,
    /// Of its instances, but for the unknown ones.
    overhead: u64,
    /// Instances of core modules that come from elsewhere.
    unknown: u64,
    /// Whether it can have handles itself, and how many instances of nested components can.
    has_handles: bool,
    handle_tables: u64,
}

/// The memory that an instance needs, in bytes.
#[derive(Debug)]
pub(crate) struct InstanceSize {
    /// For its imports, exports, globals and segments, at most.
    pub(crate) overhead: u64,
    /// The initial size of its largest memory.
    pub(crate) memory: u64,
}

/// Refuses a component that is too large to be written out.
pub(crate) fn check(component: &[u8]) -> Result<InstanceSize, NotWasm> {
    let mut defined = Defined::default();
    let size = written_out(component, 0, &mut defined)?;
    let overhead = bounded(size.overhead.saturating_add(size.unknown.saturating_mul(defined.heaviest)))?;
    let overhead = overhead.saturating_add(size.handle_tables.saturating_mul(HANDLES));
    Ok(InstanceSize { overhead, memory: defined.memory })
}

fn bounded(overhead: u64) -> Result<u64, NotWasm> {
    let why = "its instances have too many imports, exports, globals and segment entries";
    if overhead > MAX_OVERHEAD { Err(NotWasm::TooLarge(why.into())) } else { Ok(overhead) }
}

/// The same for a core module.
pub(crate) fn check_core(module: &[u8]) -> Result<InstanceSize, NotWasm> {
    let mut defined = Defined::default();
    let overhead = define(module, &mut defined)?;
    Ok(InstanceSize { overhead, memory: defined.memory })
}

/// Adds a core module, and gives the bytes that an instance of it holds beside its memories and tables.
fn define(module: &[u8], all: &mut Defined) -> Result<u64, NotWasm> {
    if !module.starts_with(&crate::legacy::HEADER) {
        return Err(NotWasm::Corrupt("a core module section does not contain a core module".into()));
    }
    let mut slots = 0;
    let mut imports = 0;
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::ImportSection(section) => {
                all.describe(section.range().len() as u64 * NAMED)?;
                imports += section.into_imports().map_while(Result::ok).count() as u64
            }
            Payload::FunctionSection(section) => all.describe(u64::from(section.count()) * SLOT)?,
            Payload::TypeSection(section) => {
                all.describe(
                    section.range().len() as u64 * PARAMETER + u64::from(section.count()) * SIGNATURE,
                )?;
            }
            Payload::MemorySection(section) => {
                all.describe(section.range().len() as u64 * NAMED)?;
                for memory in section {
                    all.memory = all.memory.max(memory?.initial.saturating_mul(PAGE));
                }
            }
            Payload::GlobalSection(section) => slots += u64::from(section.count()),
            Payload::ExportSection(section) => {
                all.describe(section.range().len() as u64 * NAMED)?;
                slots += u64::from(section.count());
            }
            Payload::TableSection(section) => {
                all.describe(section.range().len() as u64 * NAMED)?;
                for table in section {
                    all.describe(table?.ty.initial.min(MAX_DESCRIBED) * ENTRY)?;
                }
            }
            Payload::ElementSection(section) => {
                all.describe(section.range().len() as u64 * NAMED)?;
                for element in section {
                    slots += 1 + u64::from(match element?.items {
                        ElementItems::Functions(items) => items.count(),
                        ElementItems::Expressions(_, items) => items.count(),
                    });
                }
            }
            // A third of a slot each. The snapshot of an interpreter has very many.
            Payload::DataSection(section) => slots += u64::from(section.count()) / 3,
            _ => {}
        }
    }
    let overhead = bounded(slots.saturating_mul(SLOT).saturating_add(imports * IMPORT))?;
    all.heaviest = all.heaviest.max(overhead);
    all.describe(overhead)?;
    Ok(overhead)
}

/// Reads past a type, and refuses one that is nested deeply: the parser would follow it until the stack overflows.
fn skip_type(reader: &mut BinaryReader<'_>, depth: usize) -> Result<(), NotWasm> {
    const TYPE: u8 = 0x01;
    const COMPONENT: u8 = 0x41;
    const INSTANCE: u8 = 0x42;
    if depth > MAX_DEPTH {
        return Err(NotWasm::TooLarge("it nests types too deeply".into()));
    }
    if !matches!(reader.clone().read_u8()?, COMPONENT | INSTANCE) {
        return Ok(reader.read::<ComponentType<'_>>().map(drop)?);
    }
    reader.read_u8()?;
    for _ in 0..reader.read_var_u32()? {
        if reader.clone().read_u8()? == TYPE {
            reader.read_u8()?;
            skip_type(reader, depth + 1)?;
        } else {
            reader.read::<ComponentTypeDeclaration<'_>>()?;
        }
    }
    Ok(())
}

fn written_out(whole: &[u8], depth: usize, defined: &mut Defined) -> Result<Size, NotWasm> {
    // What is instantiated could not be told without following it.
    let passed = || {
        NotWasm::TooLarge(
            "it imports, exports or passes on a nested component; only instantiating one is supported".into(),
        )
    };
    let mut parser = Parser::new(0);
    let mut rest = whole;
    let mut size = Size::default();
    // By their indices; of a core module its overhead, if it stands here.
    let mut nested = Vec::<Size>::new();
    let mut modules = Vec::new();
    while size.bytes <= MAX_BYTES && depth <= MAX_DEPTH {
        let Chunk::Parsed { payload, consumed } = parser.parse(rest, true)? else {
            return Err(NotWasm::cut());
        };
        rest = rest.get(consumed..).ok_or_else(NotWasm::cut)?;
        if !matches!(payload, Payload::CustomSection(_)) {
            size.bytes += consumed;
            defined.bytes += consumed;
        }
        if defined.bytes > MAX_BYTES {
            break;
        }
        // What gets an index by an import, an export or an alias.
        let mut kinds = Vec::new();
        match payload {
            Payload::ModuleSection { unchecked_range: inside, .. } => {
                let module;
                (module, rest) = rest.split_at_checked(inside.len()).ok_or_else(NotWasm::cut)?;
                modules.push(Some(define(module, defined)?));
            }
            Payload::InstanceSection(section) => {
                for instance in section {
                    if let Instance::Instantiate { module_index, .. } = instance? {
                        let known = modules.get(module_index as usize).copied().flatten();
                        size.add(Size {
                            overhead: known.unwrap_or(0),
                            unknown: known.is_none().into(),
                            ..Size::default()
                        });
                    }
                }
            }
            Payload::ComponentSection { unchecked_range: inside, .. } => {
                let inner;
                (inner, rest) = rest.split_at_checked(inside.len()).ok_or_else(NotWasm::cut)?;
                nested.push(written_out(inner, depth + 1, defined)?);
            }
            Payload::ComponentInstanceSection(section) => {
                for instance in section {
                    if let ComponentInstance::Instantiate { component_index, .. } = instance? {
                        let made = nested.get(component_index as usize).copied().unwrap_or_default();
                        size.add(Size {
                            overhead: made.overhead.saturating_add(made.bytes as u64 * NESTED),
                            handle_tables: made.handle_tables.saturating_add(made.has_handles.into()),
                            ..made
                        });
                    }
                }
            }
            Payload::ComponentTypeSection(_) if defined.type_bytes + consumed > MAX_TYPES => {
                return Err(NotWasm::TooLarge("its types have too many declarations or names".into()));
            }
            Payload::ComponentTypeSection(section) => {
                defined.type_bytes += consumed;
                // Each may be one of resources, which every instance has anew.
                size.add(Size { overhead: u64::from(section.count()) * SLOT, ..Size::default() });
                let types = whole.get(section.range()).ok_or_else(NotWasm::cut)?;
                let mut reader = BinaryReader::new(types, section.range().start);
                (0..reader.read_var_u32()?).try_for_each(|_| skip_type(&mut reader, 0))?;
            }
            Payload::ComponentImportSection(section) => {
                kinds.extend(section.into_iter().flatten().map(|import| import.ty.kind()));
            }
            Payload::ComponentExportSection(section) => {
                kinds.extend(section.into_iter().flatten().map(|export| export.kind));
            }
            Payload::ComponentAliasSection(section) => {
                kinds.extend(section.into_iter().flatten().filter_map(|alias| match alias {
                    ComponentAlias::InstanceExport { kind, .. } => Some(kind),
                    ComponentAlias::Outer { kind: ComponentOuterAliasKind::Component, .. } => {
                        Some(ComponentExternalKind::Component)
                    }
                    ComponentAlias::Outer { kind: ComponentOuterAliasKind::CoreModule, .. } => {
                        Some(ComponentExternalKind::Module)
                    }
                    _ => None,
                }));
            }
            Payload::ComponentCanonicalSection(section) => {
                size.has_handles = true;
                size.add(Size { overhead: u64::from(section.count()) * SLOT, ..Size::default() });
            }
            Payload::End(_) => return Ok(size),
            _ => {}
        }
        if kinds.contains(&ComponentExternalKind::Component) {
            return Err(passed());
        }
        modules.extend(kinds.iter().filter(|kind| **kind == ComponentExternalKind::Module).map(|_| None));
    }
    Err(NotWasm::TooLarge("it nests or instantiates too many components".into()))
}

impl Size {
    fn add(&mut self, more: Size) {
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.overhead = self.overhead.saturating_add(more.overhead);
        self.unknown = self.unknown.saturating_add(more.unknown);
        self.handle_tables = self.handle_tables.saturating_add(more.handle_tables);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(parts: &str) -> Result<u64, NotWasm> {
        Ok(check(&wat::parse_str(format!("(component {parts})")).unwrap())?.overhead)
    }

    #[test]
    fn the_largest_memory_is_found_at_any_depth() {
        let text = "(component (core module (memory 2)) (component (core module (memory 1) (memory 3))))";
        assert_eq!(check(&wat::parse_str(text).unwrap()).unwrap().memory, 3 * PAGE);
    }

    #[test]
    fn each_part_that_can_have_handles_counts_a_table() {
        for (inside, tables) in
            [("", 0), ("(type (resource (rep i32))) (core func (canon resource.new 0))", 9)]
        {
            let parts = format!("(component {inside}) {}", "(instance (instantiate 0))".repeat(9));
            assert_eq!(checked(&parts).unwrap() / HANDLES, tables);
        }
    }

    #[test]
    fn types_of_resources_count_in_the_outermost_component_too() {
        assert_eq!(checked(&"(type (resource (rep i32)))".repeat(1000)), Ok(1000 * SLOT));
    }

    #[test]
    fn components_that_are_never_instantiated_count_too() {
        let part = format!("(component (import {:?} (func)))", "n".repeat(90_000));
        assert!(checked(&part.repeat(40)).is_ok());
        assert!(matches!(checked(&part.repeat(50)), Err(NotWasm::TooLarge(_))));
    }

    #[test]
    fn megabytes_of_types_are_not_read() {
        let export = format!("(export {:?} (type (sub resource)))", "n".repeat(90_000));
        let [small, large] =
            [11, 12].map(|times| checked(&format!("(component (type (instance {export})))").repeat(times)));
        assert!(small.is_ok() && matches!(large, Err(NotWasm::TooLarge(_))));
    }

    #[test]
    fn modules_that_are_never_instantiated_count_too() {
        for part in [
            format!("(func) (elem func {})", "0 ".repeat(150_000)),
            "(table 1000000 funcref)".repeat(2),
            "(type (func))".repeat(10_000),
            format!("(type (func (param {})))", "i32 ".repeat(513)).repeat(150),
            format!("(import \"\" {:?} (func))", "n".repeat(100_000)).repeat(25),
        ] {
            let module = format!("(core module {part})");
            assert!(checked(&module).is_ok());
            assert!(matches!(checked(&module.repeat(8)), Err(NotWasm::TooLarge(_))));
        }
    }
}
