//! Write numax guests in Rust.
//!
//! ```
//! use numax::http::{HttpError, Json, Request, RequestExt as _, Result};
//! use numax::{Counter, json};
//!
//! const VISITS: Counter = Counter("demo:visits");
//!
//! numax::on!(http => handle);
//!
//! fn handle(request: Request) -> Result<Json> {
//!     match request.route()[..] {
//!         ["GET"] => {}
//!         ["POST", "visits"] => VISITS.increment(1)?,
//!         _ => Err(HttpError(404, "no such thing here"))?,
//!     }
//!     Ok(Json(json!({ "visits": VISITS.get()? })))
//! }
//!
//! # fn main() {
//! let answer = numax::test::http(handle, "POST", "/visits", "");
//! assert_eq!(answer, (200, r#"{"visits":1}"#.into()));
//! # }
//! ```
//!
//! A guest exports the handlers that [`on!`] names and nothing else. With handlers it is a library
//! (`crate-type = ["cdylib"]`), built by `numax build`; a guest that does one thing and ends is an ordinary program with
//! `fn main()`. It reads its settings with [`env()`].
//!
//! # Values
//! A value is named, not opened: [`Counter`], [`PnCounter`], [`Register`], [`Map`], [`Set`], [`List`] and [`Doc`] are
//! constants, and each call on one is one crossing into the host. [`Maps`] and its like are all values whose keys begin so.
//! [`local`] is for what stays on this node. [`sql`] has the database and queries, [`expiring`] has values with a deadline,
//! [`claims`] has unique names, [`blobs`] has files, and `jobs` has queues.
//!
//! # Errors
//! Reading fails with [`Error::Denied`], `Invalid` and `Unavailable`, writing with `Quota` as well; what more is to be said
//! stands with the function. A call that failed has changed nothing, and what the turn wrote before it stays.
//!
//! # Turns
//! What a guest writes is committed as one batch when it blocks, answers or returns: all of it, here and on every other
//! node, or none of it. An error of a handler takes back what its turn wrote, and so does an answer of 500 or more. See
//! [`turn`].
//!
//! # Tests
//! Outside of WebAssembly the same calls go to a test node, which the program `numax` runs: see [`mod@test`].

// The generated bindings name this crate by its name.
extern crate self as numax;

#[doc(hidden)]
#[allow(missing_docs, clippy::all, clippy::unwrap_used, rustdoc::all)]
#[rustfmt::skip]
pub mod bindings {
    pub mod export_change;
    #[cfg(feature = "http")]
    pub mod export_http;
    pub mod export_job;
    pub mod export_lifecycle;
    pub mod export_message;
    pub mod export_peer;
    pub mod export_remote_op;
    #[cfg(feature = "http")]
    pub mod export_request;
    pub mod export_tick;
    pub mod imports;
}

#[doc(hidden)]
pub use wit_bindgen::rt;

/// What calls go to: outside of WebAssembly, a test node.
mod host {
    #[cfg(target_arch = "wasm32")]
    pub(crate) use crate::bindings::imports::numax::runtime::*;
    #[cfg(target_arch = "wasm32")]
    pub(crate) use crate::system;
    #[cfg(not(target_arch = "wasm32"))]
    pub(crate) use crate::test_host::{calls::*, system};
}

#[cfg(feature = "axum")]
mod app;
pub mod blobs;
pub mod claims;
mod collections;
mod doc;
mod duration;
mod error;
pub mod expiring;
#[doc(hidden)]
pub mod handlers;
#[cfg(feature = "http")]
pub mod http;
mod id;
#[cfg(feature = "json")]
pub mod jobs;
pub mod live;
pub mod local;
mod others;
pub mod passwords;
mod range;
mod remote_op;
mod scalars;
pub mod sql;
#[cfg(target_arch = "wasm32")]
mod system;
#[cfg(not(target_arch = "wasm32"))]
pub mod test;
#[cfg(not(target_arch = "wasm32"))]
mod test_host;
pub mod turn;
mod value;

#[cfg(feature = "axum")]
pub use app::axum;
pub use bindings::imports::numax::runtime::changes::Change;
pub use bindings::imports::numax::runtime::cluster::{Peer, PeerState};
pub use bindings::imports::numax::runtime::messaging::Message;
pub use collections::{List, Lists, Map, Maps, Place, Set, Sets};
pub use doc::{Doc, Docs, Part};
pub use error::{Error, Result};
#[doc(hidden)]
pub use handlers::{Handlers, Outcome, told};
pub use id::{id, id_at};
pub use live::follow;
pub use others::{env, info, now, peers, publish, sleep};
pub use range::{Pages, Range};
pub use remote_op::{OpKind, RemoteOp};
pub use scalars::{Counter, Counters, PnCounter, PnCounters, Register, Registers};
#[cfg(feature = "json")]
pub use serde_json::{self, json};
pub use turn::in_turns;
#[cfg(feature = "json")]
pub use value::Json;
pub use value::{IntoValue, Value};

/// A value, or all values of a family whose keys begin so: what can be watched and followed.
pub trait Named {
    /// The family's name.
    const FAMILY: &'static str;

    /// Whether this names exactly one key.
    const IS_SINGLE: bool = false;

    /// The keys that are meant, as a policy writes them.
    fn keys(&self) -> String;
}

/// The types of a family: one value, and all whose keys begin so.
macro_rules! named {
    ($family:literal, $(#[$about:meta])* $one:ident, $(#[$abouts:meta])* $many:ident) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub struct $one<'k>(pub &'k str);

        impl $crate::Named for $one<'_> {
            const FAMILY: &'static str = $family;
            const IS_SINGLE: bool = true;

            fn keys(&self) -> String {
                self.0.to_owned()
            }
        }

        $(#[$abouts])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub struct $many<'k>(pub &'k str);

        impl $crate::Named for $many<'_> {
            const FAMILY: &'static str = $family;

            fn keys(&self) -> String {
                format!("{}*", self.0)
            }
        }
    };
}
use named;
