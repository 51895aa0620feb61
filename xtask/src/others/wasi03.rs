//! WASI 0.3 components that other people's tools build: Spin's SDK, componentize-py and the library behind `wac`.

use crate::shell;
use anyhow::{Context, Result, ensure};
use numax_harness::Node;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const MIDDLEWARE: &str = "xtask/other-hosts/wasi03";

/// All guests share one folder and one profile, so that Spin's SDK compiles once.
fn cargo(command: &str, project: &str) -> Command {
    let mut cargo = shell::cargo();
    cargo.args([command, "--locked", &format!("--manifest-path={project}/Cargo.toml")]);
    cargo.args(
        ["debug=false", "incremental=false", "strip=true"].map(|it| format!("--config=profile.dev.{it}")),
    );
    cargo.env("CARGO_TARGET_DIR", target());
    cargo
}

fn target() -> PathBuf {
    shell::target_dir().join("other-hosts")
}

/// Builds `examples/spin-notes` with cargo, as Spin does, and copies it into `folder` with its policy.
pub fn spin_notes(folder: &Path) -> Result<PathBuf> {
    shell::run(cargo("build", "examples/spin-notes").arg("--target=wasm32-wasip2"))?;
    let wasm = folder.join("notes.wasm");
    fs::copy(target().join("wasm32-wasip2/debug/spin_notes.wasm"), &wasm)?;
    fs::copy(shell::root().join("examples/spin-notes/policy.toml"), wasm.with_extension("policy.toml"))?;
    Ok(wasm)
}

fn composed(service: &Path) -> Result<PathBuf> {
    shell::run(cargo("build", MIDDLEWARE).args(["--example=middleware", "--target=wasm32-wasip2"]))?;
    let middleware = target().join("wasm32-wasip2/debug/examples/middleware.wasm");
    let out = service.with_file_name("composed.wasm");
    shell::run(cargo("run", MIDDLEWARE).arg("--").args([&middleware, service, &out]))?;
    Ok(out)
}

/// The WIT files of WASI 0.3, from the package of Spin's SDK.
fn wit() -> Result<PathBuf> {
    let metadata = shell::output(
        cargo("metadata", MIDDLEWARE).args(["--format-version=1", "--filter-platform=wasm32-wasip2"]),
    )?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let sdk = metadata["packages"].as_array().into_iter().flatten().find(|it| it["name"] == "spin-sdk");
    Ok(Path::new(sdk.and_then(|sdk| sdk["manifest_path"].as_str()).context("no spin-sdk")?)
        .with_file_name("wit"))
}

fn python(folder: &Path) -> Result<PathBuf> {
    let packages = folder.join("packages");
    let out = folder.join("python.wasm");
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
    pip.args(["--requirement=sdk-python/tools/requirements.txt", "--target"]).arg(&packages);
    shell::run(pip.env("PIP_ROOT_USER_ACTION", "ignore"))?;
    fs::copy(shell::root().join(MIDDLEWARE).join("tests/echo.py"), folder.join("echo.py"))?;
    let mut build = Command::new(packages.join("bin/componentize-py"));
    build.current_dir(folder).env("PYTHONPATH", &packages).arg("-d").arg(wit()?);
    shell::run(build.args(["-w", "wasi:http/service@0.3.0", "componentize", "echo", "-o"]).arg(&out))?;
    Ok(out)
}

/// Starts a node with a module, under the policy that `policy init` writes if the module has none.
pub(super) fn serve(numax: &Path, home: &Path, wasm: &Path) -> Result<Node> {
    if !wasm.with_extension("policy.toml").exists() {
        shell::run(Command::new(numax).args(["policy", "init"]).arg(wasm))?;
    }
    let mut node = Node::new(numax, home, &wasm.file_stem().unwrap_or_default().to_string_lossy(), wasm)?;
    node.flag("--env", "title=Shopping");
    node.start()?;
    node.wait_for_status(|status| status < 300)?;
    Ok(node)
}

pub(super) fn expect(node: &Node, request: (&str, &str, &str), status: u16, body: &str) -> Result<()> {
    let response = match request {
        ("POST", target, body) => node.post(target, body)?,
        (method, target, _) => node.ask(method, target)?,
    };
    let start = String::from_iter(response.body.chars().take(200));
    ensure!(
        response.status == status && response.body.contains(body),
        "{} {}: {} {start:?}\n{}",
        request.0,
        request.1,
        response.status,
        node.tail()
    );
    Ok(())
}

pub fn guests_of_other_tools(numax: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    let notes = spin_notes(home.path())?;
    let spin = serve(numax, home.path(), &notes)?;
    expect(&spin, ("POST", "/milk", "two litres"), 200, "saved")?;
    expect(&spin, ("GET", "/milk", ""), 200, "two litres")?;
    expect(&spin, ("GET", "/", ""), 200, "Shopping: milk")?;
    expect(&spin, ("DELETE", "/milk", ""), 200, "deleted")?;
    expect(&spin, ("GET", "/milk", ""), 404, "no such note")?;

    let composed = serve(numax, home.path(), &composed(&notes)?)?;
    expect(&composed, ("POST", "/milk", "kept"), 202, "saved")?;
    // The middleware's 500 rolls back the write of the service behind it.
    expect(&composed, ("POST", "/milk?fail", "rolled back"), 500, "")?;
    expect(&composed, ("GET", "/milk", ""), 202, "kept")?;

    let python = serve(numax, home.path(), &python(home.path())?)?;
    let text = "more than one chunk ".repeat(10_000);
    expect(&python, ("POST", "/", &text), 200, &text.to_uppercase())
}
