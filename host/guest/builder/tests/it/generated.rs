//! Generated files are what the generators would write now.

use crate::examples::there;
use crate::wit::repository;

#[path = "../../examples/generate/bindings/mod.rs"]
mod bindings;
use bindings::Generated;

#[test]
fn committed_bindings_are_up_to_date() {
    // Those for Go are formatted by its own tool.
    let all = if there("gofmt") { bindings::all() } else { bindings::rust::sdk().map(|rust| vec![rust]) };
    let lines = |generated: &Generated| generated.differences(&repository()).unwrap();
    let lines: Vec<String> = all.unwrap().iter().flat_map(lines).collect();
    assert!(lines.is_empty(), "run `cargo xtask bindings`:\n{}", lines.join("\n"));
}

#[test]
fn a_changed_a_missing_and_a_surplus_file_are_each_seen() {
    let dir = tempfile::tempdir().unwrap();
    let generated = bindings::rust::sdk().unwrap();
    generated.write(dir.path()).unwrap();
    assert_eq!(generated.differences(dir.path()).unwrap(), Vec::<String>::new());
    let folder = dir.path().join(generated.folder);
    std::fs::write(folder.join(&generated.files[0].0), "x").unwrap();
    std::fs::remove_file(folder.join(&generated.files[1].0)).unwrap();
    std::fs::write(folder.join("stray"), "x").unwrap();
    let lines = generated.differences(dir.path()).unwrap();
    assert_eq!(lines.len(), 3, "{lines:?}");
    generated.write(dir.path()).unwrap();
    assert_eq!(generated.differences(dir.path()).unwrap(), Vec::<String>::new());
}
