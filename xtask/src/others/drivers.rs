//! SQLAlchemy, GORM and sqlx from their registries, and the template `sql` in Python, on real nodes. The apps are in
//! `xtask/orms/tests`.

use super::wasi03::expect;
use crate::setup::{self, Language};
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Result, bail, ensure};
use numax_harness::Node;
use std::fs;
use std::path::Path;
use std::process::Command;

pub fn sqlalchemy(numax: &Path) -> Result<()> {
    if !Language::Python.present() {
        bail!(Unavailable("it needs Python".into()));
    }
    run_steps(numax, "xtask/orms/tests/alchemy")?;
    python_template(numax)
}

pub fn gorm_and_sqlx(numax: &Path) -> Result<()> {
    if !Language::Go.present() {
        bail!(Unavailable("it needs Go".into()));
    }
    run_steps(numax, "xtask/orms/tests/gorm")
}

/// The app lists its steps, and each step checks its own results.
fn run_steps(numax: &Path, folder: &str) -> Result<()> {
    let home = tempfile::tempdir()?;
    let mut node = Node::new(numax, home.path(), "app", &setup::component(numax, folder)?)?;
    node.launch()?;
    let steps = node.ask("GET", "/")?.body;
    ensure!(!steps.is_empty(), "{folder} lists no steps");
    for step in steps.split(' ') {
        expect(&node, ("POST", &format!("/{step}"), ""), 200, "ok")?;
    }
    Ok(())
}

/// The template passes its tests, its load and its checks, and has the schema that its models print.
fn python_template(numax: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    let project = home.path().join("seats");
    shell::run(Command::new(numax).args(["new", "--lang=python", "--template=sql"]).arg(&project))?;
    let python = |arguments: &str| {
        let mut python = Command::new("python3");
        python.current_dir(&project).args(arguments.split(' '));
        python.env("PYTHONPATH", ".numax/sdk:../packages").env("NUMAX", numax);
        python
    };
    let pip = "-m pip install --quiet --disable-pip-version-check --target=../packages flask sqlalchemy";
    shell::run(python(pip).env("PIP_ROOT_USER_ACTION", "ignore"))?;
    shell::run(&mut python("-m unittest"))?;
    let printed = shell::output(&mut python("models.py"))?;
    let schema = fs::read_to_string(project.join("schema.sql"))?;
    ensure!(printed.split_whitespace().eq(schema.split_whitespace()), "schema.sql is not:\n{printed}");

    let wasm = setup::component(numax, &project.to_string_lossy())?;
    let mut node = Node::new(numax, home.path(), "node", &wasm)?;
    node.start()?;
    node.wait_for_status(|status| status == 200 || status == 302)?;
    shell::run(python("load.py").env("NUMAX_URL", format!("http://{}", node.http)))?;
    expect(&node, ("GET", "/events", ""), 200, r#""booked":3"#)?;
    node.command(&["sql", "seats", "--checks"])?;
    Ok(())
}
