//! Kubernetes' API server and controllers with etcd, on host 1 of a LAN.
//!
//! There is no kubelet, so no container starts. [`ControlPlane::roll_out`] reports pods as ready in its place.

use super::chart::{NAMESPACE, RELEASE};
use crate::lan::hosts::{Lan, Process};
use crate::lan::network::address;
use crate::tools::{ETCD, HELM, KUBE_APISERVER, KUBE_CONTROLLER_MANAGER, KUBECTL, Tool};
use anyhow::{Context, Result, ensure};
use numax_harness::{PATIENCE, log_tail, retry};
use serde_json::{Value, json};
use std::fs;

const HOST: u8 = 1;
const TOOLS: [Tool; 5] = [ETCD, KUBE_APISERVER, KUBE_CONTROLLER_MANAGER, KUBECTL, HELM];

/// Installs the programs that are missing.
pub fn install() -> Result<()> {
    TOOLS.iter().try_for_each(|tool| tool.path().map(drop))
}

/// The running servers.
pub struct ControlPlane {
    servers: Vec<Process>,
    lan: Lan,
}

impl ControlPlane {
    /// Starts the servers, in a process that is isolated. The chart's namespace admits only restricted pods.
    pub fn start() -> Result<Self> {
        let mut this = Self { servers: Vec::new(), lan: Lan::new(HOST)? };
        for tool in TOOLS {
            // The folder above the hosts comes first in their PATH.
            this.run(&format!("ln -s {} ..", shlex::try_quote(&tool.path()?.to_string_lossy())?))?;
        }
        let server = address(HOST);
        this.run(&format!(
            "openssl genrsa -out accounts.key 2048; token=$(openssl rand -hex 16)
             echo $token,admin,1,system:masters >tokens.csv
             kubectl config set-cluster test --server https://{server}:6443 --certificate-authority tls/apiserver.crt
             kubectl config set-credentials admin --token $token
             kubectl config set-context test --cluster test --user admin --namespace {NAMESPACE}
             kubectl config use-context test"
        ))?;
        this.spawn("etcd --data-dir etcd")?;
        this.spawn(&format!(
            "kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address {server} --cert-dir tls \
             --token-auth-file tokens.csv --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 \
             --service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key \
             --service-account-signing-key-file accounts.key"
        ))?;
        this.wait_for("kubectl get --raw /readyz")?;
        this.spawn("kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0")?;
        this.run(&format!(
            "kubectl create namespace {NAMESPACE}
             kubectl label namespace {NAMESPACE} pod-security.kubernetes.io/enforce=restricted"
        ))?;
        this.wait_for("kubectl get serviceaccount default")?;
        Ok(this)
    }

    fn spawn(&mut self, line: &str) -> Result<()> {
        self.servers.push(self.lan.spawn(HOST, line)?);
        Ok(())
    }

    /// Runs a script in which `kubectl` and `helm` know only this cluster. Returns what it printed.
    pub fn run(&self, script: &str) -> Result<String> {
        let environment =
            r#"unset $(env | grep -o '^HELM_[A-Z_]*'); export HOME="$PWD" KUBECONFIG="$PWD/kubeconfig""#;
        self.lan.run(HOST, &format!("set -e; {environment}\n{script}"))
    }

    /// Repeats a script until it succeeds.
    pub fn wait_for(&self, script: &str) -> Result<()> {
        let log = self.lan.folder(HOST).join("log");
        retry(PATIENCE, || self.run(script))
            .with_context(|| format!("the servers' log:\n{}", log_tail(&log)))?;
        Ok(())
    }

    /// The object or list that `kubectl get` prints.
    pub fn get(&self, what: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.run(&format!("kubectl get {what} --output json"))?)?)
    }

    /// Creates an object.
    pub fn create(&self, object: &Value) -> Result<()> {
        fs::write(self.lan.folder(HOST).join("object.json"), object.to_string())?;
        self.run("kubectl create --filename object.json").map(drop)
    }

    /// Reports each new pod as ready, until the release's StatefulSet is up to date. Returns its pods.
    pub fn roll_out(&self) -> Result<Vec<Value>> {
        // A time in the past satisfies minReadySeconds.
        let ready =
            json!({ "type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z" });
        let patch = json!({ "status": { "phase": "Running", "conditions": [ready] } });
        retry(PATIENCE, || {
            let set = self.get(&format!("statefulset {RELEASE}"))?;
            let pods: Vec<Value> = serde_json::from_value(self.get("pods")?["items"].take())?;
            for pod in pods.iter().filter(|pod| pod["status"]["phase"] == "Pending") {
                let name = &pod["metadata"]["name"];
                self.run(&format!("kubectl patch pod {name} --subresource status --patch '{patch}'"))?;
            }
            let status = &set["status"];
            let is_done = status["observedGeneration"] == set["metadata"]["generation"]
                && status["currentRevision"] == status["updateRevision"]
                && status["availableReplicas"] == set["spec"]["replicas"]
                && set["spec"]["replicas"] == pods.len();
            ensure!(is_done, "the StatefulSet has not rolled out: {status}");
            Ok(pods)
        })
    }
}
