//! What guests of the tests find outside: names, and servers on this machine.

use rcgen::{CertifiedKey, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock, Mutex};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

/// The one certificate that nodes of the tests trust.
pub static CERTIFICATE: LazyLock<CertifiedKey<KeyPair>> =
    LazyLock::new(|| rcgen::generate_simple_self_signed(["api.test".to_owned()]).unwrap());

static ASKED: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// How often a name was looked up.
pub fn asked(name: &str) -> usize {
    ASKED.lock().unwrap().iter().filter(|asked| *asked == name).count()
}

/// A name server that an attacker may own.
pub fn resolve(name: &str) -> std::io::Result<Vec<IpAddr>> {
    ASKED.lock().unwrap().push(name.to_owned());
    let addresses = match name {
        "localhost" => return Ok((name, 0).to_socket_addrs()?.map(|at| at.ip()).collect()),
        "absent.test" => return Err(std::io::ErrorKind::NotFound.into()),
        "metadata.test" => "169.254.169.254",
        "mapped.test" => "::ffff:127.0.0.1",
        "both.test" => "127.0.0.1 1.1.1.1",
        "two.test" => "127.0.0.1 127.0.0.2",
        "changes.test" if asked(name) > 1 => "169.254.169.254",
        _ => "127.0.0.1",
    };
    Ok(addresses.split(' ').map(|address| address.parse().unwrap()).collect())
}

/// A server that reads up to "ping", says this, and keeps the connection; with no words it sends back what it has read, as
/// the body of an answer.
pub async fn upstream(tls: bool, says: Option<&'static str>) -> SocketAddr {
    let key = PrivateKeyDer::try_from(CERTIFICATE.signing_key.serialize_der()).unwrap();
    let config = rustls::ServerConfig::builder().with_no_client_auth();
    let config = config.with_single_cert(vec![CERTIFICATE.cert.der().clone()], key).unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            tokio::spawn(async move {
                if tls { talk(acceptor.accept(stream).await?, says).await } else { talk(stream, says).await }
            });
        }
    });
    at
}

async fn talk(mut stream: impl AsyncRead + AsyncWrite + Unpin, says: Option<&str>) -> std::io::Result<u8> {
    let mut heard = String::new();
    while !heard.ends_with("ping") {
        heard.push(stream.read_u8().await?.into());
    }
    let echo = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{heard}", heard.len());
    stream.write_all(says.unwrap_or(&echo).as_bytes()).await?;
    stream.flush().await?;
    stream.read_u8().await
}
