//! Group `standby`: writes on three nodes with the default settings, beside Node.js on PostgreSQL with a synchronous standby.
//!
//! Both sides confirm a write when two disks have synced it. PostgreSQL locks a row until then, so it is also measured with a row for each client.

use crate::copies::round;
use crate::mesh::Mesh;
use crate::npm;
use crate::postgres::Postgres;
use crate::product::Product;
use crate::report::Figure;
use anyhow::Result;
use numax_harness::{Server, free_address};
use std::process::Command;
use std::time::Duration;

const CLIENTS: usize = 32;

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let [primary, _standby] = Postgres::with_standby()?;
    primary.execute("CREATE TABLE counters (id int PRIMARY KEY, count bigint NOT NULL)")?;
    primary.execute(&format!("INSERT INTO counters SELECT generate_series(0, {CLIENTS}), 0"))?;
    let rust = Mesh::with_guest(product, "turns", 3)?;
    let javascript = Mesh::with_guest(product, "turns-js", 3)?;
    let one_row = [reference(&primary, 1)?];
    let many_rows = [reference(&primary, CLIENTS)?];
    let sides = [(&rust.nodes[..], 2), (&javascript.nodes[..], 2), (&one_row[..], 1), (&many_rows[..], 1)];

    let mut rates = sides.map(|_| Vec::new());
    for _ in 0..=rounds {
        for ((servers, copies), rates) in sides.iter().zip(&mut rates) {
            let [rate, ..] =
                runtime.block_on(round(servers, *copies, CLIENTS, Duration::from_secs(seconds)))?;
            rates.push(rate);
        }
    }
    // The first round warms the servers up.
    let [rust, javascript, one_row, many_rows] = rates.each_ref().map(|rates| &rates[1..]);
    let mut figures = Vec::new();
    for (language, own) in [("Rust", rust), ("JavaScript", javascript)] {
        for (against, other) in [("PostgreSQL, one row", one_row), ("PostgreSQL, 32 rows", many_rows)] {
            let what = format!("one counter in {language}, three nodes, {CLIENTS} clients");
            figures.push(Figure::new("standby", &what, "write/s", own, against, other));
        }
    }
    Ok(figures)
}

fn reference(database: &Postgres, rows: usize) -> Result<Server> {
    let address = free_address()?;
    let mut node = Command::new("node");
    node.arg(npm::install("pg")?).args([address.port().to_string(), rows.to_string()]);
    node.env("DATABASE_URL", &database.url).env("NODE_ENV", "production");
    Server::start(&mut node, address, None)
}
