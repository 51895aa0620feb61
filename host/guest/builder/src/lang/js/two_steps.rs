//! Makes the one-call handler enter the engine twice.
//!
//! A response may be returned only when no promise job is left, and JavaScript cannot ask for that. It can wait for a task of the
//! engine's event loop, but that costs a quarter of a small request. The engine runs all jobs before an export returns. So the
//! first step starts the handler, and the second takes its response: see `RESPOND` in `bindings.mjs`.

use crate::snapshot::{core, sections};
use crate::wit::VERSION;
use numax_policy::Handler;
use std::error::Error;
use wasm_encoder::reencode::{Reencode as _, RoundtripReencoder};
use wasm_encoder::{Encode, ExportSection, Function, Module, RawSection};
use wasmparser::{BinaryReader, Export, ExportSectionReader, FunctionSectionReader};

/// The core parameters of `respond`: four lists and a handle.
const PARAMETERS: u32 = 9;

/// The engine, with a new function in place of its `respond`. It imports this many functions.
pub(super) fn add(engine: &[u8], imported: u32) -> Result<Vec<u8>, Box<dyn Error>> {
    let sections = sections(engine)?;
    let section = |wanted| {
        BinaryReader::new(sections.iter().find(|(id, _)| *id == wanted).map_or(&[], |(_, data)| data), 0)
    };
    let types: Vec<u32> =
        FunctionSectionReader::new(section(core::FUNCTIONS))?.into_iter().collect::<Result<_, _>>()?;
    let exports: Vec<Export<'_>> =
        ExportSectionReader::new(section(core::EXPORTS))?.into_iter().collect::<Result<_, _>>()?;
    let name = format!("{}@{VERSION}#respond", Handler::Request.interface());
    let find = |name: &str| exports.iter().find(|export| export.name == name).map(|export| export.index);
    let (respond, post_return) =
        find(&name).zip(find(&format!("cabi_post_{name}"))).ok_or("the engine does not export `respond`")?;
    let ty = respond
        .checked_sub(imported)
        .and_then(|own| types.get(own as usize))
        .ok_or("the engine does not define `respond`")?;

    let mut out = Module::new();
    for &(id, data) in &sections {
        match id {
            core::FUNCTIONS => out.section(&RawSection { id, data: &appended(data, ty)? }),
            core::CODE => {
                out.section(&RawSection { id, data: &appended(data, &body(respond, post_return))? })
            }
            core::EXPORTS => {
                let mut changed = ExportSection::new();
                for &export in &exports {
                    let index =
                        if export.name == name { imported + types.len() as u32 } else { export.index };
                    RoundtripReencoder.parse_export(&mut changed, Export { index, ..export })?;
                }
                out.section(&changed)
            }
            _ => out.section(&RawSection { id, data }),
        };
    }
    Ok(out.finish())
}

/// `post_return(respond(…)); return respond(…)`
fn body(respond: u32, post_return: u32) -> Function {
    let mut function = Function::new([]);
    let step = |function: &mut Function| {
        for parameter in 0..PARAMETERS {
            function.instructions().local_get(parameter);
        }
        function.instructions().call(respond);
    };
    step(&mut function);
    function.instructions().call(post_return);
    step(&mut function);
    function.instructions().end();
    function
}

/// The contents of a section, with one more item.
fn appended(section: &[u8], item: &impl Encode) -> Result<Vec<u8>, Box<dyn Error>> {
    let mut reader = BinaryReader::new(section, 0);
    let mut out = Vec::with_capacity(section.len() + 64);
    (reader.read_var_u32()? + 1).encode(&mut out);
    out.extend_from_slice(reader.read_bytes(reader.bytes_remaining())?);
    item.encode(&mut out);
    Ok(out)
}
