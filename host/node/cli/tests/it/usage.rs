//! Wrong usage: code 2 and what to write instead.

use super::program::{run, run_with};
use std::fs;

#[test]
fn help_and_version_are_answers() {
    let folder = tempfile::tempdir().unwrap();
    let version = run(folder.path(), &["--version"]).expect(0, &[]);
    let commit = concat!(env!("BUILD_COMMIT"), " ", env!("BUILD_COMMIT_DATE")).trim_end();
    assert_eq!(version.out, format!("numax {} ({commit})\n", env!("CARGO_PKG_VERSION")));
    for command in [&["--help"][..], &["run", "--help"], &["build", "--help"], &["ca", "issue", "--help"]] {
        let help = run(folder.path(), command).expect(0, &[]);
        assert!(help.out.contains("Usage:") && help.out.contains("Example"), "{command:?}: {}", help.out);
    }
}

#[test]
fn every_way_to_ask_for_help_shows_the_groups() {
    let folder = tempfile::tempdir().unwrap();
    let help = run(folder.path(), &["--help"]).expect(0, &[]).out;
    let first_group = help.split_once("\n\nDevelop an app:\n").unwrap().1;
    let first = Vec::from_iter(first_group.lines().take(2).flat_map(|line| line.split_whitespace().next()));
    assert_eq!(first, ["new", "dev"], "{help}");
    assert_eq!(run(folder.path(), &["-h"]).expect(0, &[]).out, help);
    assert_eq!(run(folder.path(), &["help"]).expect(0, &[]).out, help);
    assert_eq!(run(folder.path(), &[]).expect(2, &[]).err, help);
}

#[test]
fn the_short_help_of_run_fits_two_screens_and_the_long_one_has_every_setting() {
    let folder = tempfile::tempdir().unwrap();
    let help = |args: &[&str]| run_with(folder.path(), args, &[("COLUMNS", "80")]).expect(0, &[]).out;
    help(&["man", "--out", "man"]);
    for command in ["run", "serve"] {
        let short = help(&[command, "--datastore-path", "data", "--copies", "2", "-h"]);
        assert!(short.lines().count() <= 48 && short.lines().all(|line| line.len() <= 80), "{short}");
        assert!(
            short.contains("--data <DIR>") && short.contains(&format!("numax {command} --help")),
            "{short}"
        );
        let long = help(&[command, "--help"]);
        assert_eq!(help(&["help", command]), long);
        let page = fs::read_to_string(folder.path().join(format!("man/numax-{command}.1"))).unwrap();
        for key in numax_node::config::KEYS {
            assert!(
                long.contains(&format!("  {} ", key.flag)) && page.contains(key.variable),
                "{}",
                key.flag
            );
        }
    }
}

#[test]
fn wrong_usage_ends_with_two() {
    let folder = tempfile::tempdir().unwrap();
    let table: &[(&[&str], &[&str])] = &[
        (&[], &["Usage:"]),
        (&["biuld"], &["unrecognized subcommand 'biuld'", "'build'"]),
        (&["run"], &["nothing to run", "numax build"]),
        (&["run", "a.wasm", "--durability", "fsinc"], &["--durability", "`fsync`"]),
        (&["run", "a.wasm", "--listen", "example.com:1"], &["--listen", "IP:PORT"]),
        (&["run", "a.wasm", "b.wasm", "--policy", "p.toml"], &["--policy applies to one module"]),
        (&["run", "a.wasm", "--env", "novalue"], &["NAME=VALUE"]),
        (&["build", "."], &["not a guest project"]),
        (&["ca", "init", "x", "--valid-for", "long"], &["--valid-for", "30s"]),
    ];
    for (args, words) in table {
        run(folder.path(), args).expect(2, words);
    }
}

#[test]
fn a_wrong_configuration_shows_the_place() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("numax.toml"), "[storage]\ndurabilty = \"fsync\"\n").unwrap();
    run(folder.path(), &["run"])
        .expect(2, &["numax.toml:2:1", "^^^^^^^^^", "did you mean `storage.durability`?"]);
    run(folder.path(), &["run", "--config", "none.toml"]).expect(2, &["none.toml"]);
}

#[test]
fn both_names_are_the_same_program() {
    let nx = std::process::Command::new(env!("CARGO_BIN_EXE_nx")).arg("--version").output().unwrap();
    assert!(nx.status.success() && String::from_utf8_lossy(&nx.stdout).contains(env!("BUILD_VERSION")));
}
