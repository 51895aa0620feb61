//! Group `traces`: the CPU that tracing costs when it is off, with one request in a hundred sampled, and with all sampled.

use crate::http::measure;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use numax_harness::{Server, free_address, load};
use numax_traces::{Scope, Span};
use std::future::ready;
use std::hint::black_box;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Waker};
use std::time::{Duration, Instant};

const GROUP: &str = "traces";

/// Reused instances make a request cheapest, so the share of tracing is largest.
const POLICY: &str = "[capabilities]\nnetwork.serve = true\n[http]\nreuse = { max = 1000, idle = '10s' }\n";

/// The bytes that the collector has received.
static EXPORTED: AtomicU64 = AtomicU64::new(0);

type Variables<'a> = &'a [(&'a str, &'a str)];

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let endpoint = start_collector()?;
    let sampling = |ratio| {
        [
            ("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint.as_str()),
            ("OTEL_TRACES_SAMPLER", "parentbased_traceidratio"),
            ("OTEL_TRACES_SAMPLER_ARG", ratio),
            // A node must export its spans during its own turn, and drop none.
            ("OTEL_BSP_SCHEDULE_DELAY", "500"),
            ("OTEL_BSP_MAX_QUEUE_SIZE", "100000"),
        ]
    };
    let off = [("OTEL_SDK_DISABLED", "true")];
    let some = sampling("0.01");
    let all = sampling("1");

    let wasm = product.guest("hello")?;
    let home = tempfile::tempdir()?;
    std::fs::write(home.path().join("policy.toml"), POLICY)?;
    let hello = |name, variables: Variables| start_hello(product, home.path(), &wasm, name, variables);
    let [_, cpu] =
        measure([&hello("off", &off)?, &hello("some", &some)?, &hello("all", &all)?], rounds, seconds)?;
    let idle = Vec::from_iter((0..rounds).map(|_| idle_spans()));

    let meshes = [Mesh::with_variables(product, 3, &off)?, Mesh::with_variables(product, 3, &some)?];
    let mut writes = [Vec::new(), Vec::new()];
    for _ in 0..rounds {
        for (mesh, runs) in meshes.iter().zip(&mut writes) {
            runs.push(cpu_of_a_write(mesh, Duration::from_secs(seconds))?);
        }
    }
    ensure!(
        EXPORTED.load(Relaxed) > 0,
        "no node exported a span; was numax built without the feature `traces`?"
    );
    let row =
        |what, runs: &[f64], against, limit: &[f64]| Figure::new(GROUP, what, "us/req", runs, against, limit);
    Ok(vec![
        row("tracing off: the calls for one request's spans", &idle, "hello, tracing off", &cpu[0]),
        row("hello, 1 % sampled: CPU", &cpu[1], "tracing off", &cpu[0]),
        row("hello, all sampled: CPU", &cpu[2], "tracing off", &cpu[0]),
        row("a write on three nodes, 1 % sampled: CPU", &writes[1], "tracing off", &writes[0]),
    ])
}

fn start_hello(
    product: &Product,
    home: &Path,
    wasm: &Path,
    name: &str,
    variables: Variables,
) -> Result<Server> {
    let mut command = product.node(home);
    let address = free_address()?;
    command.arg(wasm).args(["--policy", "policy.toml", "--data", name, "--http", &address.to_string()]);
    Server::start(command.envs(variables.iter().copied()), address, None)
}

/// Microseconds for the calls that a request makes while tracing is off. Two builds would differ by less than the noise.
fn idle_spans() -> f64 {
    const REQUESTS: u32 = 1_000_000;
    let request = hyper::Request::new(());
    let start = Instant::now();
    for _ in 0..REQUESTS {
        let span = black_box(Span::server(black_box(&request), Some("hello")));
        drop(black_box([Span::queue("cpu"), Span::queue("instance")]));
        let guest = black_box(Span::child("guest"));
        let call = span.wrap(Scope::current().wrap(guest.wrap(ready(()))));
        let _ = black_box(pin!(call).poll(&mut Context::from_waker(Waker::noop())));
        span.end_with_status(hyper::StatusCode::OK);
    }
    start.elapsed().as_secs_f64() * 1e6 / f64::from(REQUESTS)
}

/// Microseconds of CPU on all nodes together for a request that writes once.
fn cpu_of_a_write(mesh: &Mesh, time: Duration) -> Result<f64> {
    let cpu = || mesh.nodes.iter().map(|node| node.process.cpu_micros()).sum::<Result<f64>>();
    let addresses = Vec::from_iter(mesh.nodes.iter().map(|node| node.address));
    let before = cpu()?;
    let requests = load::run(&addresses, "GET /1", time)?;
    Ok((cpu()? - before) / requests as f64)
}

/// Starts a server that accepts and discards every export. Returns its URL.
fn start_collector() -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}", listener.local_addr()?);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || discard_exports(stream));
        }
    });
    Ok(url)
}

fn discard_exports(stream: TcpStream) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    let mut length = 0;
    while stream.read_line(&mut line)? > 0 {
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().unwrap_or(0);
        } else if line == "\r\n" {
            EXPORTED.fetch_add(io::copy(&mut stream.by_ref().take(length), &mut io::sink())?, Relaxed);
            stream.get_mut().write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")?;
        }
        line.clear();
    }
    Ok(())
}
