//! The authority's side of joining.

use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, SystemTime},
};

use numax_crdt::NodeId;
use rcgen::PublicKeyData;
use rustls::{ServerConfig, sign::SingleCertAndKey, version::TLS13};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{Instant, sleep_until, timeout},
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use super::{ALPN, EXCHANGE, JoinError, Token, not_understood, receive, send};
use crate::{
    ClusterName, IdentityError, PeerAddr,
    ca::{Authority, IssueOptions, Issued, key_of_request},
    identity::{id_of_spki, provider},
    transport::{HalfOpen, accept, outward},
};

/// The longest message of a guest: a signing request takes less than one KiB.
const MAX_REQUEST: usize = 16 * 1024;
/// Guests that may be talking at a time; half of them from one address.
const GUESTS: usize = 64;

/// What an invitation is for.
#[derive(Debug, Clone)]
pub struct InviteOptions {
    /// Where it waits.
    pub listen: SocketAddr,
    /// How many nodes may join, each with a token of its own.
    pub nodes: usize,
    /// How long the tokens are valid.
    pub lifetime: Duration,
    /// The cluster's name, if it has one.
    pub cluster: Option<ClusterName>,
    /// Where the new nodes find the cluster.
    pub peers: Vec<PeerAddr>,
    /// What their certificates are like.
    pub certificate: IssueOptions,
}

/// An authority that waits for new nodes. Its tokens exist in this value only, and end with it.
pub struct Invitation {
    authority: Authority,
    options: InviteOptions,
    listener: TcpListener,
    address: SocketAddr,
    tls: TlsAcceptor,
    /// Each with the node that used it.
    tokens: Vec<(Token, Option<NodeId>)>,
    ends: Instant,
    half_open: HalfOpen,
    guests: JoinSet<(SocketAddr, io::Result<Request>)>,
}

/// A guest's message, and where to answer.
type Request = (String, TlsStream<TcpStream>);

impl Invitation {
    /// Listens, and draws the tokens.
    ///
    /// # Errors
    /// The address cannot be had, or the authority's key cannot be used.
    pub async fn new(authority: Authority, options: InviteOptions) -> Result<Self, JoinError> {
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider()))
            .with_protocol_versions(&[&TLS13])
            .map_err(IdentityError::crypto)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(authority.certified()?)));
        config.alpn_protocols = vec![ALPN.to_vec()];
        config.send_tls13_tickets = 0;
        let listener =
            TcpListener::bind(options.listen).await.map_err(|e| JoinError::Bind(options.listen, e))?;
        let bound = listener.local_addr()?;
        let peers = options.peers.iter().filter_map(|peer| peer.host.parse().ok());
        let lifetime = options.lifetime.min(crate::ca::CA_VALIDITY);
        let draw = |_| (Token::draw(authority.id(), SystemTime::now() + lifetime), None);
        Ok(Self {
            address: outward(bound, peers).first().copied().unwrap_or(bound),
            tokens: (0..options.nodes).map(draw).collect(),
            ends: Instant::now() + lifetime,
            tls: Arc::new(config).into(),
            half_open: HalfOpen::new(GUESTS),
            guests: JoinSet::new(),
            authority,
            options,
            listener,
        })
    }

    /// Where other machines reach it, as far as this one can tell.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The tokens that nobody has used.
    pub fn unused(&self) -> Vec<Token> {
        self.tokens.iter().filter(|(_, user)| user.is_none()).map(|(token, _)| token.clone()).collect()
    }

    /// Serves the next guest: from where it came, and what became of it. `None` when all tokens are used or expired.
    pub async fn serve(&mut self) -> Option<(SocketAddr, Result<NodeId, JoinError>)> {
        while !self.unused().is_empty() {
            tokio::select! {
                () = sleep_until(self.ends) => break,
                (stream, from) = accept(&self.listener) => self.hear(stream, from),
                Some(Ok((from, request))) = self.guests.join_next() => return Some((from, self.answer(request).await)),
            }
        }
        None
    }

    /// Reads a guest's message beside the others', so that a silent one keeps nobody out.
    fn hear(&mut self, stream: TcpStream, from: SocketAddr) {
        let Some(permit) = self.half_open.enter(from.ip()) else { return };
        let handshake = self.tls.accept(stream);
        let request = async move {
            let mut stream = handshake.await?;
            Ok((receive(&mut stream, MAX_REQUEST).await?, stream))
        };
        let request = async {
            permit
                .hold(request)
                .await
                .unwrap_or_else(|| Err(io::Error::other("too many nodes are trying to join at once")))
        };
        self.guests.spawn(async move {
            (from, timeout(EXCHANGE, request).await.map_err(io::Error::from).flatten())
        });
    }

    async fn answer(&mut self, request: io::Result<Request>) -> Result<NodeId, JoinError> {
        let (message, mut stream) = request?;
        let revoked = self.authority.revoked()?.to_string();
        let name = self.options.cluster.as_ref().map(ToString::to_string).unwrap_or_default();
        let peers: String = self.options.peers.iter().map(|peer| format!("{peer}\n")).collect();
        let issued = self.redeem(&message);
        let answer: &[&str] = match &issued {
            Ok(issued) => &["welcome", &issued.certificate, &issued.authority, &revoked, &name, &peers],
            Err(JoinError::Wrong) => &["wrong"],
            Err(JoinError::Used(node)) => &["used", &node.to_string()],
            Err(JoinError::Expired) => &["expired"],
            Err(other) => &["refused", &other.to_string()],
        };
        // The operator must hear of a certificate that was issued, whether or not the guest admits to having it.
        let _ = timeout(EXCHANGE, send(&mut stream, answer)).await;
        issued.map(|issued| issued.node)
    }

    fn redeem(&mut self, message: &str) -> Result<Issued, JoinError> {
        let (secret, request) = message.split_once('\0').ok_or_else(not_understood)?;
        let guest = key_of_request(request).map(|key| id_of_spki(&key.subject_public_key_info())).ok();
        match self.tokens.iter_mut().find(|(token, _)| token.has_secret(secret)).ok_or(JoinError::Wrong)? {
            // The same node may ask again: its answer may have been lost.
            (_, Some(user)) if Some(*user) != guest => Err(JoinError::Used(*user)),
            // By the time of day too: the timer does not count while the machine sleeps.
            (token, _) if token.has_expired() => Err(JoinError::Expired),
            (_, user) => {
                let issued = self.authority.sign(request, &self.options.certificate)?;
                *user = Some(issued.node);
                Ok(issued)
            }
        }
    }
}
