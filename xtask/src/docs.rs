//! `cargo xtask docs`: builds the site in `docs/nx-site`, and tests it and the tutorials.

use crate::lan::network::{self, CURL};
use crate::setup::{self, Language};
use crate::{product, shell};
use anyhow::{Result, bail, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const SITE: &str = "docs/nx-site";

/// The cases of `test --others` that follow a page on three hosts.
const CLUSTER_TUTORIALS: [&str; 3] = ["guide_to_mutual_tls", "guide_to_a_cluster", "mdns_example"];

/// Options of `cargo xtask docs`.
#[derive(clap::Args)]
pub struct Options {
    /// Also run the tutorials, and test the site in Chromium. Needs root.
    #[arg(long)]
    run: bool,
    /// The program to document, instead of building it.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// The address at which the site will be served [default: the repository's GitHub Pages].
    #[arg(long)]
    url: Option<String>,
}

/// Builds the site. A dead link is an error, and so is a tutorial that cannot run on this machine.
pub fn run(options: &Options) -> Result<()> {
    check_prerequisites(options)?;
    let program = match &options.program {
        Some(path) => std::path::absolute(path)?,
        None => shell::step("build numax", || setup::toolchain().and_then(|()| setup::numax()))?,
    };
    ensure!(program.is_file(), "{} is not a file; --program takes the path of numax", program.display());
    // The help text and the tutorials need the program under its usual name.
    let bin = tempfile::tempdir()?;
    let numax = bin.path().join("numax");
    shell::run(shell::program("ln").arg("-s").arg(&program).arg(&numax))?;

    let script = |name| {
        let url = options.url.iter().map(|url| ("NUMAX_SITE_URL", url));
        shell::run(npm().args(["run", "--silent", name]).env("NUMAX", &numax).envs(url))
    };
    shell::step("install the site's packages", install)?;
    shell::step("build the site and check its links", || script("build"))?;
    if options.run {
        shell::step("test the site", || script("test"))?;
        tutorials(&numax)?;
    }
    println!("docs: the site is in {SITE}/dist; `npm --prefix {SITE} run preview` serves it");
    Ok(())
}

fn check_prerequisites(options: &Options) -> Result<()> {
    if let Some(url) = &options.url {
        let is_http = |uri: ureq::http::Uri| matches!(uri.scheme_str(), Some("http" | "https"));
        ensure!(
            url.parse().is_ok_and(is_http),
            "--url {url:?} is not a URL such as https://example.org/docs"
        );
    }
    ensure!(Language::JavaScript.present(), "the site needs Node.js and npm; install them");
    if options.run
        && let Some(why) = network::obstacle(&[CURL, ("chromium", "chromium")])
    {
        bail!("cannot run the tutorials: {why}; leave out --run to only build the site");
    }
    Ok(())
}

fn npm() -> Command {
    let mut npm = shell::program("npm");
    npm.current_dir(shell::root().join(SITE)).env("ASTRO_TELEMETRY_DISABLED", "1");
    npm
}

/// Installs the packages, once for each version of the lock file. They include the newer Node.js that Astro needs.
fn install() -> Result<()> {
    let site = shell::root().join(SITE);
    let lock = fs::read(site.join("package-lock.json"))?;
    let stamp = site.join("node_modules/.installed");
    if fs::read(&stamp).is_ok_and(|installed| installed == lock) {
        return Ok(());
    }
    shell::run(npm().args(["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"]))?;
    Ok(fs::write(stamp, lock)?)
}

fn tutorials(numax: &Path) -> Result<()> {
    for case in CLUSTER_TUTORIALS {
        let mut xtask = shell::program(std::env::current_exe()?);
        shell::run(xtask.args(["test", "--others", case, "--program"]).arg(numax))?;
    }
    let home = tempfile::tempdir()?;
    let bench = product::Bench { numax: numax.into(), guests: Vec::new(), home: home.path().into() };
    shell::step("follow docs/guides/start.md", || product::guide::start(&bench))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_recipes_for_rules_are_the_code_of_their_example() {
        let read = |path: &str| fs::read_to_string(shell::root().join(path)).unwrap();
        let files = ["policy.toml", "src/accounts.js", "src/names.js", "src/seats.js"];
        let app = files.map(|file| read(&format!("examples/box_office/{file}"))).concat();
        let guide = read("docs/guides/locks.md");
        let blocks = guide.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
        let recipes = Vec::from_iter(blocks.filter(|(language, _)| *language != "sh"));
        assert!(recipes.len() >= 5, "the guide has only {} blocks of code", recipes.len());
        for (_, code) in recipes {
            assert!(app.contains(code), "examples/box_office does not have this code:\n{code}");
        }
    }
}
