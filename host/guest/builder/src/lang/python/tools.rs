//! componentize-py, installed from PyPI into a folder of its own.

use crate::lang::embedded::{self, Files};
use crate::output::{Output, scratch};
use crate::tools::{PIP, PYTHON};
use crate::{BuildCtx, BuildError};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

macro_rules! files {
    ($folder:literal: $($name:literal)*) => {
        &[$(($name, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../sdk-python/", $folder, "/", $name)))),*]
    };
}

/// What pip installs.
const PACKAGES: &Files = files!("tools": "requirements.txt");

/// The scripts that prepare a module, and install and check its dependencies.
const DRIVER: &Files = files!("tools": "build.py" "downgrades.py" "markers.py" "project_files.py");

/// What the engine is made of, beside the SDK.
pub const ENGINE: &Files = files!("tools": "_numax_engine.py");

/// Written last: an installation that was broken off has none.
const DONE: &str = ".installed";

/// Starts componentize-py, whose package has no program of its own outside of an environment. The first argument is its
/// folder.
const START: &str =
    "import sys; sys.path.insert(0, sys.argv.pop(1)); from componentize_py import script; sys.exit(script())";

/// The tools, ready to run.
pub struct Tools {
    python: PathBuf,
    dir: PathBuf,
    /// The script that prepares a module.
    pub driver: PathBuf,
}

/// Names everything that builds, and its exact versions.
pub fn hash() -> String {
    embedded::hash(&[PACKAGES, DRIVER, ENGINE])
}

/// Python itself, looked for once a process. What PATH has may be a script of a version manager, which takes a quarter of
/// a build, and chooses another Python in the tools' folder.
fn interpreter(ctx: &mut BuildCtx<'_>) -> Result<PathBuf, BuildError> {
    static FOUND: OnceLock<PathBuf> = OnceLock::new();
    if let Some(found) = FOUND.get().filter(|found| found.exists()) {
        return Ok(found.clone());
    }
    let mut python = Command::new(PYTHON.find()?);
    python.args(["-c", "import sys; print('Python ' + sys.version.split()[0]); print(sys.executable)"]);
    let said = ctx.ask(&mut python, PYTHON.get)?;
    PYTHON.fits(&said)?;
    let found = PathBuf::from(said.lines().last().unwrap_or_default());
    FOUND.get_or_init(|| found.clone());
    Ok(found)
}

impl Tools {
    /// Finds Python and, the first time, installs componentize-py.
    ///
    /// # Errors
    /// When Python or pip is missing or Python is too old, or the installation fails.
    pub fn ready(ctx: &mut BuildCtx<'_>) -> Result<Self, BuildError> {
        let python = interpreter(ctx)?;
        // Named after what is installed: another driver needs no other installation.
        let (dir, _lock) = ctx.tools(&format!("py-{}", embedded::hash(&[PACKAGES])))?;
        let driver = embedded::write_apart(DRIVER, &dir)?.join("build.py");
        let tools = Self { python, dir, driver };
        if !tools.dir.join(DONE).is_file() {
            tools.install(ctx)?;
        }
        Ok(tools)
    }

    fn install(&self, ctx: &mut BuildCtx<'_>) -> Result<(), BuildError> {
        embedded::write(PACKAGES, &self.dir)?;
        PIP.ready()?;
        ctx.step("install componentize-py from PyPI (47 MB, once)");
        let staged = scratch(&self.dir)?;
        let mut pip = self.script(&["-m", "pip"]);
        pip.args([
            "install",
            "--quiet",
            "--require-hashes",
            "--only-binary=:all:",
            "--no-deps",
            "--no-input",
        ]);
        pip.args(["--disable-pip-version-check", "--requirement", "requirements.txt", "--target"])
            .arg(staged.path());
        ctx.run(
            &mut pip,
            "The package comes from PyPI. Check the network, and `python3 -m pip config list`.",
        )?;
        ctx.warn(&Output::install(&self.packages(), &staged, &embedded::hash(&[PACKAGES]))?.warnings);
        let done = self.dir.join(DONE);
        fs::write(&done, "").map_err(BuildError::io("write", &done))
    }

    /// Where the tools' own packages are installed.
    pub fn packages(&self) -> PathBuf {
        self.dir.join("packages")
    }

    /// Python with these arguments, in the tools' folder.
    pub fn script(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.python);
        // The developer's own settings may not reach it, nor stacks of componentize-py hide what it says.
        for name in [
            "PYTHONPATH",
            "PYTHONHOME",
            "PYTHONSTARTUP",
            "PYTHONOPTIMIZE",
            "RUST_BACKTRACE",
            "RUST_LIB_BACKTRACE",
        ] {
            command.env_remove(name);
        }
        command
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .env("PYTHONUTF8", "1")
            .env("PIP_ROOT_USER_ACTION", "ignore");
        command.current_dir(&self.dir).args(args);
        command
    }

    /// componentize-py, which sees no packages of the developer's: it takes those of VIRTUAL_ENV, here an empty folder
    /// below `work`.
    ///
    /// # Errors
    /// When that folder cannot be made.
    pub fn componentize(&self, work: &Path) -> Result<Command, BuildError> {
        let none = work.join("no-packages");
        let site = none.join("lib/site-packages");
        fs::create_dir_all(&site).map_err(BuildError::io("create", &site))?;
        let mut command = self.script(&["-c", START]);
        command.arg(self.packages()).env("VIRTUAL_ENV", none);
        Ok(command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_package_has_an_exact_version_and_hashes() {
        let text = PACKAGES.iter().find(|(n, _)| *n == "requirements.txt").unwrap().1.replace("\\\n", " ");
        let lines: Vec<&str> = text.lines().filter(|l| !l.starts_with('#') && !l.is_empty()).collect();
        assert!(!lines.is_empty());
        assert!(lines.iter().all(|l| l.contains("==") && l.contains("--hash=sha256:")), "{lines:?}");
    }
}
