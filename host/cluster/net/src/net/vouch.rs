//! Trust on a link that is up: both ends pass on revocations and show renewed certificates, and the link ends as soon as
//! a handshake with its peer would fail.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use rustls::pki_types::{CertificateDer, UnixTime};

use super::{
    link::Link,
    ready::{Listener, Speaker, malformed},
    shared::Shared,
};
use crate::{
    CloseCode, Closed, Refusal, Role, ca,
    frame::{FrameDecoder, FrameEncoder},
    transport::Connection,
    trust,
};

/// A frame with lines of the list of revoked nodes.
const REVOKED: u8 = 2;
/// A frame with the sender's certificate chain: each in DER behind its length (`u32`).
const CERTIFICATE: u8 = 3;
/// The certificates that are read of it; no longer chain would be verified.
const MAX_CHAIN: usize = 8;

/// The end of a certificate is awaited in steps, so that a clock that is set is noticed.
const STEP: Duration = Duration::from_secs(60);

/// A certificate is valid through the second that it names (RFC 5280, 4.1.2.5).
const LAST_SECOND: Duration = Duration::from_secs(1);

/// Waits until the peer is trusted no more. The reason is worded for both ends.
pub(super) async fn until_distrusted(shared: &Shared, link: &Link) -> Closed {
    let mut trust = shared.trust.subscribe();
    let mut valid_until = link.valid_until.subscribe();
    loop {
        if let Err(refusal) = trust.borrow_and_update().lets_in(link.peer) {
            return Closed::here(CloseCode::REFUSED, refusal.to_string());
        }
        let Ok(left) = valid_until
            .borrow_and_update()
            .map_or(Ok(STEP), |end| (end + LAST_SECOND).duration_since(SystemTime::now()))
        else {
            let why = format!(
                "node {}'s certificate has expired: renew it with `numax ca renew`",
                link.peer.short()
            );
            return Closed::here(CloseCode::REFUSED, why);
        };
        tokio::select! {
            () = tokio::time::sleep(left.min(STEP)) => {}
            _ = trust.changed() => {}
            _ = valid_until.changed() => {}
        }
    }
}

/// Tells the peer what it has not heard on this link, for as long as it listens.
pub(super) async fn tell(shared: Arc<Shared>, mut speaker: Speaker) -> std::io::Result<()> {
    let mut trust = shared.trust.subscribe();
    // A certificate may have been renewed since the handshake, so only the one of the start is certainly known.
    let mut shown = shared.config.credentials.clone();
    let mut told = Arc::default();
    loop {
        let now = trust.borrow_and_update().clone();
        let news = now.revoked.without(&told);
        if !news.is_empty() {
            speaker.send(REVOKED, news.to_string().as_bytes()).await?;
        }
        if now.credentials.certified().cert != shown.certified().cert {
            speaker.send(CERTIFICATE, &encode(&now.credentials.certified().cert)).await?;
        }
        (shown, told) = (now.credentials, now.revoked);
        trust.changed().await.map_err(std::io::Error::other)?;
    }
}

/// Takes in what the peer tells. Kinds of later versions are skipped.
pub(super) async fn listen(
    shared: Arc<Shared>,
    link: Arc<Link>,
    connection: Arc<dyn Connection>,
    mut listener: Listener,
) {
    while let Ok(Some(frame)) = listener.next(&connection).await {
        match frame.split_first() {
            Some((&REVOKED, lines)) => {
                if let Err((_, what)) = trust::revoke(&shared.trust, &String::from_utf8_lossy(lines)) {
                    malformed(&connection, what);
                    return;
                }
            }
            Some((&CERTIFICATE, chain)) => match renewed(&shared, &link, chain) {
                Ok(end) => _ = link.valid_until.send_replace(end),
                Err(refusal) => {
                    return connection.close(Closed::here(CloseCode::REFUSED, refusal.to_string()));
                }
            },
            _ => {}
        }
    }
}

fn encode(chain: &[CertificateDer<'_>]) -> Vec<u8> {
    let mut encoder = FrameEncoder::default();
    chain.iter().for_each(|certificate| encoder.push(certificate.to_vec().into()));
    encoder.take().concat()
}

/// The end of a new certificate of the peer. That the peer holds its key was proven by the handshake.
fn renewed(shared: &Shared, link: &Link, bytes: &[u8]) -> Result<Option<SystemTime>, Refusal> {
    let mut decoder = FrameDecoder::default();
    decoder.push(bytes.to_vec().into());
    let certificates = std::iter::from_fn(|| decoder.next_frame().ok()?).take(MAX_CHAIN);
    let chain: Vec<_> = certificates.map(|der| CertificateDer::from(der.to_vec())).collect();
    let role = if link.dialed { Role::Acceptor } else { Role::Dialer };
    let trust = shared.trust.borrow().clone();
    trust.check(role, &chain, Some(link.peer), UnixTime::now())?;
    Ok(chain.iter().filter_map(ca::valid_until).min())
}
