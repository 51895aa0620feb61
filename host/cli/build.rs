//! With the feature `dashboard`, installs the pinned npm packages that the dashboard embeds. They go to `OUT_DIR`, so
//! the source tree stays unchanged. This happens here so that the feature recompiles no other crate.

use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var_os("CARGO_FEATURE_DASHBOARD").is_some()
        && let Err(error) = install()
    {
        println!(
            "cargo::error=the feature `dashboard` needs htmx and Pico.css, but `npm ci` failed: {error}; \
             install Node.js and check the network, or build without the feature"
        );
    }
}

fn install() -> io::Result<()> {
    let out = env::var("OUT_DIR").map_err(io::Error::other)?;
    for name in ["package.json", "package-lock.json"] {
        let source = format!("../dashboard/assets/{name}");
        println!("cargo::rerun-if-changed={source}");
        fs::write(Path::new(&out).join(name), fs::read(source)?)?;
    }
    let flags = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--loglevel=error"];
    let run = |npm| Command::new(npm).arg("ci").args(flags).current_dir(&out).output();
    // On Windows, npm is a batch file.
    let npm = run("npm").or_else(|error| run("npm.cmd").map_err(|_| error))?;
    if !npm.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&npm.stderr).replace('\n', " ")));
    }
    Ok(())
}
