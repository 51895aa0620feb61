//! Malicious modules: each is stopped, logged and counted, and its neighbours are served meanwhile.

use crate::client::{Client, get};
use crate::families::{FAMILIES, tell};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, OPEN, engine, engine_with, key, load, load_with, new_engine, policy, soon};
use crate::server::{Server, serve_on, serve_with};
use numax_runtime::{Artifact, Engine, Module, ModuleOptions, RunError, Runtime};
use numax_runtime::{Quota, QuotaUse};
use std::cell::Cell;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

pub fn standing(module: &Module, quota: Quota) -> QuotaUse {
    module.quotas().into_iter().find(|used| used.quota == quota).unwrap()
}

/// Asks the nine neighbours in turn until it is enough, and gives the p99 of their answers.
async fn neighbours(server: &Server, enough: impl Fn() -> bool) -> Duration {
    let mut client = Client::connect(server.addr()).await;
    let mut took = Vec::new();
    while took.len() < 300 || !enough() {
        let start = Instant::now();
        client.request("GET", &format!("/{}", took.len() % 9)).await;
        assert_eq!(client.answer().await.unwrap().text(), "the guest has no such path");
        took.push(start.elapsed());
    }
    took.sort();
    took[took.len() * 99 / 100 - 1]
}

fn nine() -> Vec<Module> {
    let good = |n| load(Guest::Web, &format!("quotas-good-{n}"), &format!("{OPEN}[http]\nroutes = ['/{n}']"));
    (0..9).map(good).collect()
}

/// Prints the neighbours' p99 before an attack and while it is repeated.
async fn beside(server: &Server, what: &str, mut attack: impl AsyncFnMut()) {
    let before = neighbours(server, || true).await;
    let stopped = Cell::new(false);
    let attacks = async {
        loop {
            attack().await;
            stopped.set(true);
        }
    };
    tokio::select! {
        () = attacks => {}
        during = soon(what, neighbours(server, || stopped.get())) => {
            eprintln!("p99 of nine neighbours: {before:.1?} before {what}, {during:.1?} during it");
        }
    }
}

#[tokio::test]
async fn a_malicious_module_is_stopped_beside_nine_that_are_served() {
    let node = Node::new();
    let good = nine();
    let attacks = [
        // For comparison: what any busy client costs the others on one worker.
        ("/instance", "", None, ""),
        ("/spin", "cpu_ms_per_run = 20", Some((Quota::Cpu, 20)), "cpu_ms_per_run"),
        ("/grow?1000", "memory_max_mb = 8", Some((Quota::Memory, 8)), "memory_max_mb"),
        ("/leak", "", Some((Quota::Handles, 20_000)), "20000 handles"),
        ("/timers", "", Some((Quota::Handles, 20_000)), "20000 handles"),
        ("/shout", "cpu_ms_per_run = 50", Some((Quota::Log, 1000)), "log_lines_per_sec"),
        ("/write?1", "ops_per_sec = 10", Some((Quota::Ops, 10)), "quota=ops_per_sec"),
        (
            "/write?9999",
            "bytes_written_per_sec = 99",
            Some((Quota::Bytes, 99)),
            "quota=bytes_written_per_sec",
        ),
        ("/write?20000000", "", None, "path=/write "),
        ("/many-headers", "", None, "more than 500 headers"),
        ("/repeated-name", "", None, "more than 65536 bytes"),
        ("/recurse", "", None, "call stack exhausted"),
    ];
    for (n, (path, quotas, exceeds, logged)) in attacks.into_iter().enumerate() {
        let bad = load(Guest::Web, &format!("quotas-bad-{n}"), &format!("{OPEN}[quotas]\n{quotas}"));
        let server =
            serve_with(&node, good.iter().chain([&bad]).cloned().collect(), |c| c.heavy_threads = true).await;
        let mut client = Client::connect(server.addr()).await;
        beside(&server, path, async || {
            client.request("GET", path).await;
            let status = client.answer().await.unwrap().status();
            assert_eq!(status, if logged.is_empty() { 200 } else { 500 }, "{path}");
        })
        .await;
        let lines = logs::of(bad.name());
        assert!(
            logged.is_empty() || lines.iter().any(|line| line.contains(logged)),
            "{path}: {:?}",
            lines.last()
        );
        assert!(lines.iter().all(|line| line.len() < 20_000), "{path}");
        if let Some((quota, limit)) = exceeds {
            let standing = standing(&bad, quota);
            assert!(standing.exceeded > 0 && standing.limit == Some(limit), "{path}: {standing:?}");
            assert!(
                !matches!(quota, Quota::Cpu | Quota::Handles) || standing.used >= Some(limit),
                "{standing:?}"
            );
        }
    }
    for module in good {
        assert!(module.quotas().iter().all(|quota| quota.exceeded == 0));
        assert!(!module.grant().counters().cpu.is_zero() && standing(&module, Quota::Memory).used == Some(2));
    }
}

#[tokio::test]
async fn an_open_batch_counts_as_memory() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 6 << 20);
    let module = load_with(&engine, Guest::Web, "quotas-batch", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module.clone()], |_| {}).await;
    get(server.addr(), "/write?100000").await;
    server.idle().await;
    assert!(matches!(standing(&module, Quota::NodeMemory), QuotaUse { used: Some(0), exceeded: 1.., .. }));
}

#[tokio::test]
async fn a_module_stores_no_more_than_its_quota_and_may_remove_to_go_on() {
    let node = Node::new();
    let policy = "[capabilities]\nnetwork.serve = true\nmaps = ['m']\n[quotas]\nstorage_max_mb = 1";
    let module = load(Guest::Web, "quotas-storage", policy);
    let server = serve_with(&node, vec![module.clone()], |_| {}).await;
    let status = async |path: String| get(server.addr(), &path).await.status();
    // The quota takes the place of the disk's limit.
    node.disk.store(0, Ordering::Relaxed);
    // Only what stands under its keys counts, whoever has written it.
    for (map, bytes) in [("m", 500_000), ("more", 1_000_000)] {
        node.write(|draft| draft.map_set(&key(map), b"", vec![0; bytes].into()).unwrap()).await;
    }
    for _ in 0..30 {
        assert_eq!(status("/store?0".to_owned()).await, 200, "writing over a value takes no more room");
    }
    let mut stored = 1;
    while stored < 20 && status(format!("/store?{stored}")).await == 200 {
        stored += 1;
    }
    assert_eq!(stored, 6);
    assert!(get(server.addr(), "/store?x").await.text().contains("storage_max_mb = 1"));
    let full = standing(&module, Quota::Storage);
    assert!(matches!(full, QuotaUse { used: Some(1..), limit: Some(1), exceeded: 2, .. }), "{full:?}");
    assert_eq!(get(server.addr(), "/unstore?0").await.text(), "Ok(())");
    soon("room", async { while status("/store?x".to_owned()).await != 200 {} }).await;
}

#[tokio::test]
async fn a_module_without_a_quota_leaves_room_on_the_disk_for_its_neighbour() {
    let node = Node::new();
    let module =
        |name, rest| load(Guest::Web, name, &format!("[capabilities]\nnetwork.serve = true\n{rest}"));
    let modules = vec![
        module("quotas-disk", "maps = ['m']\n[http]\nroutes = ['/store']"),
        module("quotas-disk-neighbour", "counters = ['*']"),
    ];
    let server = serve_with(&node, modules, |_| {}).await;
    let store = async |field: usize| get(server.addr(), &format!("/store?{field}")).await;
    node.disk.store(10 * 950_000, Ordering::Relaxed);
    for field in 0..10 {
        assert_eq!(store(field).await.status(), 200);
    }
    assert!(store(10).await.text().contains("its share of the datastore's disk"));
    assert_eq!(get(server.addr(), "/visit").await.status(), 200);
    node.disk.store(1 << 30, Ordering::Relaxed);
    soon("room", async { while store(10).await.status() != 200 {} }).await;
}

#[tokio::test]
async fn a_module_without_a_quota_gets_less_where_others_have_much() {
    let node = Node::new();
    let module =
        |name, rest| load(Guest::Web, name, &format!("[capabilities]\nnetwork.serve = true\n{rest}"));
    let large = module(
        "quotas-share-large",
        "maps = ['m']\n[quotas]\nstorage_max_mb = 100\n[http]\nroutes = ['/store']",
    );
    let small = module("quotas-share-small", "counters = ['*']");
    let server = serve_with(&node, vec![large, small], |_| {}).await;
    // A counter takes less than a tenth of this, and more than a hundredth.
    node.disk.store(3000, Ordering::Relaxed);
    for _ in 0..5 {
        assert_eq!(get(server.addr(), "/visit").await.status(), 200);
    }
    assert_eq!(get(server.addr(), "/store?large").await.status(), 200);
    assert_eq!(get(server.addr(), "/visit").await.status(), 500);
}

#[tokio::test]
async fn batches_that_wait_fill_no_quota_and_do_not_pass_it() {
    let node = Node::new();
    let policy = "[capabilities]\nnetwork.serve = true\nmaps = ['m']\n[quotas]\nstorage_max_mb = 1";
    let server = serve_with(&node, vec![load(Guest::Web, "quotas-waiting", policy)], |_| {}).await;
    let stored = async |fields: Vec<usize>| {
        let mut all = tokio::task::JoinSet::new();
        for (addr, field) in fields.into_iter().map(|field| (server.addr(), field)) {
            all.spawn(async move { get(addr, &format!("/store?{field}")).await.status() });
        }
        all.join_all().await.into_iter().filter(|status| *status == 200).count()
    };
    assert_eq!(stored(vec![0; 60]).await, 60);
    let of_100_kb = stored((1..60).collect()).await;
    assert!((5..=14).contains(&of_100_kb), "{of_100_kb}");
}

#[tokio::test]
async fn open_batches_count_as_stored() {
    let node = Node::new();
    let policy = "[capabilities]\nnetwork.serve = true\nmaps = ['m']\n[quotas]\nstorage_max_mb = 1";
    let server = serve_with(&node, vec![load(Guest::Web, "quotas-open", policy)], |_| {}).await;
    assert!(get(server.addr(), "/write?100000").await.text().contains("storage_max_mb"));
}

#[test]
fn a_module_of_which_no_instance_fits_its_quota_is_not_loaded() {
    let tight = policy("[quotas]\nmemory_max_mb = 1");
    let error = Module::load(&engine(), Guest::Web.path(), tight, ModuleOptions::default()).unwrap_err();
    assert!(error.to_string().contains("needs at least 2 MiB of memory to start"), "{error}");
    for (pages, fits) in [(4095, true), (4096, false)] {
        let text = format!(r#"(module (memory (export "memory") {pages}) (func (export "run")))"#);
        let artifact = Artifact::new(wat::parse_str(text).unwrap(), policy(""), ModuleOptions::default());
        assert_eq!(artifact.unwrap().load(&engine()).is_ok(), fits, "without a quota");
    }
}

/// A command with so many instances of a core module.
fn command(engine: &Engine, core: &str, instances: usize) -> Module {
    let text = format!(
        r#"(component (core module $part {core}) {}
            (core module $main (func (export "run") (result i32) (loop (br 0)) (i32.const 0)))
            (core instance $main (instantiate $main))
            (func $run (result (result)) (canon lift (core func $main "run")))
            (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run))))"#,
        "(core instance (instantiate $part))".repeat(instances)
    );
    let policy = policy("[quotas]\nmemory_max_mb = 1");
    let artifact = Artifact::new(wat::parse_str(text).unwrap(), policy, ModuleOptions::default());
    artifact.unwrap().load(engine).unwrap()
}

/// Runs such a command on a node with ten places.
async fn run(core: &str, instances: usize, at_once: usize) -> (RunError, Module) {
    let node = Node::new();
    let engine = new_engine(10);
    let module = command(&engine, core, instances);
    let runtime = Runtime::new(engine, node.backend());
    let mut runs = tokio::task::JoinSet::new();
    for (runtime, module) in vec![(runtime, module.clone()); at_once] {
        runs.spawn(async move { runtime.run_command(&module).await });
    }
    (soon("a failure", runs.join_next()).await.unwrap().unwrap().unwrap_err(), module)
}

#[tokio::test]
async fn tables_count_as_memory_and_a_bomb_of_them_is_stopped_beside_nine_that_are_served() {
    let bomb = "(table 1 funcref) (start 0)
        (func (loop (br_if 0 (i32.ne (table.grow (ref.null func) (i32.const 1000)) (i32.const -1)))))";
    let node = Node::new();
    let bomb = command(&engine(), bomb, 16);
    let server = serve_with(&node, nine(), |_| {}).await;
    beside(&server, "a table bomb", async || {
        let runtime = server.runtime.clone();
        let bomb = bomb.clone();
        let ended = tokio::spawn(async move { runtime.run_command(&bomb).await }).await.unwrap();
        assert!(matches!(ended, Err(RunError::Memory { limit: 1 })), "{ended:?}");
    })
    .await;
}

#[tokio::test]
async fn a_trickling_body_is_stopped_beside_nine_that_are_served() {
    let node = Node::new();
    let mut modules = nine();
    modules.push(load(Guest::Web, "quotas-trickled", OPEN));
    let server = serve_with(&node, modules, |c| c.timeout = Duration::from_millis(300)).await;
    beside(&server, "a trickling body", async || {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/request").await;
        let head = loop {
            client.try_send("1\r\nx\r\n").await;
            if let Ok(head) = tokio::time::timeout(Duration::from_millis(20), client.head()).await {
                break head.unwrap();
            }
        };
        assert_eq!(head.status, 504);
    })
    .await;
}

#[tokio::test]
async fn instances_with_two_memories_do_not_empty_the_pool() {
    let (error, module) = run("(memory 1)", 2, 5).await;
    assert!(standing(&module, Quota::Instances).exceeded > 0, "{error}");
}

#[tokio::test]
async fn a_profile_names_the_function_that_burns_the_time() {
    let node = Node::new();
    let folder = tempfile::tempdir().unwrap();
    let engine = engine_with(|c| {
        (c.profile_dir, c.call_cpu) = (Some(folder.path().join("new")), Duration::from_millis(30))
    });
    let module = load_with(&engine, Guest::Web, "profiled", OPEN, ModuleOptions::default());
    let server = serve_on(engine.clone(), &node, vec![module], |_| {}).await;
    get(server.addr(), "/spin").await;
    engine.write_profiles();
    let profile = std::fs::read(folder.path().join("new/profiled.profile.json")).unwrap();
    let thread = &serde_json::from_slice::<serde_json::Value>(&profile).unwrap()["threads"][0];
    assert!(
        thread["samples"]["length"].as_u64() > Some(0) && thread.to_string().contains("handle"),
        "{thread}"
    );
}

#[tokio::test]
async fn calls_in_a_row_without_a_loop_are_held_to_the_quota() {
    let core = |import: &str, arguments: &str| {
        format!(
            r#"(module (import {import} (func $f (param {}) (result i32)))
                (memory (export "memory") 32) (func (export "run") {}))"#,
            "i32 ".repeat(arguments.matches("i32").count()),
            format!("{arguments} call $f drop ").repeat(3000)
        )
    };
    let legacy = core(r#""nx" "hash_sha256""#, "i32.const 0 i32.const 1000000 i32.const 0 i32.const 32");
    let preview1 = core(r#""wasi_snapshot_preview1" "random_get""#, "i32.const 0 i32.const 1000000");
    // wasmtime's own function, whose answer needs no allocator of the guest.
    let component = format!(
        r#"(component
            (import "wasi:http/types@0.2.0" (instance $http
                (export "fields" (type $fields (sub resource)))
                (export "[constructor]fields" (func (result (own $fields))))
                (export "[method]fields.has" (func (param "self" (borrow $fields)) (param "name" string) (result bool)))))
            (core module $memory (memory (export "memory") 128))
            (core instance $memory (instantiate $memory))
            (alias core export $memory "memory" (core memory $bytes))
            (core func $new (canon lower (func $http "[constructor]fields")))
            (core func $has (canon lower (func $http "[method]fields.has") (memory $bytes)))
            (core module $main
                (import "" "new" (func $new (result i32)))
                (import "" "has" (func $has (param i32 i32 i32) (result i32)))
                (func (export "run") (result i32) (local i32) call $new local.set 0 {} i32.const 0))
            (core instance $main (instantiate $main (with "" (instance (export "new" (func $new)) (export "has" (func $has))))))
            (func $run (result (result)) (canon lift (core func $main "run")))
            (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run))))"#,
        "local.get 0 i32.const 0 i32.const 8000000 call $has drop ".repeat(3000)
    );
    let node = Node::new();
    let engine = new_engine(10);
    for (name, text) in [("component", component), ("preview 1", preview1), ("legacy", legacy)] {
        let policy = policy("capabilities.random = true\nquotas.cpu_ms_per_run = 20");
        let artifact = Artifact::new(wat::parse_str(text).unwrap(), policy, ModuleOptions::default());
        let module = artifact.unwrap().load(&engine).unwrap();
        let ended = Runtime::new(engine.clone(), node.backend()).run_command(&module).await;
        assert!(matches!(ended, Err(RunError::CpuQuota { .. })), "{name}: {ended:?}");
    }
}

#[tokio::test]
async fn a_cpu_quota_trap_names_the_function_that_was_running() {
    for body in ["(loop (br 0))", "(loop (drop (call $now)) (br 0))"] {
        let text = format!(
            r#"(module (import "nx" "time_now" (func $now (result i64))) (memory (export "memory") 1)
                (func $endless {body}) (func $outer (export "run") (call $endless)))"#
        );
        let policy = policy("capabilities.time = true\nquotas.cpu_ms_per_run = 8");
        let node = Node::new();
        let engine = new_engine(10);
        let artifact = Artifact::new(wat::parse_str(text).unwrap(), policy, ModuleOptions::default());
        let module = artifact.unwrap().load(&engine).unwrap();
        let error = Runtime::new(engine, node.backend()).run_command(&module).await.unwrap_err();
        assert!(error.to_string().ends_with("in its policy; at endless; at outer"), "{error}");
    }
}

#[tokio::test]
async fn what_a_guest_computes_before_it_is_first_interrupted_counts() {
    let text = r#"(module (import "nx" "time_now" (func $now (result i64))) (memory (export "memory") 3000)
        (func (export "run") (memory.fill (i32.const 0) (i32.const 1) (i32.const 196000000)) (drop (call $now))))"#;
    let policy = policy("capabilities.time = true\nquotas.cpu_ms_per_run = 8");
    let node = Node::new();
    let engine = new_engine(10);
    let module =
        Artifact::new(wat::parse_str(text).unwrap(), policy, ModuleOptions::default()).unwrap().load(&engine);
    let ended = Runtime::new(engine, node.backend()).run_command(&module.unwrap()).await;
    assert!(matches!(ended, Err(RunError::CpuQuota { .. })), "{ended:?}");
}

#[tokio::test]
async fn a_guest_is_stopped_on_its_way_back_from_a_recursion() {
    let text = format!(
        r#"(module (memory (export "memory") 1) (global $g (mut f64) (f64.const 2))
            (func $down (param i32) (if (local.get 0) (then (call $down (i32.sub (local.get 0) (i32.const 1)))))
                (global.set $g (f64.add (f64.const 2) (global.get $g) {})))
            (func (export "run") (call $down (i32.const 3000))))"#,
        "(f64.sqrt)".repeat(40_000)
    );
    let node = Node::new();
    let engine = new_engine(10);
    let policy = policy("quotas.cpu_ms_per_run = 20");
    let module =
        Artifact::new(wat::parse_str(text).unwrap(), policy, ModuleOptions::default()).unwrap().load(&engine);
    let ended = Runtime::new(engine, node.backend()).run_command(&module.unwrap()).await;
    assert!(matches!(ended, Err(RunError::CpuQuota { .. })), "{ended:?}");
}

#[tokio::test]
async fn the_names_of_a_range_count_as_memory_with_their_copies() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 44 << 20);
    let module = load_with(&engine, Guest::Families, "quotas-range", FAMILIES, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    for (bytes, fails) in [(10, None), (1 << 20, Some("unavailable")), ((1 << 20) + 1, Some("invalid"))] {
        let name = "x".repeat(bytes);
        let range = serde_json::json!({"prefix": name, "after": name, "before": name});
        let answers = tell(&server, serde_json::json!([["maps.entries", "m", range]])).await;
        assert_eq!(answers[0]["fails"].as_str(), fails);
    }
}

#[tokio::test]
async fn an_answer_counts_as_memory_while_the_guest_makes_room_for_it() {
    let text = r#"(component
        (import "wasi:random/insecure@0.2.0" (instance $random
            (export "get-insecure-random-bytes" (func (param "len" u64) (result (list u8))))))
        (core module $libc (memory (export "memory") 1)
            (func (export "realloc") (param i32 i32 i32 i32) (result i32) (loop (br 0)) i32.const 0))
        (core instance $libc (instantiate $libc))
        (alias core export $libc "memory" (core memory $bytes))
        (alias core export $libc "realloc" (core func $realloc))
        (core func $get (canon lower (func $random "get-insecure-random-bytes") (memory $bytes) (realloc $realloc)))
        (core module $main
            (import "" "get" (func $get (param i64 i32)))
            (func (export "run") (result i32) (call $get (i64.const 0x100000) (i32.const 0)) i32.const 0))
        (core instance $main (instantiate $main (with "" (instance (export "get" (func $get))))))
        (func $run (result (result)) (canon lift (core func $main "run")))
        (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run))))"#;
    let node = Node::new();
    let engine = new_engine(10);
    let artifact = Artifact::new(wat::parse_str(text).unwrap(), policy(""), ModuleOptions::default());
    let module = artifact.unwrap().load(&engine).unwrap();
    let runtime = Runtime::new(engine, node.backend());
    let counted = async {
        while standing(&module, Quota::NodeMemory).used < Some(2) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        ended = async { tokio::join!(runtime.run_command(&module), runtime.run_command(&module)) } => panic!("{ended:?}"),
        () = soon("two answers", counted) => {}
    }
}

#[tokio::test]
async fn all_instances_of_a_module_keep_to_its_share() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 800 << 20);
    let policy = format!("{OPEN}[quotas]\nshare_percent = 10");
    let module = load_with(&engine, Guest::Web, "quotas-share", &policy, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module.clone()], |_| {}).await;
    let mut clients = Vec::new();
    for _ in 0..3 {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/keep?25").await;
        clients.push((client.head().await.unwrap().status, client));
        assert!(module.grant().counters().memory <= 60 << 20);
    }
    assert_eq!([clients[0].0, clients[1].0], [200, 200]);
    assert_eq!(get(server.addr(), "/grow?60").await.status(), 503);
    assert_eq!(standing(&module, Quota::NodeMemory).limit, Some(60), "a quarter is for what has ended");
}

#[tokio::test]
async fn a_module_that_has_logged_much_logs_little_while_the_disk_is_nearly_full() {
    // The disk of these nodes has nothing free.
    let node = Node::new();
    let module = load(Guest::Web, "quotas-log-room", &format!("{OPEN}[quotas]\ncpu_ms_per_run = 50"));
    let server = serve_with(&node, vec![module], |_| {}).await;
    let logged = async || {
        get(server.addr(), "/shout").await;
        logs::of("quotas-log-room")
    };
    soon("the warning", async { while !logged().await.iter().any(|line| line.contains("rotate")) {} }).await;
    let before = logged().await.len();
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(logged().await.len() < before + 100);
    // One of no size has no reserve.
    node.disk.store(0, Ordering::Relaxed);
    soon("more lines", async { while logged().await.len() < before + 1000 {} }).await;
}
