//! Telemetry sends the report that `numax telemetry show` prints, and only if it is enabled.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

use super::program::{Running, run};

const ON: (&str, &str) = ("NX_TELEMETRY_ENABLED", "true");
const TIMEOUT: Duration = Duration::from_secs(120);

/// A node whose endpoint is a socket of the test.
struct Sender {
    node: Running,
    collector: TcpListener,
}

impl Sender {
    fn start(folder: &Path, name: &str, scheme: &str, variables: &[(&str, &str)]) -> Self {
        let collector = TcpListener::bind("127.0.0.1:0").unwrap();
        collector.set_nonblocking(true).unwrap();
        let url = format!("{scheme}://{}/reports?site=1", collector.local_addr().unwrap());
        let args = ["serve", "--data", name, "--telemetry-interval", "1s", "--telemetry-endpoint", &url];
        let mut node = Running::with(folder, name, &args, variables);
        let start = Instant::now();
        while run(folder, &["status", "--data", name]).code != Some(0) {
            assert!(start.elapsed() < TIMEOUT, "the node did not start");
            node.alive();
        }
        Self { node, collector }
    }

    fn accept(&mut self) -> TcpStream {
        let start = Instant::now();
        loop {
            if let Ok((stream, _)) = self.collector.accept() {
                stream.set_nonblocking(false).unwrap();
                return stream;
            }
            assert!(start.elapsed() < TIMEOUT, "no report arrived");
            self.node.alive();
        }
    }
}

/// Reads one request, checks its headers, responds, and returns the report.
fn receive(stream: impl Read + Write, status: &str) -> Value {
    let mut stream = BufReader::new(stream);
    let head: Vec<_> =
        (&mut stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    assert_eq!(head[0], "POST /reports?site=1 HTTP/1.1");
    let (names, values): (Vec<_>, Vec<_>) =
        head[1..].iter().map(|line| line.split_once(": ").unwrap()).unzip();
    assert_eq!(names, ["host", "content-type", "content-length"]);
    let mut body = vec![0; values[2].parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    stream.get_mut().write_all(format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").as_bytes()).unwrap();
    serde_json::from_slice(&body).unwrap()
}

fn report(families: &[&str]) -> Value {
    use std::env::consts::{ARCH, OS};
    json!({ "version": env!("CARGO_PKG_VERSION"), "os": OS, "arch": ARCH, "mean_peers": 0.0, "families": families })
}

fn show(folder: &Path, data: &str, note: &str) -> Value {
    run(folder, &["telemetry", "show", "--data", data]).expect(0, &[note]).out.parse().unwrap()
}

#[test]
fn only_an_enabled_node_sends_and_show_prints_the_same_report() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert_eq!(show(folder, "on", "No node is running"), report(&[]));
    let off = Sender::start(folder, "off", "http", &[]);
    let mut on = Sender::start(folder, "on", "http", &[ON]);

    // The node waits for this response, so it makes the second report after the write.
    let first = on.accept();
    run(folder, &["set", "private-key", "3", "--family", "counters", "--data", "on"]).expect(0, &[]);
    assert_eq!(receive(first, "500 Internal Server Error"), report(&[]));
    on.node.line("the telemetry report was not delivered");
    assert_eq!(receive(on.accept(), "200 OK"), report(&["counters"]));
    assert_eq!(show(folder, "on", "Telemetry is on"), report(&["counters"]));

    assert_eq!(show(folder, "off", "Telemetry is off"), report(&[]));
    assert_eq!(off.collector.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn https_needs_a_trusted_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(folder.join("ca.pem"), identity.cert.pem()).unwrap();
    let key = PrivatePkcs8KeyDer::from(identity.signing_key.serialize_der());
    let config = ServerConfig::builder().with_no_client_auth();
    let config = Arc::new(config.with_single_cert(vec![identity.cert.der().clone()], key.into()).unwrap());
    let tls = |stream| StreamOwned::new(ServerConnection::new(config.clone()).unwrap(), stream);

    let mut trusting = Sender::start(folder, "a", "https", &[ON, ("SSL_CERT_FILE", "ca.pem")]);
    assert_eq!(receive(tls(trusting.accept()), "200 OK"), report(&[]));

    let mut other = Sender::start(folder, "b", "https", &[ON]);
    tls(other.accept()).read_exact(&mut [0]).unwrap_err();
    other.node.line("invalid peer certificate");
}

#[test]
fn invalid_settings_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let rejected = |command: &[&str], settings: &str, error: &str| {
        std::fs::write(folder.path().join("numax.toml"), format!("[telemetry]\nenabled = true\n{settings}"))
            .unwrap();
        run(folder.path(), command).expect(2, &[error]);
    };
    rejected(&["serve"], "", "numax.toml:2: telemetry has no built-in endpoint");
    let validate = ["config", "validate"];
    for url in
        ["localhost:80", "ftp://localhost", "http://a:b@localhost", "http://localhost:65536", "http://:80"]
    {
        rejected(&validate, &format!("endpoint = '{url}'"), "numax.toml:3: expected a URL");
    }
    rejected(&validate, "endpoint = 'http://[::1]'\ninterval = '0s'", "numax.toml:4: the telemetry interval");
}
