//! The policy file beside a built component.

use crate::wit::write_changed;
use crate::{BuildError, Project};
use numax_os::files::with_real_parent;
use numax_policy::database::inline_schema;
use numax_policy::{BUILT, Policy, PolicyError, in_project};
use numax_runtime::{Artifact, SqlLayout};
use sha2::{Digest as _, Sha256};
use std::fs;
use std::path::{Path, PathBuf};

/// Where the policy of `wasm` belongs: `NAME.policy.toml` beside `NAME.wasm`.
pub fn path_for(wasm: &Path) -> PathBuf {
    wasm.with_extension("policy.toml")
}

/// The project's own policy, if somebody wrote one: `NAME.policy.toml` or `policy.toml` in its folder.
pub fn own(project: &Project, wasm: &Path) -> Option<PathBuf> {
    in_project(&project.dir, &project.name).into_iter().find(|p| p.is_file() && !is_copy(p, wasm))
}

/// Whether a file is the policy beside `wasm`, however the two paths are written.
fn is_copy(file: &Path, wasm: &Path) -> bool {
    let copy = path_for(wasm);
    file == copy || with_real_parent(file).is_some_and(|file| Some(file) == with_real_parent(&copy))
}

/// Puts a policy beside `wasm`: the project's [`own`], else the least that the component's imports ask for. One that a build
/// put there is renewed with every build, one that somebody wrote or edited there never is.
///
/// # Errors
/// When the project's policy is wrong, when it has one and another was written beside the component by hand, when a file
/// cannot be read or written, or when the component is none.
pub fn ensure(project: &Project, wasm: &Path) -> Result<PathBuf, BuildError> {
    let path = path_for(wasm);
    let own = own(project, wasm);
    let policy = match read_own(project, wasm)? {
        Some(text) => text,
        None => Artifact::without_policy(wasm)?.least_policy(false),
    };
    let there = match fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
        read => numax_text::decode(&read.map_err(BuildError::io("read", &path))?).lossy(),
    };
    if there.is_empty() || is_as_built(&there) {
        write_changed(&path, &format!("{}{policy}", mark(&policy)))?;
    } else if let Some(own) = own.filter(|_| there != policy) {
        return Err(BuildError::TwoPolicies { own, beside: path });
    }
    Ok(path)
}

/// The text of the project's [`own`] policy, with its schema. It is checked here: an error in the copy would name a file that nobody should edit.
pub(crate) fn read_own(project: &Project, wasm: &Path) -> Result<Option<String>, BuildError> {
    let [named, general] = in_project(&project.dir, &project.name);
    // With `--out` in the project's folder, the first file is the copy that a build writes.
    if named.is_file() && general.is_file() && !is_copy(&named, wasm) {
        return Err(BuildError::AmbiguousPolicy { named, general });
    }
    let Some(own) = own(project, wasm) else { return Ok(None) };
    let text = numax_text::read(&own).map_err(BuildError::io("read", &own))?;
    let text = inline_schema(&text, &own).map_err(PolicyError::Invalid)?;
    let policy = Policy::parse(&text, &own.display().to_string())?;
    SqlLayout::of(&policy).map_err(BuildError::Schema)?;
    Ok(Some(text))
}

/// Lines for people that say what the policy beside `wasm` grants, if nobody wrote it.
pub(crate) fn unasked(project: &Project, wasm: &Path) -> Vec<String> {
    let path = path_for(wasm);
    let made = own(project, wasm).is_none() && numax_text::read(&path).is_ok_and(|text| is_as_built(&text));
    let Some(policy) = Policy::load(&path).ok().filter(|_| made) else { return Vec::new() };
    let grants = policy.grants();
    let what = if grants.is_empty() { "nothing." } else { "what its imports ask for:" };
    let mut lines = vec![format!("note: the project has no policy.toml, so the module is granted {what}")];
    lines.extend(grants.iter().map(|grant| format!("    {grant}")));
    let shown = path.strip_prefix(&project.dir).unwrap_or(&path).display();
    lines.push(format!("  To choose the grants yourself, copy {shown} to policy.toml and edit it."));
    lines
}

/// The first line of what a build writes. It names the rest, so that an edit shows.
fn mark(policy: &str) -> String {
    let hash = hex::encode(Sha256::digest(policy));
    format!("{BUILT} ({}), and renewed by it until this file is edited.\n", &hash[..12])
}

fn is_as_built(text: &str) -> bool {
    text.split_once('\n').is_some_and(|(_, policy)| text.starts_with(&mark(policy)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Language;

    fn project(dir: &Path) -> Project {
        Project { dir: dir.into(), name: "app".into(), language: Language::Rust, root: dir.into() }
    }

    #[test]
    fn the_projects_own_policy_is_the_one_in_force() {
        let dir = tempfile::tempdir().unwrap();
        let own = dir.path().join("policy.toml");
        let wasm = dir.path().join("target/app.wasm");
        fs::create_dir_all(dir.path().join("target")).unwrap();
        // The smallest component there is: it imports and exports nothing.
        fs::write(&wasm, b"\0asm\x0d\0\x01\0").unwrap();
        let build = || ensure(&project(dir.path()), &wasm);
        let beside = build().unwrap();
        let read = || fs::read_to_string(&beside).unwrap();
        assert!(read().contains("[capabilities]"), "{}", read());

        let said = || unasked(&project(dir.path()), &wasm).join("\n");
        assert!(said().contains("no policy.toml") && said().contains("target/app.policy.toml"), "{}", said());

        // Written after the first build, then changed.
        for text in ["version = 1\n", "version = 1\n# more\n"] {
            fs::write(&own, text).unwrap();
            assert!(Policy::newer_source(&wasm).is_some(), "an edit that does not count yet is told");
            assert_eq!(build().unwrap(), beside);
            assert_eq!(Policy::newer_source(&wasm), None);
            assert_eq!(said(), "");
            assert!(read().ends_with(text) && !read().contains("[capabilities]"), "{}", read());
        }

        // What is wrong is said of the file that somebody wrote, and the copy stays as it was.
        let copy = read();
        fs::write(&own, "version = 1\n[capabilities]\ntime = yes\n").unwrap();
        let error = build().unwrap_err().to_string();
        assert!(error.contains(&format!("{}:3", own.display())) && read() == copy, "{error}");
        fs::write(&own, "version = 1\n").unwrap();

        fs::write(&beside, read() + "# mine\n").unwrap();
        let error = build().unwrap_err().to_string();
        assert!(error.contains("policy.toml") && error.contains("target/app.policy.toml"), "{error}");
        fs::remove_file(&own).unwrap();
        build().unwrap();
        assert!(read().ends_with("# mine\n"), "what was written by hand is gone");
    }

    #[test]
    fn the_copy_of_a_policy_with_a_byte_order_mark_is_valid() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("policy.toml"), "\u{feff}version = 1\n").unwrap();
        fs::create_dir_all(dir.path().join("target")).unwrap();
        for _ in 0..2 {
            let beside = ensure(&project(dir.path()), &dir.path().join("target/app.wasm")).unwrap();
            assert!(Policy::load(&beside).unwrap().text().starts_with(BUILT));
            assert_eq!(Policy::newer_source(&dir.path().join("target/app.wasm")), None);
        }
    }

    #[test]
    fn two_policies_in_a_project_fail_the_build() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("policy.toml"), "# general\n").unwrap();
        fs::write(dir.path().join("app.policy.toml"), "# special\n").unwrap();
        fs::create_dir_all(dir.path().join("target")).unwrap();
        let build = || ensure(&project(dir.path()), &dir.path().join("target/app.wasm"));
        assert!(matches!(build(), Err(BuildError::AmbiguousPolicy { .. })));
        fs::remove_file(dir.path().join("policy.toml")).unwrap();
        assert!(fs::read_to_string(build().unwrap()).unwrap().ends_with("# special\n"));
    }
}
