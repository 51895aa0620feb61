//! Documents whose commands are run as they stand, on three hosts.
//!
//! In a `console` block, `one$`, `two$` and `three$` say where a command runs, and one that ends in `&` goes on in the
//! background. The lines below a command are what it prints, sooner or later; `…` stands for anything.
//! `kill` ends the host's last background command.

use crate::lan::hosts::Lan;
use crate::shell;
use anyhow::{Context, Result, ensure};
use std::fs;

const HOSTS: [&str; 3] = ["one$ ", "two$ ", "three$ "];

/// The hosts cannot download the tools that build the tutorial's app. Their guest takes its name and its variables instead.
const STAND_IN: &str = r#"mkdir dist && cp app.wasm dist/desks.wasm &&
    sed '/^.capabilities.$/a env = ["BETTER_AUTH_SECRET", "BETTER_AUTH_URL"]' app.policy.toml > dist/desks.policy.toml"#;

/// A path at which the tutorial's app responds with 200. The guest does that at `/`.
const HEALTH_PATH: &str = "/api/auth/ok";

pub fn cluster() -> Result<()> {
    follow(&Lan::new(3)?, "docs/guides/cluster.md")
}

pub fn mutual_tls() -> Result<()> {
    let document = "docs/guides/three-nodes.md";
    let text = fs::read_to_string(shell::root().join(document))?;
    let settings = text.split("```").find_map(|block| block.strip_prefix("toml\n"));
    let settings = settings.context("the document has no numax.toml")?;
    let lan = Lan::new(3)?;
    for host in 1..=3 {
        fs::write(lan.folder(host).join("numax.toml"), settings)?;
    }
    lan.run(1, STAND_IN)?;
    follow(&lan, document)
}

pub fn discovery_lan() -> Result<()> {
    let lan = Lan::new(3)?;
    for host in 1..=3 {
        fs::copy(
            shell::root().join("examples/discovery_lan/numax.toml"),
            lan.folder(host).join("numax.toml"),
        )?;
    }
    follow(&lan, "examples/discovery_lan/README.md")
}

fn follow(lan: &Lan, document: &str) -> Result<()> {
    let text = fs::read_to_string(shell::root().join(document))?;
    let mut background = Vec::new();
    let mut invitations = 0..;
    for (host, command, wanted) in steps(&text)? {
        let mut command = command.replace(HEALTH_PATH, "/");
        // What a reader copies from one terminal to another, or from one machine to another.
        if command.contains("TOKEN") {
            let line = lan.invitation(invitations.next().unwrap_or_default())?;
            command = command.replace("TOKEN", line.rsplit(' ').next().unwrap_or_default());
        }
        if let Some(files) = command.strip_prefix("scp ") {
            command = format!("cp {}", files.replace("two:", "../host2/").replace("three:", "../host3/"));
        }
        let shown = |printed: String| {
            let missing = wanted.iter().find(|wanted| !printed.lines().any(|line| matches(line, wanted)));
            ensure!(missing.is_none(), "{missing:?} is not in:\n{printed}");
            Ok(true)
        };
        if let Some(command) = command.strip_suffix('&') {
            background.push((host, lan.spawn(host, command)?));
            lan.until(command, [host], |host| shown(lan.log(host)))?;
        } else if command.starts_with("kill ") {
            let last = background.iter().rposition(|(owner, _)| *owner == host);
            background.remove(last.context("the host has no background command to kill")?);
        } else if wanted.is_empty() {
            lan.run(host, &command)?;
        } else {
            lan.until(&command, [host], |host| shown(lan.run(host, &command)?))?;
        }
    }
    Ok(())
}

/// Each command with its host and the lines below it.
fn steps(text: &str) -> Result<Vec<(u8, &str, Vec<&str>)>> {
    let mut steps = Vec::new();
    for line in text.split("```").filter_map(|block| block.strip_prefix("console\n")).flat_map(str::lines) {
        match (1..).zip(HOSTS).find_map(|(host, prompt)| Some((host, line.strip_prefix(prompt)?))) {
            Some((host, command)) => steps.push((host, command, Vec::new())),
            None => steps.last_mut().context("output without a command")?.2.push(line),
        }
    }
    ensure!(!steps.is_empty(), "the document has no commands");
    Ok(steps)
}

/// Whether a line has the wanted words, in their order.
fn matches(line: &str, wanted: &str) -> bool {
    wanted.split([' ', '…']).try_fold(line, |rest, word| Some(rest.split_once(word)?.1)).is_some()
}
