//! Releases of a JavaScript app: every node follows commands that only the first node receives.

use super::Bench;
use crate::setup::{self, Language};
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::{Node, PATIENCE};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{ScopedJoinHandle, scope, sleep};
use std::time::{Duration, Instant};

const APP: &str = "import { counter } from '@numax/sdk';
const visits = counter('visits');
export default {
  fetch(request, env) {
    if (request.method === 'POST') visits.increment(1);
    return Response.json({ secret: env.SECRET, visits: visits.get() });
  },
};
";
const PACKAGE: &str =
    r#"{ "type": "module", "main": "main.js", "dependencies": { "@numax/sdk": "file:.numax/sdk" } }"#;
const POLICY: &str = "version = 1
[http]
files = 'public'
[capabilities]
counters = ['visits']
env = ['SECRET']
network.serve = true
";

/// Under load: deploys while one of three nodes is down, starts that node, adds an empty one, rolls back, and changes a secret.
pub fn cluster_follows(bench: &Bench) -> Result<()> {
    let site = Site::new(bench)?;
    let mut alone = site.node("alone", None)?;
    // Local nodes share a code cache, so each deployment would compile once. A dry run does that for both.
    let began = Instant::now();
    site.numax(&alone, &["deploy", text(&site.app)?, "--dry-run"])?;
    let compiling = began.elapsed();
    let one = site.timed_deploy(&alone, "1")?;
    alone.kill()?;
    let a = site.node("a", None)?;
    let b = site.node("b", Some(&a))?;
    let mut c = site.node("c", Some(&a))?;
    let three = site.timed_deploy(&a, "1")?;
    eprintln!(
        "after {compiling:.1?} of compiling, the app reached one node in {one:.1?} and three in {three:.1?}"
    );
    c.kill()?;

    let stop = AtomicBool::new(false);
    let (d, visits) = scope(|scope| {
        let load = |node: &Node| {
            let address = node.http;
            let stop = &stop;
            scope.spawn(move || visit_until(address, stop))
        };
        let mut clients = vec![load(&a), load(&b)];
        let mut steps = || {
            let summary = site.deploy(&a, "2", "2")?;
            ensure!(summary.contains("on 2 of 3 nodes") && summary.contains("unreachable: c"), "{summary}");
            c.start()?;
            let d = site.node("d", Some(&b))?;
            serve(&[&a, &b, &c, &d], "/version", "2")?;
            clients.extend([load(&c), load(&d)]);

            let summary = site.numax(&a, &["rollback", "app", "--key", "release.key"])?;
            ensure!(summary.contains("a rollback to 1") && summary.contains("on 4 of 4 nodes"), "{summary}");
            site.write_secret("second")?;
            serve(&[&a, &b, &c, &d], "/", r#""secret":"second""#)?;
            Ok(d)
        };
        let d = steps();
        stop.store(true, Relaxed);
        let count =
            |client: ScopedJoinHandle<'_, Result<u64>>| client.join().ok().context("a client panicked")?;
        anyhow::Ok((d?, clients.into_iter().map(count).sum::<Result<u64>>()?))
    })?;

    let nodes = [&a, &b, &c, &d];
    serve(&nodes, "/", &format!(r#""visits":{visits}}}"#))?;
    let current = site.json(&a, "releases")?["modules"][0]["releases"][0].clone();
    ensure!(current["number"] == 3, "the current release is {current}");
    for node in nodes {
        let page = node.ask("GET", "/version")?.body;
        let module = site.json(node, "modules")?[0].clone();
        ensure!(
            page == "1" && module["version"] == current["id"],
            "{} serves {page:?} with {module}",
            node.name
        );
    }
    eprintln!("{visits} requests, none failed");
    Ok(())
}

/// The folder with the app, the key and the secret.
struct Site<'a> {
    bench: &'a Bench,
    app: PathBuf,
    key_id: String,
}

impl<'a> Site<'a> {
    fn new(bench: &'a Bench) -> Result<Self> {
        if !bench.guests.iter().any(|(language, _)| *language == Language::JavaScript) {
            bail!(Unavailable("the app needs Node.js".into()));
        }
        let project = bench.home.join("app");
        fs::create_dir_all(project.join("public"))?;
        for (name, text) in
            [("main.js", APP), ("package.json", PACKAGE), ("policy.toml", POLICY), ("public/version", "")]
        {
            fs::write(project.join(name), text)?;
        }
        let app = setup::component(&bench.numax, &project.display().to_string())?;
        let keygen =
            shell::output(shell::program(&bench.numax).current_dir(&bench.home).args(["policy", "keygen"]))?;
        let site = Self { bench, app, key_id: keygen.trim().to_owned() };
        fs::create_dir(bench.home.join("secrets"))?;
        site.write_secret("first")?;
        Ok(site)
    }

    fn write_secret(&self, value: &str) -> Result<()> {
        let new = self.bench.home.join("new-secret");
        fs::write(&new, value)?;
        Ok(fs::rename(new, self.bench.home.join("secrets/SECRET"))?)
    }

    /// Starts a node without a module, and waits until it is ready and has a link with its peer.
    fn node(&self, name: &str, peer: Option<&Node>) -> Result<Node> {
        let mut node = Node::without_module(&self.bench.numax, &self.bench.home, name)?;
        node.flag("--trusted-keys", &self.key_id);
        node.flag("--secrets-dir", "secrets");
        node.join(&Vec::from_iter(peer.map(|peer| peer.cluster)));
        node.start()?;
        node.until("it is ready", PATIENCE, || {
            Ok(self.json(&node, "status").is_ok_and(|status| status["state"] == "ready"))
        })?;
        if let Some(peer) = peer {
            let is_linked = |it: &Value| it["name"] == name && it["transport"].is_string();
            let knows = |peers: Value| peers.as_array().is_some_and(|peers| peers.iter().any(is_linked));
            node.until("it has a link", PATIENCE, || Ok(self.json(peer, "peers").is_ok_and(knows)))?;
        }
        Ok(node)
    }

    fn deploy(&self, node: &Node, version: &str, watch: &str) -> Result<String> {
        fs::write(self.app.with_extension("public").join("version"), version)?;
        let flags =
            ["--cluster", "--key", "release.key", "--env", "SECRET", "--check", "/", "--watch", watch];
        self.numax(node, &[&["deploy", text(&self.app)?], &flags[..]].concat())
    }

    fn timed_deploy(&self, node: &Node, version: &str) -> Result<Duration> {
        let began = Instant::now();
        self.deploy(node, version, "0")?;
        Ok(began.elapsed())
    }

    fn numax(&self, node: &Node, arguments: &[&str]) -> Result<String> {
        let mut command = shell::program(&self.bench.numax);
        let output =
            command.current_dir(&self.bench.home).args(arguments).arg("--node").arg(&node.data).output()?;
        ensure!(
            output.status.success(),
            "numax {arguments:?} failed:\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8(output.stdout)?)
    }

    fn json(&self, node: &Node, command: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.numax(node, &[command, "--json"])?)?)
    }
}

/// Writes until told to stop, and returns the number of requests. Any failed request is an error.
fn visit_until(address: std::net::SocketAddr, stop: &AtomicBool) -> Result<u64> {
    let agent: ureq::Agent = ureq::Agent::config_builder().timeout_global(Some(PATIENCE)).build().into();
    let mut count = 0;
    while count == 0 || !stop.load(Relaxed) {
        let response = agent.post(format!("http://{address}/")).send_empty();
        response.with_context(|| format!("a request to {address} failed"))?.body_mut().read_to_string()?;
        count += 1;
        sleep(Duration::from_millis(5));
    }
    Ok(count)
}

/// Waits until each node's response for the path contains the text.
fn serve(nodes: &[&Node], path: &str, text: &str) -> Result<()> {
    nodes.iter().try_for_each(|node| {
        let serves =
            || node.ask("GET", path).is_ok_and(|answer| answer.status == 200 && answer.body.contains(text));
        node.until(&format!("it serves {text} at {path}"), PATIENCE, || Ok(serves()))
    })
}

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("the path is not UTF-8")
}
