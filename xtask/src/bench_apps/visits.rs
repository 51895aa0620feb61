//! The visits example in each language, beside the app of `bench/workerd`.

use super::rounds::Plan;
use super::server::{self, App};
use super::table;
use crate::setup::{self, Language};
use crate::shell;
use anyhow::{Context, Result, ensure};
use numax_harness::{State, load};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Measures reads and writes, and checks each server's counter.
pub fn run(numax: &Path, languages: &[Language], only_reused: bool, plan: &Plan) -> Result<()> {
    let mut apps = vec![workerd().context("workerd")?];
    for &language in languages {
        let wasm = setup::guest(numax, language)?;
        for (instances, reuse) in [("fresh", 1), ("reused", 1000)] {
            if reuse > 1 || !only_reused {
                let name = format!("{}, {instances}", language.name());
                apps.push(node(&name, numax, &wasm, reuse).context(name)?);
            }
        }
    }
    // Writes come first, so that reads find data.
    let writes = plan.measure(&apps, "POST /visits")?;
    let reads = plan.measure(&apps, "GET /")?;
    for (app, turns) in apps.iter().zip(&writes) {
        let acknowledged: u64 = turns.iter().map(|turn| turn.responses).sum();
        let name = &app.name;
        let counted = State::read(ureq::get(app.url("/")).call()?)?.visits;
        ensure!(
            counted == acknowledged,
            "{name}: {acknowledged} writes were acknowledged, but the counter is {counted}"
        );
    }
    println!("visits: {} connections; each write is synced to disk before its response\n", load::CONNECTIONS);
    let names = Vec::from_iter(apps.iter().map(|app| app.name.as_str()));
    println!("{}", table::render(&names, &[("read", &reads), ("write", &writes)]));
    Ok(())
}

/// A node whose instances serve `reuse` requests each.
fn node(name: &str, numax: &Path, wasm: &Path, reuse: u32) -> Result<App> {
    let policy = fs::read_to_string(wasm.with_extension("policy.toml"))?;
    let (_, capabilities) = policy.split_once("[capabilities]").context("the policy grants nothing")?;
    let policy = format!("[http]\nreuse = {{ max = {reuse} }}\n[capabilities]{capabilities}");
    App::start(name, "/", |home, address| {
        fs::write(home.join("policy.toml"), policy)?;
        let mut node = server::numax(numax, wasm, home, address);
        node.args(["--policy", "policy.toml"]);
        Ok(node)
    })
}

fn workerd() -> Result<App> {
    let folder = server::install("workerd")?;
    let bundle =
        "worker.js --bundle --format=esm --external:cloudflare:workers --outfile=bundle.js --log-level=error";
    shell::run(
        Command::new(folder.join("node_modules/.bin/esbuild")).current_dir(&folder).args(bundle.split(' ')),
    )?;
    // The executable itself: the launcher in `.bin` would be another process.
    let program = shell::output(
        Command::new("node").current_dir(&folder).args(["--print", "require('workerd').default"]),
    )?;
    App::start("workerd", "/", |home, address| {
        fs::create_dir(home.join("data"))?;
        let mut workerd = Command::new(program.trim());
        workerd.arg("serve").arg(folder.join("config.capnp")).arg(format!("--socket-addr=http={address}"));
        Ok(workerd)
    })
}
