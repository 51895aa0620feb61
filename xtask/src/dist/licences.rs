//! The licences of the crates inside the program, which ask to be passed on with it.

use crate::shell;
use anyhow::{Context, Result};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Every crate with the name of its licence, and then each text that they bring, once.
pub fn of_dependencies(target: &str) -> Result<String> {
    let tree =
        ["tree", "-p", "numax-cli", "--edges=normal,no-proc-macro", "--prefix=none", "--target", target];
    let linked = shell::output(shell::cargo().args(tree))?;
    let linked: BTreeSet<&str> = linked.lines().collect();
    let metadata = ["metadata", "--format-version=1", "--filter-platform", target];
    let metadata: Value = serde_json::from_str(&shell::output(shell::cargo().args(metadata))?)?;
    let mut all = String::from("numax contains these crates. Their sources are on https://crates.io.\n\n");
    let mut texts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in metadata["packages"].as_array().context("cargo names no packages")? {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name = format!("{} v{}", field("name"), field("version"));
        // Our own crates have their folder behind this.
        if linked.contains(name.as_str()) {
            all += &format!("{name}: {}\n", field("license"));
            let folder = Path::new(field("manifest_path")).parent().context("a manifest without a folder")?;
            for text in texts_below(folder)? {
                texts.entry(text).or_default().insert(name.clone());
            }
        }
    }
    all += "\nThe dashboard contains htmx (0BSD) and Pico.css (MIT). The program serves Pico's licence at the top of app.css.\n";
    for (text, crates) in texts {
        all += &format!("\n{}\n{}\n\n{text}\n", "=".repeat(80), Vec::from_iter(crates).join("\n"));
    }
    Ok(all)
}

/// Goes into all folders, because C libraries inside of crates have licences of their own.
fn texts_below(folder: &Path) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if entry.file_type()?.is_dir() {
            texts.extend(texts_below(&entry.path())?);
        } else if ["licen", "copyright", "notice"].iter().any(|word| name.starts_with(word))
            && !name.ends_with(".rs")
        {
            texts.push(String::from_utf8_lossy(&fs::read(entry.path())?).trim().to_owned());
        }
    }
    Ok(texts)
}
