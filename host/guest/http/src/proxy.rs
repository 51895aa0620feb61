//! Applies the `X-Forwarded-*` headers of trusted reverse proxies.

use crate::headers::list;
use http::header::HOST;
use http::uri::Authority;
use http::{HeaderValue, Request, Uri};
use ipnet::IpNet;
use std::net::{IpAddr, SocketAddr};

const FORWARDED_FOR: &str = "x-forwarded-for";
const FORWARDED_HOST: &str = "x-forwarded-host";
const FORWARDED_PROTO: &str = "x-forwarded-proto";

/// The sender of a request: the TCP peer, or the client that a trusted proxy names.
#[derive(Clone, Copy, Debug)]
pub struct Client {
    /// The client's address. The port is 0 if a proxy did not pass it on.
    pub address: SocketAddr,
    /// Whether the client used HTTPS.
    pub is_https: bool,
}

/// Finds the client behind a `peer`, and rewrites the request so that the handler can rely on its host and on
/// `X-Forwarded-For`. Without trusted proxies the request stays as it is.
pub(crate) fn resolve<B>(request: &mut Request<B>, peer: Client, trusted: &[IpNet]) -> Client {
    if trusted.is_empty() {
        return peer;
    }
    let is_trusted = |address: SocketAddr| trusted.iter().any(|network| network.contains(&address.ip()));
    let mut client = peer;
    if is_trusted(peer.address) {
        // Proxies append, so only the end of each list is beyond the client's control.
        for address in list(request.headers(), FORWARDED_FOR).rev().map_while(parse_address) {
            client.address = address;
            if !is_trusted(address) {
                break;
            }
        }
        if let Some(scheme) = list(request.headers(), FORWARDED_PROTO).next_back() {
            client.is_https = scheme.eq_ignore_ascii_case(b"https");
        }
        let host = list(request.headers(), FORWARDED_HOST).next_back().map(HeaderValue::from_bytes);
        if let Some(Ok(host)) = host {
            set_host(request, host);
        }
    } else {
        request.headers_mut().remove(FORWARDED_HOST);
        request.headers_mut().remove(FORWARDED_PROTO);
    }
    request.headers_mut().remove(FORWARDED_FOR);
    if let Ok(address) = HeaderValue::try_from(client.address.ip().to_string()) {
        let _ = request.headers_mut().try_insert(FORWARDED_FOR, address);
    }
    client
}

/// Parses an IP address with or without a port.
fn parse_address(text: &[u8]) -> Option<SocketAddr> {
    let text = str::from_utf8(text).ok()?;
    let address = text.parse().or_else(|_| text.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, 0))).ok()?;
    Some(canonical(address))
}

/// Turns an IPv4-mapped IPv6 address, as a dual-stack listener reports it, into the IPv4 address.
pub(crate) fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// A malformed host goes into the `Host` header too, where [`has_valid_host`](crate::headers::has_valid_host) rejects it.
fn set_host<B>(request: &mut Request<B>, host: HeaderValue) {
    if request.uri().authority().is_some() {
        let mut parts = request.uri().clone().into_parts();
        parts.authority = Authority::try_from(host.as_bytes()).ok();
        if let Ok(uri) = Uri::from_parts(parts) {
            *request.uri_mut() = uri;
        }
    }
    let _ = request.headers_mut().try_insert(HOST, host);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from_proxy(request: &mut Request<()>) -> Client {
        let peer = Client { address: "10.0.0.1:99".parse().unwrap(), is_https: false };
        resolve(request, peer, &["10.0.0.0/8".parse().unwrap()])
    }

    #[test]
    fn the_client_is_the_last_address_that_is_not_a_trusted_proxy() {
        for (lines, client) in [
            (&[][..], "10.0.0.1:99"),
            (&["192.0.2.1, 192.0.2.2, 10.0.0.2"], "192.0.2.2:0"),
            (&["192.0.2.1", "192.0.2.2:7,::ffff:10.0.0.2"], "192.0.2.2:7"),
            (&["10.0.0.3, 10.0.0.2"], "10.0.0.3:0"),
            (&["192.0.2.1, unknown"], "10.0.0.1:99"),
            (&["ä, [2001:db8::1]:7"], "[2001:db8::1]:7"),
        ] {
            let request = lines.iter().fold(Request::get("/"), |it, line| it.header(FORWARDED_FOR, *line));
            assert_eq!(from_proxy(&mut request.body(()).unwrap()).address.to_string(), client, "{lines:?}");
        }
    }

    #[test]
    fn the_forwarded_host_replaces_the_authority_of_an_absolute_target() {
        let request = Request::get("http://upstream/a?b").header(FORWARDED_HOST, "forged, shop.test:8443");
        let mut request = request.body(()).unwrap();
        from_proxy(&mut request);
        assert_eq!(request.uri(), "http://shop.test:8443/a?b");
    }
}
