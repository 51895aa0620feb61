//! Checks that each module of `host/guest/runtime` imports only the layers below it. Cargo does the same between crates.

use crate::shell;
use std::fs;
use std::path::{Path, PathBuf};

/// From the bottom up. Modules of one layer do not import each other.
const LAYERS: &[&[&str]] = &[
    &["error", "opaque"],
    &["deterministic", "import_table", "bus"],
    &["backend"],
    &["tables"],
    &["grant"],
    &["gate"],
    &["session"],
    &["outbound"],
    &["wasi"],
    &["instance"],
    &["api"],
    &["compat", "crdts", "legacy"],
    &["linker"],
    &["module"],
    &["runtime"],
    &["live", "jobs"],
    &["serve", "reactive"],
    &["native"],
];

fn layer(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| layer.contains(&module))
}

/// The lines of a file that break the order. `file` is relative to `src`. A path through a re-export of `lib.rs`, or a group
/// such as `crate::{a, b}`, hides its layer and is refused too.
fn violations(file: &Path, source: &str) -> Vec<String> {
    let stem = file.with_extension("");
    let path = Vec::from_iter(stem.iter().filter_map(|name| name.to_str()).filter(|name| *name != "mod"));
    let Some(own) = layer(path[0]) else { return vec![format!("{} is in no layer", file.display())] };
    let is_allowed = |rest: &str| {
        let module = rest.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
        module == path[0] || layer(module).is_some_and(|other| other < own)
    };
    let relative_root = format!("use {}", "super::".repeat(path.len()));
    let breaks_order = |line: &str| {
        let code = line.split("//").next().unwrap_or_default();
        !code.split("crate::").skip(1).chain(code.strip_prefix(&relative_root)).all(is_allowed)
    };
    let lines = source.lines().zip(1..).filter(|(line, _)| breaks_order(line));
    lines.map(|(line, number)| format!("{}:{number}: {}", file.display(), line.trim())).collect()
}

pub(crate) fn files_in(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_in(&path) } else { vec![path] }).collect()
}

#[test]
fn runtime_modules_import_only_lower_layers() {
    let src = shell::root().join("host/guest/runtime/src");
    let mut files = files_in(&src);
    files.retain(|file| file.extension() == Some("rs".as_ref()) && *file != src.join("lib.rs"));
    let check =
        |file: &PathBuf| violations(file.strip_prefix(&src).unwrap(), &fs::read_to_string(file).unwrap());
    let found = Vec::from_iter(files.iter().flat_map(check));
    assert!(
        found.is_empty(),
        "import only lower layers, as crate::MODULE; see LAYERS in {}:\n{}",
        file!(),
        found.join("\n")
    );
}

#[test]
fn imports_that_go_up_or_sideways_are_found() {
    for (file, line, is_found) in [
        ("grant/log.rs", "use crate::bus::Bus; // crate::serve", false),
        ("grant/log.rs", "use super::ModuleGrant;", false),
        ("grant/log.rs", "let x = crate::wasi::context();", true),
        ("grant/log.rs", "use crate::Runtime;", true),
        ("grant/mod.rs", "use super::session::Session;", true),
        ("serve/mod.rs", "use crate::reactive::Reactive;", true),
        ("loose.rs", "", true),
    ] {
        assert_eq!(violations(Path::new(file), line).len(), usize::from(is_found), "{file}: {line}");
    }
}
