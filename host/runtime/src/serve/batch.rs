//! Read your writes, on whichever node the next request arrives.
//!
//! An answer names the last batch that its guest wrote before it, in a header and a cookie. A request that names a batch
//! waits until this node has it. One name is enough, because batches are applied in causal order. The wait is short and takes
//! no instance, so a forged name costs little but its connection.

use crate::backend::Backend;
use bytes::Bytes;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS,
    ACCESS_CONTROL_REQUEST_HEADERS, COOKIE, SET_COOKIE,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use numax_crdt::{Dot, Origin};
use numax_http::headers::list;
use std::fmt::Write as _;
use std::time::Duration;

/// Of the header and of the cookie.
const NAME: &str = "numax-batch";
static HEADER: HeaderName = HeaderName::from_static(NAME);

/// The end of the cookie.
const ATTRIBUTES: &str = "; Path=/; HttpOnly; SameSite=Lax";

/// How long a request waits. A node that is cut off then answers with what it has.
const PATIENCE: Duration = Duration::from_secs(1);

/// The longest pause between two looks. To be told instead would wake every waiting request at every commit.
const PAUSE: Duration = Duration::from_millis(32);

/// Names a batch in an answer. After a minute it is on every node that can be reached.
pub(super) fn name(headers: &mut HeaderMap, Dot { origin, seq }: Dot) {
    // Every write comes here, so both headers share one buffer, and the node's id is not formatted byte by byte.
    let mut cookie = String::with_capacity(160);
    cookie.extend([NAME, "="]);
    let digits = origin.node.0.into_iter().flat_map(|byte| [byte >> 4, byte & 15]);
    cookie.extend(digits.filter_map(|digit| char::from_digit(digit.into(), 16)));
    let _ = write!(cookie, ".{:x}.{seq}", origin.start);
    let name = NAME.len() + 1..cookie.len();
    cookie.extend(["; Max-Age=60", ATTRIBUTES]);
    let cookie = Bytes::from(cookie);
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
pub(super) fn named(headers: &HeaderMap) -> Option<Dot> {
    let name = headers.get(&HEADER).map(HeaderValue::as_bytes).or_else(|| {
        let mut cookies =
            headers.get_all(COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        cookies.find_map(|cookie| cookie.trim_ascii().strip_prefix(NAME.as_bytes())?.strip_prefix(b"="))
    })?;
    let (node, rest) = str::from_utf8(name).ok()?.split_once('.')?;
    let (start, seq) = rest.split_once('.')?;
    let origin = Origin { node: node.parse().ok()?, start: u64::from_str_radix(start, 16).ok()? };
    Some(Dot { origin, seq: seq.parse().ok()? })
}

/// Waits until this node has a batch. False if it does not come in time.
pub(super) async fn arrives(backend: &dyn Backend, batch: Dot) -> bool {
    let arrival = async {
        // A new node has its datastore only when it has caught up. The guest is told why there is none.
        let Ok(replica) = backend.replica().await else { return false };
        // Readers see what was written here before other nodes are told of it.
        let (is_own, mut pause) = (replica.origin() == Some(batch.origin), Duration::from_millis(1));
        while !is_own && !replica.reader().has(batch) {
            tokio::time::sleep(pause).await;
            pause = PAUSE.min(pause * 2);
        }
        true
    };
    tokio::time::timeout(PATIENCE, arrival).await.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::NodeId;

    #[test]
    fn the_header_and_the_cookie_name_the_batch() {
        let node = NodeId(std::array::from_fn(|at| u8::try_from(at * 7).unwrap()));
        let (batch, mut headers) = (Dot { origin: Origin { node, start: 0xab }, seq: 12 }, HeaderMap::new());
        name(&mut headers, batch);
        let cookie = format!("numax-batch={node}.ab.12; Max-Age=60; Path=/; HttpOnly; SameSite=Lax");
        assert_eq!([&headers[NAME], &headers[SET_COOKIE]], [&format!("{node}.ab.12"), &cookie]);
        assert_eq!(named(&headers), Some(batch));
    }

    #[tokio::test]
    async fn a_request_does_not_wait_long_for_a_node_that_catches_up() {
        struct CatchingUp(crate::bus::Bus);

        #[async_trait::async_trait]
        impl Backend for CatchingUp {
            async fn replica(&self) -> Result<numax_replica::Replica, String> {
                std::future::pending().await
            }

            async fn node_id(&self) -> Result<NodeId, String> {
                std::future::pending().await
            }

            fn bus(&self) -> &crate::bus::Bus {
                &self.0
            }
        }

        let (node, batch) = (
            CatchingUp(crate::bus::Bus::default()),
            Dot { origin: Origin { node: NodeId([1; 32]), start: 1 }, seq: 1 },
        );
        assert_eq!(tokio::time::timeout(10 * PATIENCE, arrives(&node, batch)).await, Ok(false));
    }
}
