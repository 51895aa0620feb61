//! Third-party tools for releases. A tool on the `PATH` is used as it is. Others are installed in `target/tools`.

use crate::shell;
use anyhow::{Result, bail, ensure};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, fmt, fs};

/// The error of a step or test that cannot run on this machine, with the reason. A test that returns it counts as skipped.
#[derive(Debug)]
pub struct Unavailable(pub String);

impl fmt::Display for Unavailable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Unavailable {}

/// A program, and its package on conda-forge.
pub struct Tool {
    program: &'static str,
    package: &'static str,
}

pub const ACTIONLINT: Tool = Tool { program: "actionlint", package: "actionlint=1.7.12" };
pub const COSIGN: Tool = Tool { program: "cosign", package: "cosign=3.0.4" };
pub const ETCD: Tool = Tool { program: "etcd", package: "etcd=3.4.16" };
pub const HELM: Tool = Tool { program: "helm", package: "kubernetes-helm=4.2.0" };
pub const KUBE_APISERVER: Tool = Tool { program: "kube-apiserver", package: "kubernetes-server=1.34.3" };
pub const KUBE_CONTROLLER_MANAGER: Tool = Tool { program: "kube-controller-manager", ..KUBE_APISERVER };
pub const KUBECTL: Tool = Tool { program: "kubectl", package: "kubernetes-client=1.34.3" };
pub const SHELLCHECK: Tool = Tool { program: "shellcheck", package: "shellcheck=0.11.0" };

impl Tool {
    /// Finds or installs the program.
    pub fn path(&self) -> Result<PathBuf> {
        let prefix = shell::target_dir().join("tools").join(self.package.replace('=', "-"));
        let path = on_path(self.program).unwrap_or_else(|| prefix.join("bin").join(self.program));
        if !path.is_file() {
            let Some(micromamba) = on_path("micromamba") else {
                bail!(Unavailable(format!("install {} or micromamba", self.program)));
            };
            let mut install = shell::program(micromamba);
            install.args(["create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]);
            shell::run(install.arg("--prefix").arg(prefix).arg(self.package))?;
        }
        Ok(path)
    }

    /// A command that runs the program in the root of the checkout.
    pub fn command(&self) -> Result<Command> {
        self.path().map(shell::program)
    }
}

/// Looks a program up in the `PATH`.
pub fn on_path(program: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|folder| folder.join(program)).find(|path| path.is_file())
}

/// Python, with the packages of `xtask/validators.txt`.
pub fn python() -> Result<Command> {
    python_with("xtask/validators.txt")
}

/// Python, with the packages of a requirements file in the checkout.
pub fn python_with(requirements: &str) -> Result<Command> {
    ensure!(on_path("python3").is_some(), Unavailable("install python3".into()));
    let version = shell::output(shell::program("python3").arg("--version"))?;
    let pins = fs::read(shell::root().join(requirements))?;
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one((version, pins));
    let tools = shell::target_dir().join("tools");
    let folder = tools.join(format!("python-{hash:x}"));
    if !folder.is_dir() {
        fs::create_dir_all(&tools)?;
        let staged = tempfile::tempdir_in(&tools)?;
        let mut pip = shell::program("python3");
        pip.args(["-m", "pip", "install", "--quiet", "--no-deps", "--no-compile", "--only-binary=:all:"]);
        pip.args(["--disable-pip-version-check", "--requirement", requirements, "--target"]);
        shell::run(pip.arg(staged.path()).env("PIP_ROOT_USER_ACTION", "ignore"))?;
        fs::rename(&staged, &folder)?;
    }
    let mut python = shell::program("python3");
    python.env("PYTHONPATH", folder);
    Ok(python)
}

/// Checks that a command fails, and that its output contains `message`.
pub fn expect_failure(command: &mut Command, message: &str) -> Result<()> {
    let output = command.stdin(Stdio::null()).output()?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(
        !output.status.success() && text.contains(message),
        "{command:?} should fail with {message:?}, but ended with {}:\n{text}",
        output.status
    );
    Ok(())
}
