//! The limit of a link: one QUIC stream on loopback whose other end sends everything back.

use anyhow::{Context, Result};
use quinn::rustls::RootCertStore;
use quinn::{ClientConfig, Endpoint, RecvStream, SendStream, ServerConfig};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

/// About the bytes of a batch with ten increments.
const MESSAGE: usize = 300;

/// This end of the stream.
pub struct Echo(SendStream, RecvStream);

impl Echo {
    pub async fn start() -> Result<Self> {
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        let made = rcgen::generate_simple_self_signed(["bench".to_owned()])?;
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone())?;
        let config = ServerConfig::with_single_cert(vec![made.cert.into()], made.signing_key.into())?;
        let server = Endpoint::server(config, any)?;
        let config = ClientConfig::with_root_certificates(Arc::new(roots))?;
        let connecting = Endpoint::client(any)?.connect_with(config, server.local_addr()?, "bench")?;
        tokio::spawn(async move {
            let (mut send, mut receive) =
                server.accept().await.context("nobody came")?.await?.accept_bi().await?;
            while let Some(chunk) = receive.read_chunk(usize::MAX, true).await? {
                send.write_chunk(chunk.bytes).await?;
            }
            anyhow::Ok(())
        });
        let (send, receive) = connecting.await?.open_bi().await?;
        Ok(Self(send, receive))
    }

    /// There and back is two crossings, as many as a batch needs among three nodes.
    pub async fn messages_a_second(&mut self) -> Result<f64> {
        let start = Instant::now();
        for _ in 0..1_000 {
            self.exchange(100).await?;
        }
        Ok(100_000.0 / start.elapsed().as_secs_f64())
    }

    /// Milliseconds, for each of a thousand messages.
    pub async fn round_trips(&mut self) -> Result<Vec<f64>> {
        let mut trips = Vec::new();
        for _ in 0..1_000 {
            let start = Instant::now();
            self.exchange(1).await?;
            trips.push(start.elapsed().as_secs_f64() * 1e3);
        }
        Ok(trips)
    }

    async fn exchange(&mut self, messages: usize) -> Result<()> {
        for _ in 0..messages {
            self.0.write_all(&[7; MESSAGE]).await?;
        }
        Ok(self.1.read_exact(&mut vec![0; messages * MESSAGE]).await?)
    }
}
