//! How large a component is when all that it instantiates is written out.
//!
//! The compiler does write it out, and each level of nested components can double it: two kilobytes would take gigabytes.

use wasmparser::{
    BinaryReader, Chunk, ComponentAlias, ComponentExternalKind, ComponentInstance, ComponentOuterAliasKind,
    ComponentType, ComponentTypeDeclaration, ElementItems, Instance, Parser, Payload,
};

use crate::surface::NotWasm;

/// Bytes of a component written out, without its core modules.
const MAX_BYTES: usize = 4 << 20;

/// Composing components nests them once for each step.
const MAX_DEPTH: usize = 32;

/// Bytes that the engine holds for a global, an export or an entry of a segment, with the reference to a function that it may be.
const SLOT: u64 = 48;

/// The same for an import, while it is looked up and afterwards.
const IMPORT: u64 = 128;

/// The same for each byte of a nested component: three make a type of resources.
const NESTED: u64 = 16;

/// The most [`overhead`] of all instances of a component. Nothing interrupts the engine while it writes them.
const MAX_OVERHEAD: u64 = 8 << 20;

/// What a component makes.
#[derive(Clone, Copy, Default)]
struct Size {
    bytes: usize,
    /// Of its instances, but for the unknown ones.
    overhead: u64,
    /// Instances of core modules that come from elsewhere.
    unknown: u64,
}

/// Refuses a component that is too large to be written out. Gives the most that an instance of it holds beside its memories and tables.
pub(crate) fn check(component: &[u8]) -> Result<u64, NotWasm> {
    let mut heaviest = 0;
    let size = written_out(component, 0, &mut heaviest)?;
    bounded(size.overhead.saturating_add(size.unknown.saturating_mul(heaviest)))
}

fn bounded(overhead: u64) -> Result<u64, NotWasm> {
    let why = "its instances have too many imports, exports, globals and entries of segments";
    if overhead > MAX_OVERHEAD { Err(NotWasm::TooLarge(why.into())) } else { Ok(overhead) }
}

/// Bytes that an instance of a core module holds beside its memories and tables.
pub(crate) fn overhead(module: &[u8]) -> Result<u64, NotWasm> {
    if !module.starts_with(&crate::legacy::HEADER) {
        return Err(NotWasm::Corrupt("something else stands in the place of a core module".into()));
    }
    let (mut slots, mut imports) = (0, 0);
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::ImportSection(section) => {
                imports += section.into_imports().map_while(Result::ok).count() as u64
            }
            Payload::GlobalSection(section) => slots += u64::from(section.count()),
            Payload::ExportSection(section) => slots += u64::from(section.count()),
            Payload::ElementSection(section) => {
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
    bounded(slots.saturating_mul(SLOT).saturating_add(imports * IMPORT))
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

/// `heaviest` becomes the greatest [`overhead`] of a module in it.
fn written_out(whole: &[u8], depth: usize, heaviest: &mut u64) -> Result<Size, NotWasm> {
    // What is instantiated could not be told without following it.
    let passed =
        || NotWasm::TooLarge("it passes a nested component around, where it may only instantiate it".into());
    let (mut parser, mut rest, mut size) = (Parser::new(0), whole, Size::default());
    // By their indices; of a core module its overhead, if it stands here.
    let (mut nested, mut modules) = (Vec::<Size>::new(), Vec::new());
    while size.bytes <= MAX_BYTES && depth <= MAX_DEPTH {
        let Chunk::Parsed { payload, consumed } = parser.parse(rest, true)? else {
            return Err(NotWasm::cut());
        };
        rest = rest.get(consumed..).ok_or_else(NotWasm::cut)?;
        if !matches!(payload, Payload::CustomSection(_)) {
            size.bytes += consumed;
        }
        // What gets an index by an import, an export or an alias.
        let mut kinds = Vec::new();
        match payload {
            Payload::ModuleSection { unchecked_range: inside, .. } => {
                let module;
                (module, rest) = rest.split_at_checked(inside.len()).ok_or_else(NotWasm::cut)?;
                let overhead = overhead(module)?;
                *heaviest = overhead.max(*heaviest);
                modules.push(Some(overhead));
            }
            Payload::InstanceSection(section) => {
                for instance in section {
                    if let Instance::Instantiate { module_index, .. } = instance? {
                        let known = modules.get(module_index as usize).copied().flatten();
                        size.add(Size {
                            bytes: 0,
                            overhead: known.unwrap_or(0),
                            unknown: known.is_none().into(),
                        });
                    }
                }
            }
            Payload::ComponentSection { unchecked_range: inside, .. } => {
                let inner;
                (inner, rest) = rest.split_at_checked(inside.len()).ok_or_else(NotWasm::cut)?;
                nested.push(written_out(inner, depth + 1, heaviest)?);
            }
            Payload::ComponentInstanceSection(section) => {
                for instance in section {
                    if let ComponentInstance::Instantiate { component_index, .. } = instance? {
                        let made = nested.get(component_index as usize).copied().unwrap_or_default();
                        size.add(Size {
                            overhead: made.overhead.saturating_add(made.bytes as u64 * NESTED),
                            ..made
                        });
                    }
                }
            }
            Payload::ComponentTypeSection(section) if size.bytes <= MAX_BYTES => {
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
    }
}
