//! A registry in memory whose responses a test can replace. `cargo xtask test --others registry` uses a real one.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, MutexGuard};

use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::Value;
use sha2::{Digest, Sha256};

#[derive(Default)]
pub struct State {
    /// Manifests and blobs, by tag or digest.
    pub stored: BTreeMap<String, Vec<u8>>,
    /// Further header lines of each response.
    pub headers: String,
    /// Whether a replaced response is sent without reading the request's body.
    pub hangs_up: bool,
    pub requests: usize,
    rule: Option<Rule>,
    upload: Vec<u8>,
}

type Rule = Box<dyn FnMut(&Request) -> Option<(u16, String)> + Send>;

pub struct Request {
    pub method: String,
    pub target: String,
    pub length: usize,
    /// Empty while a registry that hangs up decides.
    pub body: Vec<u8>,
    /// The bytes that the open upload has.
    pub uploaded: usize,
    head: Vec<String>,
}

impl Request {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

pub struct Registry {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

pub fn digest(bytes: &[u8]) -> String {
    format!("sha256:{:x}", Sha256::digest(bytes))
}

impl Registry {
    pub fn start(tls: Option<ServerConfig>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let registry = Self { address: listener.local_addr().unwrap(), state: Arc::default() };
        let state = registry.state.clone();
        let tls = tls.map(Arc::new);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let _ = match tls.clone() {
                    Some(tls) => serve(StreamOwned::new(ServerConnection::new(tls).unwrap(), stream), &state),
                    None => serve(stream, &state),
                };
            }
        });
        registry
    }

    /// Replaces the responses for which `rule` returns a status and a body. A `PATCH` with a 2xx status is still stored.
    pub fn rule(&self, rule: impl FnMut(&Request) -> Option<(u16, String)> + Send + 'static) {
        self.state().rule = Some(Box::new(rule));
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Changes the manifest and the config of a tag, and keeps the config's digest and size right.
    pub fn edit(&self, tag: &str, change: impl FnOnce(&mut Value, &mut Value)) {
        let stored = &mut self.state().stored;
        let mut manifest: Value = serde_json::from_slice(&stored[tag]).unwrap();
        let mut config =
            serde_json::from_slice(&stored[manifest["config"]["digest"].as_str().unwrap()]).unwrap();
        change(&mut manifest, &mut config);
        let config = config.to_string().into_bytes();
        (manifest["config"]["digest"], manifest["config"]["size"]) =
            (digest(&config).into(), config.len().into());
        stored.insert(digest(&config), config);
        stored.insert(tag.to_owned(), manifest.to_string().into_bytes());
    }
}

fn serve(stream: impl Read + Write, state: &Mutex<State>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let head =
        Vec::from_iter((&mut stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()));
    let mut words = head.first().ok_or(io::ErrorKind::UnexpectedEof)?.split(' ').map(str::to_owned);
    let method = words.next().unwrap();
    let target = words.next().unwrap();
    let state = &mut *state.lock().unwrap();
    state.requests += 1;
    let mut request =
        Request { method, target, length: 0, body: Vec::new(), uploaded: state.upload.len(), head };
    request.length = request.header("content-length").map_or(0, |length| length.parse().unwrap());
    let mut read_body = |request: &mut Request| {
        (&mut stream).take((request.length - request.body.len()) as u64).read_to_end(&mut request.body)
    };
    if !state.hangs_up {
        read_body(&mut request)?;
    }
    let (status, body) = match state.rule.as_mut().and_then(|rule| rule(&request)) {
        Some((status @ 200..300, _)) if request.method == "PATCH" => {
            read_body(&mut request)?;
            (status, respond(state, &request).1)
        }
        Some((status, body)) => (status, body.into_bytes()),
        None => {
            read_body(&mut request)?;
            respond(state, &request)
        }
    };
    let location =
        if state.headers.contains("location:") { "" } else { "location: /v2/uploads/?state=1\r\n" };
    let head = format!("{}{location}connection: close\r\ncontent-length: {}", state.headers, body.len());
    let stream = stream.get_mut();
    stream.write_all(format!("HTTP/1.1 {status} X\r\n{head}\r\n\r\n").as_bytes())?;
    stream.write_all(if request.method == "HEAD" { &[] } else { &body })?;
    stream.flush()
}

fn respond(state: &mut State, request: &Request) -> (u16, Vec<u8>) {
    let last = request.target.rsplit('/').next().unwrap();
    match &*request.method {
        "POST" => {
            state.upload.clear();
            (202, Vec::new())
        }
        "PATCH" => {
            let range = format!("{}-{}", request.uploaded, request.uploaded + request.length - 1);
            state.upload.extend(&request.body);
            (if request.header("content-range") == Some(range.as_str()) { 202 } else { 416 }, Vec::new())
        }
        "PUT" => {
            let content = [&std::mem::take(&mut state.upload)[..], &request.body].concat();
            let digest = digest(&content);
            if request.target.contains("/manifests/") {
                state.stored.insert(last.to_owned(), content.clone());
            } else if last != format!("?state=1&digest={}", digest.replace(':', "%3A")) {
                return (400, "the digest is wrong".into());
            }
            state.stored.insert(digest, content);
            (201, Vec::new())
        }
        _ if last.is_empty() => (200, Vec::new()),
        _ => state.stored.get(last).map_or((404, Vec::new()), |content| (200, content.clone())),
    }
}
