//! Where a JavaScript project begins.

use crate::BuildError;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Files looked for when `package.json` names none.
const USUAL: [&str; 8] = [
    "main.js",
    "main.ts",
    "index.js",
    "index.ts",
    "src/main.js",
    "src/main.ts",
    "src/index.js",
    "src/index.ts",
];

/// The package that comes with this program.
const SDK: &str = "@numax/sdk";

/// The part of `package.json` that is used here.
#[derive(Deserialize)]
struct Manifest {
    main: Option<String>,
    #[serde(default)]
    dependencies: BTreeMap<String, String>,
}

/// `package.json`, which a project of one file needs not have, and how to say what is wrong there.
fn manifest(dir: &Path) -> Result<(Manifest, impl Fn(String) -> BuildError), BuildError> {
    let file = dir.join("package.json");
    let text = match numax_text::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => "{}".into(),
        read => read.map_err(BuildError::io("read", &file))?,
    };
    let wrong = move |detail: String| BuildError::Manifest { file: file.clone(), detail };
    let manifest = serde_json::from_str(&text).map_err(|e| wrong(e.to_string()))?;
    Ok((manifest, wrong))
}

/// The packages that the project in `dir` depends on and that are not installed, in its folder or one above, or of
/// which it wants another version than `before`; and what to give as that next time.
///
/// # Errors
/// When there is a `package.json` that cannot be read.
pub fn missing(dir: &Path, before: Option<&str>) -> Result<(Vec<String>, String), BuildError> {
    let installed = |name: &str| dir.ancestors().any(|d| d.join("node_modules").join(name).exists());
    let (manifest, _) = manifest(dir)?;
    let mut missing = Vec::new();
    let mut wanted = String::new();
    for (name, version) in manifest.dependencies.into_iter().filter(|(name, _)| name != SDK) {
        let line = format!("{name} {version}");
        if !installed(&name) || before.is_some_and(|before| !before.lines().any(|old| old == line)) {
            missing.push(name);
        }
        wanted += &(line + "\n");
    }
    Ok((missing, wanted))
}

/// The file that the project in `dir` begins with: `main` of its `package.json`, else the first of the usual ones.
///
/// # Errors
/// When there is a `package.json` that cannot be read, names a file that is not there, or names none where no usual one is.
pub fn find(dir: &Path) -> Result<PathBuf, BuildError> {
    let (manifest, wrong) = manifest(dir)?;
    if let Some(main) = manifest.main {
        let entry = dir.join(&main);
        return if entry.is_file() {
            Ok(entry)
        } else {
            Err(wrong(format!("`main` names {main}, which is not a file")))
        };
    }
    USUAL.iter().map(|n| dir.join(n)).find(|f| f.is_file()).ok_or_else(|| {
        wrong(format!(
            "it has no `main`, and none of {} exists. For example, add \"main\": \"app.js\"",
            USUAL.join(", ")
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn project(manifest: &str, files: &[&str]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("package.json"), manifest).unwrap();
        for file in files {
            let path = dir.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        }
        dir
    }

    #[test]
    fn main_comes_before_the_usual_files() {
        let dir = project(r#"{"main":"app.ts"}"#, &["app.ts", "index.js"]);
        assert_eq!(find(dir.path()).unwrap(), dir.path().join("app.ts"));
        let dir = project("{}", &["src/index.ts"]);
        assert_eq!(find(dir.path()).unwrap(), dir.path().join("src/index.ts"));
        fs::remove_file(dir.path().join("package.json")).unwrap();
        assert_eq!(find(dir.path()).unwrap(), dir.path().join("src/index.ts"));
    }

    #[test]
    fn a_project_that_cannot_begin_says_why() {
        for (manifest, says) in
            [(r#"{"main":"gone.js"}"#, "gone.js, which is not a file"), ("{}", "has no `main`"), ("{", "EOF")]
        {
            let dir = project(manifest, &["x.js"]);
            let text = find(dir.path()).unwrap_err().to_string();
            assert!(text.contains(says) && text.contains("package.json"), "{manifest}: {text}");
        }
    }

    #[test]
    fn installed_packages_of_a_folder_above_count() {
        let manifest = r#"{"dependencies":{"hono":"4","zod":"4","@numax/sdk":"0.2"}}"#;
        let dir = project("{}", &["node_modules/hono/package.json", "app/package.json"]);
        fs::write(dir.path().join("app/package.json"), manifest).unwrap();
        let missing = |before| missing(&dir.path().join("app"), before).unwrap();
        let (first, wanted) = missing(None);
        assert_eq!([first, missing(Some(&wanted)).0], [["zod"], ["zod"]]);
        assert_eq!(missing(Some("hono 3\nzod 4\n")).0, ["hono", "zod"], "another version is wanted");
    }
}
