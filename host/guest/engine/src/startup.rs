//! Start-up snapshots: runs the start of a language's runtime once, when its module is compiled.
//!
//! A core module asks for this by exporting [`EXPORT`]. The memory after that call becomes the initial memory of all instances.
//! Only memory is kept, so the module must save its globals there, and must reseed its random generators in each instance. It
//! must also work without a snapshot. The Go SDK does all three.
//!
//! The call reaches nothing outside: it gets random bytes, a stopped clock, an empty environment and no files.

use crate::pool::TABLE_ELEMENTS;
use wasm_encoder::{ConstExpr, DataSection, Encode, MemorySection};
use wasmparser::{BinaryReader, DataKind, DataSectionReader, MemorySectionReader, Operator};
use wasmtime::error::Context as _;
use wasmtime::{
    Caller, Extern, ExternType, Func, Instance, Memory, MemoryType, Module, Result, Store, StoreLimits,
    StoreLimitsBuilder, Val, bail, ensure,
};

/// The function that runs before the snapshot.
pub(crate) const EXPORT: &str = "numax-snapshot";

/// Epoch ticks that the call may take: 2 s. Go needs a few milliseconds.
const TICKS: u64 = 400;

/// The largest memory that gets a snapshot, in bytes.
const MAX_MEMORY: usize = 64 << 20;

/// Above this size wasmtime maps an image only if it is half full. Otherwise every instance copies it.
const ALWAYS_MAPPED: usize = 16 << 20;

const PAGE: usize = 4096;

/// The error number of WASI 0.1 for a file descriptor that is not open.
const BAD_DESCRIPTOR: i32 = 8;

/// An initial memory, as the contents of a module's memory and data sections.
pub(crate) struct Image {
    pub(crate) memories: Vec<u8>,
    pub(crate) data: Option<Vec<u8>>,
}

/// Calls [`EXPORT`] of a module that imports its memory, and returns that memory. Blocking.
pub(crate) fn snapshot(module: &Module, initial: &Image) -> Result<Image> {
    let limits = StoreLimitsBuilder::new().memory_size(MAX_MEMORY).table_elements(TABLE_ELEMENTS);
    let mut store = Store::new(module.engine(), limits.build());
    store.limiter(|limits| limits);
    let memory = load(&mut store, initial)?;
    let mut imports = Vec::<Extern>::new();
    for import in module.imports() {
        let name = import.name().to_owned();
        imports.push(match import.ty() {
            ExternType::Memory(_) => memory.into(),
            ExternType::Func(ty) => Func::new(&mut store, ty, move |caller, arguments, results| {
                results.fill(Val::I32(call_wasi(&name, arguments, memory, caller)?));
                Ok(())
            })
            .into(),
            _ => bail!("it imports {name}"),
        });
    }
    store.set_epoch_deadline(TICKS);
    let instance = Instance::new(&mut store, module, &imports)?;
    instance.get_typed_func::<(), ()>(&mut store, EXPORT)?.call(&mut store, ())?;
    save(memory.data(&store))
}

/// The functions of WASI 0.1 that a runtime calls while it starts. Returns the error number.
fn call_wasi(
    name: &str,
    arguments: &[Val],
    memory: Memory,
    mut caller: Caller<'_, StoreLimits>,
) -> Result<i32> {
    let mut write = |at: &i32, bytes: &[u8]| memory.write(&mut caller, at.cast_unsigned() as usize, bytes);
    match (name, arguments) {
        ("args_sizes_get" | "environ_sizes_get", [Val::I32(count), Val::I32(bytes)]) => {
            write(count, &[0; 4])?;
            write(bytes, &[0; 4])?;
        }
        // Earlier than any time that an instance reads. Go refuses zero.
        ("clock_time_get", [_, _, Val::I32(time)]) => write(time, &1_u64.to_le_bytes())?,
        ("random_get", [Val::I32(buffer), Val::I32(length @ 0..=256)]) => {
            write(buffer, &Vec::from_iter((0..*length).map(|_| rand::random::<u8>())))?;
        }
        ("fd_fdstat_get" | "fd_prestat_get", _) => return Ok(BAD_DESCRIPTOR),
        _ => bail!("it calls {name}"),
    }
    Ok(0)
}

fn load(store: &mut Store<StoreLimits>, image: &Image) -> Result<Memory> {
    let memories = MemorySectionReader::new(BinaryReader::new(&image.memories, 0))?;
    let ty = memories.into_iter().next().context("it has no memory")??;
    ensure!(ty.maximum.is_none() && !ty.memory64 && ty.page_size_log2.is_none(), "its memory is unusual");
    let memory = Memory::new(&mut *store, MemoryType::new(ty.initial.try_into()?, None))?;
    let Some(data) = &image.data else { return Ok(memory) };
    for segment in DataSectionReader::new(BinaryReader::new(data, 0))? {
        let segment = segment?;
        let DataKind::Active { offset_expr, .. } = segment.kind else { bail!("it has passive data") };
        let mut offset = offset_expr.get_operators_reader();
        let (Operator::I32Const { value }, Operator::End) = (offset.read()?, offset.read()?) else {
            bail!("the address of its data is not a constant");
        };
        memory.write(&mut *store, value.cast_unsigned() as usize, segment.data)?;
    }
    Ok(memory)
}

fn save(memory: &[u8]) -> Result<Image> {
    let mut data = DataSection::new();
    for (number, page) in memory.chunks(PAGE).enumerate().filter(|(_, page)| **page != [0; PAGE]) {
        data.active(0, &ConstExpr::i32_const((number * PAGE).try_into()?), page.iter().copied());
    }
    let filled = data.len() as usize * PAGE;
    ensure!(memory.len() < ALWAYS_MAPPED.max(2 * filled), "its memory is too sparse");
    let mut memories = MemorySection::new();
    memories.memory(wasm_encoder::MemoryType {
        minimum: memory.len() as u64 >> 16,
        maximum: None,
        memory64: false,
        shared: false,
        page_size_log2: None,
    });
    Ok(Image { memories: contents(&memories)?, data: Some(contents(&data)?) })
}

/// A section without the length before it.
fn contents(section: &impl Encode) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    section.encode(&mut bytes);
    let length = BinaryReader::new(&bytes, 0).read_var_u32()? as usize;
    Ok(bytes.split_off(bytes.len() - length))
}

#[cfg(test)]
mod tests {
    use crate::{Allocation, WasmConfig, WasmEngine};

    /// The byte that a new instance finds. It is 1 in the module, and the start-up function adds 1 before it runs `rest`.
    fn initial_byte(rest: &str, deterministic: bool) -> u32 {
        // Small modules are not divided.
        let padding = "v128.const i64x2 0 0 drop ".repeat(60_000);
        let component = format!(
            r#"(component
                (core module $shim (func (export "outside")))
                (core module $main
                    (import "shim" "outside" (func $outside))
                    (memory 1)
                    (data (i32.const 64) "\01")
                    (func unreachable {padding})
                    (func $get (export "get") (result i32) (i32.load (i32.const 64)))
                    (func (export "numax-snapshot")
                        (i32.store (i32.const 64) (i32.add (call $get) (i32.const 1))) {rest}))
                (core instance $shim (instantiate $shim))
                (core instance $main (instantiate $main (with "shim" (instance $shim))))
                (func (export "get") (result u32) (canon lift (core func $main "get"))))"#
        );
        let dir = tempfile::tempdir().unwrap();
        let cache_dir = Some(dir.path().join("code"));
        let allocation = Allocation::OnDemand;
        let engine =
            WasmEngine::new(WasmConfig { cache_dir, allocation, deterministic, ..WasmConfig::default() })
                .unwrap();
        let compiled = engine.compile(&mut wat::parse_str(component).unwrap().into()).unwrap();
        let mut store = wasmtime::Store::new(engine.wasmtime(), ());
        match deterministic {
            true => store.set_fuel(1 << 20).unwrap(),
            false => store.set_epoch_deadline(1 << 20),
        }
        let instance = compiled.isolate().unwrap().instantiate(&mut store).unwrap();
        instance.get_typed_func::<(), (u32,)>(&mut store, "get").unwrap().call(&mut store, ()).unwrap().0
    }

    #[test]
    fn instances_start_from_the_snapshot_unless_the_run_is_deterministic() {
        assert_eq!((initial_byte("", false), initial_byte("", true)), (2, 1));
    }

    #[test]
    fn a_start_that_fails_leaves_the_module_as_it_was() {
        for rest in ["(call $outside)", "(loop (br 0))", "(drop (memory.grow (i32.const 500)))"] {
            assert_eq!(initial_byte(rest, false), 1, "{rest}");
        }
    }
}
