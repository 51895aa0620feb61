//! A cluster in a temporary folder, and waiting for events.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use numax_crdt::NodeId;
use numax_net::{
    Credentials, Net, NetConfig, NetEvent, NetEvents, NetHandle, NodeKey, PeerAddr, Protocol, Report,
    TlsFiles,
    ca::{self, CaOptions, IssueOptions},
};
use rcgen::{CertificateParams, Issuer, KeyPair};
use tempfile::TempDir;

/// Longer than anything takes; only a failing test waits so long.
pub const LONG: Duration = Duration::from_secs(60);

/// Makes two tests of each function that takes a [`Cluster`]: over QUIC and over TCP.
macro_rules! over_both {
    ($($name:ident),+ $(,)?) => {$(
        mod $name {
            #[tokio::test]
            async fn quic() {
                super::$name(super::Cluster::over(numax_net::Protocol::Quic)).await;
            }

            #[tokio::test]
            async fn tcp() {
                super::$name(super::Cluster::over(numax_net::Protocol::Tcp)).await;
            }
        }
    )+};
}
pub(crate) use over_both;

pub struct Cluster {
    pub dir: TempDir,
    protocol: Protocol,
}

impl Cluster {
    pub fn new() -> Self {
        Self::over(Protocol::Quic)
    }

    /// Its nodes use one protocol, so that no test depends on who wins a race.
    pub fn over(protocol: Protocol) -> Self {
        let dir = TempDir::new().unwrap();
        ca::init(&dir.path().join("ca"), &CaOptions::default()).unwrap();
        Self { dir, protocol }
    }

    pub fn ca(&self) -> PathBuf {
        self.dir.path().join("ca")
    }

    pub fn datastore(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn credentials(&self, name: &str) -> Credentials {
        let datastore = self.datastore(name);
        ca::issue(&self.ca(), &datastore, &IssueOptions::default(), None).unwrap();
        Credentials::from_files(&datastore, &TlsFiles::default()).unwrap()
    }

    pub fn config(&self, name: &str) -> NetConfig {
        let mut config = NetConfig::new(self.credentials(name));
        config.listen = Some(SocketAddr::from(([127, 0, 0, 1], 0)));
        config.transport.only = Some(self.protocol);
        config.timing.upkeep = Duration::from_millis(50);
        config
    }

    pub fn start(&self, name: &str) -> Node {
        Node::start(self.config(name))
    }

    /// A node that dials these.
    pub fn dialer(&self, name: &str, peers: &[PeerAddr]) -> Node {
        Node::start(NetConfig { listen: None, ..self.config(name) }).dialling(peers)
    }
}

/// A running network and its events.
pub struct Node {
    pub net: NetHandle,
    pub events: NetEvents,
}

impl Node {
    pub fn start(config: NetConfig) -> Self {
        let (net, events) = Net::start(config).unwrap();
        Self { net, events }
    }

    /// Dials an address whenever there is no link with who is there, as membership does in a node.
    pub fn keep(&self, address: PeerAddr) {
        let net = self.net.clone();
        tokio::spawn(async move {
            let mut there = None;
            loop {
                if !net.links().iter().any(|link| Some(link.peer) == there) {
                    there = net.dial(&address).await;
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        });
    }

    pub fn dialling(self, peers: &[PeerAddr]) -> Self {
        peers.iter().for_each(|peer| self.keep(peer.clone()));
        self
    }

    /// Waits for a report that contains a text.
    pub async fn says(&mut self, text: &str) -> String {
        let said = async {
            loop {
                let report = self.report().await.to_string();
                eprintln!("{report}");
                if report.contains(text) {
                    return report;
                }
            }
        };
        tokio::time::timeout(LONG, said).await.expect(text)
    }

    pub fn id(&self) -> NodeId {
        self.net.node_id()
    }

    pub fn addr(&self) -> SocketAddr {
        self.net.local_addr().unwrap()
    }

    /// Its address without and with its id.
    pub fn at(&self) -> PeerAddr {
        self.addr().to_string().parse().unwrap()
    }

    pub fn at_id(&self) -> PeerAddr {
        PeerAddr { node: Some(self.id()), ..self.at() }
    }

    pub async fn next(&mut self) -> NetEvent {
        tokio::time::timeout(LONG, self.events.recv())
            .await
            .expect("an event in time")
            .expect("a running network")
    }

    /// The first event that `pick` takes; others are dropped.
    pub async fn wait<T>(&mut self, mut pick: impl FnMut(NetEvent) -> Option<T>) -> T {
        loop {
            if let Some(found) = pick(self.next().await) {
                return found;
            }
        }
    }

    pub async fn up(&mut self) -> (u64, NodeId, bool) {
        self.wait(|event| match event {
            NetEvent::LinkUp { link, peer, dialed, .. } => Some((link, peer, dialed)),
            _ => None,
        })
        .await
    }

    pub async fn down(&mut self) -> (u64, numax_net::Closed) {
        self.wait(|event| match event {
            NetEvent::LinkDown { link, reason } => Some((link, reason)),
            _ => None,
        })
        .await
    }

    pub async fn report(&mut self) -> Report {
        self.wait(|event| match event {
            NetEvent::Report(report) => Some(report),
            _ => None,
        })
        .await
    }

    pub async fn frame(&mut self) -> (u8, bytes::Bytes) {
        self.wait(|event| match event {
            NetEvent::Frame { class, bytes, .. } => Some((class, bytes)),
            _ => None,
        })
        .await
    }
}

/// Puts a certificate that ended yesterday beside a datastore's key.
pub fn issue_expired(ca_dir: &Path, datastore: &Path) {
    issue_for_a_day(ca_dir, datastore, SystemTime::now() - DAY * 2);
}

pub const DAY: Duration = Duration::from_secs(86_400);

pub fn issue_for_a_day(ca_dir: &Path, datastore: &Path, from: SystemTime) {
    let key = NodeKey::load_or_create(datastore).unwrap();
    let pair = KeyPair::from_pem(&std::fs::read_to_string(key.path()).unwrap()).unwrap();
    let authority = KeyPair::from_pem(&std::fs::read_to_string(ca_dir.join(ca::CA_KEY)).unwrap()).unwrap();
    let certificate = std::fs::read_to_string(ca_dir.join(ca::CA_CERTIFICATE)).unwrap();
    let issuer = Issuer::from_ca_cert_pem(&certificate, authority).unwrap();
    let mut params = CertificateParams::default();
    params.not_before = from.into();
    params.not_after = (from + DAY).into();
    let identity = datastore.join(numax_net::identity::FOLDER);
    std::fs::write(
        identity.join(numax_net::CERTIFICATE_FILE),
        params.signed_by(&pair, &issuer).unwrap().pem(),
    )
    .unwrap();
    std::fs::write(identity.join(numax_net::AUTHORITY_FILE), certificate).unwrap();
}

/// Bytes that do not compress.
pub fn noise(length: usize) -> bytes::Bytes {
    (0..).flat_map(|number| numax_crdt::mix(number).to_le_bytes()).take(length).collect()
}
