//! The dashboard, alerts and check script in `docs/`, against a real Prometheus and three nodes.

use super::Prepared;
use super::transport::{nodes, share};
use crate::lan::hosts::{Lan, Process};
use crate::lan::network;
use crate::shell;
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;

/// Prometheus runs on this host, and the nodes on hosts 1 to 3.
const MONITOR: u8 = 4;
const LISTEN: &str = "--observability-listen 0.0.0.0:9100";

fn folder() -> PathBuf {
    shell::target_dir().join("tools/prometheus")
}

/// Unpacks Debian's package. Installing it would start a system service.
pub fn prepare() -> Prepared {
    if folder().join("bin").is_dir() {
        return Ok(None);
    }
    fs::create_dir_all(folder())?;
    let download = "timeout 120 apt-get download prometheus";
    let script = format!(
        "{download} || {{ timeout 60 apt-get update; {download}; }} &&
         dpkg --extract prometheus_*.deb package && mv package/usr/bin bin"
    );
    let output = network::sh(&script).current_dir(folder()).output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    Ok((!output.status.success()).then(|| format!("it needs Debian's package prometheus: {}", error.trim())))
}

pub fn three_nodes() -> Result<()> {
    let promtool = || shell::program(folder().join("bin/promtool"));
    shell::run(promtool().args(["check", "config", "docs/compose/prometheus.yml"]))?;
    shell::run(promtool().args(["test", "rules", "docs/alerts/numax.test.yml"]))?;

    let lan = Lan::new(MONITOR)?;
    let joining = format!("{LISTEN} --peer 10.0.0.1:9000");
    let mut nodes = nodes(&lan, &[&format!("{LISTEN} --snapshot-interval 5s"), &joining, &joining])?;
    let _prometheus = start_prometheus(&lan)?;
    share(&lan, 3)?;
    wait_for(&lan, "sum(numax_ready) == 3 and sum(numax_peers_connected) == 6")?;
    // Each node made one visit and received two.
    wait_for(&lan, r#"count(numax_ops_total{family="counters", source="remote"} == 2) == 3"#)?;

    panels_have_data(&lan)?;
    alerts_have_data(&lan)?;
    check_script("http://10.0.0.3:9100/metrics", 0, "ok   /ready")?;
    check_script("http://10.0.0.3:8080", 1, "Check the port")?;

    nodes.pop();
    lan.visit(1)?;
    check_script("http://10.0.0.3:9100", 2, "no response")?;
    wait_for(&lan, r#"ALERTS{alertname="NumaxDown", instance="10.0.0.3:9100"}"#)?;
    wait_for(&lan, r#"ALERTS{alertname="NumaxMemberGone"}"#)?;
    wait_for(&lan, "numax_peer_lag_seconds > 3")?;

    nodes.push(lan.node(3, &format!("{joining} --wait-before-run 1h"))?);
    wait_for(&lan, r#"ALERTS{alertname="NumaxNotReady", instance="10.0.0.3:9100"}"#)?;
    check_script("10.0.0.3:9100", 1, "FAIL /ready: HTTP 503")
}

fn read_doc(path: &str) -> Result<String> {
    fs::read_to_string(shell::root().join("docs").join(path)).with_context(|| format!("docs/{path}"))
}

/// Starts Prometheus with the configuration of the compose file, but with shorter intervals.
fn start_prometheus(lan: &Lan) -> Result<Process> {
    let home = lan.folder(MONITOR);
    lan.run(MONITOR, "mkdir compose alerts")?;
    fs::write(home.join("alerts/numax.yml"), read_doc("alerts/numax.yml")?)?;
    fs::write(home.join("compose/prometheus.yml"), read_doc("compose/prometheus.yml")?.replace("15s", "1s"))?;
    fs::write(
        home.join("compose/targets.yml"),
        "- targets: ['10.0.0.1:9100', '10.0.0.2:9100', '10.0.0.3:9100']",
    )?;
    shell::run(shell::program("ln").arg("-s").arg(folder().join("bin/prometheus")).arg(&home))?;
    lan.spawn(MONITOR, "./prometheus --config.file=compose/prometheus.yml --storage.tsdb.path=tsdb")
}

/// Returns the `data` of a response of Prometheus' HTTP API.
fn get(route: &str, parameters: &[(&str, &str)]) -> Result<Value> {
    let request = ureq::get(format!("http://{}:9090/api/v1/{route}", network::address(MONITOR)));
    let body = request.query_pairs(parameters.iter().copied()).call()?.body_mut().read_to_string()?;
    Ok(serde_json::from_str::<Value>(&body)?["data"].take())
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// Whether a query returns a number. A quantile of an empty histogram is NaN, which does not count.
fn has_data(query: &str) -> Result<bool> {
    Ok(items(&get("query", &[("query", query)])?["result"]).any(|series| series["value"][1] != "NaN"))
}

fn wait_for(lan: &Lan, query: &str) -> Result<()> {
    lan.until(query, [MONITOR], |_| has_data(query)).map(drop)
}

fn panels_have_data(lan: &Lan) -> Result<()> {
    // Prometheus has scraped each node by now, so it sees these requests as an increase.
    (1..=3).try_for_each(|host| lan.visit(host))?;
    let dashboard: Value = serde_json::from_str(&read_doc("dashboards/numax.json")?)?;
    let panels = dashboard["panels"].as_array().context("the dashboard has no panels")?;
    for panel in panels.iter().filter(|panel| panel["type"] != "row") {
        for target in panel["targets"].as_array().context("a panel has no queries")? {
            let query = target["expr"].as_str().context("a query has no expression")?;
            let query =
                query.replace("$instance", ".*").replace("$module", "app").replace("$__rate_interval", "10m");
            wait_for(lan, &query).with_context(|| format!("panel {}", panel["title"]))?;
        }
    }
    Ok(())
}

/// Each alert has a rule test, and its expression without the threshold returns data from real nodes.
fn alerts_have_data(lan: &Lan) -> Result<()> {
    let tests = read_doc("alerts/numax.test.yml")?;
    let loaded = get("rules", &[])?;
    for rule in loaded["groups"][0]["rules"].as_array().context("Prometheus loaded no rules")? {
        let (name, query) =
            rule["name"].as_str().zip(rule["query"].as_str()).context("an incomplete rule")?;
        ensure!(tests.contains(&format!("alertname: {name}\n")), "{name} has no rule test");
        // This app has no queues. The test of `numax jobs` looks for the series that these alerts use.
        if ["NumaxJobsFailed", "NumaxJobsOverdue", "NumaxJobsPaused"].contains(&name) {
            continue;
        }
        // With `bool`, a comparison returns 0 or 1 instead of dropping series.
        wait_for(
            lan,
            &query.replace(" > ", " > bool ").replace(" < ", " < bool ").replace(" == ", " == bool "),
        )?;
    }
    let firing = get("query", &[("query", r#"ALERTS{alertstate="firing"}"#)])?;
    ensure!(items(&firing["result"]).count() == 0, "alerts fire on healthy nodes: {firing}");
    Ok(())
}

fn check_script(url: &str, code: i32, expected: &str) -> Result<()> {
    let output =
        network::on(MONITOR, shell::root().join("docs/scripts/check-observability.sh")).arg(url).output()?;
    let printed = String::from_utf8_lossy(&output.stdout);
    ensure!(
        output.status.code() == Some(code) && printed.contains(expected),
        "check-observability.sh {url}: expected exit code {code} and {expected:?}, got {}:\n{printed}",
        output.status
    );
    Ok(())
}
