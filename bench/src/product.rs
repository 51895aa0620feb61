//! The program under test, beside this one, and the guests it runs.

use anyhow::{Context, Result, ensure};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The program and the checkout it came from.
pub struct Product {
    numax: PathBuf,
    root: PathBuf,
    /// The command that starts its nodes, if they are not started directly.
    wrapper: Vec<OsString>,
}

impl Product {
    /// `numax` lies beside this program; `cargo xtask bench` builds both.
    pub fn find() -> Result<Self> {
        let own = std::env::current_exe()?;
        let numax = own.with_file_name("numax");
        ensure!(numax.is_file(), "{} is not there; run `cargo xtask bench`", numax.display());
        Self::at(&numax)
    }

    /// The program at a path.
    pub fn at(numax: &Path) -> Result<Self> {
        let numax =
            numax.canonicalize().with_context(|| format!("there is no program {}", numax.display()))?;
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().context("no parent folder")?.to_path_buf();
        Ok(Self { numax, root, wrapper: Vec::new() })
    }

    /// The same program, whose nodes are started by another command.
    pub fn wrapped(&self, wrapper: Vec<OsString>) -> Self {
        Self { numax: self.numax.clone(), root: self.root.clone(), wrapper }
    }

    /// The folder of a guest of `bench/guests`.
    pub fn guest_folder(&self, name: &str) -> PathBuf {
        self.root.join("bench/guests").join(name)
    }

    /// Builds a guest of `bench/guests` and gives its component.
    pub fn guest(&self, name: &str) -> Result<PathBuf> {
        let dir = self.guest_folder(name);
        let out = Command::new(&self.numax).arg("build").arg(&dir).stderr(Stdio::inherit()).output()?;
        ensure!(out.status.success(), "numax build {} failed", dir.display());
        let printed = String::from_utf8(out.stdout)?;
        Ok(self.root.join(printed.lines().last().unwrap_or_default().trim()))
    }

    /// A command of the program.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.numax);
        command.stdin(Stdio::null()).stderr(Stdio::null());
        command
    }

    /// The command `numax run`, in the folder `home`.
    pub fn node(&self, home: &Path) -> Command {
        numax_harness::wrapped_node_command(&self.wrapper, &self.numax, "run", home)
    }

    /// The same for `numax serve`.
    pub fn server(&self, home: &Path) -> Command {
        numax_harness::wrapped_node_command(&self.wrapper, &self.numax, "serve", home)
    }
}
