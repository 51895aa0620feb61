//! A load generator that takes little CPU from the server beside it. Each connection has one request in flight.
//!
//! One thread drives all connections. With a thread for each, every response would cost a context switch.

use crate::http::request;
use anyhow::{Context, Result, bail, ensure};
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use std::io::{ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Connections to each server.
pub const CONNECTIONS: usize = 32;

const TIMEOUT: Duration = Duration::from_secs(60);

/// What a load sends.
pub struct Requests<'a> {
    /// The text of the next request.
    pub next: &'a dyn Fn() -> String,
    /// Whether each request gets a new connection.
    pub reconnects: bool,
}

/// Repeats a request such as `GET /` to each server for some time, and returns the number of responses.
///
/// A response with any status but 200 or 201, or with an empty body, is an error.
pub fn run(servers: &[SocketAddr], line: &str, time: Duration) -> Result<u64> {
    let text = request(line, "", "");
    run_each(servers, &Requests { next: &|| text.clone(), reconnects: false }, time)
}

/// Like [`run`], for any requests.
pub fn run_each(servers: &[SocketAddr], requests: &Requests, time: Duration) -> Result<u64> {
    let request = (requests.next)();
    let end = Instant::now() + time;
    let request = request.lines().next().unwrap_or_default();
    let mut poll = Poll::new()?;
    let mut events = Events::with_capacity(servers.len() * CONNECTIONS);
    let mut connections = Vec::new();
    for (index, address) in servers.iter().flat_map(|address| [address; CONNECTIONS]).enumerate() {
        let mut connection = Connection::open(*address, &poll, Token(index))?;
        connection.stream.write_all((requests.next)().as_bytes())?;
        connections.push(connection);
    }
    let mut count = 0;
    let mut in_flight = connections.len();
    while in_flight > 0 {
        match poll.poll(&mut events, Some(TIMEOUT)) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            polled => polled?,
        }
        ensure!(!events.is_empty(), "{request}: no response within {TIMEOUT:?}");
        for event in &events {
            let connection = &mut connections[event.token().0];
            if !connection.receive().with_context(|| request.to_owned())? {
                continue;
            }
            count += 1;
            if Instant::now() < end {
                if requests.reconnects {
                    *connection = Connection::open(connection.address, &poll, event.token())?;
                }
                connection.stream.write_all((requests.next)().as_bytes())?;
            } else {
                poll.registry().deregister(&mut connection.stream)?;
                in_flight -= 1;
            }
        }
    }
    Ok(count)
}

struct Connection {
    address: SocketAddr,
    stream: TcpStream,
    received: Vec<u8>,
}

impl Connection {
    fn open(address: SocketAddr, poll: &Poll, token: Token) -> Result<Self> {
        let stream =
            std::net::TcpStream::connect(address).with_context(|| format!("cannot connect to {address}"))?;
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        let mut stream = TcpStream::from_std(stream);
        poll.registry().register(&mut stream, token, Interest::READABLE)?;
        Ok(Self { address, stream, received: Vec::new() })
    }

    /// Reads what has arrived. Returns whether that completes a response.
    fn receive(&mut self) -> Result<bool> {
        let mut buffer = [0; 16 << 10];
        loop {
            match self.stream.read(&mut buffer) {
                Ok(0) => bail!("the server closed the connection"),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                length => self.received.extend_from_slice(&buffer[..length?]),
            }
            if is_complete(str::from_utf8(&self.received)?)? {
                self.received.clear();
                return Ok(true);
            }
        }
    }
}

/// Whether this is a whole response. The apps send one line of ASCII, so no body contains what looks like the last chunk.
/// A live connection counts once its client is up to date.
fn is_complete(response: &str) -> Result<bool> {
    let Some((head, body)) = response.split_once("\r\n\r\n") else { return Ok(false) };
    let is_success = head.starts_with("HTTP/1.1 200") || head.starts_with("HTTP/1.1 201");
    ensure!(is_success, "the server responded with {head:?}");
    if head.contains("text/event-stream") {
        return Ok(body.contains(r#"{"ready":true"#));
    }
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    let length = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let length = length.map(|(_, length)| length.trim().parse::<usize>()).transpose()?;
    ensure!(length != Some(0) && body != "0\r\n\r\n", "the server responded with an empty body");
    Ok(length.map_or_else(|| body.ends_with("\r\n0\r\n\r\n"), |length| body.len() >= length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    const SIZED: &str = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi";
    const CHUNKED: &str = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n";

    /// Starts a server with a fixed response. Returns its address and its count of requests.
    fn serve(response: &'static str) -> (SocketAddr, Arc<AtomicU64>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let requests = Arc::new(AtomicU64::new(0));
        let server = (listener.local_addr().unwrap(), requests.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming().take(CONNECTIONS) {
                let stream = stream.unwrap();
                let requests = requests.clone();
                std::thread::spawn(move || {
                    for _ in BufReader::new(&stream).lines().map_while(Result::ok).filter(String::is_empty) {
                        requests.fetch_add(1, Ordering::SeqCst);
                        let _ = (&stream).write_all(response.as_bytes());
                    }
                });
            }
        });
        server
    }

    #[test]
    fn every_response_of_every_server_is_counted() {
        let [(a, to_a), (b, to_b)] = [SIZED, CHUNKED].map(serve);
        let responses = run(&[a, b], "GET /", Duration::from_millis(50)).unwrap();
        let requests = [to_a, to_b].map(|count| count.load(Ordering::SeqCst));
        assert_eq!(responses, requests.iter().sum::<u64>());
        assert!(requests.iter().all(|count| *count >= CONNECTIONS as u64));
    }

    #[test]
    fn a_partial_response_is_not_complete() {
        for response in [SIZED, CHUNKED] {
            assert!((0..response.len()).all(|length| !is_complete(&response[..length]).unwrap()));
        }
    }

    #[test]
    fn other_statuses_and_empty_bodies_are_errors() {
        for (response, message) in [
            ("HTTP/1.1 503 Service Unavailable\r\ncontent-length: 2\r\n\r\nno", "503"),
            ("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n", "empty body"),
            ("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n", "empty body"),
        ] {
            let error = run(&[serve(response).0], "GET /", Duration::ZERO).unwrap_err();
            assert!(format!("{error:#}").contains(message), "{error:#}");
        }
    }
}
