//! The request headers that Spin adds, and that its SDKs rely on.

use crate::module::Module;
use http::header::HOST;
use http::{HeaderName, HeaderValue, Request};
use numax_http::Client;

/// Sets Spin's headers for a module that reads them, and removes any that the client sent. `route` is the matched route.
pub(super) fn set_headers<B>(request: &mut Request<B>, module: &Module, route: &str, client: Client) {
    if !module.uses_spin_headers() {
        return;
    }
    let is_reserved = |name: &&HeaderName| name.as_str().starts_with("spin-");
    for name in Vec::from_iter(request.headers().keys().filter(is_reserved).cloned()) {
        request.headers_mut().remove(name);
    }
    for (name, value) in headers(request, route, client) {
        if let Ok(value) = HeaderValue::try_from(value) {
            let _ = request.headers_mut().try_insert(name, value);
        }
    }
}

fn headers<B>(request: &Request<B>, route: &str, client: Client) -> [(&'static str, String); 7] {
    let uri = request.uri();
    let route = route.trim_start_matches(|c| c != '/');
    // Spin writes `/shop/*` as `/shop/...`, and its wildcards cover whole segments.
    let (prefix, wildcard) = match route.rsplit_once('/') {
        Some((folder, last)) if last.ends_with('*') => (folder, "/..."),
        _ => (route, ""),
    };
    let scheme = if client.is_https { "https" } else { "http" };
    let host =
        uri.authority().map(|host| host.as_str()).or_else(|| request.headers().get(HOST)?.to_str().ok());
    let target = uri.path_and_query().map_or("/", |target| target.as_str());
    [
        ("spin-full-url", format!("{scheme}://{}{target}", host.unwrap_or_default())),
        ("spin-path-info", uri.path().strip_prefix(prefix).unwrap_or_default().to_owned()),
        ("spin-matched-route", format!("{prefix}{wildcard}")),
        ("spin-raw-component-route", format!("{prefix}{wildcard}")),
        ("spin-component-route", prefix.to_owned()),
        ("spin-base-path", "/".to_owned()),
        ("spin-client-addr", client.address.to_string()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_info_is_what_the_wildcard_matched() {
        let client = Client { address: ([127, 0, 0, 1], 1).into(), is_https: false };
        for (route, path, expected) in [
            ("/*", "/a/b?c", ["/a/b", "/..."]),
            ("shop.test/a/*", "/a/b", ["/b", "/a/..."]),
            ("/a/*", "/a", ["", "/a/..."]),
            ("/a/b*", "/a/bc", ["/bc", "/a/..."]),
            ("/a/b", "/a/b", ["", "/a/b"]),
        ] {
            let [_, (_, info), (_, matched), ..] =
                headers(&Request::get(path).body(()).unwrap(), route, client);
            assert_eq!([info, matched], expected, "{path} on {route}");
        }
    }
}
