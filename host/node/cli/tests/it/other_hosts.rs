//! Components that were built for other hosts.

use super::guests::ask;
use super::guests::built::built;
use super::program::{Running, run};
use std::fs;

#[test]
fn the_main_of_an_http_server_is_not_called() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(built().join("server.wasm"), folder.path().join("app.wasm")).unwrap();
    run(folder.path(), &["policy", "init", "app.wasm"]).expect(0, &[]);
    let args = ["run", "app.wasm", "--http", "127.0.0.1:0", "--http-first-body", "0B"];
    let mut node = Running::start(folder.path(), "node", &args);
    assert!(ask(&mut node, "POST /").0.starts_with("HTTP/1.1 200"));
    node.signal("TERM");
    assert!(!node.end().expect(0, &[]).err.contains("trapped"));
}

#[test]
fn check_init_sign_and_run_agree_on_an_unsupported_import() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let component = r#"(component
        (import "acme:db/store@1.0.0" (instance (export "ping" (func))))
        (core module $main (func (export "run") (result i32) i32.const 0))
        (core instance $main (instantiate $main))
        (func $run (result (result)) (canon lift (core func $main "run")))
        (instance $exports (export "run" (func $run)))
        (export "wasi:cli/run@0.2.0" (instance $exports)))"#;
    fs::write(folder.join("app.wasm"), wat::parse_str(component).unwrap()).unwrap();
    let advice = ["add unsupported_imports = \"trap\""];
    run(folder, &["check", "app.wasm"]).expect(1, &advice);

    run(folder, &["policy", "init", "app.wasm"]).expect(0, &["does not support 1 of its imports"]);
    let listed = run(folder, &["check", "app.wasm"]).expect(0, &[]).out;
    assert!(listed.contains("imports acme:db/store@1.0.0: unsupported; a call traps"), "{listed}");
    let json = run(folder, &["check", "app.wasm", "--json"]).expect(0, &[]).out;
    assert_eq!(serde_json::from_str::<serde_json::Value>(&json).unwrap()["imports"][0]["traps"], true);
    run(folder, &["policy", "sign", "app.wasm"]).expect(0, &[]);
    run(folder, &["run", "app.wasm"]).expect(0, &[]);

    // The code is in the cache now, and the new policy still decides.
    fs::write(folder.join("app.policy.toml"), "version = 1").unwrap();
    run(folder, &["policy", "sign", "app.wasm"]).expect(0, &[]);
    run(folder, &["run", "app.wasm"]).expect(1, &advice);
}
