//! How core modules are linked, started and ended, and what that does to their writes.

use super::{ALL, load, run};
use crate::node::{Node, key, policy};
use numax_runtime::{Artifact, LoadError, ModuleOptions};

/// A module that increments the counter `a`, and then does this.
fn counting(then: &str) -> String {
    format!(
        r#"(module
            (import "nx" "crdt_gcounter_inc" (func $inc (param i32 i32 i64) (result i32)))
            (import "nx" "crdt_rga_insert" (func $insert (param i32 i32 i32 i32 i32 i32 i32 i32) (result i32)))
            (import "nx" "abort" (func $abort (param i32 i32)))
            (import "nx" "host_log" (func $log (param i32 i32)))
            (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
            (import "wasi_snapshot_preview1" "random_get" (func $random (param i32 i32) (result i32)))
            (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
            (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
            (import "wasi_snapshot_preview1" "fd_pwrite" (func $pwrite (param i32 i32 i32 i64 i32) (result i32)))
            (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
            (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
            (memory (export "memory") 17)
            (data (i32.const 0) "a\ff\0a\1b")
            (func $count (drop (call $inc (i32.const 0) (i32.const 1) (i64.const 1))))
            (func $sleep (drop (call $poll (i32.const 64) (i32.const 128) (i32.const 1) (i32.const 192))))
            (func $fill (param $times i32) (param $bytes i32)
                (loop
                    (drop (call $insert (i32.const 0) (i32.const 1) (i32.const 0) (i32.const 0)
                        (i32.const 0) (local.get $bytes) (i32.const 256) (i32.const 36)))
                    (br_if 0 (local.tee $times (i32.sub (local.get $times) (i32.const 1))))))
            (func (export "run") call $count {then}))"#
    )
}

#[tokio::test]
async fn the_end_decides_over_the_last_turn() {
    let counters = "[capabilities]\ncounters = ['a']\n";
    let quota = |line| format!("{counters}[quotas]\n{line}");
    let is_1970 = "(drop (call $clock (i32.const 0) (i64.const 0) (i32.const 0))) (call $exit (i64.eqz (i64.load (i32.const 0))))";
    for (then, policy, end, kept) in [
        (is_1970, ALL, "exit 0", 1),
        (is_1970, counters, "exit 1", 0),
        ("", ALL, "exit 0", 1),
        ("(call $exit (i32.const 0)) call $count", ALL, "exit 0", 1),
        ("(call $exit (i32.const 7))", ALL, "exit 7", 0),
        (
            "(call $exit (call $read (i32.const 0) (i32.const 64) (i32.const 1025) (i32.const 8)))",
            ALL,
            "exit 28",
            0,
        ),
        (
            "(call $exit (call $write (i32.const 1) (i32.const 64) (i32.const 1024) (i32.const 8)))",
            ALL,
            "exit 0",
            1,
        ),
        (
            "(call $exit (call $write (i32.const 1) (i32.const 64) (i32.const 1025) (i32.const 8)))",
            ALL,
            "exit 28",
            0,
        ),
        (
            "(call $exit (call $pwrite (i32.const 1) (i32.const 64) (i32.const -1) (i64.const 0) (i32.const 8)))",
            ALL,
            "exit 70",
            0,
        ),
        ("unreachable", ALL, "trapped", 0),
        ("(call $abort (i32.const 0) (i32.const 1))", ALL, "guest abort: a", 0),
        ("(call $abort (i32.const -1) (i32.const -1))", ALL, "guest abort", 0),
        ("call $sleep call $count unreachable", ALL, "trapped", 1),
        ("call $sleep", counters, "time = true", 0),
        ("(drop (call $random (i32.const 8) (i32.const 8)))", counters, "random = true", 0),
        ("(drop (call $random (i32.const 8) (i32.const -1)))", ALL, "trapped", 0),
        ("(loop br 0)", &quota("cpu_ms_per_run = 10"), "cpu_ms_per_run", 0),
        ("(drop (memory.grow (i32.const 99)))", &quota("memory_max_mb = 2"), "memory_max_mb", 0),
    ] {
        let node = Node::new();
        let (ended, ..) = run(&node, &load("ending", policy, &counting(then)).unwrap()).await;
        let ended = ended.map_or_else(|e| e.to_string(), |code| format!("exit {code}"));
        assert!(ended.contains(end), "{then}: {ended}");
        assert_eq!(node.counter("a"), kept, "{then}");
    }
}

#[tokio::test]
async fn a_run_may_write_more_than_a_batch_holds() {
    let node = Node::new();
    let guest = counting(
        "(call $fill (i32.const 5100) (i32.const 1)) (call $fill (i32.const 6) (i32.const 0x100000))",
    );
    run(&node, &load("filling", ALL, &guest).unwrap()).await.0.unwrap();
    assert_eq!(node.draft().list_size(&key("a")).unwrap(), 5106);
}

#[tokio::test]
async fn the_log_goes_to_standard_error() {
    let guest = counting("(call $log (i32.const -1) (i32.const 1)) (call $log (i32.const 0) (i32.const 4))");
    let (_, _, err) = run(&Node::new(), &load("logging", ALL, &guest).unwrap()).await;
    assert_eq!(String::from_utf8(err).unwrap(), "[guest] a\u{fffd}\n[guest] \u{fffd}\n");
}

#[tokio::test]
async fn entry_points_and_modules_without_memory() {
    for guest in [
        r#"(func (export "run")) (func (export "_start") unreachable) (func (export "_initialize") unreachable)"#,
        r#"(func (export "run") (param i32) unreachable) (func (export "_start"))"#,
        r#"(import "nx" "db_exists" (func $exists (param i32 i32) (result i32)))
           (func $check (if (i32.ne (call $exists (i32.const 0) (i32.const 0)) (i32.const -3)) (then unreachable)))
           (start $check) (export "run" (func $check))"#,
    ] {
        let module = load("entry", ALL, &format!("(module {guest})")).unwrap();
        assert_eq!(run(&Node::new(), &module).await.0.unwrap(), 0, "{guest}");
    }
}

#[test]
fn what_cannot_be_linked_is_named() {
    for (guest, policy, words) in [
        (r#"(import "env" "f" (func)) (func (export "run"))"#, "", "env.f: unknown"),
        (r#"(import "nx" "db_gett" (func)) (func (export "run"))"#, "", "did you mean db_get?"),
        (r#"(import "nx" "db_get" (func)) (func (export "run"))"#, "", "nx::db_get"),
        (r#"(func (export "run") (param i32))"#, "", "without parameters"),
        (r#"(func (export "run"))"#, "capabilities.fs = [{ host = '.', guest = '/a' }]", "grants `fs`"),
    ] {
        let e = load("unlinked", policy, &format!("(module {guest})")).unwrap_err();
        assert!(matches!(e, LoadError::CoreModule { .. }) && e.to_string().contains(words), "{e}");
    }
}

#[test]
fn text_and_cut_modules_are_refused() {
    let refused =
        |bytes: &[u8]| Artifact::new(bytes.into(), policy(""), ModuleOptions::default()).unwrap_err();
    assert!(refused(counting("").as_bytes()).to_string().contains("text format"));
    let whole = wat::parse_str(counting("")).unwrap();
    for part in [9, 100, whole.len() - 1] {
        assert!(matches!(refused(&whole[..part]), LoadError::Corrupt { .. }));
    }
}
