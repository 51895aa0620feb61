//! Group `runtime`: components of plain WASI beside the `wasmtime` on the PATH, and the memory of a module that waits.

use crate::http::{measure, numax};
use crate::product::Product;
use crate::report::Figure;
use crate::start::millis;
use anyhow::Result;
use numax_harness::{Process, Server, free_address};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// Modules over which the memory of one is averaged.
const IDLE: usize = 100;

/// KiB that one of them should take at most.
const IDLE_BUDGET: f64 = 100.0;

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let home = tempfile::tempdir()?;
    let home = home.path();
    let wasm = product.guest("idle")?;
    resident(product, home, &wasm, 1)?; // compiles, and caches
    let each =
        (resident(product, home, &wasm, 2 * IDLE)? - resident(product, home, &wasm, IDLE)?) / IDLE as f64;
    let what = "an idle reactive instance in Rust, of code that is loaded";
    let mut figures = vec![Figure::new("runtime", what, "KiB", &[each], "its budget", &[IDLE_BUDGET])];
    let Ok(version) = Command::new("wasmtime").arg("--version").output() else {
        eprintln!("skipped: the comparison with wasmtime, which is not on the PATH");
        return Ok(figures);
    };
    let version = String::from_utf8(version.stdout)?;
    let beside = version.split('(').next().unwrap_or_default().trim();

    let wasm = product.guest("wasi-http")?;
    for (name, reuse) in [("fresh", 1), ("reused", 1000)] {
        let address = free_address()?;
        let mut serve = Command::new("wasmtime");
        serve.args([
            "serve",
            "-Scli",
            &format!("--addr={address}"),
            &format!("--max-instance-reuse-count={reuse}"),
        ]);
        let servers =
            [&numax(product, home, &wasm, name, reuse)?, &Server::start(serve.arg(&wasm), address, None)?];
        let [_, [ours, theirs]] = measure(servers, rounds, seconds)?;
        figures.push(Figure::new(
            "runtime",
            &format!("hello, {name} instances: CPU"),
            "us/req",
            &ours,
            beside,
            &theirs,
        ));
    }

    let wasm = product.guest("wasi-command")?;
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for _ in 0..=rounds * 4 {
        ours.push(millis(product.command().arg("run").arg(&wasm).current_dir(home))?);
        theirs.push(millis(Command::new("wasmtime").arg("run").arg(&wasm))?);
    }
    // The first run of each fills its cache.
    figures.push(Figure::new("runtime", "cached command", "ms", &ours[1..], beside, &theirs[1..]));
    Ok(figures)
}

/// KiB of a node in which so many modules have begun.
fn resident(product: &Product, home: &Path, wasm: &Path, count: usize) -> Result<f64> {
    let config = home.join("idle.toml");
    let log = home.join("idle.log");
    let module = |number| format!("[[module]]\nname = \"idle-{number}\"\npath = {wasm:?}\n");
    std::fs::write(&config, (0..count).map(module).collect::<String>())?;
    std::fs::write(&log, "")?;
    let mut command = product.node(home);
    command.args(["--data", &format!("idle-{count}"), "--config"]).arg(config);
    let mut node = Process::start(&mut command, Some(&log))?;
    let count_begun = || std::fs::read_to_string(&log).unwrap_or_default().matches("has begun").count();
    node.wait_until_ready(Some(&log), || count_begun() >= count)?;
    // The threads that have loaded them end after 10 s.
    std::thread::sleep(Duration::from_secs(12));
    node.anonymous_kib()
}
