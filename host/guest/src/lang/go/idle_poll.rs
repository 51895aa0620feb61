//! Keeps Go's collector from ending turns.
//!
//! Once a timer exists, Go's runtime polls for nothing and without waiting after each collection. To the host every poll is a commit
//! point, so locks would be let go and writes kept wherever a handler happens to allocate. Such a poll is answered in the module.

use std::convert::Infallible;
use wasm_encoder::reencode::{Error, Reencode, utils};
use wasm_encoder::{BlockType, CodeSection, Function, FunctionSection, Instruction, MemArg, Module};
use wasmparser::{CodeSectionReader, FunctionSectionReader, Operator, Parser, Payload, TypeRef};

/// Where a subscription of WASI 0.1 has its kind, which is 0 for a clock, and a clock's time.
const KIND: MemArg = MemArg { offset: 8, align: 0, memory_index: 0 };
const TIMEOUT: MemArg = MemArg { offset: 24, align: 3, memory_index: 0 };

/// The core module with a function of its own in front of `poll_oneoff`.
pub(super) fn answer_inside(core: &[u8]) -> Result<Vec<u8>, Error> {
    let (mut poll, mut functions) = (None, 0);
    for payload in Parser::new(0).parse_all(core) {
        match payload? {
            Payload::ImportSection(imports) => {
                for import in imports.into_imports() {
                    let import = import?;
                    let TypeRef::Func(ty) = import.ty else { continue };
                    if import.name == "poll_oneoff" {
                        poll.get_or_insert((functions, ty));
                    }
                    functions += 1;
                }
            }
            Payload::FunctionSection(section) => functions += section.count(),
            _ => {}
        }
    }
    let Some((import, ty)) = poll else { return Ok(core.to_vec()) };
    let mut module = Module::new();
    Redirect { import, ty, added: functions }.parse_core_module(&mut module, Parser::new(0), core)?;
    Ok(module.finish())
}

/// Adds that function behind all others, so that none changes its number.
struct Redirect {
    import: u32,
    ty: u32,
    added: u32,
}

impl Reencode for Redirect {
    type Error = Infallible;

    fn instruction<'a>(&mut self, operator: Operator<'a>) -> Result<Instruction<'a>, Error> {
        match operator {
            Operator::Call { function_index } if function_index == self.import => {
                Ok(Instruction::Call(self.added))
            }
            other => utils::instruction(self, other),
        }
    }

    fn parse_function_section(
        &mut self,
        all: &mut FunctionSection,
        section: FunctionSectionReader<'_>,
    ) -> Result<(), Error> {
        utils::parse_function_section(self, all, section)?;
        all.function(self.ty);
        Ok(())
    }

    fn parse_code_section(
        &mut self,
        code: &mut CodeSection,
        section: CodeSectionReader<'_>,
    ) -> Result<(), Error> {
        utils::parse_code_section(self, code, section)?;
        let [subscriptions, events, count, found] = [0, 1, 2, 3];
        let mut function = Function::new([]);
        let mut body = function.instructions();
        body.local_get(count).i32_const(1).i32_eq();
        body.local_get(subscriptions).i32_load8_u(KIND).i32_eqz().i32_and();
        body.local_get(subscriptions).i64_load(TIMEOUT).i64_eqz().i32_and();
        // No events, and success.
        body.if_(BlockType::Empty);
        body.local_get(found).i32_const(0).i32_store(MemArg { offset: 0, align: 2, memory_index: 0 });
        body.i32_const(0).return_().end();
        body.local_get(subscriptions)
            .local_get(events)
            .local_get(count)
            .local_get(found)
            .call(self.import)
            .end();
        code.function(&function);
        Ok(())
    }
}
