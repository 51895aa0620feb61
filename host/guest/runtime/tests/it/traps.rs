//! Unsupported imports that the policy links to functions that trap.

use crate::node::{Node, engine, policy};
use numax_runtime::{Artifact, LoadError, ModuleOptions, RunError, Runtime};

const TRAP: &str = "unsupported_imports = 'trap'\ncapabilities.time = true";

/// Imports of every kind. `wasi:io/poll` has a function and a resource too many, and shares `pollable` with all others.
const IMPORTS: &str = r#"
    (import "wasi:io/poll@0.2.99" (instance $poll
        (export "pollable" (type $p (sub resource)))
        (export "alarm" (type $alarm (sub resource)))
        (export "[method]pollable.block" (func (param "self" (borrow $p))))
        (export "later" (func))))
    (alias export $poll "pollable" (type $pollable))
    (import "wasi:clocks/monotonic-clock@0.2.0" (instance $clock
        (export "pollable" (type $p (eq $pollable)))
        (export "subscribe-duration" (func (param "when" u64) (result (own $p))))))
    (import "acme:db/store@1.0.0" (instance $store
        (export "pollable" (type $p (eq $pollable)))
        (export "connection" (type $c (sub resource)))
        (export "[constructor]connection" (func (result (own $c))))
        (export "watch" (func (param "p" (own $p))))))
    (alias export $store "connection" (type $connection))
    (import "acme:db/store@1.1.0" (instance $newer
        (export "connection" (type $c (eq $connection)))
        (export "close" (func (param "c" (own $c))))
        (export "ping" (func))))
    (import "wasi:random/random@0.9.0" (instance $random (export "get-random-u64" (func (result u64)))))
    (import "plain" (func $plain))
    (core func $block (canon lower (func $poll "[method]pollable.block")))
    (core func $later (canon lower (func $poll "later")))
    (core func $timer (canon lower (func $clock "subscribe-duration")))
    (core func $connect (canon lower (func $store "[constructor]connection")))
    (core func $watch (canon lower (func $store "watch")))
    (core func $ping (canon lower (func $newer "ping")))
    (core func $random (canon lower (func $random "get-random-u64")))
    (core func $plain (canon lower (func $plain)))"#;

/// The core functions of [`IMPORTS`], with their signatures.
const FUNCTIONS: [(&str, &str); 8] = [
    ("block", "(param i32)"),
    ("later", ""),
    ("timer", "(param i64) (result i32)"),
    ("connect", "(result i32)"),
    ("watch", "(param i32)"),
    ("ping", ""),
    ("random", "(result i64)"),
    ("plain", ""),
];

/// A command with [`IMPORTS`] and `more`, whose `run` has these instructions.
fn command(more: &str, instructions: &str) -> Vec<u8> {
    let imports = FUNCTIONS.map(|(name, ty)| format!(r#"(import "" "{name}" (func ${name} {ty}))"#)).concat();
    let given = FUNCTIONS.map(|(name, _)| format!(r#"(export "{name}" (func ${name}))"#)).concat();
    wat::parse_str(format!(
        r#"(component {IMPORTS} {more}
            (core module $main {imports} (func (export "run") (result i32) {instructions} i32.const 0))
            (core instance $main (instantiate $main (with "" (instance {given}))))
            (func $run (result (result)) (canon lift (core func $main "run")))
            (instance $exports (export "run" (func $run)))
            (export "wasi:cli/run@0.2.0" (instance $exports)))"#
    ))
    .unwrap()
}

fn artifact(component: Vec<u8>, policy_text: &str) -> Artifact {
    let options = ModuleOptions { name: "traps".to_owned(), ..ModuleOptions::default() };
    Artifact::new(component, policy(policy_text), options).unwrap()
}

async fn run(component: Vec<u8>, policy_text: &str) -> Result<i32, RunError> {
    let node = Node::new();
    let module = artifact(component, policy_text).load(&engine()).unwrap();
    Runtime::new(engine(), node.backend()).run_command(&module).await
}

#[tokio::test]
async fn the_supported_functions_work_beside_the_trapped_ones() {
    let waits = || command("", "(call $block (call $timer (i64.const 1)))");
    let loaded = artifact(waits(), TRAP).load(&engine()).unwrap();
    assert_eq!(run(waits(), TRAP).await.unwrap(), 0);
    // The line grants nothing.
    let error = run(waits(), "unsupported_imports = 'trap'").await.unwrap_err();
    assert!(matches!(error, RunError::Denied(_)), "{error}");
    // Nor does it reach another module that has the same code.
    let error = artifact(waits(), "").load(&engine()).unwrap_err().to_string();
    assert!(error.contains("add unsupported_imports = \"trap\""), "{error}");
    drop(loaded);
}

#[tokio::test]
async fn a_call_fails_by_name() {
    for (instructions, name) in [
        ("(call $later)", "wasi:io/poll@0.2.99#later"),
        ("(drop (call $connect))", "acme:db/store@1.0.0#[constructor]connection"),
        ("(call $watch (call $timer (i64.const 1)))", "acme:db/store@1.0.0#watch"),
        ("(call $ping)", "acme:db/store@1.1.0#ping"),
        ("(drop (call $random))", "wasi:random/random@0.9.0#get-random-u64"),
        ("(call $plain)", "plain"),
    ] {
        let error = run(command("", instructions), TRAP).await.unwrap_err().to_string();
        assert!(error.contains(&format!("it called {name}, which numax does not support")), "{error}");
    }
}

#[tokio::test]
async fn an_asynchronous_function_needs_wasi_03_and_fails_by_name() {
    let component = wat::parse_str(
        r#"(component
            (import "acme:queue/client@1.0.0" (instance $queue (export "flush" (func async))))
            (import "wasi:clocks/types@0.3.0-rc-2026-03-15" (instance))
            (core func $flush (canon lower (func $queue "flush")))
            (core module $main (import "" "flush" (func $flush)) (func (export "run") (result i32) call $flush i32.const 0))
            (core instance $main (instantiate $main (with "" (instance (export "flush" (func $flush))))))
            (func $run async (result (result)) (canon lift (core func $main "run")))
            (instance $exports (export "run" (func $run)))
            (export "wasi:cli/run@0.3.0" (instance $exports)))"#,
    );
    let error = run(component.unwrap(), &format!("wasi = '0.3'\n{TRAP}")).await.unwrap_err().to_string();
    assert!(error.contains("it called acme:queue/client@1.0.0#flush"), "{error}");

    // Nothing but the type of this unused import is of WASI 0.3.
    let unused = command(r#"(import "acme:queue/client" (instance (export "flush" (func async))))"#, "");
    let refused = artifact(unused.clone(), TRAP);
    let error = refused.check().unwrap_err().to_string();
    assert!(error.contains("acme:queue/client; add the line wasi = \"0.3\""), "{error}");
    assert_eq!(run(unused, &refused.least_policy(false)).await.unwrap(), 0);
}

#[test]
fn imports_of_numax_and_of_code_are_still_refused() {
    for import in [
        r#""numax:runtime/future@0.2.0" (instance (export "f" (func)))"#,
        r#""numax:runtime/counters@0.9.0" (instance (export "get" (func)))"#,
        r#""numax:runtime/counters@0.2.0" (instance (export "halve" (func)))"#,
        r#""numax:other/thing" (instance (export "f" (func)))"#,
        r#""library" (core module)"#,
    ] {
        let error = artifact(command(&format!("(import {import})"), ""), TRAP).check().unwrap_err();
        assert!(matches!(error, LoadError::Imports { can_trap: false, .. }), "{error}");
        let text = error.to_string();
        let name = import.split('"').nth(1).unwrap();
        assert!(text.contains(name) && !text.contains("acme"), "{text}");
    }
}

#[test]
fn the_least_policy_traps_only_if_needed_and_grants_nothing_for_what_traps() {
    let least = policy(&artifact(command("", ""), "").least_policy(false));
    assert!(least.traps_imports());
    assert_eq!(least.grants(), ["time = true"]);
    let supported = artifact(crate::guests::Guest::Web.bytes(), "");
    assert!(!supported.least_policy(false).contains("unsupported_imports"));
}
