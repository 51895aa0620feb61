//! The OTLP receiver of the OpenTelemetry Collector, built from its Go module. `xtask/collector` pins the version.

use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node, Server, free_address, retry};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A running collector. Dropping it kills the process.
pub struct Collector {
    server: Server,
    output: PathBuf,
}

impl Collector {
    /// Builds the collector unless Go has cached it, and starts it. Its output goes to a file in `home`.
    pub fn start(home: &Path) -> Result<Self> {
        if !shell::exists("go", "version") {
            return Err(Unavailable("it needs Go to build the collector".to_owned()).into());
        }
        let program = shell::target_dir().join("tools/collector");
        shell::run(shell::program("go").args(["build", "-C", "xtask/collector", "-o"]).arg(&program))?;
        let address = free_address()?;
        let output = home.join("spans.jsonl");
        let server = Server::start(Command::new(program).arg(address.to_string()), address, Some(&output))?;
        Ok(Self { server, output })
    }

    /// Makes a node export all of its traces to this collector from its next start.
    pub fn trace(&self, node: &mut Node) {
        node.variable("OTEL_EXPORTER_OTLP_ENDPOINT", Path::new(&format!("http://{}", self.server.address)));
        node.variable("OTEL_BSP_SCHEDULE_DELAY", Path::new("100"));
    }

    /// Waits for a span with this name that `is_wanted` accepts. `xtask/collector/main.go` lists a span's fields.
    pub fn span(&self, name: &str, is_wanted: impl Fn(&Value) -> bool) -> Result<Value> {
        self.find(name, |span| span["name"] == name && is_wanted(span))
    }

    fn find(&self, what: &str, is_wanted: impl Fn(&Value) -> bool) -> Result<Value> {
        retry(AGREE, || {
            let output = std::fs::read_to_string(&self.output)?;
            // The last line can be incomplete.
            let mut spans = output.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            spans
                .find(&is_wanted)
                .with_context(|| format!("the collector has no matching span for {what}:\n{output}"))
        })
    }

    /// Waits for one trace in which a request writes on the node `writer`, and `applier` applies that write.
    /// Returns the span of the request.
    pub fn trace_across(&self, writer: &Node, applier: &Node) -> Result<Value> {
        let is_from =
            |span: &Value, node: &Node| span["resource"]["service.instance.id"] == node.name.as_str();
        let apply = self.span("apply", |span| is_from(span, applier))?;
        let parent = |name: &str, child: &Value| {
            let is_parent = |span: &Value| span["trace"] == child["trace"] && span["id"] == child["parent"];
            self.span(name, |span| is_parent(span) && is_from(span, writer))
        };
        let commit = parent("commit", &apply)?;
        ensure!(apply["links"][0] == commit["id"], "{apply} does not link to {commit}");
        let guest = parent("guest", &commit)?;
        self.find("the request", |span| span["id"] == guest["parent"] && span["kind"] == "Server")
    }
}
