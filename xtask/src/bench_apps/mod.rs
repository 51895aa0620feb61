//! `cargo xtask bench apps`: the visits example in each language, beside the same app on workerd.

mod server;

use crate::setup::{self, Language};
use crate::shell;
use anyhow::{Context, Result, ensure};
use numax_harness::{Server, load};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Measures examples/visits-* beside the same app on workerd.
#[derive(clap::Parser)]
#[command(bin_name = "cargo xtask bench apps", no_binary_name = true)]
pub struct Options {
    /// The languages; all when none is named.
    #[arg(value_parser = Language::ALL.map(Language::name))]
    languages: Vec<String>,
    /// Measure this program instead of building the release profile.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Seconds of load in each round.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Rounds of reads and of writes, of which the median is taken.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

/// One round of load.
#[derive(Clone, Copy)]
struct Round {
    per_second: f64,
    /// The server's CPU time for a request.
    cpu_micros: f64,
}

struct Figures {
    reads: Round,
    writes: Round,
    /// The most after any round.
    memory_mib: u64,
}

/// Measures one server after another, and prints a table.
pub fn run(options: &Options) -> Result<()> {
    let numax = match &options.program {
        Some(program) => std::path::absolute(program)?,
        None => {
            shell::run(shell::cargo().args(["build", "--release", "--package=numax-cli", "--bin=numax"]))?;
            shell::target_dir().join("release/numax")
        }
    };
    let mut guests = Vec::new();
    for language in Language::available() {
        if options.languages.is_empty() || options.languages.iter().any(|name| name == language.name()) {
            guests.push((language.name(), setup::guest(&numax, language)?));
        }
    }
    let workerd = measure(options, server::workerd).context("workerd")?;
    println!("{} connections; each write is synced to disk before its response\n", load::CONNECTIONS);
    println!("{:18}{:>18}{:>18}{:>18}{:>8}", "", "requests/s", "times workerd", "CPU µs/request", "memory");
    println!("{:18}{}{:>8}", "", "      read   write".repeat(3), "MiB");
    print_row("workerd", &workerd, &workerd);
    for (language, wasm) in guests {
        for (instances, reuse) in [("fresh", 1), ("reused", 1000)] {
            let name = format!("{language}, {instances}");
            let figures = measure(options, |home| server::numax(&numax, &wasm, reuse, home));
            print_row(&name, &figures.with_context(|| name.clone())?, &workerd);
        }
    }
    Ok(())
}

fn measure(options: &Options, start: impl FnOnce(&Path) -> Result<Server>) -> Result<Figures> {
    // The system's temporary folder may be in memory, where a sync costs nothing.
    let home = tempfile::Builder::new().prefix("bench-apps-").tempdir_in(shell::target_dir())?;
    let server = start(home.path())?;
    let mut memory_mib = 0;
    let mut median = |request: &str| {
        // Warms up, which matters most for workerd's JIT compiler.
        let mut total = load::run(&[server.address], request, Duration::from_secs(1))?;
        let mut rounds = Vec::new();
        for _ in 0..options.rounds {
            let (began, cpu_before) = (Instant::now(), server.process.cpu_micros()?);
            let count = load::run(&[server.address], request, Duration::from_secs(options.seconds))?;
            rounds.push(Round {
                per_second: count as f64 / began.elapsed().as_secs_f64(),
                cpu_micros: (server.process.cpu_micros()? - cpu_before) / count as f64,
            });
            total += count;
            memory_mib = memory_mib.max(server.process.proportional_kib()? >> 10);
        }
        rounds.sort_by(|a, b| a.per_second.total_cmp(&b.per_second));
        anyhow::Ok((rounds[rounds.len() / 2], total))
    };
    // Writes come first, so that reads find data.
    let (writes, acknowledged) = median("POST /visits")?;
    let (reads, _) = median("GET /")?;
    let counted = server::visits(server.address)?;
    ensure!(counted == acknowledged, "{acknowledged} writes were acknowledged, but the counter is {counted}");
    Ok(Figures { reads, writes, memory_mib })
}

fn print_row(name: &str, Figures { reads, writes, memory_mib }: &Figures, workerd: &Figures) {
    println!(
        "{name:18}{:10.0}{:8.0}{:10.2}{:8.2}{:10.0}{:8.0}{memory_mib:8}",
        reads.per_second,
        writes.per_second,
        reads.per_second / workerd.reads.per_second,
        writes.per_second / workerd.writes.per_second,
        reads.cpu_micros,
        writes.cpu_micros,
    );
}
