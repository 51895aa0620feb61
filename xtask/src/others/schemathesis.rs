//! Requests that schemathesis generates from the OpenAPI document never get a 5xx response.

use super::{Prepared, managed};
use crate::lan::hosts::Lan;
use crate::lan::network;
use crate::shell;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;

const REQUIREMENTS: &str = include_str!("schemathesis.txt");

fn folder() -> PathBuf {
    shell::target_dir().join("tools/schemathesis")
}

/// Installs the pinned packages from PyPI, unless they are installed already.
pub fn prepare() -> Prepared {
    let check = shell::program("python3")
        .args(["-c", "import pip, sys; assert sys.version_info >= (3, 11)"])
        .output();
    if !check.is_ok_and(|check| check.status.success()) {
        return Ok(Some("it needs Python 3.11 or later with pip".into()));
    }
    let installed = folder().join("installed.txt");
    if fs::read_to_string(&installed).is_ok_and(|installed| installed == REQUIREMENTS) {
        return Ok(None);
    }
    let mut pip = shell::program("python3");
    pip.args([
        "-m",
        "pip",
        "install",
        "--quiet",
        "--upgrade",
        "--no-deps",
        "--no-compile",
        "--only-binary=:all:",
    ]);
    pip.args(["--requirement", "xtask/src/others/schemathesis.txt", "--target"]).arg(folder());
    if let Err(error) = shell::run(pip.env("PIP_ROOT_USER_ACTION", "ignore")) {
        return Ok(Some(format!("pip did not install schemathesis: {error}")));
    }
    fs::write(installed, REQUIREMENTS)?;
    Ok(None)
}

pub fn no_server_errors() -> Result<()> {
    let lan = Lan::new(1)?;
    // Without --listen the node rejects every peer address, so it never resolves or dials a generated one.
    let _node = managed::start(&lan, "")?;
    // schemathesis reuses names from responses. A module and some keys take it past the 404 responses.
    managed::upload(&lan)?;
    lan.visit(1)?;

    fs::write(lan.folder(1).join("schemathesis.toml"), include_str!("schemathesis.toml"))?;
    fs::write(lan.folder(1).join("openapi.json"), document_without_host_paths(&lan)?.to_string())?;
    let mut run = network::on(1, "python3");
    run.current_dir(lan.folder(1)).env("PYTHONPATH", folder()).arg(folder().join("bin/schemathesis"));
    run.args(["run", "openapi.json", "--url", managed::ORIGIN]);
    run.args(["--header", &format!("Authorization: Bearer {}", managed::TOKEN)]);
    run.args(["--checks", "not_a_server_error,response_schema_conformance"]);
    run.args(["--seed=1", "--max-examples=30", "--suppress-health-check=all", "--request-timeout=120"]);
    shell::run(&mut run)?;

    let log = lan.log(1);
    ensure!(!log.contains("panicked"), "the node panicked:\n{log}");
    ensure!(managed::get(&lan, "peer-addresses")? == json!([]), "the node accepted a generated peer");
    ensure!(managed::get(&lan, "snapshots")? != json!([]), "no generated change reached its handler");
    Ok(())
}

/// The node's OpenAPI document without the two inputs that name files or buckets, so that no such name is generated.
/// Only the control socket accepts them.
fn document_without_host_paths(lan: &Lan) -> Result<Value> {
    let mut document = managed::get(lan, "openapi.json")?;
    let paths = &mut document["paths"];
    paths
        .as_object_mut()
        .and_then(|paths| paths.remove("/api/v1/commands"))
        .context("no route for commands")?;
    let parameters = paths["/api/v1/snapshot"]["post"]["parameters"].as_array_mut();
    parameters.context("no route for snapshots")?.retain(|parameter| parameter["name"] != "location");
    Ok(document)
}
