//! The new node's side of joining.

use std::{io, path::Path, sync::Arc};

use numax_crdt::NodeId;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error as TlsError, PeerIncompatible,
    SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::verify_tls13_signature,
    pki_types::{CertificateDer, ServerName, UnixTime},
    version::TLS13,
};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::TlsConnector;

use super::{ALPN, EXCHANGE, JoinError, Token, not_understood, receive, send};
use crate::{
    AUTHORITY_FILE, CERTIFICATE_FILE, ClusterName, Credentials, IdentityError, MAX_FRAME, NodeKey, PeerAddr,
    Revocations, TlsFiles, ca, files,
    identity::provider,
    identity::{FOLDER, node_of_certificate},
};

/// The addresses that came with the invitation, beside a datastore's key. The file exists even if there were none.
const PEERS_FILE: &str = "peers.txt";

/// What a datastore has after it joined.
#[derive(Debug, Clone)]
pub struct Joined {
    /// Its node.
    pub node: NodeId,
    /// The name of its cluster.
    pub cluster: ClusterName,
    /// Where it will look for the cluster.
    pub peers: Vec<PeerAddr>,
}

/// Gets a certificate for a datastore's key from an invitation, and with it the authority, the revoked nodes, the cluster's
/// name and first peers. For a datastore that has joined before, this is a renewal. Blocks on its files.
///
/// # Errors
/// See [`JoinError`].
pub async fn join(address: &PeerAddr, token: &Token, datastore: &Path) -> Result<Joined, JoinError> {
    let dir = datastore.join(FOLDER);
    if dir.join(AUTHORITY_FILE).exists() && !token.is_of(ca::show(&dir)?.node.0) {
        return Err(JoinError::Elsewhere);
    }
    let request = ca::request(&NodeKey::load_or_create(datastore)?)?;
    let connected = timeout(EXCHANGE, TcpStream::connect((address.host.as_str(), address.port))).await;
    // The inviter's clock decides; that of a new machine, which may be wrong, only explains why nobody is there.
    let nobody = |e| if token.has_expired() { JoinError::Expired } else { JoinError::Nobody(e) };
    let stream = connected.map_err(io::Error::from).flatten().map_err(nobody)?;
    let answer = timeout(EXCHANGE, ask(stream, token, &request)).await.map_err(io::Error::from)??;
    let Welcome { name, key, revoked, contents } = Welcome::read(&answer)?;
    name.map(|name| name.keep_in(datastore)).transpose()?;
    revoked.add_to(&dir, &key)?;
    let is_renewal = dir.join(CERTIFICATE_FILE).exists();
    // The certificate last: a datastore that has one has all the rest.
    for (file, text) in [PEERS_FILE, AUTHORITY_FILE, CERTIFICATE_FILE].into_iter().zip(contents) {
        if !text.is_empty() || (file == PEERS_FILE && !is_renewal) {
            let _lock = files::lock(&dir)?;
            files::write(&dir.join(file), text.as_bytes(), false)?;
        }
    }
    Ok(Joined {
        node: Credentials::from_files(datastore, &TlsFiles::default())?.node_id(),
        cluster: ClusterName::of(datastore)?.unwrap_or_default(),
        peers: first_peers(datastore)?,
    })
}

/// The answer to a token that was accepted.
pub(crate) struct Welcome<'a> {
    name: Option<ClusterName>,
    /// The authority's public key.
    key: Vec<u8>,
    revoked: Revocations,
    /// Peers, authority and certificate, as their files have them.
    contents: [&'a str; 3],
}

impl<'a> Welcome<'a> {
    pub(crate) fn read(answer: &'a str) -> Result<Self, JoinError> {
        let (name, revoked, contents @ [_, authority, _]) = match answer.split('\0').collect::<Vec<_>>()[..] {
            ["welcome", certificate, authority, revoked, name, peers, ..] => {
                (name, revoked, [peers, authority, certificate])
            }
            ["wrong"] => return Err(JoinError::Wrong),
            ["used", node] => return Err(JoinError::Used(node.parse().map_err(|_| not_understood())?)),
            ["expired"] => return Err(JoinError::Expired),
            ["refused", why] => return Err(JoinError::Refused(why.to_owned())),
            _ => return Err(not_understood().into()),
        };
        let name = (!name.is_empty()).then(|| name.parse()).transpose().map_err(|_| not_understood())?;
        let key = ca::inspect_text(authority, Path::new(AUTHORITY_FILE))?.public_key;
        Ok(Self { name, revoked: Revocations::default().news_in(revoked, &key).0, key, contents })
    }
}

/// Whether a datastore has joined a cluster with [`join`].
#[must_use]
pub fn has_joined(datastore: &Path) -> bool {
    datastore.join(FOLDER).join(PEERS_FILE).exists()
}

/// The addresses that a datastore got when it joined; none if it did not.
///
/// # Errors
/// Their file cannot be read, or has a line that is no address.
pub fn first_peers(datastore: &Path) -> Result<Vec<PeerAddr>, IdentityError> {
    let path = datastore.join(FOLDER).join(PEERS_FILE);
    let parse = |(line, text): (usize, &str)| {
        text.parse::<PeerAddr>().map_err(|e| IdentityError::BadLine {
            path: path.clone(),
            line,
            detail: e.to_string(),
        })
    };
    files::lines(&files::read(&path)?.unwrap_or_default()).map(parse).collect()
}

async fn ask(stream: TcpStream, token: &Token, request: &str) -> Result<String, JoinError> {
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[&TLS13])
        .map_err(IdentityError::crypto)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Pinned(token.clone())))
        .with_no_client_auth();
    config.alpn_protocols = vec![ALPN.to_vec()];
    let handshake = TlsConnector::from(Arc::new(config)).connect(stream.peer_addr()?.ip().into(), stream);
    let mut stream = handshake.await.map_err(|e| match e.get_ref().and_then(|e| e.downcast_ref()) {
        Some(TlsError::InvalidCertificate(_)) => JoinError::OtherAuthority,
        _ => e.into(),
    })?;
    send(&mut stream, &[&token.secret(), request]).await?;
    Ok(receive(&mut stream, MAX_FRAME).await?)
}

/// Accepts the one key that a token names.
#[derive(Debug)]
struct Pinned(Token);

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        match self.0.is_of(node_of_certificate(end_entity)?.0) {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        verify_tls13_signature(message, certificate, signature, &provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}
