//! The files that the node serves for a module: a build puts them beside the component.

use crate::output::{Outcome, Output};
use crate::{BuildError, Project};
use numax_policy::Policy;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The coarsest step in which file systems count time.
const TICK: Duration = Duration::from_secs(2);

/// Makes the folder beside `wasm` what the project's is that `[http] files` of the policy there names, and answers which that
/// is.
///
/// # Errors
/// When there is no such folder, or a file cannot be copied.
pub fn publish(project: &Project, wasm: &Path) -> Result<Option<PathBuf>, BuildError> {
    let Some((from, outcome)) = update(project, wasm)? else { return Ok(None) };
    outcome.warnings.iter().for_each(|warning| tracing::warn!("{}", warning.trim_start_matches("warning: ")));
    Ok(Some(from))
}

/// As [`publish`], but returns warnings about the files in the served folder that numax did not write.
pub(crate) fn publish_with_warnings(project: &Project, wasm: &Path) -> Result<Vec<String>, BuildError> {
    let (_, Outcome { mut warnings, foreign }) = update(project, wasm)?.unwrap_or_default();
    let served = foreign.iter().filter(|file| !file.file_name().is_some_and(is_private));
    warnings.extend(served.map(|file| {
        format!("warning: {file:?} is served, but is not in the project. numax has no record of it: remove it if it is stale")
    }));
    Ok(warnings)
}

fn update(project: &Project, wasm: &Path) -> Result<Option<(PathBuf, Outcome)>, BuildError> {
    // A wrong policy is shown, with its line, by whoever runs the module.
    let Ok(policy) = Policy::load_beside(wasm) else { return Ok(None) };
    let (Some(folder), Some(to)) = (&policy.http().files, policy.files(wasm)) else { return Ok(None) };
    let from = project.dir.join(folder);
    let wrong = |why: &str| {
        let file = crate::policy::own(project, wasm).unwrap_or_else(|| crate::policy::path_for(wasm));
        Err(BuildError::Manifest { file, detail: format!("[http] files names {}, {why}", folder.display()) })
    };
    if !from.is_dir() {
        return wrong("but the project has no such folder");
    }
    let real = |path: &Path| path.canonicalize().map_err(BuildError::io("read", path));
    let root = real(&from)?;
    match root.strip_prefix(real(&project.dir)?) {
        Ok(inside) if !inside.iter().any(is_private) && !real(wasm)?.starts_with(&root) => {}
        Ok(_) => return wrong("which is hidden or holds build output, and would become public"),
        Err(_) => {
            return wrong("which is a symbolic link out of the project: copy the files into the project");
        }
    }
    if to.canonicalize().is_ok_and(|to| to == root) {
        return Ok(Some((from, Outcome::default())));
    }
    let outcome = Output::update(&to, |output| copy(&from, &to, &root, output))?;
    Ok(Some((from, outcome)))
}

/// Whether nobody means to publish something of this name: `.env`, `index.html~`.
fn is_private(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    (name.starts_with('.') && name != ".well-known") || name.ends_with('~')
}

/// Copies what has changed. Links out of `root` are no files of the module.
fn copy(from: &Path, to: &Path, root: &Path, output: &mut Output) -> io::Result<()> {
    output.folder(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?.path();
        let name = entry.file_name().filter(|name| !is_private(name));
        // Editors leave links to nowhere beside files that they have open.
        let (Some(name), Ok(about)) = (name, fs::metadata(&entry)) else { continue };
        let there = to.join(name);
        if about.is_dir() && !entry.is_symlink() {
            copy(&entry, &there, root, output)?;
        } else if about.is_file() && entry.canonicalize()?.starts_with(root) {
            let written = about.modified()?;
            let same = |old: fs::Metadata| Ok(old.len() == about.len() && old.modified()? == written);
            if !(fs::symlink_metadata(&there).and_then(same).unwrap_or(false) && output.keep(&there)) {
                // A copy has the time of its file, unless another edit could still get the same.
                let is_settled = written.elapsed().map_or(true, |since| since > TICK);
                output.copy(&entry, &there, if is_settled { written } else { SystemTime::now() })?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_os::files::symlink;

    #[test]
    fn what_is_served_is_what_the_project_has() {
        let dir = tempfile::tempdir().unwrap();
        let project = dir.path().join("app");
        let public = project.join("public");
        fs::create_dir_all(public.join("a/b")).unwrap();
        for file in ["app.py", "public/.env", "public/index.html", "public/a/b/c.css", "public/old"] {
            fs::write(project.join(file), file).unwrap();
        }
        fs::write(dir.path().join("secret"), "").unwrap();
        symlink("../../secret", public.join("secret")).unwrap();
        symlink("index.html", public.join("home.html")).unwrap();
        symlink("..", public.join("circle")).unwrap();
        symlink("nowhere", public.join(".#index.html")).unwrap();
        let wasm = project.join("dist/app.wasm");
        fs::create_dir(project.join("dist")).and_then(|()| fs::write(&wasm, "")).unwrap();
        fs::write(project.join("dist/app.policy.toml"), "[http]\nfiles = \"public\"\n").unwrap();
        let publish = || publish(&Project::open(&project).unwrap(), &wasm);

        publish().unwrap();
        fs::remove_file(public.join("old")).unwrap();
        fs::remove_dir_all(public.join("a/b")).unwrap();
        fs::write(public.join("index.html"), "new, and longer").unwrap();
        publish().unwrap();
        let served = project.join("dist/app.public");
        let mut names: Vec<_> = fs::read_dir(&served)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        assert_eq!(names, ["a", "home.html", "index.html"]);
        assert_eq!(fs::read_to_string(served.join("home.html")).unwrap(), "new, and longer");

        let being_sent = fs::File::open(served.join("index.html")).unwrap();
        fs::write(public.join("index.html"), "third").unwrap();
        fs::remove_dir(public.join("a")).and_then(|()| fs::write(public.join("a"), "a file")).unwrap();
        publish().unwrap();
        assert_eq!(io::read_to_string(being_sent).unwrap(), "new, and longer");
        fs::remove_file(public.join("a")).and_then(|()| fs::create_dir(public.join("a"))).unwrap();
        publish().unwrap();

        // As `cp -p` and `tar` leave it.
        fs::write(public.join("index.html"), "older").unwrap();
        fs::File::open(public.join("index.html")).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        publish().unwrap();
        assert_eq!(fs::read_to_string(served.join("index.html")).unwrap(), "older");

        fs::remove_dir_all(&public).unwrap();
        assert!(publish().unwrap_err().to_string().contains("has no such folder"));
        fs::create_dir(project.join(".numax")).unwrap();
        for (to, why) in [("..", "link out"), ("dist", "build output"), (".numax", "hidden")] {
            symlink(to, &public).unwrap();
            assert!(publish().unwrap_err().to_string().contains(why), "{to}");
            fs::remove_file(&public).unwrap();
        }
    }
}
