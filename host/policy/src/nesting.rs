//! How large a component is when all that it instantiates is written out.
//!
//! The compiler does write it out, and each level of nested components can double it: two kilobytes would take gigabytes.

use wasmparser::{
    Chunk, ComponentAlias, ComponentExternalKind, ComponentInstance, ComponentOuterAliasKind,
    ComponentTypeRef, ElementItems, ElementKind, Instance, Parser, Payload,
};

use crate::surface::NotWasm;

/// Bytes of a component written out, without its core modules.
const MAX_BYTES: usize = 4 << 20;

/// Composing components nests them once for each step.
const MAX_DEPTH: usize = 32;

/// Bytes that the engine holds for a global, and for an entry of a passive segment.
const SLOT: u64 = 16;

/// Refuses a component that is too large to be written out. Gives the most that an instance of it holds beside its memories and tables.
pub(crate) fn check(component: &[u8]) -> Result<u64, NotWasm> {
    let mut heaviest = 0;
    let (_, instances) = written_out(component, 0, &mut heaviest)?;
    // Modules can be passed around, so each instance may be one of the heaviest.
    Ok(instances.saturating_mul(heaviest))
}

/// Bytes that an instance of a core module holds beside its memories and tables.
pub(crate) fn overhead(module: &[u8]) -> Result<u64, NotWasm> {
    let mut slots = 0;
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::GlobalSection(section) => slots += u64::from(section.count()),
            Payload::ElementSection(section) => {
                for element in section {
                    let element = element?;
                    let entries = match element.items {
                        ElementItems::Functions(items) => items.count(),
                        ElementItems::Expressions(_, items) => items.count(),
                    };
                    slots +=
                        if matches!(element.kind, ElementKind::Passive) { 1 + u64::from(entries) } else { 0 };
                }
            }
            Payload::CodeSectionStart { .. } => break,
            _ => {}
        }
    }
    Ok(slots.saturating_mul(SLOT))
}

/// Its bytes and its core instances. `heaviest` becomes the greatest [`overhead`] of a module in it.
fn written_out(mut rest: &[u8], depth: usize, heaviest: &mut u64) -> Result<(usize, u64), NotWasm> {
    // What is instantiated could not be told without following it.
    let passed =
        || NotWasm::TooLarge("it passes a nested component around, where it may only instantiate it".into());
    let (mut parser, mut nested, mut bytes) = (Parser::new(0), Vec::new(), 0_usize);
    let mut instances = 0_u64;
    while bytes <= MAX_BYTES && depth <= MAX_DEPTH {
        let Chunk::Parsed { payload, consumed } = parser.parse(rest, true)? else {
            return Err(NotWasm::cut());
        };
        rest = rest.get(consumed..).ok_or_else(NotWasm::cut)?;
        if !matches!(payload, Payload::CustomSection(_)) {
            bytes += consumed;
        }
        let mut passes = false;
        match payload {
            Payload::ModuleSection { unchecked_range: inside, .. } => {
                let module;
                (module, rest) = rest.split_at_checked(inside.len()).ok_or_else(NotWasm::cut)?;
                *heaviest = overhead(module)?.max(*heaviest);
            }
            Payload::InstanceSection(section) => {
                let made =
                    section.into_iter().flatten().filter(|it| matches!(it, Instance::Instantiate { .. }));
                instances = instances.saturating_add(made.count() as u64);
            }
            Payload::ComponentSection { unchecked_range: inside, .. } => {
                let inner;
                (inner, rest) = rest.split_at_checked(inside.len()).ok_or_else(NotWasm::cut)?;
                nested.push(written_out(inner, depth + 1, heaviest)?);
            }
            Payload::ComponentInstanceSection(section) => {
                for instance in section {
                    if let ComponentInstance::Instantiate { component_index, .. } = instance? {
                        let (more, made) = nested.get(component_index as usize).copied().unwrap_or_default();
                        (bytes, instances) = (bytes.saturating_add(more), instances.saturating_add(made));
                    }
                }
            }
            Payload::ComponentImportSection(section) => {
                passes = section
                    .into_iter()
                    .flatten()
                    .any(|import| matches!(import.ty, ComponentTypeRef::Component(_)));
            }
            Payload::ComponentExportSection(section) => {
                passes = section
                    .into_iter()
                    .flatten()
                    .any(|export| export.kind == ComponentExternalKind::Component);
            }
            Payload::ComponentAliasSection(section) => {
                passes = section.into_iter().flatten().any(|alias| {
                    matches!(
                        alias,
                        ComponentAlias::InstanceExport { kind: ComponentExternalKind::Component, .. }
                            | ComponentAlias::Outer { kind: ComponentOuterAliasKind::Component, .. }
                    )
                });
            }
            Payload::End(_) => return Ok((bytes, instances)),
            _ => {}
        }
        if passes {
            return Err(passed());
        }
    }
    Err(NotWasm::TooLarge("it nests or instantiates too many components".into()))
}
