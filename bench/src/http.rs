//! Group `http`: a component that says hello, beside a bare hyper server doing the same.

use crate::product::Product;
use crate::report::Figure;
use anyhow::Result;
use bytes::Bytes;
use futures_util::TryFutureExt;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::{Request, Response, service::service_fn};
use hyper_util::rt::TokioIo;
use numax_harness::{Server, free_address, load};
use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

const ADDRESS: &str = "NUMAX_BENCH_ADDRESS";

/// Requests per second and server CPU per request, fresh and reused instances, each beside bare hyper.
pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let wasm = product.guest("hello")?;
    let home = tempfile::tempdir()?;
    let fresh = numax(product, home.path(), &wasm, "fresh", 1)?;
    let reused = numax(product, home.path(), &wasm, "reused", 1000)?;
    let bare = start_bare("--bare-server", home.path())?;

    let [rps, cpu] = measure([&bare, &fresh, &reused], rounds, seconds)?;
    let names = ["hello, a fresh instance per request", "hello, instances reused 1,000 times"];
    let mut figures = Vec::new();
    for (at, name) in names.into_iter().enumerate() {
        figures.push(Figure::new("http", name, "req/s", &rps[at + 1], "bare hyper", &rps[0]));
        figures.push(Figure::new(
            "http",
            &format!("{name}: CPU"),
            "us/req",
            &cpu[at + 1],
            "bare hyper",
            &cpu[0],
        ));
    }

    let wasm = product.guest("hello-03")?;
    let fresh_03 = numax_on("0.3", product, home.path(), &wasm, "fresh-03", 1)?;
    let reused_03 = numax_on("0.3", product, home.path(), &wasm, "reused-03", 1000)?;
    let [_, cpu] = measure([&fresh, &fresh_03, &reused, &reused_03], rounds, seconds)?;
    for (at, name) in names.into_iter().enumerate() {
        let name = format!("WASI 0.3 {name}: CPU");
        figures.push(Figure::new("http", &name, "us/req", &cpu[2 * at + 1], "WASI 0.2", &cpu[2 * at]));
    }
    Ok(figures)
}

/// Loads servers in turns: the requests a second of each in each round, and its microseconds of CPU for one.
pub fn measure<const N: usize>(
    servers: [&Server; N],
    rounds: usize,
    seconds: u64,
) -> Result<[[Vec<f64>; N]; 2]> {
    let mut rps = [const { Vec::new() }; N];
    let mut cpu = [const { Vec::new() }; N];
    for server in servers {
        load::run(&[server.address], "GET /", Duration::from_secs(1))?; // warm up
    }
    for _ in 0..rounds {
        for (at, server) in servers.into_iter().enumerate() {
            let before = server.process.cpu_micros()?;
            let start = Instant::now();
            let requests = load::run(&[server.address], "GET /", Duration::from_secs(seconds))? as f64;
            rps[at].push(requests / start.elapsed().as_secs_f64());
            cpu[at].push((server.process.cpu_micros()? - before) / requests);
        }
    }
    Ok([rps, cpu])
}

/// A node whose instances serve so many requests each.
pub fn numax(
    product: &Product,
    home: &std::path::Path,
    wasm: &std::path::Path,
    name: &str,
    reuse: u32,
) -> Result<Server> {
    numax_on("0.2", product, home, wasm, name, reuse)
}

/// The same for a component of this WASI version.
fn numax_on(
    wasi: &str,
    product: &Product,
    home: &std::path::Path,
    wasm: &std::path::Path,
    name: &str,
    reuse: u32,
) -> Result<Server> {
    let policy = home.join(format!("{name}.policy.toml"));
    std::fs::write(
        &policy,
        format!(
            "version = 1\nwasi = \"{wasi}\"\n[capabilities]\nnetwork.serve = true\n[http]\nreuse = {{ max = {reuse}, idle = \"10s\" }}\n"
        ),
    )?;
    let address = free_address()?;
    let mut command = product.node(home);
    command.arg(wasm).arg("--policy").arg(&policy).args(["--http", &address.to_string(), "--data"]);
    command.arg(home.join(name));
    Server::start(&mut command, address, None)
}

/// The other side: hyper and nothing else.
pub fn bare_server() -> Result<()> {
    serve_bare(|| async { Ok(Bytes::from_static(b"Hello, world!")) })
}

/// Starts this program again with the flag of a bare server.
pub fn start_bare(flag: &str, home: &std::path::Path) -> Result<Server> {
    let address = free_address()?;
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(flag).env(ADDRESS, address.to_string()).current_dir(home);
    Server::start(&mut command, address, None)
}

/// Responds to every request with the result of `respond`.
pub fn serve_bare<F>(respond: impl Fn() -> F + Clone + Send + 'static) -> Result<()>
where
    F: Future<Output = Result<Bytes>> + Send + 'static,
{
    let address: SocketAddr = std::env::var(ADDRESS)?.parse()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async move {
        let listener = tokio::net::TcpListener::bind(address).await?;
        loop {
            let (stream, _) = listener.accept().await?;
            stream.set_nodelay(true)?;
            let respond = respond.clone();
            let service = service_fn(move |_: Request<Incoming>| {
                respond().map_ok(|body| Response::new(Full::new(body)))
            });
            tokio::spawn(
                hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service),
            );
        }
    })
}
