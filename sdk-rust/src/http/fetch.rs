//! Requests to others.

#[cfg(target_arch = "wasm32")]
use super::outgoing::send;
#[cfg(not(target_arch = "wasm32"))]
use crate::test_host::fetch::send;
use crate::{Error, IntoValue, Result, Value};
use std::time::Duration;

/// Begins a request to an origin under `network.outbound` in the policy.
///
/// ```
/// # use numax::http::fetch;
/// # numax::test::on_fetch(|request| (201, request.into_body()));
/// let answer = fetch("https://api.example.com/orders").method("POST").body("tea").send()?;
/// assert_eq!((answer.status().as_u16(), &answer.body()[..]), (201, &b"tea"[..]));
/// # Ok::<(), numax::Error>(())
/// ```
pub fn fetch(url: impl AsRef<str>) -> Fetch {
    Fetch { head: ::http::Request::get(url.as_ref()), body: Ok(Vec::new()), timeout: Duration::from_secs(30) }
}

/// A request that is still to be [sent](Fetch::send).
#[derive(Debug)]
#[must_use]
pub struct Fetch {
    head: ::http::request::Builder,
    body: Result<Vec<u8>>,
    timeout: Duration,
}

impl Fetch {
    /// With another method than GET.
    pub fn method(self, method: &str) -> Self {
        Self { head: self.head.method(method), ..self }
    }

    /// With one more header.
    pub fn header(self, name: &str, value: impl AsRef<str>) -> Self {
        Self { head: self.head.header(name, value.as_ref()), ..self }
    }

    /// With a body.
    pub fn body(self, body: impl IntoValue) -> Self {
        Self { body: body.into_value(), ..self }
    }

    /// How long it may take, its whole answer included, instead of 30 s.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Sends it, which ends the turn, and gives the whole answer. Redirects are not followed.
    ///
    /// # Errors
    /// `Denied` by the policy, `Invalid` if it cannot be sent, `Unavailable` if no whole answer comes.
    pub fn send(self) -> Result<::http::Response<Value>> {
        send(self.head.body(self.body?).map_err(|e| Error::Invalid(e.to_string()))?, self.timeout)
    }
}
