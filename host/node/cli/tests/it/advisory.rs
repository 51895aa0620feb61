//! The warning about JavaScript components with a vulnerable `crypto.subtle`. The tests of `numax-builder` recognise real ones.

use super::api::support::Site;
use super::program::run;
use std::fs;

/// A command whose memory has the engine's message and this text.
fn component(memory: &str) -> Vec<u8> {
    let text = format!(
        r#"(component
            (core module $main
                (memory 1) (data (i32.const 0) "SubtleCrypto.digest: data {memory}")
                (func (export "run") (result i32) (i32.const 0)))
            (core instance $main (instantiate $main))
            (func $run (result (result)) (canon lift (core func $main "run")))
            (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run))))"#
    );
    wat::parse_str(text).unwrap()
}

#[test]
fn a_node_and_check_warn_until_the_component_is_rebuilt() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::write(folder.join("app.policy.toml"), "version = 1\n").unwrap();
    for (memory, is_affected) in [
        ("NumaxError crypto.subtle.digest(", true),
        ("NumaxError const { subtle } = crypto", true),
        ("NumaxError crypto.subtle.digest( numax-fix:stable-bytes", false),
        ("NumaxError check the body with crypto.subtle.digest", false),
        ("crypto.subtle.digest(", false),
    ] {
        fs::write(folder.join("app.wasm"), component(memory)).unwrap();
        for command in ["check", "run"] {
            let log = run(folder, &[command, "app.wasm"]).expect(0, &[]).err;
            assert_eq!(log.contains("SECURITY.md"), is_affected, "{command} with {memory}:\n{log}");
        }
    }
}

#[test]
fn an_affected_component_cannot_be_deployed() {
    let site = Site::new();
    let key = site.numax("policy keygen").expect(0, &[]).out;
    let _node = site.serve("d", &format!("--listen 127.0.0.1:0 --trusted-keys {key}"));
    site.write("app.wasm", component("NumaxError crypto.subtle.digest("));
    site.write("app.policy.toml", "version = 1\n");
    for flags in ["", "--cluster --key release.key"] {
        site.numax(&format!("deploy app.wasm --data d {flags}")).expect(1, &["SECURITY.md"]);
    }
}
