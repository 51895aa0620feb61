//! The examples build, by the tools that are there.

use crate::wit::repository;
use numax_builder::{BuildOptions, BuildOutput, build};
use numax_policy::Handler;
pub use numax_testing::has_tool as there;
use std::fs;
use std::path::Path;

/// Builds `examples/NAME` into a folder of the test's own.
fn build_example(name: &str, into: &Path) -> BuildOutput {
    let out = into.join(format!("{name}.wasm"));
    build(&repository().join("examples").join(name), BuildOptions { out: Some(out), ..Default::default() })
        .unwrap_or_else(|e| panic!("{e}"))
}

/// An example that serves HTTP and uses replicated values builds, gets its own policy, and comes from the cache next.
fn visits(name: &str) {
    let dir = tempfile::tempdir().unwrap();
    let built = build_example(name, dir.path());
    let surface = crate::surface(&built.wasm);
    assert_eq!(surface.handlers(), [Handler::Http]);
    for function in ["counters@0.2.0#increment", "sets@0.2.0#entries"] {
        assert!(surface.functions.contains(&format!("numax:runtime/{function}")), "{surface:#?}");
    }
    let policy = fs::read_to_string(&built.policy).unwrap();
    assert!(policy.contains("\"demo:*\""), "{policy}");

    let again = build_example(name, dir.path());
    assert!(again.cached);
    eprintln!("{name}: {} bytes", fs::metadata(&built.wasm).unwrap().len());
}

#[test]
fn visits_rust() {
    visits("visits-rust");
}

#[test]
fn visits_go() {
    if !there("go") {
        return;
    }
    visits("visits-go");
}

/// The example as a project of its own, which finds the SDK in `.numax/sdk`.
fn anywhere(name: &str, manifest: &str, sdk: &str) {
    let dir = tempfile::tempdir().unwrap();
    let example = repository().join("examples").join(name);
    for file in [manifest, "main.go", "src/lib.rs"] {
        if let Ok(text) = fs::read_to_string(example.join(file)) {
            fs::create_dir_all(dir.path().join(file).parent().unwrap()).unwrap();
            fs::write(dir.path().join(file), text.replace(sdk, "./.numax/sdk")).unwrap();
        }
    }
    let built = build(dir.path(), BuildOptions::default()).unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(crate::surface(&built.wasm).handlers(), [Handler::Http]);
}

#[test]
fn a_rust_project_anywhere_has_its_sdk() {
    anywhere("visits-rust", "Cargo.toml", "../../sdk-rust");
}

#[test]
fn a_go_project_anywhere_has_its_sdk() {
    if there("go") {
        anywhere("visits-go", "go.mod", "../../sdk-go");
    }
}

#[test]
fn the_soak_guest_builds() {
    if !there("go") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let out = Some(dir.path().join("soak.wasm"));
    let built = build(&repository().join("sdk-go/tests/soak"), BuildOptions { out, ..Default::default() });
    let built = built.unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(crate::surface(&built.wasm).handlers(), [Handler::Run]);
}
