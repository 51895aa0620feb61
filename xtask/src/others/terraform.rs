//! OpenTofu manages a live node with `examples/terraform-provider`.

use super::{Prepared, managed};
use crate::lan::hosts::Lan;
use crate::lan::network;
use crate::shell;
use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::fs;
use std::path::PathBuf;

const EXAMPLE: &str = "examples/terraform-provider";
const PROVIDER: &str = "terraform-provider-numax";
/// The version to install if there is no `tofu` on the PATH.
const OPENTOFU: &str = "1.11.5";
const ONE_UPDATE: &str = "0 added, 1 changed, 0 destroyed";

fn tools() -> PathBuf {
    shell::target_dir().join("tools")
}

fn conda_prefix() -> PathBuf {
    tools().join(format!("opentofu-{OPENTOFU}"))
}

fn find_tofu() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).chain([conda_prefix().join("bin")]);
    folders.map(|folder| folder.join("tofu")).find(|program| program.is_file())
}

/// Finds or installs OpenTofu, and builds the provider.
pub fn prepare() -> Prepared {
    if !shell::exists("go", "version") {
        return Ok(Some("it needs Go to build the provider".into()));
    }
    if find_tofu().is_none() {
        let mut install = shell::program("micromamba");
        install.args(["create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]);
        install.arg("--prefix").arg(conda_prefix()).arg(format!("opentofu={OPENTOFU}"));
        if let Err(error) = shell::run(&mut install) {
            return Ok(Some(format!("tofu is not on the PATH, and micromamba did not install it: {error}")));
        }
    }
    shell::run(shell::program("go").args(["build", "-C", EXAMPLE, "-o"]).arg(tools().join(PROVIDER)))?;
    Ok(None)
}

/// Runs the example's own `main.tf` from the first apply to destroy.
pub fn lifecycle() -> Result<()> {
    let lan = Lan::new(2)?;
    let folder = lan.folder(1);
    (1..=2).try_for_each(|host| lan.certify(host).map(drop))?;
    let _nodes = [managed::start(&lan, "--listen 0.0.0.0:9000")?, lan.node(2, "")?];
    install(&lan, "main.tf")?;
    fs::write(folder.join("terraform.tfvars"), "component = \"app.wasm\"\npeers = [\"10.0.0.2:9000\"]\n")?;

    apply(&lan, "2 added, 0 changed, 0 destroyed")?;
    tofu(&lan, "output -raw url", 0, ":8080")?;
    lan.visit(1)?;
    lan.agree(1..=2, 1)?;

    repair_drift(&lan)?;
    change_the_policy(&lan)?;
    change_files(&lan)?;

    tofu(&lan, "destroy -auto-approve", 0, "2 destroyed")?;
    for route in ["modules", "peer-addresses"] {
        let left = managed::get(&lan, route)?;
        ensure!(left == json!([]), "destroy left {route}: {left}");
    }
    Ok(())
}

/// Runs `release/main.tf` against one of two nodes.
pub fn release() -> Result<()> {
    let lan = Lan::new(2)?;
    let folder = lan.folder(1);
    (1..=2).try_for_each(|host| lan.certify(host).map(drop))?;
    let id = lan.run(1, "numax policy keygen release.key")?;
    let flags = format!("--listen 0.0.0.0:9000 --trusted-keys {} --env-file variables", id.trim());
    (1..=2).try_for_each(|host| fs::write(lan.folder(host).join("variables"), "GREETING=hunter2"))?;
    let second = format!("numax serve --http 0.0.0.0:8080 --peer 10.0.0.1:9000 {flags}");
    let _nodes = [managed::start(&lan, &flags)?, lan.spawn(2, &second)?];
    lan.met(2)?;
    install(&lan, "release/main.tf")?;
    let values = json!({ "component": "app.wasm", "key_file": "release.key", "variables": ["GREETING"] });
    fs::write(folder.join("terraform.tfvars.json"), values.to_string())?;
    let file = folder.join("app.policy.toml");
    let policy = fs::read_to_string(&file)? + "env = [\"GREETING\"]\n";
    fs::write(&file, &policy)?;

    apply(&lan, "1 added, 0 changed, 0 destroyed")?;
    lan.visit(1)?;
    lan.agree(1..=2, 1)?;
    ensure!(
        !fs::read_to_string(folder.join("terraform.tfstate"))?.contains("hunter2"),
        "the state has a secret"
    );

    fs::write(&file, policy.replace("demo:*", "other:*"))?;
    tofu(&lan, "apply -auto-approve", 1, "403")?;
    lan.agree(1..=2, 1)?;
    fs::write(&file, policy + "time = true\n")?;
    apply(&lan, ONE_UPDATE)?;
    lan.run(1, "numax rollback visits --key release.key")?;
    tofu(&lan, "plan -detailed-exitcode", 2, "1 to change")?;

    tofu(&lan, "destroy -auto-approve", 0, "1 destroyed")?;
    lan.until("the removal", 1..=2, |host| Ok(!lan.run(host, "numax modules --json")?.contains("visits")))
        .map(drop)
}

/// Copies a configuration of the example and the provider to host 1.
fn install(lan: &Lan, configuration: &str) -> Result<()> {
    let example = shell::root().join(EXAMPLE);
    let folder = lan.folder(1);
    fs::copy(example.join(configuration), folder.join("main.tf"))?;
    fs::copy(example.join("dev.tfrc"), folder.join("dev.tfrc"))?;
    fs::create_dir(folder.join("bin"))?;
    fs::copy(tools().join(PROVIDER), folder.join("bin").join(PROVIDER))?;
    Ok(())
}

fn change_the_policy(lan: &Lan) -> Result<()> {
    let file = lan.folder(1).join("app.policy.toml");
    let policy = fs::read_to_string(&file)?;
    fs::write(&file, policy.replace("counters", "cuonters"))?;
    tofu(lan, "apply -auto-approve", 1, "Cannot update the module")?;
    ensure!(lan.visits(1)? == 1, "the old version must keep serving");

    fs::write(&file, policy.replace("demo:*", "other:*"))?;
    apply(lan, ONE_UPDATE)?;
    let status = lan.run(1, "curl -sS -o /dev/null -w '%{http_code}' http://127.0.0.1:8080/")?;
    ensure!(status == "403", "the new policy must deny the counter, but the status is {status}");
    Ok(fs::write(&file, policy)?)
}

/// New content at the same path is a change.
fn change_files(lan: &Lan) -> Result<()> {
    let arguments = json!({ "files": "site", "env": { "GREETING": "a=b" } });
    let changes = json!({ "resource": { "numax_module": { "visits": arguments } } });
    fs::write(lan.folder(1).join("override.tf.json"), changes.to_string())?;
    lan.run(
        1,
        r#"mkdir -p site/css && sed -i -e '/^\[http]/a files = "site"' -e '$a env = ["GREETING"]' app.policy.toml"#,
    )?;
    for content in ["first", "second"] {
        fs::write(lan.folder(1).join("site/css/a.css"), content)?;
        apply(lan, ONE_UPDATE)?;
        let served = lan.run(1, "curl -fsS http://127.0.0.1:8080/css/a.css")?;
        ensure!(served == content, "the node serves {served:?} instead of {content:?}");
    }

    // An empty custom section changes the component's hash and nothing else.
    let hash = lan.run(1, r"printf '\0\2\1x' >> app.wasm && sha256sum app.wasm | head -c 64")?;
    apply(lan, ONE_UPDATE)?;
    ensure!(managed::get(lan, "modules/visits")?["sha256"] == hash, "the old component still runs");
    Ok(())
}

/// Another client replaces and removes what the configuration manages.
fn repair_drift(lan: &Lan) -> Result<()> {
    managed::upload(lan)?;
    apply(lan, ONE_UPDATE)?;

    for route in ["modules/visits", "peers/10.0.0.2:9000"] {
        managed::call(lan, route, "-X DELETE")?;
    }
    apply(lan, "2 added, 0 changed, 0 destroyed")?;
    ensure!(lan.visits(1)? == 1, "the data must outlive the module");

    tofu(lan, "state rm numax_module.visits", 0, "Removed")?;
    tofu(lan, "apply -auto-approve", 1, "already exists")?;
    tofu(lan, "import numax_module.visits visits", 0, "Import successful")?;
    apply(lan, ONE_UPDATE)
}

/// Applies the configuration, and checks that the next plan is empty.
fn apply(lan: &Lan, summary: &str) -> Result<()> {
    tofu(lan, "apply -auto-approve", 0, summary)?;
    tofu(lan, "plan -detailed-exitcode", 0, "No changes")
}

/// Runs OpenTofu on host 1, and checks its exit code and output.
fn tofu(lan: &Lan, arguments: &str, code: i32, expected: &str) -> Result<()> {
    let output = network::on(1, find_tofu().context("tofu is not installed")?)
        .args(arguments.split(' '))
        .current_dir(lan.folder(1))
        .env("HOME", lan.folder(1))
        .env("PATH", lan.path())
        .envs([("TF_CLI_CONFIG_FILE", "dev.tfrc"), ("CHECKPOINT_DISABLE", "1"), ("TF_INPUT", "0")])
        .env("NX_API_TOKEN", managed::TOKEN)
        .output()?;
    let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.code() == Some(code) && printed.contains(expected),
        "tofu {arguments}: expected exit code {code} and {expected:?}, got {}:\n{printed}",
        output.status
    );
    Ok(())
}
