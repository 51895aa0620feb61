//! Makes the forward jumps of Go's functions direct.
//!
//! A goroutine can resume in the middle of a function, so each function begins with a dispatcher that selects a part by local 0:
//!
//! ```text
//! loop  block … block  local.get 0  br_table  end PART … end PART  end
//! ```
//!
//! Go compiles every jump to `i32.const N  local.set 0  br LOOP`. That costs an epoch check and an indirect branch for each `if`.
//! The block in front of a later part is still open, so a jump can leave that block instead. Each change here is equivalent by the
//! rules of WebAssembly alone, and a function of another shape stays as it is.

use wasmparser::Operator::{
    self, Block, Br, BrIf, BrTable, End, I32Const, I32Eqz, If, LocalGet, LocalSet, Loop,
};

/// Rewrites the body of a function.
pub(super) fn shorten(body: &mut Vec<Operator<'_>>) {
    let Some(at) = body.iter().position(|operator| matches!(operator, BrTable { .. })) else { return };
    let ([start @ .., LocalGet { local_index: 0 }, BrTable { targets }], parts) = body.split_at_mut(at + 1)
    else {
        return;
    };
    let Ok(mut table) = targets.targets().collect::<Result<Vec<u32>, _>>() else { return };
    table.push(targets.default());
    let blocks = start.iter().rev().take_while(|operator| matches!(operator, Block { .. })).count();
    if table.iter().any(|&target| target as usize >= blocks) {
        return;
    }
    if let Some(dispatcher) = start.iter_mut().rev().nth(blocks)
        && let Loop { blockty } = *dispatcher
        && !redirect(parts, &table, blocks as u32)
    {
        // A loop has an epoch check even if nothing repeats it.
        *dispatcher = Block { blockty };
    }
    // An ordinary call passes 0, and need not read the table.
    body.splice(at - 1..at - 1, [LocalGet { local_index: 0 }, I32Eqz, BrIf { relative_depth: table[0] }]);
}

/// Redirects the forward jumps in the code that follows the dispatcher. Returns whether anything may still branch to its loop.
fn redirect(parts: &mut [Operator<'_>], table: &[u32], blocks: u32) -> bool {
    // The dispatcher's blocks that have ended, and the open blocks inside the current part.
    let mut ended = 0;
    let mut nested = 0;
    let mut loops = false;
    for at in 0..parts.len() {
        let to_loop = nested + blocks - ended;
        match &mut parts[..=at] {
            [.., Block { .. } | Loop { .. } | If { .. }] => nested += 1,
            [.., End] if nested > 0 => nested -= 1,
            [.., End] if ended < blocks => ended += 1,
            [.., End] => break,
            [.., I32Const { value }, LocalSet { local_index: 0 }, Br { relative_depth }]
                if *relative_depth == to_loop =>
            {
                match table.get(*value as usize).and_then(|target| target.checked_sub(ended)) {
                    Some(ahead) => *relative_depth = nested + ahead,
                    None => loops = true,
                }
            }
            [.., Br { relative_depth } | BrIf { relative_depth }] => loops |= *relative_depth == to_loop,
            [.., BrTable { .. }] => loops = true,
            _ => {}
        }
    }
    loops
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_encoder::{BlockType::Empty, InstructionSink};
    use wasmparser::{BinaryReader, OperatorsReader};

    /// A function with three parts, which the values 0, 1 or 2, and 3 select. `middle` writes the second part.
    fn function(middle: impl FnOnce(&mut InstructionSink<'_>)) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut code = InstructionSink::new(&mut bytes);
        code.loop_(Empty)
            .block(Empty)
            .block(Empty)
            .block(Empty)
            .local_get(0)
            .br_table([0, 1, 1], 2)
            .end()
            .end();
        middle(&mut code);
        code.end().end().end();
        bytes
    }

    /// Whether the dispatcher is still a loop, and the depth of each `br`.
    fn shortened(function: &[u8]) -> (bool, Vec<u32>) {
        let mut body =
            OperatorsReader::new(BinaryReader::new(function, 0)).into_iter().map(Result::unwrap).collect();
        shorten(&mut body);
        assert_eq!(
            body[4..8],
            [LocalGet { local_index: 0 }, I32Eqz, BrIf { relative_depth: 0 }, LocalGet { local_index: 0 }]
        );
        let depths = body
            .iter()
            .filter_map(|it| if let Br { relative_depth } = it { Some(*relative_depth) } else { None });
        (matches!(body[0], Loop { .. }), depths.collect())
    }

    #[test]
    fn forward_jumps_leave_the_block_in_front_of_their_part() {
        let forward = function(|code| {
            code.local_get(1).if_(Empty).i32_const(3).local_set(0).br(2).end();
            code.i32_const(3).local_set(0).br(1);
        });
        assert_eq!(shortened(&forward), (false, vec![1, 0]));
    }

    #[test]
    fn other_branches_to_the_dispatcher_keep_its_loop() {
        for part in [0, 2, 9, -1] {
            assert_eq!(
                shortened(&function(|code| _ = code.i32_const(part).local_set(0).br(1))),
                (true, vec![1])
            );
        }
        assert_eq!(shortened(&function(|code| _ = code.i32_const(3).local_set(1).br(1))), (true, vec![1]));
        assert_eq!(shortened(&function(|code| _ = code.local_get(1).br_if(1))), (true, vec![]));
        assert_eq!(shortened(&function(|code| _ = code.local_get(1).br_table([0], 1))), (true, vec![]));
    }
}
