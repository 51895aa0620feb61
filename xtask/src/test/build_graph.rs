//! Checks that the tests and tools reuse the third-party crates of the program's build.

use super::rust::{SIMULATOR, WORKSPACE};
use crate::{setup, shell};
use std::collections::BTreeSet;

/// Each third-party crate that cargo builds for these packages, with its features. A crate that both a macro and the program
/// use can have two entries.
fn crates(packages: &[&str], edges: &str) -> BTreeSet<String> {
    let mut tree = shell::cargo();
    tree.args(["tree", "--locked", "--prefix=none", "--format={p} [{f}]", "--edges", edges]).args(packages);
    let tree = shell::output(&mut tree).unwrap();
    let lines = tree.lines().map(|line| line.trim_end_matches(" (*)"));
    lines.filter(|line| !line.is_empty() && !line.starts_with("numax-")).map(Into::into).collect()
}

/// `test = false` saves a test program, and would silently skip unit tests that someone adds later.
#[test]
fn a_library_without_a_test_program_has_no_unit_tests() {
    let search = |text: &str, files: &str| {
        let found =
            shell::program("git").args(["grep", "--untracked", "-l", text, "--", files]).output().unwrap();
        String::from_utf8(found.stdout).unwrap()
    };
    for manifest in search("^test = false", "host/*Cargo.toml").lines() {
        let sources = manifest.replace("Cargo.toml", "src");
        assert_eq!(search("#\\[.*test\\]", &sources), "", "remove `test = false` from {manifest}");
    }
}

#[test]
fn the_tests_and_tools_use_the_same_features_as_the_program() {
    let program = crates(&setup::PROGRAM, "normal,build");
    assert!(program.iter().any(|line| line.starts_with("wasmtime v")), "{program:#?}");
    let simulator_tool = [&setup::PROGRAM[..], &["--package=numax-sim"]].concat();
    for (packages, edges) in [
        (WORKSPACE, "normal,build,dev"),
        (SIMULATOR, "normal,build,dev"),
        (&["--package=numax-runtime", "--package=numax-features"], "normal,build,dev"),
        (&["--package=numax-replica", "--package=numax-features"], "normal,build,dev"),
        (&simulator_tool, "normal,build"),
    ] {
        let other = crates(packages, edges);
        let rebuilt = Vec::from_iter(program.difference(&other));
        assert!(
            rebuilt.is_empty(),
            "`{}` would compile these crates again, with other features: {rebuilt:#?}\n\
             Enable the same features for the program, in the workspace's Cargo.toml. These are new: {:#?}",
            packages.join(" "),
            Vec::from_iter(other.difference(&program))
        );
    }
}
