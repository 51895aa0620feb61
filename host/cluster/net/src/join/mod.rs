//! Joining with one line on each machine: the authority waits with an [`Invitation`], the new node calls [`join`].
//!
//! They meet over TCP and TLS 1.3, where the inviter proves that it holds the *authority's* key, whose fingerprint is in the
//! token. So no member and nobody in between can pose as it, and the token's secret may be sent as it is.
//!
//! Each side sends one message: a length (`u32`), then texts separated by NUL. The guest's are its secret and its signing
//! request. The answer's are `welcome`, certificate, authority, revoked nodes, cluster's name and peers, or a refusal.

mod guest;
mod invitation;
mod token;

use std::{io, net::SocketAddr, time::Duration};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

pub(crate) use guest::Welcome;
pub use guest::{Joined, first_peers, has_joined, join};
pub use invitation::{Invitation, InviteOptions};
pub use token::Token;

use crate::IdentityError;

const ALPN: &[u8] = b"numax-join/1";

/// How long either side gives the other for the whole exchange.
const EXCHANGE: Duration = Duration::from_secs(20);

/// Why a node did not join. Each text says what to do.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The invitation does not know the token.
    #[error("the token is wrong: copy the whole line that the running `numax ca invite` printed")]
    Wrong,
    /// Another node has joined with the token.
    #[error(
        "the token was used already, by node {0}: if that node is not yours, run `numax ca revoke` for it; `numax \
         ca invite` creates a new token"
    )]
    Used(numax_crdt::NodeId),
    /// The token's time is over.
    #[error("the token has expired: `numax ca invite` makes a new one")]
    Expired,
    /// Whoever answers is not who made the token.
    #[error(
        "the token belongs to a different authority than the server at this address, and was not sent: check the address"
    )]
    OtherAuthority,
    /// The datastore is certified by another authority.
    #[error(
        "the datastore has a certificate from another authority, and its data would replicate into this cluster: \
         join with a new datastore"
    )]
    Elsewhere,
    /// The authority does not sign.
    #[error("the authority refused the request: {0}")]
    Refused(String),
    /// Nobody takes the connection.
    #[error(
        "no invitation is listening at that address ({0}). If `numax ca invite` has exited, its output says which \
         node used the token. Otherwise check that its TCP port is reachable"
    )]
    Nobody(io::Error),
    /// The exchange did not get to its end.
    #[error(
        "the connection was interrupted: {0}; `numax join` needs the address that `numax ca invite` printed, not a node's address"
    )]
    Broken(#[from] io::Error),
    /// The invitation's address cannot be had.
    #[error("cannot listen on {0} (TCP): {1}. Choose another address with --listen")]
    Bind(SocketAddr, io::Error),
    /// Keys or certificates.
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

async fn send(stream: &mut (impl AsyncWrite + Unpin), texts: &[&str]) -> io::Result<()> {
    let message = texts.join("\0");
    stream.write_u32(u32::try_from(message.len()).map_err(io::Error::other)?).await?;
    stream.write_all(message.as_bytes()).await?;
    stream.flush().await
}

pub(crate) async fn receive(stream: &mut (impl AsyncRead + Unpin), limit: usize) -> io::Result<String> {
    let length = usize::try_from(stream.read_u32().await?).ok().filter(|length| *length <= limit);
    let mut message = vec![0; length.ok_or_else(not_understood)?];
    stream.read_exact(&mut message).await?;
    String::from_utf8(message).map_err(|_| not_understood())
}

fn not_understood() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the other side sent an invalid message")
}
