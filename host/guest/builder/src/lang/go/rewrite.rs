//! Connects Go's runtime and standard library to the SDK where Go has no hook, by redirecting calls in the linked module.

use super::{idle_poll, jumps, startup};
use std::collections::HashMap;
use std::convert::Infallible;
use wasm_encoder::reencode::{Error, Reencode, utils};
use wasm_encoder::{CodeSection, ExportKind, ExportSection, Function, FunctionSection, Instruction, Module};
use wasmparser::{
    CodeSectionReader, ExportSectionReader, FunctionSectionReader, KnownCustom, Name, Operator, Parser,
    Payload, TypeRef, ValType,
};

/// Functions of Go, and those of the SDK that replace them, as the linker spells their names.
const ROUND_TRIP: [&str; 2] =
    ["net_http.__Transport_.roundTrip", "numax.dev_sdk_internal_outbound.__standard_.RoundTrip"];
const INIT_PACKAGE: [&str; 2] = ["runtime.doInit1", "numax.dev_sdk_internal_startup.initPackage"];

const INITIALIZE: &str = "_initialize";

/// The core module with direct jumps, and with the SDK's hooks in place. A hook that the module does not contain is left out.
pub(super) fn rewrite(core: &[u8]) -> Result<Vec<u8>, Error> {
    let symbols = Symbols::read(core)?;
    let mut rewriter = Rewriter { types: symbols.types.clone(), ..Rewriter::default() };
    if let Some(import) = symbols.poll {
        let poll = rewriter.add(import, idle_poll::function(import));
        rewriter.redirects.push((import, poll));
    }
    rewriter.redirects.extend(symbols.pair(ROUND_TRIP));
    if let Some(redirect) = symbols.pair(INIT_PACKAGE)
        && let Some(&start) = symbols.exports.get(INITIALIZE)
        && let Some(&resume) = symbols.exports.get(startup::RESUME)
    {
        let snapshot = rewriter.add(start, startup::snapshot(start, &symbols.globals));
        let initialize = rewriter.add(start, startup::initialize(snapshot, resume, &symbols.globals));
        rewriter.exports = vec![(startup::SNAPSHOT, snapshot), (INITIALIZE, initialize)];
        rewriter.redirects.push(redirect);
    }
    let mut module = Module::new();
    rewriter.parse_core_module(&mut module, Parser::new(0), core)?;
    Ok(module.finish())
}

#[derive(Default)]
struct Symbols<'a> {
    /// The type of each function.
    types: Vec<u32>,
    globals: Vec<ValType>,
    /// The runtime's import of `poll_oneoff`.
    poll: Option<u32>,
    exports: HashMap<&'a str, u32>,
    functions: HashMap<&'a str, u32>,
}

impl<'a> Symbols<'a> {
    fn read(core: &'a [u8]) -> Result<Self, Error> {
        let mut symbols = Symbols::default();
        for payload in Parser::new(0).parse_all(core) {
            match payload? {
                Payload::ImportSection(imports) => {
                    for import in imports.into_imports() {
                        let import = import?;
                        let TypeRef::Func(ty) = import.ty else { continue };
                        if import.name == "poll_oneoff" {
                            symbols.poll.get_or_insert(symbols.types.len() as u32);
                        }
                        symbols.types.push(ty);
                    }
                }
                Payload::FunctionSection(types) => symbols.types.extend(types.into_iter().flatten()),
                Payload::GlobalSection(globals) => {
                    symbols.globals.extend(globals.into_iter().flatten().map(|it| it.ty.content_type));
                }
                Payload::ExportSection(exports) => {
                    symbols.exports.extend(exports.into_iter().flatten().map(|it| (it.name, it.index)));
                }
                Payload::CustomSection(section) => {
                    let KnownCustom::Name(subsections) = section.as_known() else { continue };
                    for subsection in subsections {
                        if let Name::Function(names) = subsection? {
                            symbols
                                .functions
                                .extend(names.into_iter().flatten().map(|it| (it.name, it.index)));
                        }
                    }
                }
                _ => {}
            }
        }
        Ok(symbols)
    }

    fn pair(&self, [original, replacement]: [&str; 2]) -> Option<(u32, u32)> {
        Some((*self.functions.get(original)?, *self.functions.get(replacement)?))
    }
}

#[derive(Default)]
struct Rewriter {
    /// The type of each original function.
    types: Vec<u32>,
    /// New functions with their types. They follow all others, so that no index changes.
    added: Vec<(u32, Function)>,
    /// Functions and their replacements. Only the replacement still calls the original.
    redirects: Vec<(u32, u32)>,
    exports: Vec<(&'static str, u32)>,
    /// The function that is being copied.
    current: u32,
}

impl Rewriter {
    /// Adds a function with the type of the function `like`, and returns its index.
    fn add(&mut self, like: u32, function: Function) -> u32 {
        self.added.push((self.types[like as usize], function));
        (self.types.len() + self.added.len() - 1) as u32
    }
}

impl Reencode for Rewriter {
    type Error = Infallible;

    fn instruction<'a>(&mut self, operator: Operator<'a>) -> Result<Instruction<'a>, Error> {
        if let Operator::Call { function_index } = operator
            && let Some(&(_, replacement)) = self.redirects.iter().find(|(from, _)| *from == function_index)
            && replacement != self.current
        {
            return Ok(Instruction::Call(replacement));
        }
        utils::instruction(self, operator)
    }

    fn parse_function_section(
        &mut self,
        all: &mut FunctionSection,
        section: FunctionSectionReader<'_>,
    ) -> Result<(), Error> {
        utils::parse_function_section(self, all, section)?;
        for (ty, _) in &self.added {
            all.function(*ty);
        }
        Ok(())
    }

    fn parse_export_section(
        &mut self,
        all: &mut ExportSection,
        section: ExportSectionReader<'_>,
    ) -> Result<(), Error> {
        for export in section {
            let export = export?;
            if self.exports.iter().all(|(name, _)| *name != export.name) {
                self.parse_export(all, export)?;
            }
        }
        for (name, function) in &self.exports {
            all.export(name, ExportKind::Func, *function);
        }
        Ok(())
    }

    fn parse_code_section(
        &mut self,
        code: &mut CodeSection,
        section: CodeSectionReader<'_>,
    ) -> Result<(), Error> {
        let imported = self.types.len() as u32 - section.count();
        for (index, body) in (imported..).zip(section) {
            self.current = index;
            let body = body?;
            let mut operators = body.get_operators_reader()?.into_iter().collect::<Result<_, _>>()?;
            jumps::shorten(&mut operators);
            let mut function = self.new_function_with_parsed_locals(&body)?;
            for operator in operators {
                function.instruction(&self.instruction(operator)?);
            }
            code.function(&function);
        }
        for (_, function) in &self.added {
            code.function(function);
        }
        Ok(())
    }
}
