//! What needs a short timeout. The tests of the commands cover the rest.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod uplink;

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::time::Duration;

use numax_oci::{Error, Options, pull};

/// Pulls from a registry that gives these responses, and then hangs with its connections open.
async fn pull_from(responses: Vec<String>) -> Error {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let reference = format!("oci://{}/app:1", listener.local_addr().unwrap()).parse().unwrap();
    std::thread::spawn(move || {
        let mut open = Vec::new();
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let head = Vec::from_iter(
                BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()),
            );
            let step =
                ["/v2/ ", "/manifests/", "/blobs/"].iter().position(|path| head.concat().contains(path));
            if let Some(response) = step.and_then(|step| responses.get(step)) {
                let _ = write!(stream, "HTTP/1.1 200 OK\r\nconnection: close\r\n{response}");
            }
            open.push(stream);
        }
    });
    let options = Options { plain_http: None, timeout: Duration::from_millis(300) };
    pull(&reference, tempfile::tempdir().unwrap().path(), options).await.unwrap_err()
}

#[tokio::test]
async fn a_registry_that_hangs_at_any_step_is_a_timeout() {
    let blob =
        format!(r#"{{"mediaType":"application/wasm","digest":"sha256:{}","size":100}}"#, "0".repeat(64));
    let manifest = format!(r#"{{"schemaVersion":2,"config":{blob},"layers":[{blob}]}}"#);
    let responses = [
        "content-length: 0\r\n\r\n".to_owned(),
        format!("content-length: {}\r\n\r\n{manifest}", manifest.len()),
        "content-length: 100\r\n\r\nthe start".to_owned(),
    ];
    for steps in 0..=responses.len() {
        let error = pull_from(responses[..steps].to_vec()).await;
        assert!(matches!(error, Error::Timeout(_)), "after {steps} responses: {error}");
    }
}
