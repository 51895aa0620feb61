//! Outside of WebAssembly, the SDK's calls go to `numax test-host`. `docs/design/test-host.md` defines the protocol.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

pub(crate) mod calls;
pub(crate) mod client;
pub(crate) mod exclusive;
#[cfg(feature = "http")]
pub(crate) mod fetch;
pub(crate) mod node;
pub(crate) mod session;
pub(crate) mod system;
pub(crate) mod wire;
