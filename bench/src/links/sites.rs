//! Group `sites`: three nodes with a round trip of 80 ms between any two.

use super::line::Line;
use super::{GUEST, LINE, connect, runtime, total, wait_for};
use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::Result;
use numax_relay::Relay;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const DISTANT: Line = Line { round_trip: Duration::from_millis(80), ..LINE };

/// The requests of which a figure is the median, and the pause between them.
const REQUESTS: usize = 30;
const PAUSE: Duration = Duration::from_millis(100);

pub fn run(product: &Product) -> Result<Vec<Figure>> {
    let runtime = runtime()?;
    let mut figures = Vec::new();
    for (label, loss_per_mille, control) in
        [("", 0, "tolerant"), (", 1 % loss", 10, "tolerant"), (", 1 % loss, cubic", 10, "cubic")]
    {
        let sites = Sites { product, runtime: &runtime, line: Line { loss_per_mille, ..DISTANT }, control };
        for (what, runs) in sites.measure()? {
            let round_trip = DISTANT.round_trip.as_secs_f64() * 1e3;
            figures.push(Figure::new(
                "sites",
                &format!("{what}{label}"),
                "ms",
                &runs,
                "a round trip",
                &[round_trip],
            ));
        }
    }
    Ok(figures)
}

struct Sites<'a> {
    product: &'a Product,
    runtime: &'a Runtime,
    line: Line,
    control: &'a str,
}

impl Sites<'_> {
    /// The milliseconds that each case takes.
    fn measure(&self) -> Result<[(&'static str, Vec<f64>); 5]> {
        let delays = self.on(GUEST, &[], async |mesh| times(async |_| write_to_all(mesh).await).await)?;
        let copies = self.on(GUEST, &["--copies", "2"], async |mesh| {
            let (mut writer, _) = connect(mesh).await?;
            times(async |_| writer.get("/1", None).await.map(drop)).await
        })?;
        let [new, same, alternating] = self.on("locks", &crate::locks::VOTERS, async |mesh| {
            crate::locks::wait_for_majority(mesh).await?;
            let lock = async |node: usize, name: String| {
                Client::connect(mesh.nodes[node].address)
                    .await?
                    .get(&format!("/lock/{name}"), None)
                    .await
                    .map(drop)
            };
            Ok([
                times(async |number| lock(0, format!("new-{number}")).await).await?,
                times(async |_| lock(0, "same".to_owned()).await).await?,
                times(async |number| lock(number % 3, "shared".to_owned()).await).await?,
            ])
        })?;
        Ok([
            ("a write reaches the last node", delays),
            ("a write with copies = 2", copies),
            ("a lock on a new name", new),
            ("a lock on one name, from one node", same),
            ("a lock on one name, from each node in turn", alternating),
        ])
    }

    /// Runs `work` on three new nodes.
    fn on<T>(&self, guest: &str, flags: &[&str], work: impl AsyncFnOnce(&Mesh) -> Result<T>) -> Result<T> {
        let relay = self.runtime.block_on(Relay::start(3))?;
        self.line.install(&relay);
        let flags = [flags, &["--congestion-control", self.control]].concat();
        self.runtime.block_on(work(&Mesh::relayed(self.product, guest, &relay, 0..3, &flags)?))
    }
}

/// The milliseconds of each of [`REQUESTS`] calls, after one to warm up.
async fn times(mut request: impl AsyncFnMut(usize) -> Result<()>) -> Result<Vec<f64>> {
    let mut all = Vec::new();
    for number in 0..=REQUESTS {
        tokio::time::sleep(PAUSE).await;
        let began = Instant::now();
        request(number).await?;
        all.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(all.split_off(1))
}

async fn write_to_all(mesh: &Mesh) -> Result<()> {
    let written = total(&mut Client::connect(mesh.nodes[0].address).await?, "/1").await?;
    for node in &mesh.nodes[1..] {
        wait_for(&mut Client::connect(node.address).await?, written).await?;
    }
    Ok(())
}
