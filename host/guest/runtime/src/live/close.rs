//! Why a live connection ends.

use crate::session::SessionError;
use numax_http::websocket::ReceiveError;

/// A WebSocket close code with its reason. Clients should reconnect unless the code is between 4400 and 4499.
#[derive(Clone, Debug)]
pub(crate) struct Close {
    pub(crate) code: u16,
    pub(crate) reason: String,
}

impl Close {
    /// The client has left, so nothing is sent.
    pub(super) const GONE: u16 = 1006;
    pub(crate) const RESTART: u16 = 1012;
    pub(crate) const TRY_LATER: u16 = 1013;
    pub(crate) const INVALID: u16 = 4400;
    pub(crate) const UNAUTHORIZED: u16 = 4401;
    pub(crate) const FORBIDDEN: u16 = 4403;
    pub(super) const TOO_LARGE: u16 = 4413;

    pub(crate) fn new(code: u16, reason: impl Into<String>) -> Close {
        Close { code, reason: reason.into() }
    }
}

impl From<std::io::Error> for Close {
    fn from(error: std::io::Error) -> Close {
        Close::new(Close::GONE, error.to_string())
    }
}

impl From<SessionError> for Close {
    fn from(error: SessionError) -> Close {
        match error {
            SessionError::Denied(_) => {
                Close::new(Close::FORBIDDEN, "denied; the node's log names the policy line")
            }
            // The datastore reports its size limits only as text.
            SessionError::Invalid(reason) if reason.contains(", the limit ") => {
                Close::new(Close::TOO_LARGE, reason)
            }
            SessionError::Invalid(reason) => Close::new(Close::INVALID, reason),
            SessionError::Quota(_) => {
                Close::new(Close::TRY_LATER, "the module has exceeded a quota; try again")
            }
            SessionError::Unavailable(_) => {
                Close::new(Close::TRY_LATER, "the node cannot do this now; try again")
            }
        }
    }
}

impl From<ReceiveError> for Close {
    fn from(error: ReceiveError) -> Close {
        match error {
            ReceiveError::Closed => Close::new(Close::GONE, ""),
            ReceiveError::TooLarge(limit) => {
                Close::new(Close::TOO_LARGE, format!("a message can have {limit} bytes"))
            }
            ReceiveError::NoMemory => crate::session::no_memory().into(),
            ReceiveError::Invalid(reason) => Close::new(Close::INVALID, reason),
        }
    }
}
