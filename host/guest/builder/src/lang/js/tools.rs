//! esbuild and ComponentizeJS, installed from npm into a folder of their own.

use crate::lang::embedded::{self, Files};
use crate::output::back_up;
use crate::tools::{NODE, NPM};
use crate::{BuildCtx, BuildError};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

macro_rules! files {
    ($folder:literal: $($name:literal)*) => {
        &[$(($name, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../sdk-js/", $folder, "/", $name)))),*]
    };
}

/// What `npm ci` installs from.
const PACKAGES: &Files = files!("tools":
    "package-lock.json" "package.json" "unused/package.json"
);

/// The program that calls what was installed, which it looks for in the folders above itself.
const DRIVER: &Files = files!("tools":
    "build.mjs" "engine.mjs" "bindings.mjs" "exports.mjs" "routers.mjs"
    "unicode/characters.mjs" "unicode/collation.mjs" "unicode/dates.mjs" "unicode/polyfills.mjs" "unicode/zones.mjs"
);

/// What makes the engine, and decides what it is.
pub const ENGINE: &Files = files!("tools": "engine.mjs" "bindings.mjs");

/// Written last: an installation that was broken off has none.
const DONE: &str = ".installed";

/// The tools, ready to run.
pub struct Tools {
    /// The folder that holds `node_modules`.
    pub dir: PathBuf,
    /// The program that calls what is in there.
    pub driver: PathBuf,
}

/// Names everything that builds, and its exact versions.
pub fn hash() -> String {
    embedded::hash(&[PACKAGES, DRIVER])
}

impl Tools {
    /// Installs the packages, the first time.
    ///
    /// # Errors
    /// When Node or npm is missing or too old, or the installation fails.
    pub fn ready(ctx: &mut BuildCtx<'_>) -> Result<Self, BuildError> {
        // Named after what is installed: another driver needs no other installation.
        let (dir, _lock) = ctx.tools(&format!("js-{}", embedded::hash(&[PACKAGES])))?;
        let driver = embedded::write_apart(DRIVER, &dir)?.join("build.mjs");
        if !dir.join(DONE).is_file() {
            install(&dir, ctx)?;
        }
        Ok(Self { dir, driver })
    }
}

fn install(dir: &Path, ctx: &mut BuildCtx<'_>) -> Result<(), BuildError> {
    NODE.ready()?;
    embedded::write(PACKAGES, dir)?;
    ctx.step("install ComponentizeJS, esbuild and polyfills from npm (150 MB, once)");
    // `npm ci` would empty this folder, and nothing proves that an interrupted installation left it.
    let packages = dir.join("node_modules");
    ctx.warn(back_up(&packages, dir).map_err(BuildError::io("move", &packages))?.as_slice());
    npm(dir, &["ci"], ctx)?;
    let done = dir.join(DONE);
    fs::write(&done, "").map_err(BuildError::io("write", &done))
}

/// Runs npm in a folder, without the packages' own scripts.
///
/// # Errors
/// When npm is missing or fails.
pub fn npm(dir: &Path, what: &[&str], ctx: &mut BuildCtx<'_>) -> Result<(), BuildError> {
    let mut npm = Command::new(NPM.find()?);
    npm.current_dir(dir).args(what).args(["--ignore-scripts", "--no-audit", "--no-fund", "--no-progress"]);
    let hint =
        "The packages come from the registry of npm. Check the network, and `npm config get registry`.";
    ctx.run(&mut npm, hint).map(|_| ())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_exact() {
        let manifest = PACKAGES.iter().find(|(n, _)| *n == "package.json").unwrap().1;
        let manifest: serde_json::Value = serde_json::from_str(manifest).unwrap();
        for (name, version) in manifest["dependencies"].as_object().unwrap() {
            let version = version.as_str().unwrap();
            let exact =
                version.split('.').count() == 3 && version.chars().all(|c| c.is_ascii_digit() || c == '.');
            assert!(exact || version == "file:./unused", "{name} {version}");
        }
    }
}
