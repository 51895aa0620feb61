//! What a component or core module imports and exports, read from its bytes: nothing is compiled, so it takes milliseconds.

use wasmparser::{
    BinaryReaderError, Chunk, ComponentAlias, ComponentExternalKind, ComponentOuterAliasKind, ComponentType,
    ComponentTypeRef, InstanceTypeDeclaration, Parser, Payload,
};

use crate::legacy;

/// The names that a component imports and exports, with their versions: `wasi:io/poll@0.2.6`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Surface {
    /// Whether it is a core module. Its imports are functions then: `nx.db_get`.
    pub core: bool,
    /// What the host must provide.
    pub imports: Vec<String>,
    /// The functions in it: `wasi:io/poll@0.2.6#poll`. Of a core module, its imports and their [replacements](legacy::replacement).
    pub functions: Vec<String>,
    /// What the host can call.
    pub exports: Vec<String>,
}

/// Why bytes are neither a component nor a core module.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotWasm {
    /// They are machine code that was compiled before.
    #[error("it is precompiled code, not WebAssembly")]
    Precompiled,
    /// They are something else, or damaged.
    #[error("{0}")]
    Corrupt(String),
}

impl Surface {
    /// Reads what stands outermost in `bytes`; the modules inside may still be invalid.
    ///
    /// # Errors
    /// When they are no WebAssembly.
    pub fn of(bytes: &[u8]) -> Result<Self, NotWasm> {
        match bytes.get(..4) {
            Some(b"\0asm") => {}
            // wasmtime keeps what it compiles in this form.
            Some(b"\x7fELF") => return Err(NotWasm::Precompiled),
            Some([b'(', ..] | [b';', b';', ..]) => {
                return Err(NotWasm::Corrupt(
                    "it is in the text format; `wasm-tools parse` makes a binary".into(),
                ));
            }
            _ => return Err(NotWasm::Corrupt("it does not begin like WebAssembly".into())),
        }
        let corrupt = |error: BinaryReaderError| NotWasm::Corrupt(error.to_string());
        if bytes.starts_with(&legacy::HEADER) {
            return Self::of_core(bytes).map_err(corrupt);
        }
        let cut = || NotWasm::Corrupt("it ends too early".into());
        let (mut surface, mut parser, mut rest) = (Self::default(), Parser::new(0), bytes);
        // By the index that an import names: the functions of each type, if it is that of an instance.
        let mut types: Vec<Vec<String>> = Vec::new();
        loop {
            let Chunk::Parsed { payload, consumed } = parser.parse(rest, true).map_err(corrupt)? else {
                return Err(cut());
            };
            rest = rest.get(consumed..).ok_or_else(cut)?;
            match payload {
                // What is inside has a surface of its own.
                Payload::ModuleSection { unchecked_range: inside, .. }
                | Payload::ComponentSection { unchecked_range: inside, .. } => {
                    let inside = inside.len();
                    rest = rest.get(inside..).ok_or_else(cut)?;
                }
                Payload::ComponentImportSection(section) => {
                    for import in section {
                        let import = import.map_err(corrupt)?;
                        let name = import.name.name;
                        match import.ty {
                            ComponentTypeRef::Instance(at) => {
                                let functions = types.get(at as usize).into_iter().flatten();
                                surface
                                    .functions
                                    .extend(functions.map(|function| format!("{name}#{function}")));
                            }
                            ComponentTypeRef::Type(_) => types.push(Vec::new()),
                            _ => {}
                        }
                        surface.imports.push(name.to_owned());
                    }
                }
                Payload::ComponentExportSection(section) => {
                    for export in section {
                        let export = export.map_err(corrupt)?;
                        if export.kind == ComponentExternalKind::Type {
                            types.push(Vec::new());
                        }
                        surface.exports.push(export.name.name.to_owned());
                    }
                }
                Payload::ComponentTypeSection(section) => {
                    for made in section {
                        types.push(functions(&made.map_err(corrupt)?));
                    }
                }
                Payload::ComponentAliasSection(section) => {
                    for alias in section {
                        if is_type(&alias.map_err(corrupt)?) {
                            types.push(Vec::new());
                        }
                    }
                }
                Payload::End(_) => return Ok(surface),
                _ => {}
            }
        }
    }

    fn of_core(bytes: &[u8]) -> Result<Self, BinaryReaderError> {
        let mut surface = Self { core: true, ..Self::default() };
        for payload in Parser::new(0).parse_all(bytes) {
            match payload? {
                Payload::ImportSection(section) => {
                    for import in section.into_imports() {
                        let name = import.map(|import| format!("{}.{}", import.module, import.name))?;
                        surface.functions.extend(legacy::replacement(&name).map(str::to_owned));
                        surface.functions.push(name.clone());
                        surface.imports.push(name);
                    }
                }
                Payload::ExportSection(section) => {
                    for export in section {
                        surface.exports.push(export?.name.to_owned());
                    }
                }
                _ => {}
            }
        }
        Ok(surface)
    }
}

fn functions(made: &ComponentType<'_>) -> Vec<String> {
    let ComponentType::Instance(parts) = made else { return Vec::new() };
    let function = |part: &InstanceTypeDeclaration<'_>| match part {
        InstanceTypeDeclaration::Export { name, ty: ComponentTypeRef::Func(_) } => Some(name.name.to_owned()),
        _ => None,
    };
    parts.iter().filter_map(function).collect()
}

fn is_type(alias: &ComponentAlias<'_>) -> bool {
    matches!(
        alias,
        ComponentAlias::InstanceExport { kind: ComponentExternalKind::Type, .. }
            | ComponentAlias::Outer { kind: ComponentOuterAliasKind::Type, .. }
    )
}
