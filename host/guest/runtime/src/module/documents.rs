//! A module without a guest, which only connects editors to documents.

use http::StatusCode;
use http::request::Parts;
use std::net::IpAddr;

/// Decides in place of a guest who may open which document.
#[async_trait::async_trait]
pub trait DocumentAccess: std::fmt::Debug + Send + Sync {
    /// Called for the request that opens a document, and for each recheck.
    ///
    /// # Errors
    /// The status and text of the refusal.
    async fn decide(&self, request: &Parts, client: IpAddr) -> Result<Permission, (StatusCode, String)>;
}

/// The arguments that a guest would pass to `live.edit`.
#[derive(Debug)]
pub struct Permission {
    /// The document's key.
    pub key: String,
    /// Whether the client may edit.
    pub write: bool,
    /// The label of the client's cursor. If it is empty, the client chooses.
    pub name: String,
    /// Whether the page may connect even if it has another origin.
    pub trusts_origin: bool,
}
