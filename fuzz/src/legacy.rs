//! The numax 0.1 ABI: a guest with all grants makes the calls that an input lists.
//!
//! The input is copied to address 0 of the guest's memory, so arguments can point into it. Each call is a byte that selects
//! the function, followed by its arguments in little-endian order. The byte 255 ends the list.

use bytes::Bytes;
use numax_crdt::{Key, NodeId};
use numax_policy::Policy;
use numax_replica::{Draft, Replica, ReplicaConfig};
use numax_runtime::{
    Allocation, Artifact, Backend, Bus, Engine, EngineConfig, Module, ModuleOptions, RunError, Runtime,
};
use numax_store::{Faults, MemDisk, MemGenerations};
use std::fmt::Write;
use std::sync::{Arc, LazyLock};
use tokio::sync::mpsc::channel;

const MAX_INPUT: usize = 4096;
const MAX_CALLS: usize = 64;
const END: u8 = 255;

/// A function's parameters, one letter each: `i` is an input and `o` an output buffer, both as pointer and length.
/// `n` is a 32-bit number, and `N` a 64-bit number. The corpus depends on the order, in which every call can succeed.
const FUNCTIONS: [(&str, &str); 41] = [
    ("db_delete", "i"),
    ("db_set", "ii"),
    ("db_get", "io"),
    ("db_exists", "i"),
    ("db_scan", "iNno"),
    ("db_keys", "iNno"),
    ("db_scan_after", "iino"),
    ("db_keys_after", "iino"),
    ("crdt_gcounter_inc", "iN"),
    ("crdt_gcounter_value", "io"),
    ("crdt_pncounter_inc", "iN"),
    ("crdt_pncounter_dec", "iN"),
    ("crdt_pncounter_value", "io"),
    ("crdt_lww_set", "ii"),
    ("crdt_lww_get", "io"),
    ("crdt_lww_map_remove", "ii"),
    ("crdt_lww_map_set", "iii"),
    ("crdt_lww_map_get", "iio"),
    ("crdt_lww_map_contains", "ii"),
    ("crdt_lww_map_entries", "io"),
    ("crdt_orset_remove", "ii"),
    ("crdt_orset_add", "ii"),
    ("crdt_orset_contains", "ii"),
    ("crdt_orset_elements", "io"),
    ("crdt_rga_insert", "iiio"),
    ("crdt_rga_delete", "ii"),
    ("crdt_rga_values", "io"),
    ("random_bytes", "o"),
    ("hash_sha256", "io"),
    ("hash_blake3", "io"),
    ("env_get", "io"),
    ("module_id", "o"),
    ("host_capabilities", "o"),
    ("event_emit", "ii"),
    ("net_node_id", "o"),
    ("net_peers", "o"),
    ("time_now", ""),
    ("time_monotonic", ""),
    ("host_log_v2", "i"),
    ("host_log", "i"),
    ("abort", "i"),
];

/// The text of every input buffer in the seeds. It is a valid key, and the name of a variable.
const WORD: &str = "NX_WORD";

const POLICY: &str = r#"
[capabilities]
counters = ["*"]
pn-counters = ["*"]
registers = ["*"]
maps = ["*"]
sets = ["*"]
lists = ["*"]
local = ["*"]
env = ["*"]
cluster = true
random = true
time = true
"#;

/// The import of one function, and the code that calls it if the input selects it.
fn import_and_call(number: usize, name: &str, parameters: &str) -> (String, String) {
    let bits = parameters.chars().flat_map(|letter| match letter {
        'N' => &[64][..],
        'n' => &[32],
        _ => &[32, 32],
    });
    let mut types = String::new();
    let mut arguments = String::new();
    let mut length = 1;
    for bits in bits {
        write!(types, " i{bits}").unwrap();
        write!(arguments, " (i{bits}.load offset={length} (local.get $at))").unwrap();
        length += bits / 8;
    }
    let (result, check) = match name {
        "abort" | "host_log" => ("", ""),
        "time_now" | "time_monotonic" => ("i64", "drop"),
        _ => ("i32", "call $check"),
    };
    let import = format!(r#"(import "nx" "{name}" (func ${name} (param{types}) (result {result})))"#);
    let call = format!(
        "(if (i32.eq (local.get $function) (i32.const {number})) (then
            (call ${name}{arguments}) {check}
            (local.set $at (i32.add (local.get $at) (i32.const {length})))))"
    );
    (import, call)
}

/// A guest that reads its calls from the register `calls`. It exits with 1 if a call returned an error code.
fn guest() -> String {
    let parts = FUNCTIONS.iter().enumerate();
    let (imports, calls): (String, String) =
        parts.map(|(number, (name, parameters))| import_and_call(number, name, parameters)).unzip();
    format!(
        r#"(module {imports}
            (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
            (memory (export "memory") 32)
            (data (i32.const {MAX_INPUT}) "calls")
            (global $failed (mut i32) (i32.const 0))
            (func $check (param i32)
                (if (i32.lt_s (local.get 0) (i32.const 0)) (then (global.set $failed (i32.const 1)))))
            (func (export "run") (local $at i32) (local $function i32) (local $count i32)
                (call $check (call $crdt_lww_get (i32.const {MAX_INPUT}) (i32.const 5) (i32.const 0) (i32.const {MAX_INPUT})))
                (loop $next
                    (local.set $function (i32.load8_u (local.get $at)))
                    {calls}
                    (local.set $count (i32.add (local.get $count) (i32.const 1)))
                    (br_if $next (i32.lt_u (local.get $count) (i32.const {MAX_CALLS}))))
                (if (global.get $failed) (then (call $exit (i32.const 1))))))"#
    )
}

/// What all inputs share. The guest is compiled once.
struct Host {
    threads: tokio::runtime::Runtime,
    engine: Engine,
    module: Module,
}

static HOST: LazyLock<Host> = LazyLock::new(|| {
    let threads = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let allocation = Allocation::OnDemand;
    let engine =
        Engine::new(EngineConfig { cache_dir: None, allocation, ..EngineConfig::default() }).unwrap();
    let env = [(WORD.into(), "value".into())].into();
    let options = ModuleOptions { name: "fuzzed".to_owned(), env, ..ModuleOptions::default() };
    let policy = Policy::parse(POLICY, "fuzzed.policy.toml").unwrap();
    let artifact = Artifact::new(wat::parse_str(guest()).unwrap(), policy, options).unwrap();
    let module = artifact.load(&engine).unwrap();
    Host { threads, engine, module }
});

/// A node without peers, with its datastore in memory.
struct Node {
    replica: Replica,
    bus: Bus,
}

#[async_trait::async_trait]
impl Backend for Node {
    async fn replica(&self) -> Result<Replica, String> {
        Ok(self.replica.clone())
    }

    async fn node_id(&self) -> Result<NodeId, String> {
        Ok(self.replica.node())
    }

    fn bus(&self) -> &Bus {
        &self.bus
    }
}

/// Runs the calls on a new datastore. The input is accepted if no call fails.
///
/// Bad arguments must give an error code. Only `abort` and the CPU quota may end the guest.
pub(crate) fn calls(mut input: Bytes) -> bool {
    input.truncate(MAX_INPUT);
    let Host { threads, engine, module } = &*HOST;
    let config = ReplicaConfig::new("", NodeId([1; 32]));
    let disk = Arc::new(MemDisk::with_faults(Faults::default()));
    let rows = Arc::new(MemGenerations::with_faults(Faults::default()));
    let replica = Replica::open_on(config, disk, rows).unwrap();
    let mut draft = Draft::new(replica.reader(), u64::MAX);
    draft.load_inline(true);
    draft.register_set(&Key::new("calls").unwrap(), input).unwrap();

    let ended = threads.block_on(async {
        replica.commit(draft.take()).await.unwrap();
        let node = Node { replica: replica.clone(), bus: Bus::default() };
        let runtime = Runtime::new(engine.clone(), Arc::new(node));
        // The receivers are dropped here, so the guest never waits for a reader.
        let output = [channel(1).0, channel(1).0];
        let ended = runtime.run_command_for(module, output).await;
        replica.shutdown().await.unwrap();
        ended
    });
    match ended {
        Ok(status) => status == 0,
        Err(RunError::CpuQuota { .. }) => false,
        Err(error) if error.to_string().contains("guest abort") => false,
        Err(error) => panic!("a call ended the guest: {error}"),
    }
}

/// One valid call of every function but `abort`.
pub(crate) fn seeds() -> Vec<Bytes> {
    const WORD_AT: u32 = 1000;
    const OUTPUT_AT: u32 = 8192;
    let mut seed = Vec::new();
    for (number, (_, parameters)) in (0..).zip(FUNCTIONS).filter(|(_, (name, _))| *name != "abort") {
        seed.push(number);
        let words = parameters.chars().flat_map(|letter| match letter {
            'i' => vec![WORD_AT, WORD.len() as u32],
            'o' => vec![OUTPUT_AT, 4096],
            'n' => vec![1],
            _ => vec![1, 0],
        });
        seed.extend(words.flat_map(u32::to_le_bytes));
    }
    seed.resize(WORD_AT as usize, END);
    seed.extend(WORD.as_bytes());
    vec![seed.into()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn the_guest_imports_every_function() {
        let mut names = FUNCTIONS.map(|(name, _)| name);
        names.sort_unstable();
        assert_eq!(names, numax_policy::legacy::FUNCTIONS.map(|(name, _)| name));
    }

    #[test]
    fn a_seed_with_changed_bytes_ends_no_guest() {
        let seed = seeds().remove(0);
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let rejected = (0..200).filter(|_| {
            let mut input = seed.to_vec();
            for _ in 0..8 {
                input[random.random_range(0..seed.len())] = random.random();
            }
            !calls(input.into())
        });
        assert!(rejected.count() > 50);
    }
}
