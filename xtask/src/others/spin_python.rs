//! Apps of Spin's Python SDKs, built as their manuals say. They import all of Spin's interfaces, and use few of them.

use super::guests::DATABASE;
use super::wasi03::{expect, serve};
use crate::shell;
use anyhow::{Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

struct Sdk {
    /// The app's module in `xtask/other-hosts/spin-python/tests`.
    app: &'static str,
    /// The SDK, and the version of componentize-py that it names.
    packages: [&'static str; 2],
    world: &'static str,
}

const SDKS: [Sdk; 2] = [
    Sdk { app: "sdk3", packages: ["spin-sdk==3.4.1", "componentize-py==0.17.2"], world: "spin-http" },
    Sdk {
        app: "sdk5",
        packages: ["spin-sdk==5.0.0", "componentize-py==0.25.1"],
        world: "spin:up/http-trigger@4.1.0",
    },
];

fn build(sdk: &Sdk, home: &Path) -> Result<PathBuf> {
    let folder = home.join(format!("{}-source", sdk.app));
    let packages = home.join(format!("{}-packages", sdk.app));
    let out = home.join(format!("{}.wasm", sdk.app));
    let mut pip = shell::program("python3");
    pip.args([
        "-m",
        "pip",
        "install",
        "--quiet",
        "--no-deps",
        "--only-binary=:all:",
        "--disable-pip-version-check",
    ]);
    shell::run(pip.args(sdk.packages).arg("--target").arg(&packages).env("PIP_ROOT_USER_ACTION", "ignore"))?;
    fs::create_dir(&folder)?;
    let source = shell::root().join(format!("xtask/other-hosts/spin-python/tests/{}.py", sdk.app));
    fs::copy(source, folder.join("app.py"))?;
    let mut build = Command::new(packages.join("bin/componentize-py"));
    build.current_dir(&folder).env("PYTHONPATH", &packages);
    build.args(["-w", sdk.world, "componentize", "app", "-p", ".", "-p"]).arg(&packages);
    shell::run(build.arg("-o").arg(&out))?;
    Ok(out)
}

/// Each app runs under the policy that `policy init` writes, uses a database, and survives a call of an unsupported import.
pub fn apps_of_both_sdks(numax: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    for sdk in &SDKS {
        let wasm = build(sdk, home.path())?;
        let least = shell::output(Command::new(numax).args(["policy", "init", "--stdout"]).arg(&wasm))?;
        fs::write(wasm.with_extension("policy.toml"), format!("{least}\n{DATABASE}"))?;
        let node = serve(numax, home.path(), &wasm)?;
        expect(&node, ("GET", "/", ""), 200, "Hello from Python!")?;
        expect(&node, ("POST", "/drink", "tea"), 200, "tea")?;
        expect(&node, ("GET", "/sqlite", ""), 200, "jam")?;
        expect(&node, ("GET", "/redis", ""), 500, "")?;
        expect(&node, ("GET", "/drink", ""), 200, "tea")?;
        let names_it = |line: &str| line.contains("/redis@") && line.contains("which numax does not support");
        ensure!(
            node.log().lines().any(names_it),
            "{}: the log does not name the import:\n{}",
            sdk.app,
            node.tail()
        );
    }
    Ok(())
}
