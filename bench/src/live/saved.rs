//! Group `saved`: the time from a keystroke to its hocuspocus receipt.

use super::clients::{Socket, upgrade};
use crate::product::Product;
use crate::report::{Figure, p99};
use anyhow::{Context, Result};
use futures_util::{SinkExt, StreamExt};
use numax_crdt::text::Document;
use numax_harness::{Server, free_address};
use numax_yjs_protocols::Frame;
use numax_yjs_protocols::hocuspocus::Reply;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;

/// The document's name with its length, which begins every message.
const ADDRESS: &[u8] = b"\x04plan";

const EMPTY_TOKEN: &[u8] = &[2, 0, 0];

/// Lets the nodes become idle between two keystrokes, as they are when a person types.
const PAUSE: Duration = Duration::from_millis(10);

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut figures = Vec::new();
    for (count, copies, what, target) in [(1, "1", "one node", 10.0), (3, "2", "two of three nodes", 15.0)] {
        let home = tempfile::tempdir()?;
        let first = free_address()?.to_string();
        let mut nodes = Vec::new();
        for number in 0..count {
            let mut command = product.node(home.path());
            let address = free_address()?;
            command.args(["--yjs", "--copies", copies]);
            command.args(["--data", &format!("n{number}"), "--http", &address.to_string()]);
            match number {
                0 => command.args(["--listen", &first]),
                _ => command.args(["--listen", "127.0.0.1:0", "--peer", &first]),
            };
            nodes.push(Server::start(&mut command, address, None)?);
        }
        let runs = runtime.block_on(measure(nodes[0].address, rounds, Duration::from_secs(seconds)))?;
        let what = format!("keystroke to confirmed on {what}, p99");
        figures.push(Figure::new("saved", &what, "ms", &runs, "its target", &[target]));
    }
    Ok(figures)
}

/// The p99 of each round, in milliseconds.
async fn measure(address: SocketAddr, rounds: usize, duration: Duration) -> Result<Vec<f64>> {
    let mut socket = upgrade(address, "/").await?.context("the node is full")?;
    let mut document = Document::new(1);
    let mut press_key = || {
        document.insert(document.size(), "x")?;
        anyhow::Ok(document.take_written().write_update().into())
    };
    send(&mut socket, EMPTY_TOKEN).await?;
    send(&mut socket, &Frame::SyncRequest(vec![0].into()).encode()).await?;
    // The first edit waits for the nodes to connect.
    confirm(&mut socket, Frame::SyncResponse(press_key()?)).await?;
    let mut runs = Vec::new();
    for _ in 0..rounds {
        let start = Instant::now();
        let mut times = Vec::new();
        while start.elapsed() < duration {
            sleep(PAUSE).await;
            let pressed = Instant::now();
            confirm(&mut socket, Frame::Update(press_key()?)).await?;
            times.push(pressed.elapsed().as_secs_f64() * 1e3);
        }
        runs.push(p99(times));
    }
    Ok(runs)
}

async fn send(socket: &mut Socket, payload: &[u8]) -> Result<()> {
    Ok(socket.send(Message::binary([ADDRESS, payload].concat())).await?)
}

/// Sends an edit and waits for its receipt.
async fn confirm(socket: &mut Socket, edit: Frame) -> Result<()> {
    send(socket, &edit.encode()).await?;
    let receipt = [ADDRESS, &Reply::Saved.encode()].concat();
    let waiting = async {
        while socket.next().await.context("the node closed the connection")??.into_data() != receipt {}
        Ok(())
    };
    timeout(Duration::from_secs(60), waiting).await.context("an edit was not confirmed")?
}
