//! The HTTP API of a running node, and its client. The API knows the node only through the traits of `numax-api-types`.
//!
//! - [`Door`] serves the API on the control socket in the node's datastore.
//! - [`ApiListener`] serves the same API on TCP, with tokens and TLS. It also guards the dashboard's pages.
//! - [`Observed`] serves health and metrics without authentication.
//! - [`Client`] calls the API over the control socket or TCP.

#![forbid(unsafe_code)]

mod access;
mod api;
mod browser;
mod client;
mod commands;
mod compress;
mod door;
mod key;
mod recent;
mod serve;
mod tcp;
mod tls;
mod token;

pub use api::{MAX_UPLOAD, openapi_yaml};
pub use browser::Viewer;
pub use client::{Client, ClientError};
pub use door::{Door, Observed};
pub use tcp::{ApiConfig, ApiListener};
pub use tls::TlsFiles;
pub use token::{Token, random_token};
