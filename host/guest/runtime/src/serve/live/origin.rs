//! Browsers let any page open a WebSocket with the user's cookies, so the server must check the page's origin.

use http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, HOST, ORIGIN};
use http::request::Parts;
use http::uri::Authority;
use http::{HeaderMap, Uri};
use std::net::IpAddr;

/// Why a request is refused if [`is_allowed`] is false.
pub(super) const REFUSAL: &str =
    "the page has another origin; to allow it, the module must name it in Access-Control-Allow-Origin";

/// Whether the page that sent a request may use the live connection that `response` opens.
pub(super) fn is_allowed(request: &Parts, response: &HeaderMap, is_websocket: bool) -> bool {
    let Some(origin) = request.headers.get(ORIGIN) else { return true };
    // Browsers do not accept `*` for an event stream with cookies. They have no such rule for WebSockets.
    if response
        .get(ACCESS_CONTROL_ALLOW_ORIGIN)
        .is_some_and(|allowed| allowed == origin || allowed == "*" && !is_websocket)
    {
        return true;
    }
    let page = Uri::try_from(origin.as_bytes()).ok().filter(|page| page.scheme().is_some());
    let host =
        request.uri.authority().cloned().or_else(|| request.headers.get(HOST)?.as_bytes().try_into().ok());
    let both = page.as_ref().and_then(Uri::authority).zip(host.as_ref());
    both.is_some_and(|(page, host)| page == host || is_loopback(page) && is_loopback(host))
}

fn is_loopback(authority: &Authority) -> bool {
    let host = authority.host().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}
