//! Lets a guest be interrupted on its way back from a recursion.
//!
//! wasmtime looks at the epoch where a function or a loop begins, never after a return. So what a function computes behind a
//! call, it can compute once for each of thousands of frames without a look. An empty loop is put into every long stretch of that.
//!
//! A trap copies a function's name for each frame, outside of all quotas. So long names are cut.

use wasm_encoder::{Encode, NameMap, NameSection};
use wasmparser::{
    BinaryReader, FunctionBody, ImportSectionReader, Name, NameSectionReader, Operator, TypeRef,
};
use wasmtime::{Result, ensure};

/// Instructions that may follow a call without a look.
const STRETCH: u32 = 250;

/// `loop end`, which is valid anywhere.
const LOOK: [u8; 3] = [0x03, 0x40, 0x0b];

/// Bytes of a name that are kept: more than a stack shows of it.
const MAX_NAME: usize = 2048;

/// Components within each other. Those that are loaded have been held to less.
const MAX_DEPTH: usize = 100;

/// A component or core module in which all code can be interrupted.
pub(crate) fn interruptible(wasm: &[u8]) -> Result<Vec<u8>> {
    sections(BinaryReader::new(wasm, 0), 0)
}

fn sections(mut reader: BinaryReader<'_>, depth: usize) -> Result<Vec<u8>> {
    const CUSTOM: u8 = 0;
    const MODULE: u8 = 1;
    const COMPONENT: u8 = 4;
    const IMPORTS: u8 = 2;
    const CODE: u8 = 10;
    ensure!(depth < MAX_DEPTH, "it nests too many components");
    let mut out = reader.read_bytes(8)?.to_vec();
    let mut imported = 0;
    out.reserve(reader.bytes_remaining());
    let is_core = wasmparser::Parser::is_core_wasm(&out);
    while !reader.eof() {
        let id = reader.read_u8()?;
        let mut body = reader.read_reader()?;
        out.push(id);
        match (is_core, id) {
            (false, MODULE | COMPONENT) => sections(body, depth + 1)?.encode(&mut out),
            (true, CUSTOM) if body.clone().read_string()? == "name" => names(body)?.encode(&mut out),
            (true, CODE) => functions(body, imported)?.encode(&mut out),
            _ => {
                if is_core && id == IMPORTS {
                    for import in ImportSectionReader::new(body.clone())?.into_imports() {
                        imported += u32::from(matches!(import?.ty, TypeRef::Func(_)));
                    }
                }
                body.read_bytes(body.bytes_remaining())?.encode(&mut out);
            }
        }
    }
    Ok(out)
}

/// Those of the module and its functions, as far as they can be read: a fault in them does not make a module invalid.
fn names(mut section: BinaryReader<'_>) -> Result<NameSection> {
    fn cut(name: &str) -> &str {
        name.split_at(name.floor_char_boundary(MAX_NAME)).0
    }
    section.skip_string()?;
    let mut out = NameSection::new();
    let mut functions = NameMap::new();
    for part in NameSectionReader::new(section).map_while(Result::ok) {
        match part {
            Name::Module { name, .. } => out.module(cut(name)),
            Name::Function(all) => {
                all.into_iter().map_while(Result::ok).for_each(|it| functions.append(it.index, cut(it.name)));
            }
            _ => {}
        }
    }
    out.functions(&functions);
    Ok(out)
}

fn functions(mut section: BinaryReader<'_>, imported: u32) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    let count = section.read_var_u32()?;
    count.encode(&mut out);
    for _ in 0..count {
        function(&FunctionBody::new(section.read_reader()?), imported)?.encode(&mut out);
    }
    ensure!(section.eof(), "there are bytes behind the last function of a module");
    Ok(out)
}

/// A block that is open.
struct Block {
    /// The stretch at its beginning, and the longest with which a branch reaches its end.
    begin: u32,
    end: u32,
    is_loop: bool,
}

fn function(body: &FunctionBody<'_>, imported: u32) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    let mut rest = body.as_bytes();
    let mut operators = body.get_operators_reader()?;
    let mut blocks = Vec::<Block>::new();
    // On the longest way here, the instructions from a call on; 0 if no call has come since the last look.
    let mut stretch = 0;
    while !operators.eof() {
        let (operator, at) = operators.read_with_offset()?;
        if stretch > STRETCH {
            let before;
            (before, rest) = rest.split_at(rest.len() - (body.range().end - at));
            out.extend([before, &LOOK].concat());
            stretch = 0;
        }
        stretch += u32::from(stretch > 0 && !matches!(operator, Operator::Block { .. } | Operator::End));
        let mut branch = |depth: u32| {
            if let Some(block) = blocks.iter_mut().nth_back(depth as usize).filter(|block| !block.is_loop) {
                block.end = block.end.max(stretch);
            }
        };
        stretch = match operator {
            // The module's own functions begin with a look. Those of the engine need not.
            Operator::Call { function_index } if function_index >= imported => 1,
            Operator::Call { .. } | Operator::CallIndirect { .. } => stretch.max(1),
            Operator::Loop { .. } => {
                blocks.push(Block { begin: 0, end: 0, is_loop: true });
                0
            }
            Operator::Block { .. } | Operator::If { .. } => {
                let end = if matches!(operator, Operator::If { .. }) { stretch } else { 0 };
                blocks.push(Block { begin: stretch, end, is_loop: false });
                stretch
            }
            Operator::Else => {
                branch(0);
                blocks.last().map_or(0, |block| block.begin)
            }
            Operator::End => blocks.pop().map_or(0, |block| block.end).max(stretch),
            Operator::Br { relative_depth } => {
                branch(relative_depth);
                0
            }
            Operator::BrIf { relative_depth } => {
                branch(relative_depth);
                stretch
            }
            Operator::BrTable { targets } => {
                targets.targets().flatten().chain([targets.default()]).for_each(branch);
                0
            }
            Operator::Return | Operator::Unreachable => 0,
            _ => stretch,
        };
    }
    out.extend(rest);
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many looks a function gets in which `~` stands for 200 instructions.
    fn looks(code: &str) -> usize {
        let code = code.replace('~', &"nop ".repeat(200));
        let text = format!(
            r#"(component (component (core module (import "" "" (func $host)) (func $own {code}))))"#
        );
        let wasm = wat::parse_str(text).unwrap();
        let changed = interruptible(&wasm).unwrap();
        wasmparser::validate(&changed).unwrap();
        changed.windows(3).filter(|bytes| *bytes == LOOK).count()
    }

    #[test]
    fn only_long_ways_behind_a_call_get_a_look() {
        for harmless in ["~ ~ ~", "call $own ~ call $own ~", "call $own ~ loop ~ ~ end"] {
            assert_eq!(looks(harmless), 0, "{harmless}");
        }
        for long in [
            "call $own ~ ~",
            "call $own ~ call $host ~",
            "call $own ~ (if (i32.const 0) (then call $own)) ~",
            "call $own (if (i32.const 0) (then ~) (else call $own)) ~",
            "call $own ~ (block (br_if 0 (i32.const 1)) (loop nop)) ~",
            "call $own ~ (block (block (br_table 0 1 (i32.const 1))) call $own) ~",
        ] {
            assert_eq!(looks(long), 1, "{long}");
        }
    }

    #[test]
    fn long_names_are_cut() {
        let module = |letters| {
            let name = "€".repeat(letters);
            wat::parse_str(format!(r#"(module (@name "{name}") (func $short) (func (@name "{name}")))"#))
                .unwrap()
        };
        assert!(interruptible(&module(10_000)).unwrap() == module(MAX_NAME / 3));
    }
}
