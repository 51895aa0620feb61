//! Addresses in SRV records (RFC 2782), as a headless service of Kubernetes or Consul has them.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use hickory_resolver::{
    TokioResolver,
    config::{NameServerConfig, ResolverConfig},
    net::{NetError, runtime::TokioRuntimeProvider},
    proto::rr::{Name, RData},
};
use tokio::task::JoinSet;

use super::{DiscoveryError, Found, MAX_PEERS, PeerDiscovery};

/// Records are asked for again when their time to live is over, within these bounds; after a failure, at the first.
const SOONEST: Duration = Duration::from_secs(2);
const LATEST: Duration = Duration::from_secs(30);

/// The targets of a name's SRV records. Priority and weight are ignored: any member leads to all.
#[derive(Debug)]
pub struct DnsSrvDiscovery {
    name: Name,
    server: Option<SocketAddr>,
    wait: Duration,
}

impl DnsSrvDiscovery {
    /// Asks `server`, or else those of the system.
    ///
    /// # Errors
    /// `name` is no DNS name.
    pub fn new(name: &str, server: Option<SocketAddr>) -> Result<Self, DiscoveryError> {
        let wrong = |e| {
            DiscoveryError(format!(
                "{name:?} is not a DNS name ({e}); use a name such as _numax._udp.example.com"
            ))
        };
        Ok(Self { name: Name::from_ascii(name).map_err(wrong)?, server, wait: SOONEST })
    }

    /// A new one for each round: it follows the system's configuration, and has not cached that there are no records.
    fn resolver(&self) -> Result<TokioResolver, NetError> {
        let Some(addr) = self.server else { return TokioResolver::builder_tokio()?.build() };
        let mut server = NameServerConfig::udp_and_tcp(addr.ip());
        server.connections.iter_mut().for_each(|connection| connection.port = addr.port());
        let config = ResolverConfig::from_name_servers(vec![server]);
        TokioResolver::builder_with_config(config, TokioRuntimeProvider::default()).build()
    }

    async fn look_up(&mut self) -> Result<Found, NetError> {
        let resolver = self.resolver()?;
        let records = resolver.srv_lookup(self.name.clone()).await?;
        let mut found = Found::default();
        let mut hosts = JoinSet::new();
        let mut unanswered = None;
        let mut answers = records.answers().iter().take(MAX_PEERS).filter_map(|record| match &record.data {
            RData::SRV(srv) if !srv.target.is_root() && srv.port != 0 => Some(srv.clone()),
            _ => None,
        });
        loop {
            // A few at a time: one silent target must not hold up all, nor a large cluster flood the server.
            for srv in answers.by_ref().take(8 - hosts.len()) {
                let resolver = resolver.clone();
                hosts.spawn(async move { (resolver.lookup_ip(srv.target.clone()).await, srv) });
            }
            match hosts.join_next().await {
                Some(Ok((Ok(ips), srv))) => {
                    found
                        .peers
                        .extend(ips.iter().map(|ip| crate::PeerAddr::from(SocketAddr::new(ip, srv.port))));
                }
                Some(Ok((Err(error), srv))) => {
                    if !error.is_no_records_found() {
                        unanswered = Some(error);
                    }
                    _ = found.left_out.insert(format!("{} has no address", srv.target))
                }
                Some(Err(_)) | None => break,
            }
        }
        // The last list is better than none.
        if let Some(error) = unanswered.filter(|_| found.peers.is_empty()) {
            return Err(error);
        }
        self.wait = records.valid_until().saturating_duration_since(Instant::now()).clamp(SOONEST, LATEST);
        Ok(found)
    }
}

#[async_trait]
impl PeerDiscovery for DnsSrvDiscovery {
    fn mode(&self) -> &'static str {
        "dns-srv"
    }

    async fn discover(&mut self) -> Result<Found, DiscoveryError> {
        self.wait = SOONEST;
        self.look_up().await.map_err(|error| {
            DiscoveryError(match error.is_no_records_found() {
                true => format!("{} has no SRV records", self.name),
                false => format!("cannot look up {}: {error}", self.name),
            })
        })
    }

    async fn watch(&mut self) {
        tokio::time::sleep(self.wait).await;
    }
}
