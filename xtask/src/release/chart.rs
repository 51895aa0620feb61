//! Lints and renders the Helm chart.

use crate::shell;
use crate::tools::{self, HELM, expect_failure};
use anyhow::{Result, ensure};
use serde_json::Value;
use std::fs;
use std::process::Command;
use tempfile::NamedTempFile;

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
        ("voters=4", "voters is greater than replicas"),
    ] {
        expect_failure(&mut helm(&["template", RELEASE, "--set", value])?, message)?;
    }
    for (value, rendered) in [
        ("replicas=5", "NX_VOTERS, value: \"shop-0,shop-1,shop-2\"}"),
        ("releases=null", "kind: StatefulSet"),
        ("voters=1", "NX_VOTERS, value: \"shop-0\"}"),
        ("image.tag=20270103", "shop:20270103\""),
        ("serviceAccountName=backup", "serviceAccountName: \"backup\""),
    ] {
        let manifests = shell::output(&mut helm(&["template", RELEASE, "--set", value])?)?;
        ensure!(manifests.contains(rendered), "--set {value} does not render {rendered}");
    }
    expect_failure(&mut helm(&["template", RELEASE, "--set-json", "image.tag=1.0"])?, "quote it")?;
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
    let mut helm = HELM.command()?;
    helm.args(arguments).args(["deploy/helm/numax", "--values", "xtask/tests/chart-values.yaml"]);
    helm.args(["--namespace", NAMESPACE, "--kube-version", KUBERNETES[0]]);
    Ok(helm)
}
