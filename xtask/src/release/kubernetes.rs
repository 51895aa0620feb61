//! Operates the Helm chart against a real API server, with the commands of docs/guides/production.md.

use super::chart::RELEASE;
use super::control_plane::{self, ControlPlane};
use crate::lan::network;
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Result, bail, ensure};
use serde_json::{Value, json};
use std::path::Path;

const THREE_VOTERS: &str = "shop-0,shop-1,shop-2";

/// Runs [`operate`] in namespaces of its own.
pub fn check(numax: &Path, guest: &Path) -> Result<()> {
    if let Some(reason) = network::obstacle(&[("openssl", "openssl")]) {
        bail!(Unavailable(reason));
    }
    control_plane::install()?;
    shell::run(network::isolated(numax, guest)?.args(["release", "--check", "--only", "kubernetes"]))
}

/// Takes one release from its install to its removal. Each part starts where the previous one has ended.
pub fn operate() -> Result<()> {
    let cluster = shell::step("start the control plane", ControlPlane::start)?;
    shell::step("install", || install(&cluster))?;
    shell::step("enlarge the volumes", || enlarge(&cluster))?;
    shell::step("upgrade", || upgrade(&cluster))?;
    shell::step("refuse to delete voters", || keep_voters(&cluster))?;
    shell::step("roll back", || roll_back(&cluster))?;
    shell::step("scale down", || scale_down(&cluster))?;
    shell::step("uninstall", || uninstall(&cluster))
}

fn install(cluster: &ControlPlane) -> Result<()> {
    cluster.create(&json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": "fast" },
        "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": true,
    }))?;
    // Only a bound claim can be enlarged.
    cluster.create(&json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": "first" },
        "spec": {
            "storageClassName": "fast", "capacity": { "storage": "10Gi" }, "accessModes": ["ReadWriteOnce"],
            "csi": { "driver": "disks.example", "volumeHandle": "first" },
        },
    }))?;
    cluster.run(&format!(
        "source={}; cp -R \"$source/deploy/helm/.\" \"$source/xtask/tests/chart-values.yaml\" .
         numax ca init; sh certificates.sh {RELEASE} 3
         kubectl create secret generic shop-certificates --from-file shop/certificates
         kubectl create secret generic shop-keys --from-file shop/keys",
        shlex::try_quote(&shell::root().to_string_lossy())?
    ))?;
    cluster.run(&helm("install", "replicas=1,image.tag=1,storage.size=10Gi"))?;
    expect_pods(cluster, 1, "1", "shop-0").map(drop)
}

/// The StatefulSet is replaced while its pod keeps running.
fn enlarge(cluster: &ControlPlane) -> Result<()> {
    let before = expect_pods(cluster, 1, "1", "shop-0")?;
    let upgrade = helm("upgrade", "replicas=1,image.tag=1");
    expect_refusal(cluster, &upgrade, "Forbidden")?;
    cluster.wait_for(
        r#"kubectl patch pvc data-shop-0 --patch '{"spec":{"resources":{"requests":{"storage":"20Gi"}}}}'"#,
    )?;
    cluster.run("kubectl delete statefulset shop --cascade=orphan")?;
    cluster.run(&upgrade)?;
    ensure!(expect_pods(cluster, 1, "1", "shop-0")? == before, "the pod was replaced");
    Ok(())
}

/// Creates the revisions 4 and 5.
fn upgrade(cluster: &ControlPlane) -> Result<()> {
    cluster.run(&helm("upgrade", "replicas=3,image.tag=1"))?;
    expect_pods(cluster, 3, "1", THREE_VOTERS)?;
    cluster.run(&helm("upgrade", "replicas=3,image.tag=2,service.type=LoadBalancer"))?;
    expect_refusal(cluster, &helm("upgrade", "replicas=2,image.tag=2"), "has not reached all pods")?;
    expect_pods(cluster, 3, "2", THREE_VOTERS)?;
    let service = cluster.get("service shop")?;
    ensure!(service["spec"]["externalTrafficPolicy"] == "Local", "the Service hides its clients: {service}");
    cluster.wait_for("kubectl get pdb shop --output jsonpath={.status.disruptionsAllowed} | grep -x 1")
}

fn keep_voters(cluster: &ControlPlane) -> Result<()> {
    let before = expect_pods(cluster, 3, "2", THREE_VOTERS)?;
    expect_refusal(cluster, &helm("upgrade", "replicas=1,image.tag=2"), "no majority of the 3 voters")?;
    expect_refusal(cluster, "helm rollback shop 3", "shop-voters-need-more-replicas-than-1")?;
    cluster.run("kubectl delete secret --selector owner=helm,name=shop,status=pending-rollback")?;

    // Without the StatefulSet, the pods still name the voters.
    cluster.run("kubectl delete statefulset shop --cascade=orphan")?;
    expect_refusal(cluster, &helm("upgrade", "replicas=1,voters=1"), "no majority of the 3 voters")?;
    cluster.run(&helm("upgrade", "replicas=3,image.tag=2,service.type=LoadBalancer"))?;
    ensure!(expect_pods(cluster, 3, "2", THREE_VOTERS)? == before, "a pod was replaced");
    Ok(())
}

fn roll_back(cluster: &ControlPlane) -> Result<()> {
    cluster.run("helm rollback shop 4")?;
    expect_pods(cluster, 3, "1", THREE_VOTERS)?;
    let service = cluster.get("service shop")?;
    ensure!(service["spec"]["type"] == "ClusterIP", "the Service was not rolled back: {service}");
    Ok(())
}

fn scale_down(cluster: &ControlPlane) -> Result<()> {
    // Helm 4 does not overwrite a field that another program has changed.
    cluster.run("kubectl scale statefulset shop --replicas 4")?;
    let two_voters = helm("upgrade", "replicas=3,voters=2,image.tag=1");
    expect_refusal(cluster, &two_voters, "conflict")?;
    cluster.run(&format!("{two_voters} --force-conflicts"))?;
    expect_pods(cluster, 3, "1", "shop-0,shop-1")?;
    cluster.run(&helm("upgrade", "replicas=3,voters=1,image.tag=1"))?;
    expect_pods(cluster, 3, "1", "shop-0")?;
    cluster.run(&helm("upgrade", "replicas=1,voters=1,image.tag=1"))?;
    expect_pods(cluster, 1, "1", "shop-0").map(drop)
}

/// The volumes remain, so a new install must have a pod for each.
fn uninstall(cluster: &ControlPlane) -> Result<()> {
    cluster.run("helm uninstall shop --wait")?;
    expect_refusal(cluster, &helm("install", "replicas=1"), "data-shop-1 belongs to an earlier install")
}

/// A Helm command for the chart, with the test values and the enlarged volumes.
fn helm(verb: &str, values: &str) -> String {
    format!("helm {verb} {RELEASE} ./numax --values chart-values.yaml --set storage.size=20Gi --set {values}")
}

fn expect_refusal(cluster: &ControlPlane, command: &str, message: &str) -> Result<()> {
    let Ok(output) = cluster.run(&format!("! {command} 2>&1")) else {
        bail!("`{command}` should fail with {message:?}, but has succeeded");
    };
    ensure!(output.contains(message), "`{command}` should fail with {message:?}, but printed:\n{output}");
    Ok(())
}

/// Completes the rollout, and checks the pods. Returns their unique ids.
fn expect_pods(cluster: &ControlPlane, count: usize, tag: &str, voters: &str) -> Result<Vec<Value>> {
    let pods = cluster.roll_out()?;
    ensure!(pods.len() == count, "there are {} pods instead of {count}", pods.len());
    let voters = json!({ "name": "NX_VOTERS", "value": voters });
    for pod in &pods {
        let container = &pod["spec"]["containers"][0];
        let has_voters = container["env"].as_array().is_some_and(|variables| variables.contains(&voters));
        let has_image = container["image"] == format!("registry.example/shop:{tag}");
        ensure!(has_voters && has_image, "a pod should have the tag {tag} and {voters}: {container}");
    }
    Ok(pods.iter().map(|pod| pod["metadata"]["uid"].clone()).collect())
}
