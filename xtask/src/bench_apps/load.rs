//! A load generator that takes little CPU from the server beside it. Each connection has one request in flight.
//!
//! One thread drives all connections. With a thread for each, every response would cost a context switch.

use anyhow::{Context, Result, bail, ensure};
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use std::io::{ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

pub const CONNECTIONS: usize = 32;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Repeats a request such as `GET /` for some time, and returns the number of responses. Any status but 200 is an error.
pub fn run(address: SocketAddr, request: &str, time: Duration) -> Result<u64> {
    let (head, end) = (format!("{request} HTTP/1.1\r\nhost: bench\r\n\r\n"), Instant::now() + time);
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(CONNECTIONS));
    let mut connections = Vec::new();
    for index in 0..CONNECTIONS {
        let stream = std::net::TcpStream::connect(address)?;
        stream.set_nonblocking(true)?;
        let mut stream = TcpStream::from_std(stream);
        poll.registry().register(&mut stream, Token(index), Interest::READABLE)?;
        stream.write_all(head.as_bytes())?;
        connections.push(Connection { stream, received: Vec::new() });
    }
    let (mut count, mut in_flight) = (0, CONNECTIONS);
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
                connection.stream.write_all(head.as_bytes())?;
            } else {
                poll.registry().deregister(&mut connection.stream)?;
                in_flight -= 1;
            }
        }
    }
    Ok(count)
}

struct Connection {
    stream: TcpStream,
    received: Vec<u8>,
}

impl Connection {
    /// Reads what has arrived. Returns whether that completes a response.
    fn receive(&mut self) -> Result<bool> {
        let mut buffer = [0; 1024];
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
fn is_complete(response: &str) -> Result<bool> {
    let Some((head, body)) = response.split_once("\r\n\r\n") else { return Ok(false) };
    ensure!(head.starts_with("HTTP/1.1 200"), "the server responded with {head:?}");
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    Ok(match headers.find(|(name, _)| name.eq_ignore_ascii_case("content-length")) {
        Some((_, length)) => body.len() >= length.trim().parse()?,
        None => response.ends_with("\r\n0\r\n\r\n"),
    })
}
