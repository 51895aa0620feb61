//! Group `history`: what the log archive costs writers, and how reading the past and undo grow with the data.

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Context, Result, ensure};
use numax_harness::{Process, load};
use std::process::Stdio;
use std::time::{Duration, Instant};

const GROUP: &str = "history";
/// The size of the guest's values.
const VALUE_BYTES: u64 = 400;
/// Registers that one request writes.
const TURN: u64 = 100;
/// Keys for each MiB of log. Each is written about 26 times.
const KEYS_PER_MIB: u64 = 100;
/// Longer than the archiver takes to notice new log.
const SETTLE: Duration = Duration::from_millis(1200);

pub fn run(product: &Product, rounds: usize, seconds: u64, log_mib: u64) -> Result<Vec<Figure>> {
    let mut figures = vec![throughput(product, rounds, Duration::from_secs(2 * seconds))?];
    // With a small budget the node trims its own log, so reads use the archive unless a checkpoint is old enough.
    let archive = ["--history", "30d", "--op-log-budget", "1MiB"];
    for (source, flags) in [("whole log", &["--op-log-budget", "1024GiB"][..]), ("archive", &archive)] {
        let small = Costs::measure(product, flags, log_mib / 10, rounds)?;
        let large = Costs::measure(product, flags, log_mib, rounds)?;
        let what = format!("get --at, {log_mib} MiB of log, {source}");
        figures.push(Figure::new(GROUP, &what, "s", &large.get.seconds, "the target for 1 GiB", &[2.0]));
        figures.extend(growth(&format!("get --at, {source}"), &small.get, &large.get));
        let what = format!("undo of {} keys, {source}", log_mib * KEYS_PER_MIB);
        figures.extend(growth(&what, &small.undo, &large.undo));
    }
    Ok(figures)
}

/// Two idle nodes, of which one has an archive, get load in turns.
fn throughput(product: &Product, rounds: usize, time: Duration) -> Result<Figure> {
    let nodes = [Mesh::with_flags(product, "turns", 1, &["--history", "30d"])?, Mesh::start(product, 1)?];
    let mut rates = [Vec::new(), Vec::new()];
    for _ in 0..rounds {
        for (mesh, rates) in nodes.iter().zip(&mut rates) {
            let began = Instant::now();
            let turns = load::run(&[mesh.nodes[0].address], "GET /10", time)?;
            rates.push(turns as f64 / began.elapsed().as_secs_f64());
            // Background work must not fall into the other node's run.
            std::thread::sleep(SETTLE);
        }
    }
    let what = "turns of ten writes, with the archive";
    Ok(Figure::new(GROUP, what, "turn/s", &rates[0], "without it; the target is 0.97", &rates[1]))
}

fn growth(what: &str, small: &Runs, large: &Runs) -> [Figure; 2] {
    let against = |target: u32| format!("a tenth of the data; the target is {target}");
    [
        Figure::new(GROUP, &format!("{what}, time"), "s", &large.seconds, &against(12), &small.seconds),
        Figure::new(GROUP, &format!("{what}, memory"), "MiB", &large.peak_mib, &against(2), &small.peak_mib),
    ]
}

/// The runs of one command: its time, and the node's highest anonymous memory meanwhile.
#[derive(Default)]
struct Runs {
    seconds: Vec<f64>,
    peak_mib: Vec<f64>,
}

impl Runs {
    /// Runs a command against the node, and returns its output.
    fn add(&mut self, product: &Product, mesh: &Mesh, args: &[&str]) -> Result<String> {
        let mut command = product.command();
        let output = mesh.home.path().join("output");
        command.current_dir(mesh.home.path()).args(args).args(["--data", "n0"]);
        command.stdout(std::fs::File::create(&output)?).stderr(Stdio::inherit());
        let began = Instant::now();
        let mut peak_kib = 0.0_f64;
        let mut process = Process(command.spawn()?);
        let status = loop {
            peak_kib = peak_kib.max(mesh.nodes[0].process.anonymous_kib()?);
            match process.0.try_wait()? {
                Some(status) => break status,
                None => std::thread::sleep(Duration::from_millis(5)),
            }
        };
        ensure!(status.success(), "numax {} ended with {status}", args.join(" "));
        self.seconds.push(began.elapsed().as_secs_f64());
        self.peak_mib.push(peak_kib / 1024.0);
        Ok(String::from_utf8_lossy(&std::fs::read(output)?).into_owned())
    }
}

#[derive(Default)]
struct Costs {
    get: Runs,
    undo: Runs,
}

impl Costs {
    /// Writes `log_mib` of log, overwrites every key once more, and then reads and restores the state before that.
    fn measure(product: &Product, flags: &[&str], log_mib: u64, rounds: usize) -> Result<Self> {
        let mesh = Mesh::with_flags(product, "history", 1, flags)?;
        let keys = log_mib * KEYS_PER_MIB;
        let get = ["get", "bench:00000000"];
        let mut costs = Self::default();
        write(&mesh, keys, (log_mib << 20) / VALUE_BYTES)?;
        let right = Runs::default().add(product, &mesh, &get)?;
        let mark = Instant::now() + SETTLE / 2;
        std::thread::sleep(SETTLE);
        // Two passes are more than the rows take, which is the least that a log keeps.
        write(&mesh, keys, 2 * keys)?;
        std::thread::sleep(SETTLE);
        let ago = || format!("{}ms ago", mark.elapsed().as_millis());
        for _ in 0..rounds {
            let found = costs.get.add(product, &mesh, &[get[0], get[1], "--at", &ago()])?;
            ensure!(found == right, "get --at returned another value than get did at that time");
        }
        costs.undo.add(product, &mesh, &["undo", "--from", &ago(), "--prefix", "bench:", "--yes"])?;
        ensure!(Runs::default().add(product, &mesh, &get)? == right, "undo did not restore the value");
        Ok(costs)
    }
}

/// Writes `count` values, cycling through the keys.
fn write(mesh: &Mesh, keys: u64, count: u64) -> Result<()> {
    const WRITERS: u64 = 4;
    let address = mesh.nodes[0].address;
    let writer = |first: u64| async move {
        let mut client = Client::connect(address).await?;
        for turn in (first..count.div_ceil(TURN)).step_by(WRITERS as usize) {
            client.get(&format!("/{}/{TURN}", turn * TURN % keys), None).await?;
        }
        anyhow::Ok(())
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime
        .block_on(futures_util::future::try_join_all((0..WRITERS).map(writer)))
        .context("writing the log")?;
    Ok(())
}
