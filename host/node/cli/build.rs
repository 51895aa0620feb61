//! Records the commit. With the feature `dashboard`, also installs the pinned npm packages that the dashboard embeds.
//! They go to `OUT_DIR`, so the source tree stays unchanged. Both happen here so that they recompile no other crate.

mod commit;

use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

use commit::Commit;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    record_commit();
    if env::var_os("CARGO_FEATURE_DASHBOARD").is_some()
        && let Err(error) = install()
    {
        println!(
            "cargo::error=the feature `dashboard` needs htmx and Pico.css, but `npm ci` failed: {error}; \
             install Node.js and check the network, or build without the feature"
        );
    }
}

/// Sets `BUILD_COMMIT`, `BUILD_COMMIT_DATE` (empty if unknown) and `BUILD_VERSION` for the compiler.
fn record_commit() {
    let [id, date] = ["NUMAX_COMMIT", "NUMAX_COMMIT_DATE"].map(|name| {
        println!("cargo::rerun-if-env-changed={name}");
        env::var(name).unwrap_or_default()
    });
    let commit = if id.is_empty() && date.is_empty() {
        let (commit, watched) = commit::find(Path::new("../../.."));
        watched.iter().for_each(|path| println!("cargo::rerun-if-changed={}", path.display()));
        commit
    } else {
        let commit = Commit::parse(&format!("{id} {date}"));
        if commit.is_none() {
            println!(
                "cargo::error=NUMAX_COMMIT is {id:?} and NUMAX_COMMIT_DATE is {date:?}; \
                 set them to at least 8 digits of a commit and to YYYY-MM-DD, or unset both"
            );
        }
        commit
    };
    let (id, date) =
        commit.map_or(("unknown".to_owned(), String::new()), |it| (it.id, it.date.unwrap_or_default()));
    println!("cargo::rustc-env=BUILD_COMMIT={id}\ncargo::rustc-env=BUILD_COMMIT_DATE={date}");
    println!(
        "cargo::rustc-env=BUILD_VERSION={} ({})",
        env!("CARGO_PKG_VERSION"),
        format!("{id} {date}").trim_end()
    );
}

fn install() -> io::Result<()> {
    let out = env::var("OUT_DIR").map_err(io::Error::other)?;
    for name in ["package.json", "package-lock.json"] {
        let source = format!("../../operate/dashboard/assets/{name}");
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
