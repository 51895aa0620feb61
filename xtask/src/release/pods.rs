//! Starts the chart's three pods without Kubernetes.
//!
//! Each pod is a process with its own network namespace and root folder. Its arguments, variables, volumes, user and
//! probes come from the rendered StatefulSet. dnsmasq serves the records of the rendered headless Service.

use super::chart::{self, NAMESPACE, RELEASE};
use crate::lan::hosts::{Lan, Process};
use crate::lan::network::{self, DNSMASQ, address};
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::http;
use serde_json::Value;
use std::fmt::Write;
use std::fs;
use std::path::Path;

/// Pods are the hosts from 1 to this one.
const PODS: u8 = 3;
/// The host that serves DNS. It keeps the files of each Secret and ConfigMap in a folder of the same name.
const CONTROL: u8 = PODS + 1;
/// The Dockerfile's entry point.
const PROGRAM: &str = "/usr/local/bin/numax";

/// Runs [`form_a_cluster`] in namespaces of its own.
pub fn check(numax: &Path, guest: &Path) -> Result<()> {
    if let Some(reason) = network::obstacle(&[DNSMASQ]) {
        bail!(Unavailable(reason));
    }
    // This installs the tools while a registry is still reachable.
    chart::objects(&[])?;
    shell::run(network::isolated(numax, guest)?.args(["release", "--check", "--only", "pods"]))
}

/// The pods find each other, pass their probes, run a release and replicate. A killed pod rejoins with a renewed certificate.
pub fn form_a_cluster() -> Result<()> {
    let lan = Lan::new(CONTROL)?;
    let key = lan.run(1, "numax policy keygen release.key")?;
    let trusted_keys = format!("releases.trustedKeys={{{}}}", key.trim());
    let objects = chart::objects(&["--set", "config=", "--set-string", &trusted_keys])?;
    let find = |kind: &str, name: &str| {
        let found =
            objects.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name);
        found.with_context(|| format!("the chart has no {kind} named {name}"))
    };
    let set = &find("StatefulSet", RELEASE)?["spec"];
    ensure!(set["replicas"] == PODS, "the chart should start {PODS} pods");
    let _dns = serve_dns(&lan, find("Service", text(&set["serviceName"])?)?, &set["template"])?;

    let control = lan.folder(CONTROL);
    fs::create_dir(control.join(RELEASE))?;
    fs::write(
        control.join(RELEASE).join("numax.toml"),
        text(&find("ConfigMap", RELEASE)?["data"]["numax.toml"])?,
    )?;
    fs::copy(shell::root().join("deploy/helm/certificates.sh"), control.join("certificates.sh"))?;
    let secrets = format!(
        "set -e; mkdir admin {RELEASE}-api {RELEASE}-variables; numax ca init admin/ca
         ln -s admin/{RELEASE}/keys {RELEASE}-keys; ln -s admin/{RELEASE}/certificates {RELEASE}-certificates
         echo a-token-for-this-test >{RELEASE}-api/token; echo hello >{RELEASE}-variables/app.GREETING"
    );
    lan.run(CONTROL, &secrets)?;
    let issue_certificates =
        || lan.run(CONTROL, &format!("cd admin && sh ../certificates.sh {RELEASE} {PODS}"));
    issue_certificates()?;

    let spec = &set["template"]["spec"];
    let mut pods = (1..=PODS).map(|host| start(&lan, host, spec)).collect::<Result<Vec<_>>>()?;
    wait_for_probes(&lan, &spec["containers"][0])?;
    let api = format!("--node http://127.0.0.1:9102 --token-file ../host{CONTROL}/{RELEASE}-api/token");
    let peers = |host| lan.run(host, &format!("numax peers {api}"));
    lan.until("two peers", 1..=PODS, |host| Ok(peers(host)?.matches("alive").count() == 2))?;
    eprint!("{}", peers(1)?);
    lan.run(1, r#"echo 'env = ["GREETING"]' >>app.policy.toml"#)?;
    lan.run(1, &format!("numax deploy app.wasm --cluster --key release.key --env GREETING {api}"))?;
    lan.agree(1..=PODS, 0)?;
    (1..=PODS).try_for_each(|host| lan.visit(host))?;
    lan.agree(1..=PODS, 3)?;

    drop(pods.pop());
    lan.visit(1)?;
    issue_certificates()?;
    let _restarted = start(&lan, PODS, spec)?;
    wait_for_probes(&lan, &spec["containers"][0])?;
    lan.agree(1..=PODS, 4).map(drop)
}

fn pod_name(host: u8) -> String {
    format!("{RELEASE}-{}", host - 1)
}

/// Serves the address and SRV records that Kubernetes defines for a headless Service.
fn serve_dns(lan: &Lan, service: &Value, pod: &Value) -> Result<Process> {
    let spec = &service["spec"];
    ensure!(
        spec["clusterIP"] == "None" && spec["publishNotReadyAddresses"] == true,
        "the Service must be headless, and list pods that are not ready"
    );
    for (label, value) in spec["selector"].as_object().context("the Service has no selector")? {
        ensure!(pod["metadata"]["labels"][label] == *value, "the pods lack the Service's label {label}");
    }
    let domain = format!("{}.{NAMESPACE}.svc.cluster.local", text(&service["metadata"]["name"])?);
    let mut line =
        "dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/local/".to_owned();
    for host in 1..=PODS {
        let target = format!("{}.{domain}", pod_name(host));
        write!(line, " --host-record={target},{}", address(host))?;
        for port in items(&spec["ports"]) {
            let name = text(&port["name"])?;
            let protocol = text(&port["protocol"])?.to_lowercase();
            write!(line, " --srv-host=_{name}._{protocol}.{domain},{target},{}", port["port"])?;
        }
    }
    lan.spawn(CONTROL, &line)
}

/// Prepares a pod's root folder and starts its container. The container's user can write only to volumes.
fn start(lan: &Lan, host: u8, spec: &Value) -> Result<Process> {
    let container = &spec["containers"][0];
    let security = &spec["securityContext"];
    // The mounts are private to this process. Only a program that is not static needs the libraries.
    let mut script = format!(
        "set -e; umask 022; mkdir -p root/etc root/proc root/dev/shm root/usr/local/bin
         touch root{PROGRAM}; mount --bind ../numax root{PROGRAM}
         for device in /dev/null /dev/random /dev/urandom; do touch root$device; mount --bind $device root$device; done
         mount -t proc proc root/proc; mount -t tmpfs shm root/dev/shm
         for library in $(ldd ../numax | grep -o '/[^ ]*'); do install -D $library root$library; done
         printf 'nameserver {}\\nsearch {NAMESPACE}.svc.cluster.local\\noptions ndots:5\\n' >root/etc/resolv.conf\n",
        address(CONTROL)
    );
    for mount in items(&container["volumeMounts"]) {
        let volume = items(&spec["volumes"]).find(|volume| volume["name"] == mount["name"]);
        script += &mount_commands(mount, volume.unwrap_or(&Value::Null), &security["fsGroup"])?;
    }
    let variables = variables(container, host)?;
    script += "exec env -i";
    for (name, value) in &variables {
        write!(script, " {name}={}", shlex::try_quote(value)?)?;
    }
    let user = &security["runAsUser"];
    let group = &security["runAsGroup"];
    write!(
        script,
        " $(command -v unshare) --root root --wd /data --setuid {user} --setgid {group} {PROGRAM}"
    )?;
    for argument in items(&container["args"]) {
        write!(script, " {}", shlex::try_quote(text(argument)?)?)?;
    }
    for (name, value) in &variables {
        script = script.replace(&format!("$({name})"), value);
    }
    fs::write(lan.folder(host).join("start.sh"), script)?;
    lan.spawn(host, "sh start.sh")
}

/// Shell commands that put a volume in place, with the group and the modes that `fsGroup` gives it.
fn mount_commands(mount: &Value, volume: &Value, group: &Value) -> Result<String> {
    let path = format!("root{}", text(&mount["mountPath"])?);
    let Some(source) = volume["secret"]["secretName"].as_str().or(volume["configMap"]["name"].as_str())
    else {
        // Some storage drivers do this at every mount, whatever fsGroupChangePolicy says.
        return Ok(format!("mkdir -p {path}; chgrp -R {group} {path}; chmod -R g+rwX {path}\n"));
    };
    let mode = volume["secret"]["defaultMode"].as_u64().unwrap_or(0o644);
    let install = format!("install -D -m {mode:o} -g {group} ../host{CONTROL}/{source}");
    Ok(match mount["subPathExpr"].as_str() {
        Some(file) => format!("{install}/{file} {path}\n"),
        None => format!("{install}/* -t {path}\n"),
    })
}

fn variables(container: &Value, host: u8) -> Result<Vec<(&str, String)>> {
    let mut variables = Vec::new();
    for variable in items(&container["env"]) {
        let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
            Some("metadata.name") => pod_name(host),
            Some("status.podIP") => address(host).to_string(),
            _ => text(&variable["value"])?.to_owned(),
        };
        variables.push((text(&variable["name"])?, value));
    }
    Ok(variables)
}

fn wait_for_probes(lan: &Lan, container: &Value) -> Result<()> {
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        let request = &container[probe]["httpGet"];
        let port = items(&container["ports"]).find(|port| port["name"] == request["port"]);
        let port = &port.with_context(|| format!("{probe} names an unknown port"))?["containerPort"];
        lan.until(probe, 1..=PODS, |host| {
            let url = format!("http://{}:{port}{}", address(host), text(&request["path"])?);
            Ok(http::ask("GET", &url, "")?.status == 200)
        })?;
    }
    Ok(())
}

fn text(value: &Value) -> Result<&str> {
    value.as_str().with_context(|| format!("the manifest has {value} where a string should be"))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
