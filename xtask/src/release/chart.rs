//! Lints and renders the Helm chart.

use crate::shell;
use crate::tools::{self, HELM, expect_failure};
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::NamedTempFile;

const CHART: &str = "deploy/helm/numax";
pub const RELEASE: &str = "shop";
pub const NAMESPACE: &str = "apps";

/// The oldest and the newest version of Kubernetes that the manifests are checked against.
const KUBERNETES: [&str; 2] = ["1.30", "1.37"];

/// Runs `helm lint`, checks the manifests against the schemas of Kubernetes, and tries invalid values.
pub fn check() -> Result<()> {
    shell::run(&mut helm(&["lint", "--strict", "--quiet"])?)?;
    let manifests = render(&["--set", &format!("releases.trustedKeys={{{}}}", "ab".repeat(32))])?;
    for version in KUBERNETES {
        let mut validate = tools::python()?;
        validate.args(["-m", "kubernetes_validate", "--strict", "--kubernetes-version", version]);
        shell::run(validate.arg(manifests.path()))?;
    }
    for (value, message) in [
        ("storage.size=", "set storage.size"),
        ("storage=null", "storage"),
        ("storage.size=10GB", "size"),
        ("tls.certificatesSecret=", "set tls.certificatesSecret"),
        ("tls.keysSecret=", "set tls.keysSecret"),
        ("image.repository=", "set image.repository"),
        ("replicaCount=3", "replicaCount"),
        ("releases.trustedKeys={release.key}", "trustedKeys"),
        ("service.externalTrafficPolicy=local", "externalTrafficPolicy"),
        ("voters=4", "voters is greater than replicas"),
    ] {
        expect_failure(&mut helm(&["template", RELEASE, "--set", value])?, message)?;
    }
    for (value, rendered) in [
        ("replicas=5", "NX_VOTERS, value: \"shop-0,shop-1,shop-2\"}"),
        ("releases=null", "kind: StatefulSet"),
        ("voters=1", "NX_VOTERS, value: \"shop-0\"}"),
        ("service.type=LoadBalancer", "externalTrafficPolicy: Local"),
        ("service.type=NodePort,service.externalTrafficPolicy=Cluster", "externalTrafficPolicy: Cluster"),
        ("service.annotations.scheme=internal", r#"annotations: {"scheme":"internal"}"#),
        ("image.tag=20270103", "shop:20270103\""),
        ("serviceAccountName=backup", "serviceAccountName: \"backup\""),
    ] {
        let manifests = shell::output(&mut helm(&["template", RELEASE, "--set", value])?)?;
        ensure!(manifests.contains(rendered), "--set {value} does not render {rendered}");
    }
    expect_failure(&mut helm(&["template", RELEASE, "--set-json", "image.tag=1.0"])?, "quote it")?;
    check_scale_down()?;
    check_rollback()
}

/// A rollback fails if the hook of the old revision has the name of an object of the running one.
fn check_rollback() -> Result<()> {
    let config_maps = |values: &str, hooks: bool| -> Result<Vec<Value>> {
        let mut objects = objects(&["--set", values])?;
        let is_hook = |object: &Value| object["metadata"]["annotations"]["helm.sh/hook"] == "pre-rollback";
        objects.retain(|object| object["kind"] == "ConfigMap" && is_hook(object) == hooks);
        Ok(objects.iter().map(|object| object["metadata"]["name"].clone()).collect())
    };
    for (running, old, is_refused) in [
        ("replicas=3", "replicas=1", true),
        ("replicas=2", "replicas=1", true),
        ("replicas=5,voters=5", "replicas=2", true),
        ("replicas=5,voters=5", "replicas=3", false),
        ("replicas=3", "replicas=2", false),
        ("replicas=3", "replicas=0", false),
        ("replicas=3,voters=1", "replicas=1", false),
        ("replicas=3,voters=0", "replicas=1", false),
    ] {
        let markers = config_maps(running, false)?;
        let collides = config_maps(old, true)?.iter().any(|hook| markers.contains(hook));
        ensure!(collides == is_refused, "a rollback from {running} to {old}: refused is {collides}");
    }
    Ok(())
}

/// Installs and upgrades a copy of the chart that reads no cluster. A value stands for the StatefulSet, and three volumes exist.
fn check_scale_down() -> Result<()> {
    let copy = tempfile::tempdir()?;
    shell::run(shell::program("cp").args(["-R", &format!("{CHART}/.")]).arg(copy.path()))?;
    let lookups = r#"{{ define "numax.running" }}{{ toJson .Values.global }}{{ end }}
        {{ define "numax.nextVolume" }}{{ if lt (int .Values.replicas) 3 }}{"kind": "claim"}{{ else }}{}{{ end }}{{ end }}"#;
    fs::write(copy.path().join("templates/_running.tpl"), lookups)?;
    let install =
        |values| helm_on(copy.path(), &["template", RELEASE, "--set", values, "--set-json", "global={}"]);
    expect_failure(&mut install("replicas=1")?, "data-shop-1 belongs to an earlier install")?;
    shell::output(&mut install("replicas=1,ignoreVoters=true")?)?;
    shell::output(&mut install("replicas=3")?)?;
    let set = |replicas: u8, voters: &str, revision: &str| {
        let pod =
            json!({ "spec": { "containers": [{ "env": [{ "name": "NX_VOTERS", "value": voters }] }] } });
        let status = json!({ "currentRevision": "old", "updateRevision": revision });
        json!({ "spec": { "replicas": replicas, "template": pod }, "status": status })
    };
    let three = "shop-0,shop-1,shop-2";
    for (running, values, expected) in [
        (set(3, three, "old"), "replicas=1", Err("no majority of the 3 voters")),
        (set(3, three, "old"), "replicas=1,voters=1", Err("no majority of the 3 voters")),
        (set(0, three, "old"), "replicas=1", Err("no majority of the 3 voters")),
        (set(2, "shop-0,shop-1", "old"), "replicas=1", Err("no majority of the 2 voters")),
        (set(3, "shop-0", "new"), "replicas=1,voters=1", Err("has not reached all pods")),
        (json!({}), "replicas=1", Err("cannot see the running voters")),
        (set(3, three, "old"), "replicas=1,ignoreVoters=true", Ok("shop-0")),
        (set(3, three, "old"), "replicas=2", Ok("shop-0,shop-1")),
        (set(3, three, "old"), "replicas=0", Ok(three)),
        (set(3, "shop-0", "old"), "replicas=1,voters=1", Ok("shop-0")),
        (set(1, "shop-0", "new"), "replicas=1", Ok("shop-0")),
        (set(1, "shop-0", "old"), "replicas=3", Ok(three)),
    ] {
        let mut upgrade = helm_on(copy.path(), &["template", RELEASE, "--is-upgrade", "--set", values])?;
        upgrade.args(["--set-json", &format!("global={running}")]);
        match expected {
            Err(message) => expect_failure(&mut upgrade, message)?,
            Ok(voters) => ensure!(
                shell::output(&mut upgrade)?.contains(&format!("NX_VOTERS, value: \"{voters}\"")),
                "--set {values} does not render the voters {voters}"
            ),
        }
    }
    Ok(())
}

/// The chart's objects with the test values and further flags for Helm.
pub fn objects(flags: &[&str]) -> Result<Vec<Value>> {
    let script = "import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(open(sys.argv[1])))))";
    let manifests = render(flags)?;
    Ok(serde_json::from_str(&shell::output(tools::python()?.args(["-c", script]).arg(manifests.path()))?)?)
}

fn render(flags: &[&str]) -> Result<NamedTempFile> {
    let file = NamedTempFile::with_suffix(".yaml")?;
    fs::write(&file, shell::output(helm(&["template", RELEASE])?.args(flags))?)?;
    Ok(file)
}

fn helm(arguments: &[&str]) -> Result<Command> {
    helm_on(Path::new(CHART), arguments)
}

fn helm_on(chart: &Path, arguments: &[&str]) -> Result<Command> {
    let mut helm = HELM.command()?;
    helm.args(arguments).arg(chart).args(["--values", "xtask/tests/chart-values.yaml"]);
    helm.args(["--namespace", NAMESPACE, "--kube-version", KUBERNETES[0]]);
    Ok(helm)
}
