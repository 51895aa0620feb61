//! OpenTelemetry traces of real nodes and guests.

mod receiver;

use std::net::TcpListener;

use serde_json::Value;

use crate::api::support::{Reply, Site, guest, send, until};
use crate::program::Running;
use receiver::{Receiver, Span};

const TRACE: &str = "0123456789abcdef0123456789abcdef";
const CALLER: &str = "00000000000000c1";

/// A site with the guest `outside`, which may call one server.
fn site(server: &str) -> Site {
    let site = Site::new();
    site.write("app.wasm", guest("examples/outside"));
    let grants = format!(
        "network.serve = true\nnetwork.outbound = ['{server}']\ncounters = ['*']\nmaps = ['*']\nclaims = ['*']"
    );
    let table = "[tables.notes]\nmaps = 'note:*'\ncolumns = { text = 'text' }";
    site.write("app.policy.toml", format!("[capabilities]\n{grants}\n{table}\n"));
    site
}

/// Starts a node. `otel` has `NAME=value` pairs whose names lack the prefix `OTEL_`.
fn start(site: &Site, name: &str, arguments: &str, otel: &str) -> Running {
    let line = format!("{arguments} --data {name} --node-name {name} --http 127.0.0.1:0");
    let pairs = otel.split_whitespace().chain(["BSP_SCHEDULE_DELAY=20"]);
    let pairs = Vec::from_iter(pairs.map(|pair| format!("OTEL_{pair}")));
    let variables = Vec::from_iter(pairs.iter().map(|pair| pair.split_once('=').unwrap()));
    Running::with(site.path(), name, &Vec::from_iter(line.split_whitespace()), &variables)
}

/// The word that follows `words` in a node's log.
fn address(node: &mut Running, words: &str) -> String {
    node.line(words).split_once(words).unwrap().1.split([' ', '"']).next().unwrap().to_owned()
}

/// Has the guest run its `steps`. With `flags`, the request continues [`TRACE`].
fn post(node: &mut Running, flags: Option<&str>, steps: &str) -> Reply {
    let parent = flags
        .map(|flags| format!("traceparent: 00-{TRACE}-{CALLER}-{flags}\r\ntracestate: v=SECRET,ot=th:8\r\n"));
    let head = format!(
        "POST /SECRET?SECRET HTTP/1.0\r\nhost: test\r\ncookie: SECRET\r\n{}content-length: {}\r\n\r\n",
        parent.unwrap_or_default(),
        steps.len()
    );
    send(&address(node, "listening on http://"), &head, steps.as_bytes())
}

fn stop(mut node: Running) -> String {
    node.signal("TERM");
    let ended = node.end();
    assert_eq!(ended.code, Some(0), "{}", ended.err);
    ended.err
}

#[track_caller]
fn assert_attributes(span: &Span, expected: &[(&str, &str)]) {
    for (key, value) in expected {
        assert_eq!(span.attributes.get(*key).map(String::as_str), Some(*value), "{key} of {span:?}");
    }
}

#[test]
fn one_trace_shows_a_request_and_the_nodes_that_apply_its_write() {
    let collector = Receiver::start(200, None);
    let server = Receiver::start(200, None);
    let site = site(&server.url);
    let otel = format!("EXPORTER_OTLP_ENDPOINT={}", collector.url);
    let flags = "run app.wasm --listen 127.0.0.1:0 --copies 3 --copies-wait 2m --http-access-log true";
    let mut a = start(&site, "a", flags, &format!("{otel} SERVICE_NAME=shop RESOURCE_ATTRIBUTES=zone=north"));
    let peer = format!("serve --peer {}", address(&mut a, "cluster listening on "));
    let _peers = ["b", "c"].map(|name| start(&site, name, &peer, &otel));
    until("three nodes store a write", || post(&mut a, None, "count").status == 200);

    let steps = format!(
        "print SECRET\nquery SECRET\nhttp {}/SECRET?SECRET\nhttp {}\ncount",
        server.url, collector.url
    );
    post(&mut a, Some("01"), &steps).expect(200, "ok");

    let request = collector.span("POST app", |span| span.trace == TRACE);
    assert_eq!((&*request.parent, request.has_failed), (CALLER, false));
    assert_eq!((&*request.state, &*request.attributes["url.scheme"]), ("ot=th:8", "http"));
    assert_attributes(&request, &[("http.response.status_code", "200"), ("numax.module", "app")]);
    assert_attributes(&request, &[("service.name", "shop"), ("service.instance.id", "a"), ("zone", "north")]);
    let child =
        |name, parent: &Span| collector.span(name, |span| span.trace == TRACE && span.parent == parent.id);
    child("queue", &request);
    assert_attributes(&child("copies", &request), &[("numax.copies.stored", "3")]);
    let guest = child("guest", &request);
    assert_attributes(&child("query", &guest), &[("db.response.returned_rows", "1")]);

    let call = collector.span("POST", |span| span.parent == guest.id && !span.has_failed);
    assert_attributes(&call, &[("server.address", "127.0.0.1"), ("http.response.status_code", "200")]);
    let head = server.heads().concat();
    assert!(head.contains(&format!("traceparent: 00-{TRACE}-{}-01\r\n", call.id)), "{head}");
    assert!(head.contains("tracestate: v=SECRET,ot=th:8\r\n"), "{head}");
    assert_attributes(&collector.span("POST", |span| span.has_failed), &[("error.type", "denied")]);

    let commit = child("commit", &guest);
    for node in ["b", "c"] {
        let apply = collector
            .span("apply", |span| span.trace == TRACE && span.attributes["service.instance.id"] == node);
        assert_eq!((&apply.parent, &apply.links), (&commit.id, &vec![commit.id.clone()]));
        assert_attributes(
            &apply,
            &[("numax.batch", &commit.attributes["numax.batch"]), ("service.name", "numax")],
        );
    }

    let recent = site.numax("logs --data a").expect(0, &[]).out;
    assert!(recent.contains(&format!("trace_id={TRACE}")), "{recent}");
    let log = stop(a);
    for words in ["SECRET module=app", "capability denied", "status=200"] {
        let is_tagged = |line: &str| line.contains(words) && line.ends_with(&format!(" trace_id={TRACE}"));
        assert!(log.lines().any(is_tagged), "{words}:\n{log}");
    }
    assert!(!String::from_utf8_lossy(&collector.bodies()).contains("SECRET"));
}

#[test]
fn the_span_of_a_job_links_to_the_request_that_enqueued_it() {
    let collector = Receiver::start(200, None);
    let site = Site::new();
    site.write("app.wasm", guest("examples/jobs"));
    site.write("app.policy.toml", "[capabilities]\nnetwork.serve = true\ncounters = ['*']\n[queues.mail]\n");
    let otel = format!("EXPORTER_OTLP_ENDPOINT={} TRACES_SAMPLER=parentbased_always_off", collector.url);
    let mut node = start(&site, "a", "run app.wasm", &otel);
    let head = format!(
        "GET /200?enqueue=mail,SECRET,0,incr=SECRET+commit+count=SECRET+fail HTTP/1.0\r\nhost: test\r\n\
         traceparent: 00-{TRACE}-{CALLER}-01\r\n\r\n"
    );
    send(&address(&mut node, "listening on http://"), &head, b"").expect(200, "");

    let job = collector.span("job app/mail", |_| true);
    assert_eq!(job.links, [collector.span("guest", |span| span.trace == TRACE).id]);
    assert_ne!(job.trace, TRACE);
    assert_attributes(
        &job,
        &[("numax.job.queue", "mail"), ("numax.job.attempt", "1"), ("error.type", "fail")],
    );
    let guest = collector.span("guest", |span| span.parent == job.id);
    collector.span("commit", |span| span.parent == guest.id);
    let log = stop(node);
    let is_tagged =
        |line: &str| line.contains("a job failed") && line.contains(&format!("trace_id={}", job.trace));
    assert!(log.lines().any(is_tagged), "{log}");
    assert!(!String::from_utf8_lossy(&collector.bodies()).contains("SECRET"));
}

#[test]
fn an_unsampled_request_has_a_trace_id_but_no_spans_and_shutdown_exports_the_rest() {
    let collector = Receiver::start(200, None);
    let server = Receiver::start(200, None);
    let site = site(&server.url);
    let otel = format!("EXPORTER_OTLP_ENDPOINT={} TRACES_SAMPLER=parentbased_always_off", collector.url);
    let mut node = start(&site, "a", "run app.wasm --log-format json", &otel);
    post(&mut node, Some("00"), &format!("count\nhttp {}", server.url)).expect(200, "");
    assert!(server.heads()[0].contains(&format!("traceparent: 00-{TRACE}-{CALLER}-00\r\n")));

    // A malformed header starts a new trace.
    post(&mut node, Some("zz"), &format!("print hello\nhttp {}", server.url)).expect(200, "");
    let line: Value = serde_json::from_str(&node.line("hello")).unwrap();
    let trace = line["trace_id"].as_str().unwrap();
    assert!(trace != TRACE && server.heads()[1].contains(&format!("traceparent: 00-{trace}-")), "{line}");

    post(&mut node, Some("01"), "claim SECRET\nSECRET").expect(500, "");
    assert!(node.line("a request failed").contains(TRACE));
    stop(node);
    assert!(collector.span("guest", |_| true).has_failed && !collector.span("claim", |_| true).has_failed);
    assert_attributes(&collector.span("POST app", |span| span.has_failed), &[("error.type", "500")]);
    assert_eq!(collector.spans().iter().filter(|span| span.name.starts_with("POST")).count(), 1);
    assert!(!String::from_utf8_lossy(&collector.bodies()).contains("SECRET"));
}

#[test]
fn tracing_is_off_by_default_and_after_an_unsupported_setting() {
    let collector = Receiver::start(200, None);
    let server = Receiver::start(200, None);
    let site = site(&server.url);
    let grpc = format!("EXPORTER_OTLP_ENDPOINT={} EXPORTER_OTLP_PROTOCOL=grpc", collector.url);
    for (otel, warns) in [("", false), (&*grpc, true)] {
        let mut node = start(&site, "a", "run app.wasm", otel);
        post(&mut node, Some("01"), &format!("print hello\nhttp {}", server.url)).expect(200, "");
        let log = stop(node);
        assert_eq!(
            log.contains(r#"tracing is off: OTEL_EXPORTER_OTLP_PROTOCOL is "grpc": use http/protobuf"#),
            warns
        );
        assert!(log.contains("hello") && !log.contains("trace_id"), "{log}");
    }
    assert!(collector.heads().is_empty() && server.heads().len() == 2);
    assert!(!server.heads().concat().contains("traceparent"));
}

#[test]
fn a_failing_collector_is_reported_once_and_holds_up_nothing() {
    let refusing = Receiver::start(401, None);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let site = site(&refusing.url);
    // A node that waited for the silent collector would wait for an hour.
    let silent =
        format!("http://{} EXPORTER_OTLP_TIMEOUT=3600000 BSP_MAX_QUEUE_SIZE=8", silent.local_addr().unwrap());
    for (endpoint, reason) in [(&refusing.url, "status code: 401"), (&silent, "does not keep up")] {
        let otel = format!("EXPORTER_OTLP_HEADERS=key=SECRET EXPORTER_OTLP_ENDPOINT={endpoint}");
        let mut node = start(&site, "a", "run app.wasm", &otel);
        for _ in 0..2 {
            (0..10).for_each(|_| drop(post(&mut node, None, "count").expect(200, "ok")));
            assert!(node.line("cannot export traces").contains(reason));
        }
        let log = stop(node);
        assert_eq!(
            log.lines().filter(|line| line.contains("WARN") || line.contains("ERROR")).count(),
            1,
            "{log}"
        );
        assert!(!log.contains("SECRET"), "{log}");
    }
    assert!(
        refusing.heads()[0].starts_with("POST /v1/traces ") && refusing.heads()[0].contains("key: SECRET")
    );
}

#[test]
fn what_a_collector_says_in_a_successful_response_is_logged_once() {
    // The first three bodies are a `partial_success` with `rejected_spans`, `error_message` or both.
    for (body, words) in [
        ("\x0a\x0a\x08\x03\x12\x06quota\n", r#"the collector rejected 3 of them: "quota\n""#),
        ("\x0a\x02\x08\x01", "the collector rejected 1 of them; see its log"),
        ("\x0a\x05\x12\x03old", r#"takes the spans, but warns: "old""#),
        (
            r#"{"partialSuccess":{"rejectedSpans":"3","errorMessage":"full"}}"#,
            r#"rejected 3 of them: "full""#,
        ),
        (r#"{"partial_success":{"rejected_spans":2}}"#, "the collector rejected 2 of them"),
        ("\n<!DOCTYPE html><title>Log in</title>", "the response is a web page"),
        (r#"{"error":"no key"}"#, "response is not OTLP"),
    ] {
        let collector = Receiver::with_body(200, body, None);
        let site = site(&collector.url);
        let mut node =
            start(&site, "a", "run app.wasm", &format!("EXPORTER_OTLP_ENDPOINT={}", collector.url));
        for _ in 0..2 {
            post(&mut node, None, "count").expect(200, "ok");
            node.line(words);
        }
        let log = stop(node);
        assert_eq!(log.matches("WARN").count(), 1, "{log}");
    }
}

#[test]
fn empty_variables_are_unset_and_values_are_percent_decoded() {
    let collector = Receiver::start(200, None);
    let site = site(&collector.url);
    let otel = format!(
        "EXPORTER_OTLP_ENDPOINT={} EXPORTER_OTLP_TRACES_ENDPOINT= EXPORTER_OTLP_TIMEOUT=0 SERVICE_NAME= \
         EXPORTER_OTLP_HEADERS=key=a%20b%2541 EXPORTER_OTLP_TRACES_HEADERS= RESOURCE_ATTRIBUTES=zone=eu%20west%2C1",
        collector.url
    );
    let mut node = start(&site, "a", "run app.wasm", &otel);
    post(&mut node, None, "count").expect(200, "ok");
    assert_attributes(
        &collector.span("POST app", |_| true),
        &[("zone", "eu west,1"), ("service.name", "numax")],
    );
    assert!(collector.heads()[0].contains("key: a b%41\r\n"), "{:?}", collector.heads());
}

#[test]
fn an_https_collector_needs_a_trusted_certificate_and_can_ask_for_the_nodes() {
    let [server, client] =
        [(); 2].map(|()| rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap());
    let mut clients = rustls::RootCertStore::empty();
    clients.add(client.cert.der().clone()).unwrap();
    let clients = rustls::server::WebPkiClientVerifier::builder(clients.into()).build().unwrap();
    let tls = rustls::ServerConfig::builder().with_client_cert_verifier(clients);
    let tls = tls.with_single_cert(
        vec![server.cert.der().clone()],
        server.signing_key.serialize_der().try_into().unwrap(),
    );
    let collector = Receiver::start(200, Some(tls.unwrap()));
    let site = site(&collector.url);
    site.write("server.pem", server.cert.pem());
    site.write("client.pem", client.cert.pem() + &client.signing_key.serialize_pem());
    let request = |variables: &str| {
        let identity = "EXPORTER_OTLP_CLIENT_CERTIFICATE=client.pem EXPORTER_OTLP_CLIENT_KEY=client.pem";
        let otel = format!("EXPORTER_OTLP_ENDPOINT={} {identity} {variables}", collector.url);
        let mut node = start(&site, "a", "run app.wasm", &otel);
        post(&mut node, Some("01"), "count").expect(200, "ok");
        node
    };
    request("EXPORTER_OTLP_CERTIFICATE=none.pem").line("tracing is off: OTEL_EXPORTER_OTLP_CERTIFICATE");
    request("").line("cannot export traces, so spans are dropped");
    assert!(collector.heads().is_empty());
    let _node = request("EXPORTER_OTLP_CERTIFICATE=server.pem");
    collector.span("commit", |span| span.trace == TRACE);
}
