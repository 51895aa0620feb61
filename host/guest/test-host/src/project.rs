//! Finds the policy of the project under test.

use numax_policy::{BUILT, in_project};
use std::path::{Path, PathBuf};

/// The files that mark the top folder of a project.
const MANIFESTS: [&str; 4] = ["Cargo.toml", "go.mod", "package.json", "pyproject.toml"];

/// The files that make a project without a manifest. A subfolder of a project may have them too.
const MAIN_FILES: [&str; 3] = ["main.js", "main.ts", "app.py"];

/// The files that can be the policy for a test in one of these folders, in pairs by folder, nearest first.
///
/// They are in each given folder, and in the projects above it up to the first manifest.
pub(crate) fn policy_files(folders: &[PathBuf]) -> Vec<[PathBuf; 2]> {
    let mut files = Vec::new();
    for start in folders.iter().filter_map(|folder| folder.canonicalize().ok()) {
        for folder in start.ancestors() {
            let is_top = has_any(folder, &MANIFESTS);
            if is_top || folder == start || has_any(folder, &MAIN_FILES) {
                let name = folder.file_name().unwrap_or_default().to_string_lossy();
                files.push(in_project(folder, &name));
            }
            if is_top {
                break;
            }
        }
    }
    files
}

/// The nearest policy for these folders. Like `numax build`, this refuses a project that has two.
pub(crate) fn find_policy(folders: &[PathBuf]) -> Result<Option<PathBuf>, String> {
    for [named, general] in policy_files(folders) {
        match (named.is_file(), general.is_file()) {
            (true, true) if !is_built(&named) => {
                return Err(format!(
                    "the project has two policies, {} and {}; remove one",
                    named.display(),
                    general.display()
                ));
            }
            (_, true) => return Ok(Some(general)),
            (true, false) => return Ok(Some(named)),
            (false, false) => {}
        }
    }
    Ok(None)
}

fn has_any(folder: &Path, names: &[&str]) -> bool {
    names.iter().any(|name| folder.join(name).is_file())
}

/// Whether it is the copy that `numax build --out` has put beside a component.
fn is_built(policy: &Path) -> bool {
    std::fs::read(policy).is_ok_and(|text| text.starts_with(BUILT.as_bytes()))
}
