//! How large a component is when all that it instantiates is written out.
//!
//! The compiler does write it out, and each level of nested components can double it: two kilobytes would take gigabytes.

use wasmparser::{
    Chunk, ComponentAlias, ComponentExternalKind, ComponentInstance, ComponentOuterAliasKind,
    ComponentTypeRef, Parser, Payload,
};

use crate::surface::NotWasm;

/// Bytes of a component written out, without its core modules.
const MAX_BYTES: usize = 4 << 20;

/// Composing components nests them once for each step.
const MAX_DEPTH: usize = 32;

/// Refuses a component that is too large to be written out.
pub(crate) fn check(component: &[u8]) -> Result<(), NotWasm> {
    written_out(component, 0).map(drop)
}

fn written_out(mut rest: &[u8], depth: usize) -> Result<usize, NotWasm> {
    // What is instantiated could not be told without following it.
    let passed =
        || NotWasm::TooLarge("it passes a nested component around, where it may only instantiate it".into());
    let (mut parser, mut nested, mut bytes) = (Parser::new(0), Vec::new(), 0_usize);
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
                rest = rest.get(inside.len()..).ok_or_else(NotWasm::cut)?;
            }
            Payload::ComponentSection { unchecked_range: inside, .. } => {
                let inner;
                (inner, rest) = rest.split_at_checked(inside.len()).ok_or_else(NotWasm::cut)?;
                nested.push(written_out(inner, depth + 1)?);
            }
            Payload::ComponentInstanceSection(section) => {
                for instance in section {
                    if let ComponentInstance::Instantiate { component_index, .. } = instance? {
                        bytes =
                            bytes.saturating_add(nested.get(component_index as usize).copied().unwrap_or(0));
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
            Payload::End(_) => return Ok(bytes),
            _ => {}
        }
        if passes {
            return Err(passed());
        }
    }
    Err(NotWasm::TooLarge("it nests or instantiates too many components".into()))
}
