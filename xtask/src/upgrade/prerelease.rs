//! `cargo xtask upgrade --prerelease`: what needs the real program of commit 57b55d5.

use crate::cluster::{AGREE, Node};
use crate::shell;
use anyhow::{Result, ensure};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// Guests of that commit. `command.wasm` makes the calls in the variable `SCRIPT`.
const GUESTS: &str = "host/cli/tests/fixtures/prerelease-apps/components.tar.gz";
const POLICY: &str = "host/cli/tests/fixtures/prerelease/command.policy.toml";
const VALUE_BYTES: usize = 500;
/// For ten times the data, a migration may take so many times the time and the memory.
const MAX_TIME: f64 = 13.0;
const MAX_MEMORY: f64 = 2.0;

/// Checks the refusal of an old peer, then migrates `thousands` of values and ten times as many on each engine.
pub fn run([old, new]: [&Path; 2], thousands: u32, home: &Path) -> Result<()> {
    shell::run(shell::program("tar").args(["-xzf", GUESTS, "-C"]).arg(home))?;
    fs::copy(shell::root().join(POLICY), home.join("command.policy.toml"))?;
    shell::step("an old node is refused", || refusal([old, new], &home.join("a"), home))?;
    shell::step("an old node is refused when it connects", || refusal([new, old], &home.join("b"), home))?;

    let mut missed = Vec::new();
    println!("engine     values   seconds  peak MiB");
    for engine in ["redb", "fjall", "sled"] {
        let measure = |thousands: u32| {
            let data = tempfile::tempdir_in(home)?;
            fill(old, engine, thousands, data.path(), home)?;
            let (seconds, mebibytes) = migrate(new, data.path(), thousands)?;
            println!("{engine:<6} {:>10} {seconds:>9.2} {mebibytes:>9.1}", thousands * 1000);
            anyhow::Ok((seconds, mebibytes))
        };
        let (small, large) = (measure(thousands)?, measure(thousands * 10)?);
        let (time, memory) = (large.0 / small.0, large.1 / small.1);
        println!("{engine:<6} {:>10} {time:>8.1}x {memory:>8.1}x", "10x");
        if time > MAX_TIME || memory > MAX_MEMORY {
            missed.push(engine);
        }
    }
    ensure!(
        missed.is_empty(),
        "over {MAX_TIME}x the time or {MAX_MEMORY}x the memory: {}",
        missed.join(", ")
    );
    Ok(())
}

/// The second program connects to the first. Both must log why that fails.
fn refusal(programs: [&Path; 2], folder: &Path, home: &Path) -> Result<()> {
    let mut nodes: Vec<Node> = Vec::new();
    for (program, name) in programs.into_iter().zip(["listener", "dialer"]) {
        let mut node = Node::new(program, folder, name, &home.join("web.wasm"))?;
        node.variable("XDG_CACHE_HOME", &home.join("cache"));
        node.join(&Vec::from_iter(nodes.first().map(|first| first.cluster)));
        node.start()?;
        // The dialer is empty, and never gets ready without a peer.
        if nodes.is_empty() {
            node.ready()?;
        }
        nodes.push(node);
    }
    let began = Instant::now();
    for node in &nodes {
        while !node.log().contains("too old") {
            ensure!(began.elapsed() < AGREE, "the {} does not say `too old`:\n{}", node.name, node.tail());
            thread::sleep(Duration::from_millis(100));
        }
    }
    Ok(())
}

/// Writes equal numbers of registers, `local` values, and entries of one map, one set and one list.
fn fill(old: &Path, engine: &str, thousands: u32, data: &Path, home: &Path) -> Result<()> {
    /// Keeps the script below the system's limit for one argument.
    const BATCHES_PER_RUN: usize = 40;
    let value = "v".repeat(VALUE_BYTES);
    let batch = |n: &u32| {
        format!(
            "200 register.set r{n}-# {value};200 kv.set l{n}-# {value};200 map.set map f{n}-# {value};\
             200 set.add set e{n}-#;200 list.push list {value};sleep 1;"
        )
    };
    for batches in Vec::from_iter(0..thousands).chunks(BATCHES_PER_RUN) {
        let script = format!("SCRIPT={}", String::from_iter(batches.iter().map(batch)));
        let output = Command::new(old)
            .args(["run", "command.wasm", "--storage", engine, "--env", &script, "--data"])
            .arg(data)
            .current_dir(home)
            .env("XDG_CACHE_HOME", home.join("cache"))
            .output()?;
        ensure!(
            output.status.success(),
            "the old program failed:\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok(())
}

/// Returns the seconds and the peak resident memory in MiB.
fn migrate(new: &Path, data: &Path, thousands: u32) -> Result<(f64, f64)> {
    let (began, mut peak) = (Instant::now(), 0.0);
    let mut command = Command::new(new);
    command.args(["migrate", "--json", "--data"]).arg(data);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    while child.try_wait()?.is_none() {
        peak = numax_harness::memory(child.id(), "VmHWM")
            .map_or(peak, |bytes| bytes as f64 / f64::from(1 << 20));
        thread::sleep(Duration::from_millis(5));
    }
    let (seconds, output) = (began.elapsed().as_secs_f64(), child.wait_with_output()?);
    ensure!(output.status.success(), "the migration failed:\n{}", String::from_utf8_lossy(&output.stderr));
    let report: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    ensure!(
        report["rows_written"].as_u64() > Some(u64::from(thousands) * 1000),
        "values are missing: {report}"
    );
    ensure!(peak > 0.0, "measuring memory needs /proc");
    Ok((seconds, peak))
}
