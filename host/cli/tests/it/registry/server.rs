//! A registry in memory whose responses a test can replace. `cargo xtask test --others registry` uses a real one.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::Value;
use sha2::{Digest, Sha256};

#[derive(Default)]
pub struct State {
    /// Manifests and blobs, by tag or digest.
    pub stored: BTreeMap<String, Vec<u8>>,
    /// The response to every request, if set.
    pub failure: Option<(u16, &'static str)>,
    pub requests: usize,
    upload: Vec<u8>,
}

pub struct Registry {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

pub fn digest(bytes: &[u8]) -> String {
    format!("sha256:{:x}", Sha256::digest(bytes))
}

impl Registry {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let registry = Self { address: listener.local_addr().unwrap(), state: Arc::default() };
        let state = registry.state.clone();
        std::thread::spawn(move || listener.incoming().flatten().for_each(|stream| serve(stream, &state)));
        registry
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

fn serve(mut stream: TcpStream, state: &Mutex<State>) {
    let mut reader = BufReader::new(&stream);
    let head =
        Vec::from_iter((&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()));
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).unwrap();
    let mut words = head[0].split(' ');
    let (method, last) = (words.next().unwrap(), words.next().unwrap().rsplit('/').next().unwrap());
    let (status, body) = respond(&mut state.lock().unwrap(), method, last, body);
    let head = format!("location: /v2/uploads/\r\nconnection: close\r\ncontent-length: {}", body.len());
    let _ = write!(stream, "HTTP/1.1 {status} X\r\n{head}\r\n\r\n");
    let _ = stream.write_all(if method == "HEAD" { &[] } else { &body });
}

fn respond(state: &mut State, method: &str, last: &str, body: Vec<u8>) -> (u16, Vec<u8>) {
    state.requests += 1;
    if let Some((status, text)) = state.failure {
        return (status, text.into());
    }
    match method {
        "POST" | "PATCH" => {
            state.upload.extend(body);
            (202, Vec::new())
        }
        "PUT" => {
            let content = [std::mem::take(&mut state.upload), body].concat();
            state.stored.extend([(digest(&content), content.clone()), (last.to_owned(), content)]);
            (201, Vec::new())
        }
        _ if last.is_empty() => (200, Vec::new()),
        _ => state.stored.get(last).map_or((404, Vec::new()), |content| (200, content.clone())),
    }
}
