//! Registries that limit how a blob is uploaded.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::Setup;
use super::server::{Request, digest};

const MIB: usize = 1 << 20;

/// Pushes a component of `size` bytes, and checks what the registry stores.
#[track_caller]
fn push_with(setup: Setup, size: usize, mut rule: impl FnMut(&Request) -> Option<u16> + Send + 'static) {
    setup.grow(size);
    setup.registry.rule(move |request| rule(request).map(|status| (status, String::new())));
    setup.push();
    let component = fs::read(setup.path("app.wasm")).unwrap();
    assert!(setup.registry.state().stored[&digest(&component)] == component);
}

#[test]
fn a_registry_may_refuse_chunks() {
    push_with(Setup::new(), 5 * MIB, |request| (request.method == "PATCH").then_some(405));
}

#[test]
fn a_registry_may_take_a_blob_only_as_one_chunk() {
    push_with(Setup::new(), 5 * MIB, |request| {
        let is_refused =
            request.uploaded > 0 || request.method == "PUT" && request.target.contains("digest=");
        (is_refused && request.length > 0).then_some(405)
    });
}

#[test]
fn a_registry_may_cap_requests_with_any_status_or_by_hanging_up() {
    for (status, hangs_up) in
        [(400, false), (403, false), (404, false), (413, true), (416, false), (502, true)]
    {
        let setup = Setup::new();
        setup.registry.state().hangs_up = hangs_up;
        push_with(setup, MIB, move |request| (request.length > 100_000).then_some(status));
    }
}

#[test]
fn a_registry_may_accept_chunks_with_201() {
    push_with(Setup::new(), 5 * MIB, |request| match request.length > 4 * MIB {
        true => Some(413),
        false => (request.method == "PATCH").then_some(201),
    });
}

#[test]
fn a_registry_may_demand_a_minimum_chunk_and_need_not_announce_it() {
    for (min, is_announced) in [(300_000, true), (5 * MIB, false)] {
        let setup = Setup::new();
        if is_announced {
            setup.registry.state().headers = format!("oci-chunk-min-length: {min}\r\n");
        }
        // Only the last chunk may be smaller.
        push_with(setup, min + 500_000, move |request| {
            let follows_small_chunk = request.method == "PATCH" && (1..min).contains(&request.uploaded);
            (request.length > min + 1000 || follows_small_chunk).then_some(416)
        });
    }
}

#[test]
fn a_token_may_expire_during_a_push() {
    for hangs_up in [false, true] {
        let setup = Setup::new();
        let realm = format!("http://{}/token", setup.registry.address);
        setup.registry.state().headers = format!("www-authenticate: Bearer realm=\"{realm}\"\r\n");
        setup.registry.state().hangs_up = hangs_up;
        setup.grow(3 * MIB);
        // Each token is good for one request, and the component needs several.
        let mut valid = 0;
        setup.registry.rule(move |request| {
            if request.target.starts_with("/token?scope=repository%3Aacme%2Fapp%3Apull%2Cpush") {
                return Some((200, format!(r#"{{"token":"t{valid}","expires_in":3600}}"#)));
            }
            if request.header("authorization") != Some(format!("Bearer t{valid}").as_str()) {
                return Some((401, String::new()));
            }
            valid += 1;
            (request.length > MIB).then(|| (413, String::new()))
        });
        setup.push();
    }
}

#[test]
fn a_refused_blob_is_reported_with_the_reason_and_leaves_no_tag() {
    let setup = Setup::new();
    let received = Arc::new(AtomicUsize::new(0));
    setup.grow(MIB);
    let count = received.clone();
    setup.registry.rule(move |request| {
        count.fetch_add(request.length, Relaxed);
        let is_over_quota = request.method == "PUT" && request.uploaded + request.length > MIB;
        is_over_quota
            .then(|| (400, r#"{"errors":[{"code":"SIZE_INVALID","message":"over quota"}]}"#.to_owned()))
    });
    setup.numax("push app.wasm APP:1").expect(1, &["in one request and in chunks: status 400: over quota"]);
    assert!(!setup.registry.state().stored.contains_key("1"));
    assert!(received.load(Relaxed) < 3 * MIB, "smaller chunks cannot help, and are not tried");
}

#[test]
fn a_push_fails_if_the_server_reports_success_and_stores_nothing() {
    type Matches = fn(&Request) -> bool;
    let cases: [(Matches, &str); 3] = [
        (|_| true, "accepted the upload, but does not have it"),
        (|request| request.target.contains("digest="), "accepted the upload, but does not have it"),
        (|request| request.target.ends_with("/manifests/1"), "accepted the manifest, but does not have it"),
    ];
    for (is_swallowed, words) in cases {
        for status in [200, 201] {
            let setup = Setup::new();
            setup
                .registry
                .rule(move |request| is_swallowed(request).then(|| (status, "<html>Log in".to_owned())));
            assert_eq!(setup.numax("push app.wasm APP:1").expect(1, &[words]).out, "");
        }
    }
}

#[test]
fn a_registry_may_refuse_head_requests_or_all_reads() {
    push_with(Setup::new(), 1000, |request| (request.method == "HEAD").then_some(405));
    push_with(Setup::new(), 1000, |request| (request.method == "HEAD").then_some(200));
    push_with(Setup::new(), 1000, |request| matches!(&*request.method, "HEAD" | "GET").then_some(403));
    push_with(Setup::new(), 1000, |request| matches!(&*request.method, "HEAD" | "GET").then_some(429));
}

#[test]
fn a_refusal_shows_the_reason_of_the_registry() {
    let setup = Setup::new();
    for step in ["/blobs/uploads/", "digest=", "/manifests/"] {
        for status in [401, 403, 404, 429] {
            let body = r#"{"errors":[{"code":"DENIED","message":"tag 1 is immutable"}]}"#;
            setup
                .registry
                .rule(move |request| request.target.contains(step).then(|| (status, body.to_owned())));
            setup.numax("push app.wasm APP:1").expect(1, &["(tag 1 is immutable)"]);
        }
    }
}
