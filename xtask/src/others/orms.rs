//! Drizzle and Kysely from npm, and the template `sql` in TypeScript, on real nodes. The tests are in `xtask/orms/tests`.

use crate::jobs::Job;
use crate::setup::Language;
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Result, bail, ensure};
use std::path::Path;

pub fn drizzle_and_kysely(numax: &Path) -> Result<()> {
    if !Language::JavaScript.present() {
        bail!(Unavailable("it needs Node.js".into()));
    }
    let folder = shell::root().join("xtask/orms");
    let install = ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
    shell::run(shell::program("npm").current_dir(&folder).args(install))?;
    let mut npm = shell::program("npm");
    npm.current_dir(&folder).args(["test", "--silent"]).env("NUMAX", numax);
    let tests = Job::new("Drizzle and Kysely", npm).run()?;
    tests.print_output();
    ensure!(tests.succeeded(), "the tests of Drizzle and Kysely failed");
    Ok(())
}
