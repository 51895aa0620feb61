//! The CycloneDX bill of materials of one executable.
//!
//! The list comes from `cargo tree`. `Cargo.lock` and `cargo metadata` also hold crates that only tests or optional
//! features use.

use super::VERSION;
use crate::{setup, shell, tools};
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Lists the crates and npm packages in the executable for `target`.
pub fn of(target: &str) -> Result<Value> {
    let mut tree = shell::cargo();
    tree.args(["tree", "--locked", "-p", "numax-cli", setup::DASHBOARD, "--target", target]);
    let tree =
        shell::output(tree.args(["--edges=normal,no-proc-macro", "--prefix=depth", "--format=|{p}|{l}|"]))?;
    let lock = fs::read_to_string(shell::root().join("Cargo.lock"))?;
    let npm = fs::read(shell::root().join("host/operate/dashboard/assets/package-lock.json"))?;
    document(target, &tree, &lock, &serde_json::from_slice(&npm)?)
}

/// A command that fails unless `file` matches the CycloneDX 1.5 schema.
pub fn validator(file: &Path) -> Result<Command> {
    let script = "import pathlib, sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
sys.exit(JsonStrictValidator(SchemaVersion.V1_5).validate_str(pathlib.Path(sys.argv[1]).read_text()))";
    let mut python = tools::python()?;
    python.args(["-c", script]).arg(file);
    Ok(python)
}

fn document(target: &str, tree: &str, lock: &str, npm_lock: &Value) -> Result<Value> {
    let mut components = BTreeMap::new();
    let mut dependencies: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut ancestors: Vec<String> = Vec::new();
    for line in tree.lines() {
        let (depth, name, version, licence) =
            parse(line).with_context(|| format!("unexpected line from `cargo tree`: {line}"))?;
        let id = purl("cargo", name, version);
        components.entry(id.clone()).or_insert_with(|| {
            // Older crates write `MIT/Apache-2.0`.
            let expression = licence.split('/').map(str::trim).collect::<Vec<_>>().join(" OR ");
            let mut component = library(&id, name, version, &json!({ "expression": expression }));
            if let Some(checksum) = checksum(lock, name, version) {
                component["hashes"] = json!([{ "alg": "SHA-256", "content": checksum }]);
            }
            component
        });
        ancestors.truncate(depth);
        if let Some(parent) = ancestors.last() {
            dependencies.entry(parent.clone()).or_default().insert(id.clone());
        }
        dependencies.entry(id.clone()).or_default();
        ancestors.push(id);
    }
    let root = purl("cargo", "numax-cli", VERSION);
    for (path, package) in npm_lock["packages"].as_object().context("package-lock.json has no packages")? {
        let Some((_, name)) = path.rsplit_once("node_modules/") else { continue };
        let version = package["version"].as_str().with_context(|| format!("{name} has no version"))?;
        let id = purl("npm", name, version);
        let licence = json!({ "license": { "name": package["license"] } });
        components.insert(id.clone(), library(&id, name, version, &licence));
        dependencies.entry(root.clone()).or_default().insert(id);
    }
    let mut program = components.remove(&root).context("`cargo tree` does not list numax-cli")?;
    program["type"] = "application".into();
    Ok(json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": { "component": program, "properties": [{ "name": "numax:target", "value": target }] },
        "components": Vec::from_iter(components.into_values()),
        "dependencies": Vec::from_iter(dependencies.iter().map(|(id, on)| json!({ "ref": id, "dependsOn": on }))),
    }))
}

/// Splits `DEPTH|NAME vVERSION (PATH)|LICENCE|`.
fn parse(line: &str) -> Option<(usize, &str, &str, &str)> {
    let (depth, package) = line.split_once('|')?;
    let mut words = package.split([' ', '|']);
    Some((depth.parse().ok()?, words.next()?, words.next()?.strip_prefix('v')?, line.rsplit('|').nth(1)?))
}

fn purl(registry: &str, name: &str, version: &str) -> String {
    format!("pkg:{registry}/{}@{}", name.replace('@', "%40"), version.replace('+', "%2B"))
}

fn library(purl: &str, name: &str, version: &str, licence: &Value) -> Value {
    json!({ "type": "library", "bom-ref": purl, "purl": purl, "name": name, "version": version, "licenses": [licence] })
}

/// A crate's checksum in `Cargo.lock`. Workspace crates have none.
fn checksum<'a>(lock: &'a str, name: &str, version: &str) -> Option<&'a str> {
    let (_, entry) = lock.split_once(&format!("name = \"{name}\"\nversion = \"{version}\"\n"))?;
    let mut fields = entry.lines().take_while(|line| !line.is_empty());
    fields.find_map(|line| line.strip_prefix("checksum = \"")?.strip_suffix('"'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_crate_is_listed_once_under_both_parents() {
        let tree = format!(
            "0|numax-cli v{VERSION} (/src)|Apache-2.0|\n1|own v1.0.0 (/src)|MIT|\n2|z v2.0.0+c|MIT/ISC|\n1|z v2.0.0+c|MIT/ISC| (*)"
        );
        let lock =
            "name = \"own\"\nversion = \"1.0.0\"\n\nname = \"z\"\nversion = \"2.0.0+c\"\nchecksum = \"ab\"\n";
        let npm =
            json!({ "packages": { "": {}, "node_modules/@a/b": { "version": "3", "license": "MIT" } } });
        let sbom = document("target", &tree, lock, &npm).unwrap();

        let ids = ["pkg:cargo/own@1.0.0", "pkg:cargo/z@2.0.0%2Bc", "pkg:npm/%40a/b@3"];
        let components = sbom["components"].as_array().unwrap();
        assert_eq!(Vec::from_iter(components.iter().map(|component| &component["purl"])), ids);
        assert_eq!(components[0].get("hashes"), None);
        assert_eq!(components[1]["hashes"][0]["content"], "ab");
        assert_eq!(components[1]["licenses"][0]["expression"], "MIT OR ISC");
        assert_eq!(sbom["dependencies"][0]["dependsOn"], json!(ids));
        assert_eq!(sbom["dependencies"][1]["dependsOn"], json!([ids[1]]));
    }
}
