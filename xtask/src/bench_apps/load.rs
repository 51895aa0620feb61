//! A load generator that takes little CPU from the server beside it. Each connection has one request in flight.

use anyhow::{Context, Result, anyhow, ensure};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

pub const CONNECTIONS: usize = 32;

/// Repeats a request such as `GET /` for some time, and returns the number of responses. Any status but 200 is an error.
pub fn run(address: SocketAddr, request: &str, time: Duration) -> Result<u64> {
    let (head, end) = (format!("{request} HTTP/1.1\r\nhost: bench\r\n\r\n"), Instant::now() + time);
    let client = || {
        let stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(Duration::from_secs(60)))?;
        let (mut connection, mut count) =
            (Connection { stream: BufReader::new(stream), line: String::new() }, 0);
        while count == 0 || Instant::now() < end {
            connection.stream.get_mut().write_all(head.as_bytes())?;
            connection.skip_response().with_context(|| request.to_owned())?;
            count += 1;
        }
        anyhow::Ok::<u64>(count)
    };
    std::thread::scope(|scope| {
        let clients: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(client)).collect();
        clients.into_iter().map(|client| client.join().map_err(|_| anyhow!("a client panicked"))?).sum()
    })
}

struct Connection {
    stream: BufReader<TcpStream>,
    line: String,
}

impl Connection {
    fn skip_response(&mut self) -> Result<()> {
        let status = self.line()?;
        ensure!(status.starts_with("HTTP/1.1 200"), "the server responded with {status:?}");
        let mut length = None;
        while let Some((name, value)) = self.line()?.split_once(':') {
            if name.eq_ignore_ascii_case("content-length") {
                length = Some(value.trim().parse()?);
            }
        }
        if let Some(length) = length {
            return self.skip(length);
        }
        loop {
            let chunk = usize::from_str_radix(self.line()?, 16)?;
            self.skip(chunk + "\r\n".len())?;
            if chunk == 0 {
                return Ok(());
            }
        }
    }

    fn line(&mut self) -> Result<&str> {
        self.line.clear();
        ensure!(self.stream.read_line(&mut self.line)? > 0, "the server closed the connection");
        Ok(self.line.trim_end())
    }

    fn skip(&mut self, bytes: usize) -> Result<()> {
        Ok(self.stream.read_exact(&mut vec![0; bytes])?)
    }
}
