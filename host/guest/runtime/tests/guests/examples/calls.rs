//! Calls the function that the request's body names and answers with what came of it: `ok`, or the error's kind and
//! text. A function is named as `interface#function`; the key, field and so on are always `x`.

use numax::bindings::imports::numax::runtime::{
    changes, cluster, common, info, jobs, live, maps, messaging, timers, turn,
};
use test_guests::{answer, read_all};
use wasip2::clocks::{monotonic_clock, wall_clock};
use wasip2::http::outgoing_handler;
use wasip2::http::types::{Fields, IncomingRequest, OutgoingRequest, ResponseOutparam, Scheme};
use wasip2::random::{insecure, insecure_seed, random};
use wasip2::sockets::network::{ErrorCode, IpAddressFamily};
use wasip2::sockets::{instance_network, ip_name_lookup, tcp_create_socket, udp_create_socket};

struct Calls;

wasip2::http::proxy::export!(Calls);

impl wasip2::exports::http::incoming_handler::Guest for Calls {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let body = request.consume().expect("consume");
        let text = read_all(&body.stream().expect("stream"));
        let text = String::from_utf8(text).expect("text");
        // A key, behind a space, instead of `x`.
        let (name, key) = text.split_once(' ').unwrap_or((&text, "x"));
        answer(out, 200, &call(name, key));
    }
}

/// What a call came to.
trait Outcome {
    fn text(self) -> String;
}

impl<T> Outcome for Result<T, common::Error> {
    fn text(self) -> String {
        match self {
            Ok(_) => "ok".into(),
            Err(common::Error::Denied(line)) => format!("denied {line}"),
            Err(common::Error::Invalid(why)) => format!("invalid {why}"),
            Err(common::Error::Quota(why)) => format!("quota {why}"),
            Err(common::Error::Unavailable(why)) => format!("unavailable {why}"),
        }
    }
}

/// WASI's own errors have names only.
fn wasi<T>(result: Result<T, impl std::fmt::Debug>) -> String {
    result.map_or_else(|e| format!("{e:?}"), |_| "ok".into())
}

fn socket<T>(result: Result<T, ErrorCode>) -> String {
    result.map_or_else(|e| e.name().to_owned(), |_| "ok".into())
}

fn call(name: &str, key: &str) -> String {
    match name.split_once('#') {
        Some(("numax:runtime/changes", "watch")) => changes::watch("counters", key).text(),
        Some(("numax:runtime/maps", "entries-packed")) => {
            let all = common::Range {
                prefix: String::new(),
                after: None,
                before: None,
                backwards: false,
                limit: 0,
            };
            maps::entries_packed(key, &all).text()
        }
        Some(("numax:runtime/live", f)) => live_call(f, key),
        Some(("numax:runtime/timers", "every")) => timers::every(key, 1000).text(),
        Some(("numax:runtime/timers", "cron")) => {
            timers::cron(key, "* * * * *", timers::Scope::EveryNode).text()
        }
        Some(("numax:runtime/messaging", "publish")) => messaging::publish(key, b"x").text(),
        Some(("numax:runtime/messaging", "subscribe")) => messaging::subscribe(key).text(),
        Some(("numax:runtime/turn", "lock")) => turn::lock(&[key.to_owned()]).text(),
        Some(("numax:runtime/turn", "once")) => turn::once(key, 1000).text(),
        Some(("numax:runtime/jobs", "enqueue")) => jobs::enqueue(key, b"x", 0, None).text(),
        Some(("numax:runtime/jobs", "cancel")) => jobs::cancel(key, "x").text(),
        Some(("numax:runtime/jobs", "cancel-key")) => jobs::cancel_key(key, "x").text(),
        Some((_, f)) => other_call(f, key),
        None => unknown(name),
    }
}

fn unknown(name: &str) -> String {
    format!("this guest cannot call {name}")
}

fn live_call(f: &str, key: &str) -> String {
    match f {
        "follow" => live::follow("counters", key, false).text(),
        "edit" => live::edit(key, false, "x").text(),
        "listen" => live::listen(key, false).text(),
        "recheck" => live::recheck("counters", key, None).text(),
        other => unknown(other),
    }
}

fn other_call(f: &str, key: &str) -> String {
    match f {
        "node" => info::node().unwrap_or_else(|e| Err::<(), _>(e).text()),
        "peers" => cluster::peers().map_or_else(
            |e| Err::<(), _>(e).text(),
            |peers| peers.iter().map(|p| format!("{} {:?}", p.name, p.state)).collect::<Vec<_>>().join(" "),
        ),
        "name" => info::name(),
        "grants" => info::grants().join("\n"),
        "get-random-bytes" => random::get_random_bytes(32).len().to_string(),
        "get-random-u64" => {
            std::hint::black_box(random::get_random_u64());
            "ok".into()
        }
        "get-insecure-random-bytes" => insecure::get_insecure_random_bytes(32).len().to_string(),
        "insecure-seed" => {
            std::hint::black_box(insecure_seed::insecure_seed());
            "ok".into()
        }
        "monotonic-now" => monotonic_clock::now().to_string(),
        "wall-now" => wall_clock::now().seconds.to_string(),
        "subscribe-instant" => {
            monotonic_clock::subscribe_instant(0).block();
            "ok".into()
        }
        "subscribe-duration" => {
            monotonic_clock::subscribe_duration(0).block();
            "ok".into()
        }
        "get-environment" => std::env::vars().map(|(k, v)| format!("{k}={v}")).collect::<Vec<_>>().join(" "),
        "get-directories" => wasip2::filesystem::preopens::get_directories().len().to_string(),
        "open-file" => wasi(std::fs::File::open("/etc/passwd").map_err(|e| e.kind())),
        "handle" => outbound(key),
        "resolve-addresses" => {
            let network = instance_network::instance_network();
            socket(ip_name_lookup::resolve_addresses(&network, "example.com"))
        }
        "create-tcp-socket" => socket(tcp_create_socket::create_tcp_socket(IpAddressFamily::Ipv4)),
        "create-udp-socket" => socket(udp_create_socket::create_udp_socket(IpAddressFamily::Ipv4)),
        other => unknown(other),
    }
}

fn outbound(authority: &str) -> String {
    let request = OutgoingRequest::new(Fields::new());
    request.set_scheme(Some(&Scheme::Https)).expect("scheme");
    request.set_authority(Some(authority)).expect("authority");
    request.set_path_with_query(Some("/")).expect("path");
    match outgoing_handler::handle(request, None) {
        Ok(answer) => {
            answer.subscribe().block();
            wasi(answer.get().expect("ready").expect("first"))
        }
        Err(code) => format!("{code:?}"),
    }
}
