//! HTTP itself: bodies, headers, instances.

use std::sync::atomic::{AtomicU64, Ordering};
use test_guests::{answer, incr, read_all, response, target, write};
use wasip2::clocks::monotonic_clock;
use wasip2::http::types::{Fields, IncomingRequest, OutgoingBody, OutgoingResponse, ResponseOutparam};
use wasip2::io::streams::StreamError;

struct Web;

wasip2::http::proxy::export!(Web);

/// How many requests this instance has been given.
static REQUESTS: AtomicU64 = AtomicU64::new(0);

impl wasip2::exports::http::incoming_handler::Guest for Web {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let requests = REQUESTS.fetch_add(1, Ordering::Relaxed) + 1;
        let (path, query) = target(&request);
        match path.as_str() {
            "/instance" => answer(out, 200, &requests.to_string()),
            "/body" => {
                let body = request.consume().expect("a body");
                if query == "kept" {
                    std::mem::forget(body);
                }
                answer(out, 200, &requests.to_string());
            }
            "/echo" => echo(&request, out),
            "/bytes" => bytes(query.parse().expect("a number"), out),
            "/request" => describe(&request, out),
            "/hold" => hold(&request, out),
            "/abandoned" => ResponseOutparam::set(out, Ok(response(200, Some(0)).0)),
            "/trap" => give_up(),
            "/grow" => {
                let mib: usize = query.parse().expect("a number");
                let block = std::hint::black_box(vec![1_u8; mib << 20]);
                answer(out, 200, &block.len().to_string());
            }
            // How many bytes of new memory are not zero. It leaves none so.
            "/residue" => {
                let pages = 16;
                let page = 1 << 16;
                let start = std::arch::wasm32::memory_grow(0, pages) * page;
                // SAFETY: these pages are new, and no allocator knows of them.
                let new = unsafe { std::slice::from_raw_parts_mut(start as *mut u8, pages * page) };
                let left = new.iter().filter(|byte| **byte != 0).count();
                std::hint::black_box(new).fill(0xAA);
                answer(out, 200, &left.to_string());
            }
            "/keep" | "/keep-stalled" => {
                let mib: usize = query.parse().expect("a number");
                let block = std::hint::black_box(Vec::<u8>::with_capacity(mib << 20));
                if path == "/keep" {
                    hold(&request, out)
                } else {
                    events("text/plain", out)
                }
                drop(block);
            }
            "/poll" => {
                monotonic_clock::subscribe_duration(query.parse::<u64>().expect("milliseconds") * 1_000_000)
                    .block();
                answer(out, 200, "");
            }
            "/go-on" => {
                answer(out, 200, "done");
                monotonic_clock::subscribe_duration(3_600_000_000_000).block();
            }
            "/trailers" => {
                let (response, body) = response(200, None);
                ResponseOutparam::set(out, Ok(response));
                OutgoingBody::finish(body, Some(Fields::new())).expect("finish");
                monotonic_clock::subscribe_duration(50_000_000).block();
                incr("behind");
            }
            "/hoard" => hoard(out),
            "/hoard-headers" => {
                let full = |_| Fields::from_list(&[("x".to_owned(), vec![b'x'; 60_000])]).expect("headers");
                let all: Vec<_> = (0..1000).map(full).collect();
                answer(out, 200, &all.len().to_string());
            }
            "/hoard-views" => {
                let full = || Fields::from_list(&[("x".to_owned(), vec![b'x'; 60_000])]).expect("headers");
                let all: Vec<_> = (0..1000).map(|_| OutgoingResponse::new(full()).headers()).collect();
                answer(out, 200, &all.len().to_string());
            }
            "/hoard-bodies" => {
                let body = |_| OutgoingResponse::new(Fields::new()).body().expect("a body");
                let all: Vec<_> = (0..19_000).map(body).collect();
                answer(out, 200, &all.len().to_string());
            }
            path if path.starts_with("/events") => events("text/event-stream", out),
            "/stall" | "/stall/1" | "/stall/2" | "/stall/3" => events("text/plain", out),
            "/leak" => loop {
                std::mem::forget(wasip2::cli::stdout::get_stdout());
            },
            "/timers" => loop {
                std::mem::forget(monotonic_clock::subscribe_duration(3_600_000_000_000));
            },
            "/many-headers" => {
                let headers = Fields::new();
                (0..600).for_each(|_| headers.append("a", b"").expect("append"));
                answer(out, 200, "");
            }
            "/repeated-name" => {
                Fields::new().set(&"x".repeat(40_000), &vec![Vec::new(); 400]).expect("set");
                answer(out, 200, "");
            }
            "/recurse" => recurse(),
            "/shout" => {
                let stdout = wasip2::cli::stdout::get_stdout();
                let text = vec![b'x'; 64 << 10];
                loop {
                    stdout.write(&text).expect("write");
                }
            }
            "/store" => match numax::Map("m").set(query, vec![0; 100_000].as_slice()) {
                Ok(()) => answer(out, 200, ""),
                Err(error) => answer(out, 507, &error.to_string()),
            },
            "/long-keys" => {
                let fields = (0..query.parse().expect("a number")).map(|_| "k".repeat(8000));
                answer(out, 200, &format!("{:?}", numax::Map("m").get_many(fields).map(|all| all.len())));
            }
            "/unstore" => answer(out, 200, &format!("{:?}", numax::Map("m").remove(query))),
            "/write" => {
                let value = vec![0; query.parse().expect("a number")];
                let error = (0..).find_map(|n| numax::Map("m").set(n.to_string(), value.as_slice()).err());
                answer(out, 500, &format!("{error:?}"));
            }
            "/caught" => {
                eprintln!("the reason");
                answer(out, 500, "internal error");
            }
            "/head" => {
                let (response, body) = response(200, Some(5));
                ResponseOutparam::set(out, Ok(response));
                OutgoingBody::finish(body, None).expect("finish");
                incr("heads");
            }
            "/continue" => answer(out, 100, ""),
            "/forget" => std::mem::forget(out),
            "/spin" => loop {
                std::hint::black_box(());
            },
            "/visits" => answer(out, 200, &numax::Counter("visits").get().expect("get").to_string()),
            // Writes after the response headers. The body is the query.
            "/visit-late" => {
                let (response, body) = response(200, Some(query.len()));
                ResponseOutparam::set(out, Ok(response));
                incr("visits");
                write(&body.write().expect("write"), query.as_bytes());
                OutgoingBody::finish(body, None).expect("finish");
            }
            // Writes, and responds with the headers in the query: `name=value&name=value`.
            "/cors" => {
                incr("visits");
                let headers = query.split('&').filter_map(|header| header.split_once('='));
                let headers: Vec<_> = headers.map(|(name, value)| (name.to_owned(), value.into())).collect();
                let response = OutgoingResponse::new(Fields::from_list(&headers).expect("headers"));
                let body = response.body().expect("body");
                ResponseOutparam::set(out, Ok(response));
                OutgoingBody::finish(body, None).expect("finish");
            }
            "/visit" => {
                incr("visits");
                answer(out, 200, "");
            }
            _ => answer(out, 404, "the guest has no such path"),
        }
    }
}

fn recurse() {
    static DEPTH: AtomicU64 = AtomicU64::new(1);
    if DEPTH.fetch_add(1, Ordering::Relaxed) > 0 {
        recurse();
        std::hint::black_box(());
    }
}

#[inline(never)]
fn give_up() {
    panic!("as asked");
}

/// Sends the request's body back while it comes.
fn echo(request: &IncomingRequest, out: ResponseOutparam) {
    let incoming = request.consume().expect("consume");
    let input = incoming.stream().expect("stream");
    let (response, body) = response(200, None);
    ResponseOutparam::set(out, Ok(response));
    let output = body.write().expect("write");
    loop {
        match output.blocking_splice(&input, 64 << 10) {
            Ok(_) => {}
            Err(StreamError::Closed) => break,
            Err(e) => panic!("{e:?}"),
        }
    }
    drop(output);
    OutgoingBody::finish(body, None).expect("finish");
}

/// As many bytes as asked for, numbered by their place.
fn bytes(count: usize, out: ResponseOutparam) {
    let (response, body) = response(200, Some(count));
    ResponseOutparam::set(out, Ok(response));
    let output = body.write().expect("write");
    let pattern: Vec<u8> = (0..=250).cycle().take(4096 + 251).collect();
    let mut sent = 0;
    while sent < count {
        let length = (count - sent).min(4096);
        write(&output, &pattern[sent % 251..][..length]);
        sent += length;
    }
    drop(output);
    OutgoingBody::finish(body, None).expect("finish");
}

/// The request as the guest sees it.
fn describe(request: &IncomingRequest, out: ResponseOutparam) {
    let mut text = format!(
        "{:?} {} {:?} {:?}\n",
        request.method(),
        request.path_with_query().unwrap_or_default(),
        request.scheme(),
        request.authority(),
    );
    for (name, value) in request.headers().entries() {
        text.push_str(&format!("{name}: {}\n", String::from_utf8_lossy(&value)));
    }
    let incoming = request.consume().expect("consume");
    let body = read_all(&incoming.stream().expect("stream"));
    text.push_str(&format!("{} bytes\n", body.len()));
    answer(out, 200, &text);
}

/// Answers with a head at once and ends when the request does.
fn hold(request: &IncomingRequest, out: ResponseOutparam) {
    let (response, body) = response(200, None);
    ResponseOutparam::set(out, Ok(response));
    let output = body.write().expect("write");
    write(&output, b"held");
    let incoming = request.consume().expect("consume");
    read_all(&incoming.stream().expect("stream"));
    drop(output);
    OutgoingBody::finish(body, None).expect("finish");
}

/// One event, and then nothing for an hour.
fn events(kind: &str, out: ResponseOutparam) {
    let headers = Fields::from_list(&[("content-type".to_owned(), kind.into())]).expect("headers");
    let response = OutgoingResponse::new(headers);
    let body = response.body().expect("body");
    ResponseOutparam::set(out, Ok(response));
    write(&body.write().expect("write"), b"data: 1\n\n");
    monotonic_clock::subscribe_duration(3_600_000_000_000).block();
}

/// Makes a thousand answers, fills each with as much as the host takes, and gives another one.
fn hoard(out: ResponseOutparam) {
    let full = |_| {
        let (response, body) = response(200, None);
        let stream = body.write().expect("write");
        while let room @ 1.. = stream.check_write().expect("check") {
            stream.write(&vec![0; room.try_into().expect("a size")]).expect("write");
        }
        response
    };
    let all: Vec<_> = (0..1000).map(full).collect();
    answer(out, 200, &all.len().to_string());
}
