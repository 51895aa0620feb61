//! A small OTLP receiver, which also stands in for the servers that guests call.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::thread;

use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::api::support::until;

/// The head and the body of each request.
type Requests = Arc<Mutex<Vec<(String, Vec<u8>)>>>;

pub struct Receiver {
    pub url: String,
    requests: Requests,
}

impl Receiver {
    /// Responds to each request with `status`.
    pub fn start(status: u16, tls: Option<ServerConfig>) -> Receiver {
        Receiver::with_body(status, "", tls)
    }

    pub fn with_body(status: u16, body: &'static str, tls: Option<ServerConfig>) -> Receiver {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let requests = Requests::default();
        let url =
            format!("http{}://{}", if tls.is_some() { "s" } else { "" }, listener.local_addr().unwrap());
        let received = requests.clone();
        let tls = tls.map(Arc::new);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let received = received.clone();
                let tls = tls.clone();
                thread::spawn(move || match tls {
                    Some(tls) => serve(
                        StreamOwned::new(ServerConnection::new(tls).unwrap(), stream),
                        (status, body),
                        &received,
                    ),
                    None => serve(stream, (status, body), &received),
                });
            }
        });
        Receiver { url, requests }
    }

    pub fn heads(&self) -> Vec<String> {
        self.requests.lock().unwrap().iter().map(|(head, _)| head.clone()).collect()
    }

    pub fn bodies(&self) -> Vec<u8> {
        self.requests.lock().unwrap().iter().flat_map(|(_, body)| body.clone()).collect()
    }

    /// The spans so far. Concatenated protobuf messages are one valid message.
    pub fn spans(&self) -> Vec<Span> {
        let bodies = self.bodies();
        let mut spans = Vec::new();
        for group in fields(&bodies, 1) {
            let resource = attributes(field(group, 1), 1);
            for span in fields(group, 2).into_iter().flat_map(|scope| fields(scope, 2)) {
                spans.push(Span {
                    trace: hex(field(span, 1)),
                    id: hex(field(span, 2)),
                    state: text(field(span, 3)),
                    parent: hex(field(span, 4)),
                    name: text(field(span, 5)),
                    attributes: resource.clone().into_iter().chain(attributes(span, 9)).collect(),
                    links: fields(span, 13).into_iter().map(|link| hex(field(link, 2))).collect(),
                    has_failed: field(field(span, 15), 3) == [2],
                });
            }
        }
        spans
    }

    /// Waits for a span.
    #[track_caller]
    pub fn span(&self, name: &str, is_wanted: impl Fn(&Span) -> bool) -> Span {
        let find = || self.spans().into_iter().find(|span| span.name == name && is_wanted(span));
        until(&format!("the span {name:?} is exported"), || find().is_some());
        find().unwrap()
    }
}

fn serve(stream: impl Read + Write, (status, reply): (u16, &str), requests: &Requests) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while stream.read_line(&mut head)? > "\r\n".len() {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body)?;
    requests.lock().unwrap().push((head, body));
    write!(
        stream.get_mut(),
        "HTTP/1.1 {status} X\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{reply}",
        reply.len()
    )?;
    stream.get_mut().flush()
}

#[derive(Debug)]
pub struct Span {
    pub trace: String,
    pub id: String,
    pub state: String,
    pub parent: String,
    pub name: String,
    /// The attributes of the span and of its resource.
    pub attributes: BTreeMap<String, String>,
    pub links: Vec<String>,
    pub has_failed: bool,
}

fn attributes(message: &[u8], number: u64) -> BTreeMap<String, String> {
    let value = |any| match field(any, 3) {
        [] => text(field(any, 1)),
        mut integer => varint(&mut integer).to_string(),
    };
    fields(message, number).into_iter().map(|pair| (text(field(pair, 1)), value(field(pair, 2)))).collect()
}

/// The values of a protobuf message's fields with this number.
fn fields(mut message: &[u8], number: u64) -> Vec<&[u8]> {
    let mut found = Vec::new();
    while !message.is_empty() {
        let tag = varint(&mut message);
        let length = match tag & 7 {
            0 => 1 + message.iter().position(|byte| *byte < 0x80).unwrap(),
            1 => 8,
            2 => varint(&mut message) as usize,
            _ => 4,
        };
        let value = message.split_off(..length).unwrap();
        found.extend((tag >> 3 == number).then_some(value));
    }
    found
}

fn field(message: &[u8], number: u64) -> &[u8] {
    fields(message, number).pop().unwrap_or_default()
}

fn varint(bytes: &mut &[u8]) -> u64 {
    let length = 1 + bytes.iter().position(|byte| *byte < 0x80).unwrap();
    bytes
        .split_off(..length)
        .unwrap()
        .iter()
        .rev()
        .fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}
