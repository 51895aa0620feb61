//! Group `database`: writes in SQL, beside one SQLite file and beside PostgreSQL with a synchronous standby.

use crate::client::Client;
use crate::http;
use crate::locks::VOTERS;
use crate::mesh::Mesh;
use crate::postgres::Postgres;
use crate::product::Product;
use crate::report::{Figure, median};
use anyhow::{Result, anyhow};
use numax_harness::load;
use rusqlite::Connection;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const SCHEMA: &str = include_str!("../guests/database/schema.sql");

const DEBIT: &str = "UPDATE accounts SET balance = balance - 1 WHERE id = 1 RETURNING balance";

/// The requests of one round that are sent alone.
const SINGLE_REQUESTS: usize = 30;

/// The rows that one request adds while a table is filled.
const FILL_ROWS: usize = 2000;

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let time = Duration::from_secs(seconds);
    let wasm = product.guest("database")?;
    let mut figures = Vec::new();
    let mut add = |what, unit, against, [own, other]: [Vec<f64>; 2]| {
        figures.push(Figure::new("database", what, unit, &own, against, &other));
    };

    let node = Mesh::alone(product, &wasm)?;
    let address = node.nodes[0].address;
    let sqlite = http::start_bare("--sqlite-server", node.home.path())?;
    let latency = |address, path| runtime.block_on(median_ms(address, path));
    let against = "hyper with rusqlite";
    let runs = in_turns(rounds, [address, sqlite.address], |server| rate(&[server], "/order", time))?;
    add("one node: an order with three lines, 32 clients", "req/s", against, runs);
    let runs = in_turns(rounds, [address, sqlite.address], |server| latency(server, "/order"))?;
    add("one node: a single order", "ms", against, runs);
    let runs = in_turns(rounds, ["/event", "/map"], |path| rate(&[address], path, time))?;
    add("inserts into a table that merges", "req/s", "a map with a declared table", runs);
    let runs = in_turns(rounds, ["/inserts/1000", "/inserts/100"], |path| latency(address, path))?;
    add("a turn of 1,000 inserts", "ms", "100 inserts", runs);
    drop((sqlite, node));

    let large = Mesh::alone(product, &wasm)?;
    let small = Mesh::alone(product, &wasm)?;
    let addresses = [&large, &small].map(|mesh| mesh.nodes[0].address);
    runtime.block_on(fill(addresses[0], 200_000))?;
    runtime.block_on(fill(addresses[1], 20_000))?;
    let runs = in_turns(rounds, addresses, |address| latency(address, "/update"))?;
    add("an update among 200,000 rows", "ms", "20,000 rows", runs);
    drop((large, small));

    let mesh = Mesh::with_flags(product, "database", 3, &VOTERS)?;
    runtime.block_on(mesh.wait_until_served("/account"))?;
    let nodes = Vec::from_iter(mesh.nodes.iter().map(|node| node.address));
    let [primary, _standby] = Postgres::with_standby()?;
    primary.execute(
        "CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0))",
    )?;
    primary.execute("INSERT INTO accounts VALUES (1, 1000000000)")?;
    for (what, nodes) in [
        ("three nodes: debits of one row, 32 clients on one node", &nodes[..1]),
        ("three nodes: debits of one row, 32 clients on each", &nodes[..]),
    ] {
        let runs = in_turns(rounds, [true, false], |is_numax| {
            if is_numax {
                rate(nodes, "/debit", time)
            } else {
                primary.rate(DEBIT, load::CONNECTIONS, seconds)
            }
        })?;
        add(what, "req/s", "pgbench, 32 clients", runs);
    }
    Ok(figures)
}

fn in_turns<T: Copy>(
    rounds: usize,
    sides: [T; 2],
    measure: impl Fn(T) -> Result<f64>,
) -> Result<[Vec<f64>; 2]> {
    let mut all = [Vec::new(), Vec::new()];
    for _ in 0..rounds {
        for (side, runs) in sides.iter().zip(&mut all) {
            runs.push(measure(*side)?);
        }
    }
    Ok(all)
}

fn rate(servers: &[SocketAddr], path: &str, time: Duration) -> Result<f64> {
    let start = Instant::now();
    let requests = load::run(servers, &format!("GET {path}"), time)?;
    Ok(requests as f64 / start.elapsed().as_secs_f64())
}

async fn median_ms(server: SocketAddr, path: &str) -> Result<f64> {
    let mut client = Client::connect(server).await?;
    let mut times = Vec::new();
    for _ in 0..SINGLE_REQUESTS {
        let start = Instant::now();
        client.get(path, None).await?;
        times.push(start.elapsed().as_secs_f64() * 1e3);
    }
    Ok(median(&times))
}

async fn fill(server: SocketAddr, rows: usize) -> Result<()> {
    let mut client = Client::connect(server).await?;
    for _ in 0..rows / FILL_ROWS {
        client.get(&format!("/fill/{FILL_ROWS}"), None).await?;
    }
    Ok(())
}

/// Serves the guest's `/order` from one SQLite file, which syncs each commit.
pub fn sqlite_server() -> Result<()> {
    let connection = Connection::open("orders.sqlite")?;
    connection
        .execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON")?;
    connection.execute_batch(SCHEMA)?;
    let connection = Arc::new(Mutex::new(connection));
    http::serve_bare(move || {
        let connection = connection.clone();
        let insert = move || insert_order(&mut *connection.lock().map_err(|error| anyhow!("{error}"))?);
        async { Ok(tokio::task::spawn_blocking(insert).await??.to_string().into()) }
    })
}

fn insert_order(connection: &mut Connection) -> Result<i64> {
    let transaction = connection.transaction()?;
    let order = transaction.prepare_cached("INSERT INTO orders (customer) VALUES (?)")?.insert(["Ada"])?;
    for product in 1..=3 {
        let line = "INSERT INTO lines (order_id, product, quantity) VALUES (?, ?, 2)";
        transaction.prepare_cached(line)?.execute([order, product])?;
    }
    transaction.commit()?;
    Ok(order)
}
