//! Requests to others, by the SDKs of all languages.

use super::Bench;
use super::families::{guests, tell};
use anyhow::{Result, ensure};
use numax_harness::Node;
use serde_json::json;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

/// Bytes of a body: more than the host takes or gives at once.
const LENGTH: usize = 300_000;

/// Answers a request that is as the guests should send it, with its body, and one for `/drip` without end. To any other it
/// says nothing.
fn answer(mut stream: &TcpStream) -> io::Result<u64> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while reader.read_line(&mut head)? > 2 {}
    if head.starts_with("PUT /echo?a=1 ") && head.contains("x-asked: 1") {
        let mut body = vec![0; LENGTH];
        reader.read_exact(&mut body)?;
        write!(stream, "HTTP/1.1 201 Created\r\nx-answered: yes\r\ncontent-length: {LENGTH}\r\n\r\n")?;
        stream.write_all(&body)?;
    }
    if head.starts_with("PUT /drip ") {
        reader.read_exact(&mut vec![0; LENGTH])?;
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        loop {
            stream.write_all(b"x")?;
            std::thread::sleep(Duration::from_millis(10));
        }
    }
    io::copy(&mut reader, &mut io::sink())
}

/// An answer, a denial, a server that is silent, one that never ends, and what is no request.
pub fn every_language(bench: &Bench) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let origin = format!("http://{}", listener.local_addr()?);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || answer(&stream));
        }
    });
    let policy = bench.home.join("policy.toml");
    let network = format!("network = {{ serve = true, outbound = [{origin:?}] }}");
    std::fs::write(&policy, format!("[capabilities]\ntime = true\nrandom = true\n{network}"))?;
    for (language, wasm) in guests(bench)? {
        let mut node = Node::new(&bench.numax, &bench.home, &language, &wasm)?;
        node.flag("--policy", policy.display());
        node.launch()?;
        let echo = format!("{origin}/echo?a=1");
        let echoed = format!("\"201 yes {LENGTH}\"");
        let cases = [
            ("fetch", echo.as_str(), "60000", echoed.as_str()),
            ("fetch", "https://example.com", "60000", r#""network.outbound = [\"https://example.com\"]""#),
            ("fetch", &origin, "20", "\"unavailable\""),
            ("fetch", &format!("{origin}/drip"), "500", "\"unavailable\""),
            ("fetch", "ftp://example.com/", "60000", "\"invalid\""),
            // Only the node objects to this one.
            ("fetch", "http://example.com:0/", "60000", "\"invalid\""),
        ];
        let global =
            (language == "javascript").then_some(("global-fetch", echo.as_str(), "", echoed.as_str()));
        for (call, url, timeout, wanted) in cases.into_iter().chain(global) {
            let got = json!(tell(&node, &json!([[call, url, "x".repeat(LENGTH), timeout]]))?);
            ensure!(got.to_string().contains(wanted), "{language}: {call} of {url} gave {got}, not {wanted}");
        }
    }
    Ok(())
}
