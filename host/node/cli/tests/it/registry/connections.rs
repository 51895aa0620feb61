//! TLS and proxies between numax and a registry.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;

use super::Setup;
use super::server::Registry;

const PUSH_WITH_TLS: &str = "push app.wasm APP:1 --plain-http=false";

/// A registry with TLS. Its certificate is in `ca.pem`.
fn with_tls() -> Setup {
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = identity.signing_key.serialize_der().try_into().unwrap();
    let tls = rustls::ServerConfig::builder().with_no_client_auth();
    let tls = tls.with_single_cert(vec![identity.cert.der().clone()], key).unwrap();
    let setup = Setup { registry: Registry::start(Some(tls)), ..Setup::new() };
    setup.write("ca.pem", identity.cert.pem());
    setup
}

/// A proxy that makes tunnels to one server. It reports the head of each request.
fn tunnelling_proxy(server: SocketAddr) -> (SocketAddr, mpsc::Receiver<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (report, heads) = mpsc::channel();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            report.send(Vec::from_iter(lines.take_while(|line| !line.is_empty()))).unwrap();
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
            let server = TcpStream::connect(server).unwrap();
            for (mut from, mut to) in
                [(client.try_clone().unwrap(), server.try_clone().unwrap()), (server, client)]
            {
                thread::spawn(move || io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Write)));
            }
        }
    });
    (address, heads)
}

#[test]
fn a_private_authority_is_trusted_from_certs_d_or_from_the_variable() {
    let mut setup = with_tls();
    let file = format!(".docker/certs.d/{}/ca.crt", setup.registry.address);
    setup.numax(PUSH_WITH_TLS).expect(1, &["invalid peer certificate", &file]);
    setup.write(&file, "no certificate");
    setup.numax(PUSH_WITH_TLS).expect(1, &["cannot read PEM certificates", &file]);
    setup.write(&file, std::fs::read(setup.path("ca.pem")).unwrap());
    setup.numax(PUSH_WITH_TLS).expect(0, &[]);
    std::fs::remove_file(setup.path(&file)).unwrap();
    setup.variables.push(("SSL_CERT_FILE", "ca.pem".to_owned()));
    setup.numax(PUSH_WITH_TLS).expect(0, &[]);
}

#[test]
fn plain_http_needs_no_authorities() {
    let mut setup = Setup::new();
    setup.write("none.pem", "");
    setup.variables.push(("SSL_CERT_FILE", "none.pem".to_owned()));
    setup.push();
    setup.numax("check APP:1").expect(0, &[]);
}

#[test]
fn the_proxy_variables_are_followed() {
    let mut setup = with_tls();
    let (proxy, heads) = tunnelling_proxy(setup.registry.address);
    setup.variables =
        vec![("SSL_CERT_FILE", "ca.pem".to_owned()), ("HTTPS_PROXY", format!("http://a:b@{proxy}"))];
    setup.numax(PUSH_WITH_TLS).expect(0, &[]);
    let head = heads.try_recv().unwrap();
    assert_eq!(head[0], format!("CONNECT {} HTTP/1.1", setup.registry.address));
    assert!(head.contains(&"proxy-authorization: Basic YTpi".to_owned()), "{head:?}");

    // The second registry stands in for a proxy that forwards plain requests.
    let mut setup = Setup::new();
    let proxy = Registry::start(None);
    let origin = format!("http://{}/", setup.registry.address);
    proxy.rule(move |request| (!request.target.starts_with(&origin)).then(|| (400, String::new())));
    setup.variables.push(("HTTP_PROXY", format!("http://{}", proxy.address)));
    setup.push();
    assert_eq!(setup.registry.state().requests, 0);
    setup.variables.push(("NO_PROXY", "127.0.0.1".to_owned()));
    setup.push();
    assert!(setup.registry.state().stored.contains_key("1"));
}
