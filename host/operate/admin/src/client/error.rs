//! Why a request to a node failed.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use numax_api_types::Problem;

/// Why a request to a node failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// This user may not open the control socket.
    #[error(
        "{datastore} belongs to another user: {source}; run this as that user, or name another with --data"
    )]
    Denied {
        /// The datastore.
        datastore: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// No connection was made, so the node has not seen the request.
    #[error("cannot connect to the node: {0}")]
    Connect(String),
    /// The connection ended before the response was complete.
    #[error("the connection to the node was lost: {}{}", .0, if .0.is_parse() { "; if the API uses TLS, write https://" } else { "" })]
    Disconnected(#[from] hyper::Error),
    /// The connection ended while a command was running.
    #[error("the node stopped or disconnected before the command ended; uncommitted writes were rolled back")]
    Lost,
    /// The node did not respond in time.
    #[error("the node did not respond within {0:?}; its process may be suspended, or its machine overloaded")]
    Timeout(Duration),
    /// The request is invalid, or the node refused it.
    #[error(transparent)]
    Problem(#[from] Problem),
}
