//! Jobs through the SDKs of all languages, on a real node. `wit/calls.json` covers `enqueue` and `cancel`.

use super::Bench;
use super::families::{guests, policy_with, tell};
use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node, wait_until};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};

/// Every outcome of a handler that sends a request. The guests' README describes the handler.
pub fn every_language(bench: &Bench) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let origin = format!("http://{}", listener.local_addr()?);
    let policy = policy_with(bench, &format!("network.outbound = ['{origin}']\n[queues.mail]\n"))?;
    let (sender, connections) = channel();
    // It ends with the program.
    std::thread::spawn(move || listener.incoming().flatten().try_for_each(|stream| sender.send(stream)));
    for (language, wasm) in guests(bench)? {
        let mut node = Node::new(&bench.numax, &bench.home, &language, &wasm)?;
        node.flag("--policy", policy.display());
        node.launch()?;
        outcomes(&node, &origin, &connections)
            .with_context(|| format!("{language}; its log:\n{}", node.tail()))?;
    }
    Ok(())
}

fn outcomes(node: &Node, url: &str, connections: &Receiver<TcpStream>) -> Result<()> {
    let enqueue =
        |key| tell(node, &json!([["jobs.enqueue", "mail", url, 0, key]])).map(|mut ids| ids.remove(0));
    let expect = |id: &Value, attempt: u32, status: u16| {
        let wanted = format!("mail {} {attempt}", id.as_str().with_context(|| format!("enqueue gave {id}"))?);
        let body =
            respond(connections.recv_timeout(AGREE).context("no handler has sent a request")?, status)?;
        ensure!(body.contains(&wanted), "the handler sent {body:?}, not {wanted:?}");
        Ok(())
    };
    let failed = enqueue("failed")?;
    expect(&failed, 1, 422)?;
    // `later` costs no attempt, and an error does. A retry of the failed job would come before the last of these.
    let done = enqueue("done")?;
    for (attempt, status) in [(1, 429), (1, 500), (2, 200)] {
        expect(&done, attempt, status)?;
    }

    let is_committed = || Ok(tell(node, &json!([["counters.get", "status:200"]]))? == [1]);
    wait_until("the handler's last turn is committed", AGREE, is_committed)?;
    let written = tell(node, &json!([["counters.get-many", ["status:422", "status:429", "status:500"]]]))?;
    ensure!(written == [json!([0, 1, 0])], "fail, later and an error have left the counts {written:?}");
    let stored =
        tell(node, &json!([["jobs.cancel-key", "mail", "failed"], ["jobs.cancel-key", "mail", "done"]]))?;
    ensure!(stored == [true, false], "only the failed job must be stored, but cancelling gave {stored:?}");
    ensure!(enqueue("done")?.is_null(), "the finished key has not refused a new job");
    Ok(())
}

/// Reads one request, and responds with a status. Returns the body, which may have the framing of chunks.
fn respond(mut stream: TcpStream, status: u16) -> Result<String> {
    stream.set_read_timeout(Some(AGREE))?;
    let mut reader = BufReader::new(&stream);
    let mut head = String::new();
    let mut body = String::new();
    while !head.ends_with("\r\n\r\n") && reader.read_line(&mut head)? > 0 {}
    match head.to_lowercase().lines().find_map(|line| line.strip_prefix("content-length: ")) {
        Some(length) => drop(reader.take(length.parse()?).read_to_string(&mut body)?),
        None => while !body.ends_with("\r\n0\r\n\r\n") && reader.read_line(&mut body)? > 0 {},
    }
    write!(stream, "HTTP/1.1 {status} Status\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")?;
    Ok(body)
}
