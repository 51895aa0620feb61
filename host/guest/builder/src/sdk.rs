//! The SDKs inside this program.
//!
//! A project has the one of its language in `.numax/sdk`, where editors, test runners and the language's own tools look for
//! it; git ignores that folder. What is in it was compiled into this program: so it fits the host, and nothing is fetched.

use crate::lang::embedded::{Files, hash};
use crate::output::Output;
use crate::{BuildError, Language, Project};
use numax_os::files::symlink;
use std::fs;
use std::path::Path;

include!(concat!(env!("OUT_DIR"), "/sdk.rs"));

/// The folder in a project.
const FOLDER: &str = ".numax/sdk";

/// A language's SDK without its tests: names below its folder, and texts.
pub fn files(language: Language) -> &'static Files {
    match language {
        Language::Rust => RUST,
        Language::Go => GO,
        Language::JavaScript => JS,
        Language::Python => PYTHON,
    }
}

/// Writes the SDK into the project's `.numax/sdk`, unless it is there and of this program. Returns warnings.
///
/// # Errors
/// When a file cannot be written.
pub fn write(project: &Project) -> Result<Vec<String>, BuildError> {
    let dir = project.dir.join(FOLDER);
    let files = files(project.language);
    let version = dir.join(".version");
    let current = hash(&[files]);
    if project.language == Language::JavaScript {
        link(project)?;
    }
    if Output::has_version(&dir, &current) {
        return Ok(Vec::new());
    }
    let outcome = Output::update(&dir, |output| {
        files.iter().try_for_each(|(name, text)| output.write(&dir.join(name), text))?;
        output.write(&version, &current)
    })?;
    Ok(outcome.warnings)
}

/// Puts the SDK where Node and editors look for packages, as npm would: so they need no npm.
fn link(project: &Project) -> Result<(), BuildError> {
    let folder = project.dir.join("node_modules/@numax");
    let link = folder.join("sdk");
    if link.is_symlink() || link.exists() {
        return Ok(());
    }
    fs::create_dir_all(&folder).map_err(BuildError::io("create", &folder))?;
    symlink(Path::new("../..").join(FOLDER), &link).map_err(BuildError::io("create", &link))
}

/// Writes it if the project's description names the folder, and for Python, where none does: after a clone, or for another
/// version of this program.
///
/// # Errors
/// As [`write`].
pub fn ensure(project: &Project) -> Result<Vec<String>, BuildError> {
    let names = |file: &str| numax_text::read(project.dir.join(file)).is_ok_and(|text| text.contains(FOLDER));
    if project.language == Language::Python || project.language.markers().iter().any(|file| names(file)) {
        return write(project);
    }
    Ok(Vec::new())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_project_that_names_the_folder_has_the_sdk_of_this_program() {
        let dir = tempfile::tempdir().unwrap();
        let manifest = dir.path().join("package.json");
        fs::write(&manifest, "{}").unwrap();
        let project = Project::open(dir.path()).unwrap();
        ensure(&project).unwrap();
        assert!(!dir.path().join(FOLDER).exists());

        fs::write(&manifest, r#"{"dependencies":{"@numax/sdk":"file:.numax/sdk"}}"#).unwrap();
        let old = dir.path().join(FOLDER).join("src/gone.js");
        // The SDK of another version.
        Output::update(&dir.path().join(FOLDER), |output| output.write(&old, "")).unwrap();
        assert_eq!(ensure(&project).unwrap(), [""; 0]);
        assert!(!old.exists() && dir.path().join(FOLDER).join("src/index.js").is_file());
    }

    #[test]
    fn what_is_held_is_for_users() {
        for language in Language::ALL {
            let names: Vec<&str> = files(language).iter().map(|(name, _)| *name).collect();
            assert!(names.contains(&"README.md"), "{names:?}");
            assert!(!names.iter().any(|n| n.starts_with("test/") || n.starts_with("tests/")), "{names:?}");
        }
        assert!(files(Language::Rust).iter().any(|(name, _)| *name == "src/test/mod.rs"));
        let client: Vec<&str> = JS.iter().filter_map(|(name, _)| name.strip_prefix("client/")).collect();
        assert_eq!(client, ["README.md", "dist/client.d.ts", "dist/client.js", "package.json"]);
    }
}
