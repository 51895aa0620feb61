//! Finds the packages and SDKs whose tests a change can affect, for `cargo xtask test --changed`.

use crate::setup::Language;
use crate::shell;
use anyhow::{Context, Result};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// A change of one of these can affect every test.
const SHARED: [&str; 5] = ["Cargo.toml", "Cargo.lock", "rust-toolchain.toml", "clippy.toml", "wit"];
/// The files that `cargo xtask lint` checks have these extensions.
const SCRIPTS: [&str; 6] = ["py", "js", "mjs", "ts", "tsx", "go"];

/// A member of the workspace.
struct Package {
    name: String,
    /// Relative to the root.
    folder: PathBuf,
    /// The members that its library or program uses.
    dependencies: Vec<String>,
    /// The members that only its tests use.
    test_dependencies: Vec<String>,
}

/// What a change can affect.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Affected {
    /// The names of packages.
    pub packages: BTreeSet<String>,
    /// The languages of SDKs.
    pub sdks: Vec<Language>,
    /// Whether source in another language than Rust has changed.
    pub has_scripts: bool,
}

impl Affected {
    /// Compares the work tree, with its new files, to a Git revision.
    pub fn since(revision: &str) -> Result<Self> {
        let edited = git(&["diff", "--name-only", "--no-renames", "-z", revision, "--"])?;
        let new = git(&["ls-files", "--others", "--exclude-standard", "-z"])?;
        let files: Vec<&Path> =
            edited.split_terminator('\0').chain(new.split_terminator('\0')).map(Path::new).collect();
        Ok(Self::by(&files, &packages()?))
    }

    fn by(files: &[&Path], packages: &[Package]) -> Self {
        let is_script = |file: &&Path| SCRIPTS.iter().any(|script| file.extension() == Some(script.as_ref()));
        let mut affected = Self { has_scripts: files.iter().any(is_script), ..Self::default() };
        let mut rebuilt = BTreeSet::new();
        for file in files {
            let owners = packages.iter().filter(|package| file.starts_with(&package.folder));
            if let Some(owner) = owners.max_by_key(|package| package.folder.as_os_str().len()) {
                affected.packages.insert(owner.name.clone());
                if !file.starts_with(owner.folder.join("tests")) {
                    rebuilt.insert(owner.name.as_str());
                }
            } else if SHARED.iter().any(|shared| file.starts_with(shared)) {
                rebuilt.extend(packages.iter().map(|package| package.name.as_str()));
            } else if Language::ALL.iter().any(|language| file.starts_with(language.sdk())) {
                // The program contains the SDKs.
                rebuilt.insert("numax-builder");
            } else {
                // Their tests read the guides, the examples and the deployment files.
                affected.packages.extend(["numax-cli", "xtask"].map(String::from));
            }
        }
        let uses = |used: &[String], rebuilt: &BTreeSet<&str>| {
            used.iter().any(|name| rebuilt.contains(name.as_str()))
        };
        while let Some(dependant) =
            packages.iter().find(|it| !rebuilt.contains(it.name.as_str()) && uses(&it.dependencies, &rebuilt))
        {
            rebuilt.insert(&dependant.name);
        }
        // The SDKs' tests run on this host.
        let has_new_host = rebuilt.contains("numax-test-host");
        let is_edited = |language: &Language| files.iter().any(|file| file.starts_with(language.sdk()));
        affected.sdks =
            Language::ALL.into_iter().filter(|language| has_new_host || is_edited(language)).collect();
        let tested = packages
            .iter()
            .filter(|it| rebuilt.contains(it.name.as_str()) || uses(&it.test_dependencies, &rebuilt));
        affected.packages.extend(tested.map(|package| package.name.clone()));
        affected
    }
}

fn git(arguments: &[&str]) -> Result<String> {
    shell::output(shell::program("git").args(arguments))
}

fn packages() -> Result<Vec<Package>> {
    let metadata = shell::output(shell::cargo().args(["metadata", "--no-deps", "--format-version=1"]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let root = metadata["workspace_root"].as_str().context("cargo named no workspace")?;
    let package = |package: &Value| {
        let manifest = Path::new(package["manifest_path"].as_str()?);
        let members = package["dependencies"].as_array()?.iter().filter(|it| it["path"].is_string());
        let names = |for_tests: bool| {
            let chosen = members.clone().filter(|it| (it["kind"] == "dev") == for_tests);
            chosen.filter_map(|it| it["name"].as_str()).map(String::from).collect()
        };
        Some(Package {
            name: package["name"].as_str()?.to_owned(),
            folder: manifest.parent()?.strip_prefix(root).ok()?.to_owned(),
            dependencies: names(false),
            test_dependencies: names(true),
        })
    };
    let listed = metadata["packages"].as_array().and_then(|all| all.iter().map(package).collect());
    listed.context("cargo's list of packages has an unknown form")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn affected_by(file: &str) -> Affected {
        Affected::by(&[Path::new(file)], &packages().unwrap())
    }

    #[test]
    fn a_change_affects_its_crate_and_the_crates_that_use_it() {
        let affected = affected_by("host/guest/runtime/src/lib.rs");
        for (package, is_affected) in
            [("numax-runtime", true), ("numax-node", true), ("numax-cli", true), ("numax-replica", false)]
        {
            assert_eq!(affected.packages.contains(package), is_affected, "{package}");
        }
        assert_eq!(affected.sdks.len(), 4);
    }

    #[test]
    fn a_changed_test_affects_only_its_crate() {
        let expected = Affected { packages: ["numax-crdt".to_owned()].into(), ..Affected::default() };
        assert_eq!(affected_by("host/data/crdt/tests/it/main.rs"), expected);
    }

    #[test]
    fn an_sdk_affects_itself_and_the_builder_and_the_wit_affects_everything() {
        let affected = affected_by("sdk-go/numax.go");
        assert_eq!(affected.sdks, [Language::Go]);
        assert!(affected.packages.contains("numax-builder") && !affected.packages.contains("numax-crdt"));
        assert_eq!(affected_by("wit/turn.wit").packages.len(), packages().unwrap().len());
    }
}
