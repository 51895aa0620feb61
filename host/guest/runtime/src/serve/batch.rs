//! Read your writes, on whichever node the next request arrives.
//!
//! An answer names the last batch that its guest wrote before it, in a header and a cookie. A request that names a batch
//! waits until this node has it. One name is enough, because batches are applied in causal order. The wait is short and takes
//! no instance, so a forged name costs little but its connection.
//!
//! Whether a request has written can be a secret, such as whether an address is registered. So names are encrypted, and the response to
//! a method that may write has one even if nothing was written.
//!
//! The repeat of a request can succeed without writing, because it finds the writes of its first attempt. Its response then names a
//! batch that depends on all that it has read.

use super::reply::{REFUSED, refusal};
use crate::backend::Backend;
use crate::bus::Bus;
use crate::error::RunError;
use crate::gate::Gate;
use bytes::Bytes;
use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_REQUEST_HEADERS, COOKIE, ORIGIN, SET_COOKIE,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode};
use numax_crdt::Dot;
use numax_http::headers::list;
use std::time::Duration;
use wasmtime_wasi_http::WasiBody;

/// Of the header and of the cookie.
const NAME: &str = "numax-batch";
static HEADER: HeaderName = HeaderName::from_static(NAME);

/// After a name in the header, this makes a node that lacks the batch refuse the request.
const REQUIRED: &[u8] = b";required";

/// The end of the cookie.
const ATTRIBUTES: &str = "; Path=/; HttpOnly; SameSite=Lax";

/// How long a request waits. A node that is cut off then answers with what it has.
const PATIENCE: Duration = Duration::from_secs(1);

/// The longest pause between two looks for a batch.
const PAUSE: Duration = Duration::from_millis(32);

/// An extension of a request: the batch that it has named, which this node has. A response that writes nothing names it again,
/// because its name replaces the client's.
#[derive(Clone, Copy)]
pub(super) struct Seen(pub(super) Dot);

/// Names a batch, or none, in a response. After a minute a batch is on every node that can be reached.
pub(super) fn name(headers: &mut HeaderMap, bus: &Bus, batch: Option<Dot>) {
    let Some(name) = bus.batch_name(batch) else { return };
    // Every write comes here, so both headers share one buffer.
    let cookie = Bytes::from([NAME, "=", &name, "; Max-Age=60", ATTRIBUTES].concat());
    let start = NAME.len() + 1;
    let name = start..start + name.len();
    let values = [cookie.slice(name), cookie].map(HeaderValue::from_maybe_shared);
    if let [Ok(name), Ok(cookie)] = values {
        headers.append(SET_COOKIE, cookie);
        headers.insert(&HEADER, name);
    }
    add_to_cors_list(headers, ACCESS_CONTROL_EXPOSE_HEADERS);
}

/// Whether a request is a CORS preflight that asks to send the header.
pub(super) fn is_preflight(request: &Parts) -> bool {
    request.method == Method::OPTIONS && is_listed(&request.headers, &ACCESS_CONTROL_REQUEST_HEADERS)
}

/// Allows the header in the response to a preflight.
pub(super) fn allow(headers: &mut HeaderMap) {
    add_to_cors_list(headers, ACCESS_CONTROL_ALLOW_HEADERS);
}

/// Adds the header's name to a CORS list of a response, if the module has allowed the request's origin.
fn add_to_cors_list(headers: &mut HeaderMap, field: HeaderName) {
    if !headers.contains_key(ACCESS_CONTROL_ALLOW_ORIGIN) || is_listed(headers, &field) {
        return;
    }
    let names: Vec<_> = list(headers, field.as_str()).chain([NAME.as_bytes()]).collect();
    if let Ok(names) = HeaderValue::try_from(names.join(&b", "[..])) {
        // This fails if the guest has filled the header map.
        let _ = headers.try_insert(field, names);
    }
}

fn is_listed(headers: &HeaderMap, field: &HeaderName) -> bool {
    list(headers, field.as_str()).any(|name| name.eq_ignore_ascii_case(NAME.as_bytes()))
}

/// Takes the cookie of a batch that did not come, so that its browser does not wait with every request.
pub(super) fn forget(headers: &mut HeaderMap) {
    if !headers.contains_key(&HEADER)
        && let Ok(cookie) = format!("{NAME}=; Max-Age=0{ATTRIBUTES}").try_into()
    {
        headers.append(SET_COOKIE, cookie);
    }
}

/// The batch that a request names, if it does.
pub(super) fn named(headers: &HeaderMap, bus: &Bus) -> Option<Dot> {
    let name = headers.get(&HEADER).map(HeaderValue::as_bytes).or_else(|| {
        let mut cookies =
            headers.get_all(COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        cookies.find_map(|cookie| cookie.trim_ascii().strip_prefix(NAME.as_bytes())?.strip_prefix(b"="))
    })?;
    bus.named_batch(str::from_utf8(name.strip_suffix(REQUIRED).unwrap_or(name)).ok()?)
}

/// Whether a request must not run without the batch that it names, because it continues that write.
pub(super) fn is_required(headers: &HeaderMap) -> bool {
    headers.get(&HEADER).is_some_and(|name| name.as_bytes().ends_with(REQUIRED))
}

/// The response to a request whose required batch has not come.
pub(super) fn refuse(request: &HeaderMap) -> Response<WasiBody> {
    let text = "this node lacks an earlier write; try again";
    let mut response = refusal(StatusCode::SERVICE_UNAVAILABLE, text, "batch");
    // A browser sends the header to another origin only after a preflight, so the module has allowed this one.
    if let Some(origin) = request.get(ORIGIN) {
        let headers = response.headers_mut();
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        headers.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
        headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(REFUSED));
    }
    response
}

/// Whether the client may have sent this request before.
pub(super) fn may_be_repeat(headers: &HeaderMap) -> bool {
    headers.contains_key("idempotency-key")
}

/// A batch that depends on everything that a guest can have read. It is durable here.
pub(super) async fn after_reads(backend: &dyn Backend, gate: &Gate) -> Result<Option<Dot>, RunError> {
    let replica = backend.replica().await.map_err(RunError::Unavailable)?;
    let ticket = replica.join_heads().await.map_err(|error| RunError::Unavailable(error.to_string()))?;
    gate.follow(replica.durable());
    if !gate.wait(ticket.position).await {
        return Err(RunError::Commit("the log failed".to_owned()));
    }
    Ok(ticket.dot)
}

/// Waits until this node has a batch. False if it does not come in time.
pub(super) async fn arrives(backend: &dyn Backend, batch: Dot) -> bool {
    let arrival = async {
        // A new node has its datastore only when it has caught up. The guest is told why there is none.
        let Ok(replica) = backend.replica().await else { return false };
        crate::backend::arrival(&replica, batch, PAUSE).await;
        true
    };
    tokio::time::timeout(PATIENCE, arrival).await.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::{NodeId, Origin};

    #[test]
    fn the_header_and_the_cookie_name_the_batch() {
        let bus = Bus::default();
        let batch = Dot { origin: Origin { node: NodeId([1; 32]), start: 0xab }, seq: 12 };
        let mut headers = HeaderMap::new();
        name(&mut headers, &bus, Some(batch));
        let value = headers[NAME].to_str().unwrap();
        let cookie = format!("numax-batch={value}; Max-Age=60; Path=/; HttpOnly; SameSite=Lax");
        assert_eq!(headers[SET_COOKIE], cookie);
        assert_eq!(named(&headers, &bus), Some(batch));
    }

    #[tokio::test]
    async fn a_request_does_not_wait_long_for_a_node_that_catches_up() {
        struct CatchingUp(Bus);

        #[async_trait::async_trait]
        impl Backend for CatchingUp {
            async fn replica(&self) -> Result<numax_replica::Replica, String> {
                std::future::pending().await
            }

            async fn node_id(&self) -> Result<NodeId, String> {
                std::future::pending().await
            }

            fn bus(&self) -> &Bus {
                &self.0
            }
        }

        let (node, batch) =
            (CatchingUp(Bus::default()), Dot { origin: Origin { node: NodeId([1; 32]), start: 1 }, seq: 1 });
        assert_eq!(tokio::time::timeout(10 * PATIENCE, arrives(&node, batch)).await, Ok(false));
    }
}
