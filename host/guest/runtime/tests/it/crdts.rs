//! User-defined types: a real one on two nodes, and the checker on some that break a law.

use crate::compat::{guest, send};
use crate::node::{Node, engine, engine_with, key, policy};
use numax_runtime::{Artifact, Engine, Module, ModuleOptions, RunError, Runtime};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;
use wit_bindgen_core::wit_parser::Resolve;

static GUEST: LazyLock<PathBuf> = LazyLock::new(|| {
    let wit = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../wit");
    let mut resolve = Resolve::default();
    resolve.push_dir(&wit).unwrap();
    let package = resolve.push_file(wit.join("experimental/crdts.wit")).unwrap();
    guest("crdts", resolve, package)
});

async fn run_with(node: &Node, grants: &str, steps: &str) -> Result<i32, RunError> {
    let options =
        ModuleOptions { args: steps.split(", ").map(str::to_owned).collect(), ..ModuleOptions::default() };
    let module = Module::load(&engine(), &*GUEST, policy(&format!("[capabilities]\n{grants}")), options);
    Runtime::new(engine(), node.backend()).run_command(&module.unwrap()).await
}

async fn run(node: &Node, steps: &str) {
    assert_eq!(run_with(node, "maps = ['best']", steps).await.expect(steps), 0);
}

fn states(node: &Node) -> u64 {
    node.draft().map_size(&key("best")).unwrap()
}

#[tokio::test]
async fn concurrent_states_are_merged_by_readers_and_stay_until_a_writer_has_seen_them() {
    let mut a = Node::new();
    let mut b = Node::elsewhere();
    run(&a, "invalid size, is nothing, add 1, add 7, add 7, is 71").await;
    run(&b, "add 52").await;
    send(&mut b, &a).await;
    run(&a, "is 752").await;
    assert_eq!(states(&a), 2);
    run(&a, "add 6").await;
    assert_eq!(states(&a), 1);

    run(&b, "add 9, is 952").await;
    send(&mut a, &b).await;
    send(&mut b, &a).await;
    for node in [&a, &b] {
        run(node, "is 976").await;
        assert_eq!(states(node), 2);
    }
}

#[tokio::test]
async fn a_value_needs_the_grants_of_its_map() {
    let node = Node::new();
    for (grants, steps) in [
        ("", "denied get, denied update"),
        ("maps.write = ['best']", "denied get, denied update"),
        ("maps.read = ['best']", "denied update, is nothing"),
    ] {
        assert_eq!(run_with(&node, grants, steps).await.expect(grants), 0);
    }
}

#[tokio::test]
async fn a_merge_has_the_quotas_of_its_caller_and_cannot_recurse() {
    let node = Node::new();
    let ended = run_with(&node, "maps = ['*']\n[quotas]\ncpu_ms_per_run = 50", "add 1, add spin").await;
    assert!(matches!(ended, Err(RunError::CpuQuota { .. })), "{ended:?}");
    let ended = run_with(&node, "maps = ['*']\n[quotas]\nmemory_max_mb = 2", "add 1, add 2").await;
    assert!(matches!(ended, Err(RunError::Memory { .. })), "{ended:?}");
    run(&node, "is nothing, add 1, add read").await;
}

/// Loads a type whose states are one byte: those bits of the seed, and merged by these instructions.
fn load(engine: &Engine, bits: u8, merge: &str) -> Result<Module, String> {
    let text = format!(
        r#"(component
            (import "wasi:random/insecure@0.2.0" (instance $random (export "get-insecure-random-u64" (func (result u64)))))
            (core func $random (canon lower (func $random "get-insecure-random-u64")))
            (core module $main
                (import "" "random" (func $random (result i64)))
                (memory (export "memory") 1) (data (i32.const 0) "\08\00\00\00\01")
                (global $free (mut i32) (i32.const 8))
                (func (export "realloc") (param i32 i32 i32 i32) (result i32)
                    (global.set $free (i32.add (global.get $free) (i32.const 1))) (global.get $free))
                (func $state (param i32) (result i32) (i32.store8 (i32.const 8) (local.get 0)) (i32.const 0))
                (func (export "sample") (param i64) (result i32) local.get 0 i32.wrap_i64 i32.const {bits} i32.and call $state)
                (func (export "merge") (param i32 i32 i32 i32) (result i32)
                    local.get 0 i32.load8_u local.get 2 i32.load8_u {merge} call $state)
                (func (export "run") (result i32) i32.const 0))
            (core instance $main (instantiate $main (with "" (instance (export "random" (func $random))))))
            (alias core export $main "memory" (core memory $memory))
            (alias core export $main "realloc" (core func $realloc))
            (func $sample (param "seed" u64) (result (list u8)) (canon lift (core func $main "sample") (memory $memory)))
            (func $merge (param "a" (list u8)) (param "b" (list u8)) (result (list u8))
                (canon lift (core func $main "merge") (memory $memory) (realloc $realloc)))
            (instance (export "numax:experimental/crdt-type@0.1.0") (export "merge" (func $merge)) (export "sample" (func $sample)))
            (func $run (result (result)) (canon lift (core func $main "run")))
            (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run))))"#
    );
    let artifact = Artifact::new(wat::parse_str(text).unwrap(), policy(""), ModuleOptions::default());
    artifact.unwrap().load(engine).map_err(|error| error.to_string())
}

#[test]
fn a_type_that_breaks_a_law_is_not_loaded() {
    load(&engine(), 255, "i32.or").unwrap();
    for (bits, merge, said) in [
        (255, "i32.add", "not idempotent"),
        (255, "drop", "not commutative"),
        (255, "i32.add i32.const 2 i32.div_u", "not associative"),
        (255, "i32.or call $random drop", "get-insecure-random-u64"),
        (0, "i32.add", "the same state"),
    ] {
        let error = load(&engine(), bits, merge).unwrap_err();
        assert!(error.contains("fails its check") && error.contains(said), "{merge}: {error}");
    }
    let impatient = engine_with(|config| config.call_cpu = Duration::from_millis(20));
    let error = load(&impatient, 255, "i32.or (loop (br 0))").unwrap_err();
    assert!(error.contains("guests.call_cpu"), "{error}");
}
