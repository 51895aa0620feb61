//! React, React Email, the clients of OpenAI, Stripe and AWS, and the type checks of the templates. The libraries come from their
//! registries, and call local mocks. The tests are in `xtask/libraries/tests`.

use crate::jobs::Job;
use crate::setup::Language;
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Result, bail, ensure};
use std::path::Path;

pub fn common(numax: &Path) -> Result<()> {
    if !(Language::JavaScript.present() && Language::Python.present()) {
        bail!(Unavailable("it needs Node.js and Python".into()));
    }
    let mut npm = shell::program("npm");
    npm.current_dir(shell::root().join("xtask/libraries")).args(["test", "--silent"]).env("NUMAX", numax);
    let tests = Job::new("common libraries", npm).run()?;
    tests.print_output();
    ensure!(tests.succeeded(), "the tests of common libraries failed");
    Ok(())
}
