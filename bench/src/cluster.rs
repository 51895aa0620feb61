//! Group `cluster`: what a batch costs a node among 200 members, beside the same among 5.
//!
//! In both clusters five nodes write in turn, equally often. What a node needs while nobody writes is taken off, and so is
//! the cost of writing, which is that of a node without peers.

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use std::time::{Duration, Instant};

/// Between two batches. Two processors do not carry many more to 200 processes.
const GAP: Duration = Duration::from_millis(200);

/// Nodes that write. The first batches of each flood the cluster, which with 200 writers is too much for two processors.
const WRITERS: usize = 5;

/// Batches that are measured.
const BATCHES: u32 = 150;

pub fn run(product: &Product) -> Result<Vec<Figure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let of = |members| runtime.block_on(measure(&Mesh::start(product, members)?));
    let alone = of(1)?;
    let few = of(5)?;
    let many = of(200)?;
    let received = |cost: &Cost| [(cost.batch - alone.batch) / (cost.members - 1.0)];
    let idle = |cost: &Cost| [cost.idle / cost.members];
    Ok(vec![
        Figure::new(
            "cluster",
            "CPU for a received batch, 200 members",
            "us",
            &received(&many),
            "5 members",
            &received(&few),
        ),
        Figure::new(
            "cluster",
            "CPU of an idle node, 200 members",
            "us/s",
            &idle(&many),
            "5 members",
            &idle(&few),
        ),
    ])
}

/// Microseconds of CPU, of all members together.
struct Cost {
    members: f64,
    /// For a second in which nobody writes.
    idle: f64,
    /// For a batch, beyond that.
    batch: f64,
}

async fn measure(mesh: &Mesh) -> Result<Cost> {
    let cpu = || mesh.nodes.iter().map(|node| node.process.cpu_micros()).sum::<Result<f64>>();
    // A writer's first batches find its tree.
    let first = 4 * WRITERS;
    write(mesh, first).await?;
    mesh.agree(first as u64).await?;
    if mesh.nodes.len() > WRITERS {
        // Until links have ended that only served for joining.
        tokio::time::sleep(Duration::from_secs(60)).await;
    }

    let before = cpu()?;
    let start = Instant::now();
    write(mesh, BATCHES as usize).await?;
    let between = cpu()?;
    let took = start.elapsed();
    // On a full machine the nodes use as much with writes as without.
    let available = took.as_secs_f64() * 1e6 * std::thread::available_parallelism()?.get() as f64;
    ensure!(
        took < 2 * BATCHES * GAP && between - before < 0.85 * available,
        "this machine does not keep up with {} nodes: stop what else runs, or take one with more processors",
        mesh.nodes.len()
    );
    mesh.agree(first as u64 + u64::from(BATCHES)).await?;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let calm = cpu()?;
    tokio::time::sleep(took / 2).await;
    let idle = 2.0 * (cpu()? - calm);
    Ok(Cost {
        members: mesh.nodes.len() as f64,
        idle: idle / took.as_secs_f64(),
        batch: (between - before - idle) / f64::from(BATCHES),
    })
}

async fn write(mesh: &Mesh, batches: usize) -> Result<()> {
    for node in mesh.nodes.iter().take(WRITERS).cycle().take(batches) {
        let next = tokio::time::sleep(GAP);
        Client::connect(node.address).await?.get("/1", None).await?;
        next.await;
    }
    Ok(())
}
