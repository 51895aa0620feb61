//! What a component or core module imports and exports, read from its bytes: nothing is compiled, so it takes milliseconds.

use std::collections::HashSet;

use wasmparser::{
    Chunk, ComponentAlias, ComponentDefinedType, ComponentExternalKind, ComponentOuterAliasKind,
    ComponentType, ComponentTypeRef, InstanceTypeDeclaration, Parser, Payload,
};

use crate::frozen::{self, FrozenRead};
use crate::legacy;
use crate::nesting::{self, InstanceSize};
use crate::not_wasm::NotWasm;
use crate::wasi_version::WasiVersion;

/// The names that a component imports and exports, with their versions: `wasi:io/poll@0.2.6`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Surface {
    /// Whether it is a core module. Its imports are functions then: `nx.db_get`.
    pub core: bool,
    /// What the host must provide.
    pub imports: Vec<String>,
    /// The functions in it: `wasi:io/poll@0.2.6#poll`. Of a core module, its imports and their [replacements](legacy::replacement).
    pub functions: Vec<String>,
    /// The imports with asynchronous functions, streams or futures.
    pub async_imports: Vec<String>,
    /// The imports that are core modules, components or values, for which no host function can stand in.
    pub opaque_imports: Vec<String>,
    /// What the host can call.
    pub exports: Vec<String>,
    /// The most bytes that an instance holds beside its memories and tables: imports, exports, globals and segments.
    pub overhead: u64,
    /// Bytes with which its largest memory begins.
    pub memory: u64,
    /// The variables and random bytes that it read while it was built.
    pub frozen: Vec<FrozenRead>,
}

/// Bytes that the names of a surface may take.
const MAX_NAMES: usize = 1 << 20;

/// Imports of a component. The host offers far fewer, and looks for what each of the others may have meant.
const MAX_IMPORTS: usize = 1000;

/// Adds a name, and counts it: one long name of an interface stands before each of its functions.
fn push(names: &mut Vec<String>, name: String, bytes: &mut usize) -> Result<(), NotWasm> {
    *bytes += size_of::<String>() + name.len();
    if *bytes > MAX_NAMES {
        return Err(NotWasm::TooLarge("it imports or exports too many names".into()));
    }
    // Names are shown on terminals.
    if name.contains(char::is_control) {
        return Err(NotWasm::Corrupt("the name of an import or export has a control character".into()));
    }
    names.push(name);
    Ok(())
}

impl Surface {
    /// Whether it imports `increment` or `swap` of `wasi:keyvalue`, which take cluster locks.
    #[must_use]
    pub fn imports_atomics(&self) -> bool {
        self.functions.iter().any(|function| function.starts_with("wasi:keyvalue/atomics@"))
    }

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
            _ => return Err(NotWasm::Corrupt("it does not start with the WebAssembly magic number".into())),
        }
        if bytes.starts_with(&legacy::HEADER) {
            return Self::of_core(bytes);
        }
        let cut = NotWasm::cut;
        let InstanceSize { overhead, memory } = nesting::check(bytes)?;
        let mut surface = Surface { overhead, memory, ..Surface::default() };
        let mut parser = Parser::new(0);
        let mut rest = bytes;
        let mut names = 0;
        // By the index that an import names: the functions of each type, if it is that of an instance.
        let mut types: Vec<Vec<String>> = Vec::new();
        let mut async_types = HashSet::new();
        loop {
            let Chunk::Parsed { payload, consumed } = parser.parse(rest, true)? else {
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
                Payload::ComponentImportSection(section)
                    if surface.imports.len() + section.count() as usize > MAX_IMPORTS =>
                {
                    return Err(NotWasm::TooLarge("it imports too many names".into()));
                }
                Payload::ComponentImportSection(section) => {
                    for import in section {
                        let import = import?;
                        let name = import.name.name;
                        if matches!(import.ty, ComponentTypeRef::Instance(at) | ComponentTypeRef::Func(at)
                            if async_types.contains(&(at as usize)))
                        {
                            surface.async_imports.push(name.to_owned());
                        }
                        match import.ty {
                            ComponentTypeRef::Instance(at) => {
                                for function in types.get(at as usize).into_iter().flatten() {
                                    push(&mut surface.functions, format!("{name}#{function}"), &mut names)?;
                                }
                            }
                            ComponentTypeRef::Type(_) => types.push(Vec::new()),
                            ComponentTypeRef::Func(_) => {}
                            _ => surface.opaque_imports.push(name.to_owned()),
                        }
                        push(&mut surface.imports, name.to_owned(), &mut names)?;
                    }
                }
                Payload::ComponentExportSection(section) => {
                    for export in section {
                        let export = export?;
                        if export.kind == ComponentExternalKind::Type {
                            types.push(Vec::new());
                        }
                        push(&mut surface.exports, export.name.name.to_owned(), &mut names)?;
                    }
                }
                Payload::ComponentTypeSection(section) => {
                    for made in section {
                        let made = made?;
                        if is_async(&made) {
                            async_types.insert(types.len());
                        }
                        types.push(functions(&made));
                    }
                }
                Payload::ComponentAliasSection(section) => {
                    for alias in section {
                        if is_type(&alias?) {
                            types.push(Vec::new());
                        }
                    }
                }
                Payload::CustomSection(section) if section.name() == frozen::SECTION => {
                    surface.frozen = frozen::parse(section.data());
                }
                Payload::End(_) => return Ok(surface),
                _ => {}
            }
        }
    }

    /// Its exports and imports that need WASI 0.3.
    pub fn wasi_0_3(&self) -> impl Iterator<Item = &String> {
        let names = self.exports.iter().chain(&self.imports);
        names.filter(|name| WasiVersion::of(name) == WasiVersion::P3 || self.async_imports.contains(name))
    }

    fn of_core(bytes: &[u8]) -> Result<Self, NotWasm> {
        let InstanceSize { overhead, memory } = nesting::check_core(bytes)?;
        let mut surface = Surface { core: true, overhead, memory, ..Surface::default() };
        let mut names = 0;
        for payload in Parser::new(0).parse_all(bytes) {
            match payload? {
                Payload::ImportSection(section) => {
                    for import in section.into_imports() {
                        let name = import.map(|import| format!("{}.{}", import.module, import.name))?;
                        surface.functions.extend(legacy::replacement(&name).map(str::to_owned));
                        surface.functions.push(name.clone());
                        push(&mut surface.imports, name, &mut names)?;
                    }
                }
                Payload::ExportSection(section) => {
                    for export in section {
                        push(&mut surface.exports, export?.name.to_owned(), &mut names)?;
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

/// Whether a type needs the engine of WASI 0.3. [`nesting::check`] has limited its depth.
fn is_async(made: &ComponentType<'_>) -> bool {
    match made {
        ComponentType::Func(function) => function.async_,
        ComponentType::Defined(ComponentDefinedType::Stream(_) | ComponentDefinedType::Future(_)) => true,
        ComponentType::Instance(parts) => {
            parts.iter().any(|part| matches!(part, InstanceTypeDeclaration::Type(inner) if is_async(inner)))
        }
        _ => false,
    }
}

fn is_type(alias: &ComponentAlias<'_>) -> bool {
    matches!(
        alias,
        ComponentAlias::InstanceExport { kind: ComponentExternalKind::Type, .. }
            | ComponentAlias::Outer { kind: ComponentOuterAliasKind::Type, .. }
    )
}
