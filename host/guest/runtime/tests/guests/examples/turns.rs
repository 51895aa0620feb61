//! Known sequences of increments and commit points, by path.

use std::sync::atomic::{AtomicU64, Ordering};

use numax::{Counter, Register, info, local, turn};
use test_guests::{answer, incr, response, target, write};
use wasip2::cli::stdout::get_stdout;
use wasip2::clocks::monotonic_clock;
use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    ErrorCode, Fields, FutureIncomingResponse, IncomingRequest, Method, OutgoingBody, OutgoingRequest,
    OutgoingResponse, ResponseOutparam, Scheme,
};
use wasip2::io::poll;
use wasip2::io::streams::{InputStream, StreamError};
use wasip2::sockets::{instance_network, ip_name_lookup};

/// What this instance has read once.
static SEEN: AtomicU64 = AtomicU64::new(0);

struct Turns;

wasip2::http::proxy::export!(Turns);

impl wasip2::exports::http::incoming_handler::Guest for Turns {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let (path, _) = target(&request);
        match path.as_str() {
            "/seq" | "/trap" | "/nofinish" => sequence(&path, out),
            "/trap-before" => {
                incr("a");
                panic!("before the head");
            }
            "/write" => unflushed_write(out),
            "/print" => print(out),
            "/reuse" => reused_handle(out),
            "/out" | "/out-learned" => outbound(&path, out),
            "/run-on" => run_on(&request, out),
            "/remember" => {
                SEEN.store(Counter("a").get().expect("value"), Ordering::Relaxed);
                answer(out, 200, &SEEN.load(Ordering::Relaxed).to_string());
                println!("remembers");
            }
            "/remembered" => answer(out, 200, &SEEN.load(Ordering::Relaxed).to_string()),
            "/hold" | "/hold-trap" => hold(&path, out),
            "/trailers" => trailers(&request, out),
            "/wait" => {
                incr("s");
                monotonic_clock::subscribe_duration(3_600_000_000_000).block();
                incr("s");
                drop(out);
            }
            "/spin" => {
                incr("committed");
                poll::poll(&[&monotonic_clock::subscribe_duration(0)]);
                incr("open");
                loop {
                    std::hint::black_box(());
                }
            }
            "/late" | "/late-empty" => late(&request, &path, out),
            "/full" | "/full-trap" => full(&request, &["one", "two"], path == "/full-trap", out),
            "/empty" | "/empty-trap" => full(&request, &[], path == "/empty-trap", out),
            "/bare" => bare(&request, out),
            "/short" | "/long" => misannounced(&request, &path, out),
            "/exit" => {
                incr("a");
                let _ = out;
                std::process::exit(0);
            }
            "/read" => answer(out, 200, &Counter("a").get().expect("value").to_string()),
            "/points" => points(&request, out),
            "/harmless" => harmless(&request, out),
            "/denied-then-ok" => {
                incr("a");
                local::set("not-granted", "x").expect_err("denied");
                answer(out, 200, "went on");
            }
            "/no-answer" => {
                incr("a");
                drop(out);
                monotonic_clock::subscribe_duration(1_000_000).block();
                incr("b");
            }
            "/fail" => {
                incr("lost");
                answer(out, 500, "sorry\n");
                incr("kept");
            }
            "/refuse" => {
                incr("lost");
                turn::rollback();
                incr("kept");
                answer(out, 409, "no\n");
            }
            "/outgrow" => {
                let edited = numax::Doc("t").apply_update(&letters(55_000));
                turn::rollback();
                incr("kept");
                answer(out, 409, &format!("{edited:?}"));
            }
            "/lock" | "/lock-grow" | "/lock-edit" => {
                turn::lock_here("lock").expect("lock");
                let seen = Counter("locked").get().expect("value");
                while Counter("go").get().expect("value") == 0 {}
                if path == "/lock-grow" {
                    std::hint::black_box(Vec::<u8>::with_capacity(12 << 20));
                } else if path == "/lock-edit" {
                    numax::Doc("t").apply_update(&letters(20_000)).expect("edit");
                }
                incr("locked");
                answer(out, 200, &seen.to_string());
            }
            "/lock-respond" | "/lock-commit-sleep" | "/lock-sleep" => {
                turn::lock_here("lock").expect("lock");
                if path == "/lock-commit-sleep" {
                    turn::commit();
                }
                if path != "/lock-respond" {
                    std::thread::sleep(std::time::Duration::from_millis(1));
                }
                answer(out, 200, "done");
            }
            "/lock-first" | "/edit-first" => in_order(path == "/lock-first", out),
            "/locks" => {
                let taken = (0..1000).take_while(|n| turn::lock_here(&n.to_string()).is_ok()).count();
                answer(out, 200, &taken.to_string());
            }
            "/error-code" => {
                incr("a");
                ResponseOutparam::set(out, Err(ErrorCode::DestinationNotFound));
            }
            _ => answer(out, 404, ""),
        }
    }
}

/// a×3, head, (b, frame)×3, c, end, e, return.
fn sequence(path: &str, out: ResponseOutparam) {
    for _ in 0..3 {
        incr("a");
    }
    let (response, body) = response(200, None);
    ResponseOutparam::set(out, Ok(response));
    let stream = body.write().expect("write");
    for chunk in ["one", "two", "three"] {
        incr("b");
        write(&stream, chunk.as_bytes());
        if path == "/trap" && chunk == "two" {
            incr("d");
            incr("d");
            panic!("in the middle of a body");
        }
    }
    drop(stream);
    incr("c");
    if path == "/nofinish" {
        panic!("before finish");
    }
    OutgoingBody::finish(body, None).expect("finish");
    incr("e");
}

/// The write and the flush that do not wait, each a batch.
fn unflushed_write(out: ResponseOutparam) {
    let (response, body) = response(200, None);
    ResponseOutparam::set(out, Ok(response));
    let stream = body.write().expect("write");
    let ready = stream.subscribe();
    incr("w");
    ready.block();
    assert!(stream.check_write().expect("check") > 0);
    incr("w");
    stream.write(b"sync-write").expect("write");
    incr("w");
    stream.flush().expect("flush");
    incr("w");
    poll::poll(&[&ready]);
    drop((ready, stream));
    OutgoingBody::finish(body, None).expect("finish");
}

/// Standard output between increments: one batch.
fn print(out: ResponseOutparam) {
    incr("a");
    println!("first line");
    incr("a");
    println!("second line");
    eprintln!("to the other stream");
    incr("a");
    answer(out, 200, "");
}

/// A body that gets the number of a standard stream's handle is a body.
fn reused_handle(out: ResponseOutparam) {
    let (response, body) = response(200, None);
    let stdout = get_stdout();
    incr("r");
    stdout.blocking_write_and_flush(b"a line\n").expect("stdout");
    incr("r");
    ResponseOutparam::set(out, Ok(response));
    drop(stdout);
    let stream = body.write().expect("write");
    incr("r");
    write(&stream, b"one");
    incr("r");
    write(&stream, b"two");
    drop(stream);
    OutgoingBody::finish(body, None).expect("finish");
}

/// a, a commit point, then the whole request body, a commit point, a line of output, and an answer. Writes nothing
/// behind the first commit point.
fn run_on(request: &IncomingRequest, out: ResponseOutparam) {
    let commit = || poll::poll(&[&monotonic_clock::subscribe_duration(0)]);
    incr("a");
    commit();
    let incoming = request.consume().expect("consume");
    test_guests::read_all(&incoming.stream().expect("stream"));
    commit();
    println!("ran on");
    answer(out, 200, "");
}

/// Writes to a key and keeps its turn open until a counter of another name moves; then answers with what it reads.
fn hold(path: &str, out: ResponseOutparam) {
    let value = |key: &str| Counter(key).get().expect("value");
    incr("a");
    incr("a");
    assert!(value("a") >= 2, "its own writes");
    println!("holds");
    while value("go") == 0 {}
    if path == "/hold-trap" {
        panic!("with an open turn");
    }
    answer(out, 200, &value("a").to_string());
}

/// o, request, p, its body, its end, q, its answer. The answer is the status, or what the host refused it with.
fn outbound(path: &str, out: ResponseOutparam) {
    let (request, request_body) = post("example.invalid");
    incr("o");
    let answer_to_come = outgoing_handler::handle(request, None).expect("handle");
    let stream = request_body.write().expect("write");
    incr("p");
    // Nobody may be reading by now.
    let _ = stream.blocking_write_and_flush(b"request");
    drop(stream);
    let _ = OutgoingBody::finish(request_body, None);
    incr("q");
    let text = outcome(&answer_to_come);
    if path == "/out-learned" {
        incr("learned");
    }
    answer(out, 200, &text);
}

fn post(authority: &str) -> (OutgoingRequest, OutgoingBody) {
    let request = OutgoingRequest::new(Fields::new());
    request.set_method(&Method::Post).expect("method");
    request.set_scheme(Some(&Scheme::Http)).expect("scheme");
    request.set_authority(Some(authority)).expect("authority");
    request.set_path_with_query(Some("/x")).expect("path");
    let body = request.body().expect("body");
    (request, body)
}

fn outcome(answer: &FutureIncomingResponse) -> String {
    answer.subscribe().block();
    match answer.get().expect("ready").expect("first") {
        Ok(response) => response.status().to_string(),
        Err(code) => format!("{code:?}"),
    }
}

fn trailers(request: &IncomingRequest, out: ResponseOutparam) {
    let headers = Fields::new();
    headers.set("trailer", &[b"x-sum, x-two".to_vec()]).expect("header");
    let response = OutgoingResponse::new(headers);
    let body = response.body().expect("body");
    ResponseOutparam::set(out, Ok(response));
    let stream = body.write().expect("write");
    write(&stream, b"body");
    drop(stream);
    let incoming = request.consume().expect("consume");
    test_guests::read_all(&incoming.stream().expect("stream"));
    incr("t");
    let values = [("x-sum", "42"), ("x-two", "a"), ("x-two", "b")];
    let values = values.map(|(name, value)| (name.to_owned(), value.as_bytes().to_vec()));
    let trailers = Fields::from_list(&values).expect("fields");
    OutgoingBody::finish(body, Some(trailers)).expect("finish");
}

/// a, head, "one", then the whole request body, b, "two", end. Or the same with an empty write behind "one".
fn late(request: &IncomingRequest, path: &str, out: ResponseOutparam) {
    let (response, body) = response(200, None);
    incr("a");
    ResponseOutparam::set(out, Ok(response));
    let stream = body.write().expect("write");
    write(&stream, b"one");
    if path == "/late-empty" {
        stream.write(b"").expect("write");
    }
    let incoming = request.consume().expect("consume");
    test_guests::read_all(&incoming.stream().expect("stream"));
    incr("b");
    write(&stream, b"two");
    incr("never");
    drop(stream);
    OutgoingBody::finish(body, None).expect("finish");
}

/// The whole announced body, then the whole request body, f, end.
fn full(request: &IncomingRequest, chunks: &[&str], traps: bool, out: ResponseOutparam) {
    let (response, body) = response(200, Some(chunks.concat().len()));
    ResponseOutparam::set(out, Ok(response));
    let stream = body.write().expect("write");
    for chunk in chunks {
        write(&stream, chunk.as_bytes());
    }
    drop(stream);
    incr("all-written");
    let incoming = request.consume().expect("consume");
    test_guests::read_all(&incoming.stream().expect("stream"));
    incr("f");
    if traps {
        panic!("before finish");
    }
    OutgoingBody::finish(body, None).expect("finish");
}

/// a, an answer that has no body, the whole request body, b.
fn bare(request: &IncomingRequest, out: ResponseOutparam) {
    incr("a");
    let response = OutgoingResponse::new(Fields::new());
    response.set_status_code(204).expect("status");
    ResponseOutparam::set(out, Ok(response));
    let incoming = request.consume().expect("consume");
    test_guests::read_all(&incoming.stream().expect("stream"));
    incr("b");
}

/// Announces six bytes, and writes three or nine; then the whole request body, and the end.
fn misannounced(request: &IncomingRequest, path: &str, out: ResponseOutparam) {
    let (response, body) = response(200, Some(6));
    ResponseOutparam::set(out, Ok(response));
    let stream = body.write().expect("write");
    for chunk in if path == "/short" { &["one"][..] } else { &["one", "two", "three"] } {
        // What is too much is refused here already.
        let _ = stream.blocking_write_and_flush(chunk.as_bytes());
    }
    drop(stream);
    let incoming = request.consume().expect("consume");
    test_guests::read_all(&incoming.stream().expect("stream"));
    OutgoingBody::finish(body, None).expect_err("another length");
}

/// Every commit point that can be reached without more grants, an increment of a key of its own before each.
fn points(request: &IncomingRequest, out: ResponseOutparam) {
    let incoming = request.consume().expect("consume");
    let input = incoming.stream().expect("stream");
    let now = monotonic_clock::subscribe_instant(0);
    let (response, body) = response(200, None);

    incr("wasi:io/poll#poll");
    poll::poll(&[&now]);
    incr("wasi:io/poll#[method]pollable.block");
    now.block();
    incr("wasi:io/streams#[method]input-stream.blocking-read");
    input.blocking_read(1).expect("read");
    incr("wasi:io/streams#[method]input-stream.blocking-skip");
    input.blocking_skip(1).expect("skip");
    incr("wasi:http/types#[static]response-outparam.set");
    ResponseOutparam::set(out, Ok(response));

    let stream = body.write().expect("write");
    let room = || while stream.check_write().expect("check") == 0 {};
    incr("wasi:io/streams#[method]output-stream.blocking-write-and-flush");
    stream.blocking_write_and_flush(b"x").expect("write");
    incr("wasi:io/streams#[method]output-stream.blocking-write-zeroes-and-flush");
    stream.blocking_write_zeroes_and_flush(1).expect("zeroes");
    room();
    incr("wasi:io/streams#[method]output-stream.write");
    stream.write(b"x").expect("write");
    incr("wasi:io/streams#[method]output-stream.flush");
    stream.flush().expect("flush");
    incr("wasi:io/streams#[method]output-stream.blocking-flush");
    stream.blocking_flush().expect("flush");
    room();
    incr("wasi:io/streams#[method]output-stream.write-zeroes");
    stream.write_zeroes(1).expect("zeroes");
    stream.blocking_flush().expect("flush");
    room();
    incr("wasi:io/streams#[method]output-stream.splice");
    stream.splice(&input, 1).expect("splice");
    stream.blocking_flush().expect("flush");
    incr("wasi:io/streams#[method]output-stream.blocking-splice");
    stream.blocking_splice(&input, 1).expect("splice");
    stream.blocking_flush().expect("flush");

    let (outgoing, outgoing_body) = post("example.invalid");
    drop(outgoing_body);
    incr("wasi:http/outgoing-handler#handle");
    drop(outgoing_handler::handle(outgoing, None));
    incr("wasi:sockets/ip-name-lookup#resolve-addresses");
    drop(ip_name_lookup::resolve_addresses(&instance_network::instance_network(), "example.invalid"));
    incr("numax:runtime/turn#commit");
    turn::commit();

    drop(stream);
    incr("wasi:http/types#[static]outgoing-body.finish");
    OutgoingBody::finish(body, None).expect("finish");
    incr("return");
}

/// Many calls that leave the turn open, an increment before each.
fn harmless(request: &IncomingRequest, out: ResponseOutparam) {
    let incoming = request.consume().expect("consume");
    let input = incoming.stream().expect("stream");
    let (response, body) = response(200, None);
    let stream = body.write().expect("write");
    let mut step = 0;
    let mut next = || {
        step += 1;
        incr(&format!("h:{step:02}"));
    };
    next();
    stream.check_write().expect("check");
    next();
    let ready = input.subscribe();
    next();
    ready.ready();
    next();
    until_some(&input);
    next();
    println!("printed");
    next();
    std::io::Write::flush(&mut std::io::stderr()).expect("flush");
    next();
    get_stdout().flush().expect("flush");
    next();
    std::hint::black_box(std::time::Instant::now());
    next();
    std::hint::black_box(std::env::vars().count());
    next();
    local::set("db", "value").expect("set");
    next();
    assert_eq!(local::get("db").expect("get").as_deref(), Some(b"value".as_slice()));
    next();
    // Read from the engine, where no row of it is in memory.
    local::get("absent").expect("get");
    next();
    local::entries(..).next();
    next();
    Register("register").get().expect("get");
    next();
    info::grants();
    next();
    turn::lock_here("lock").expect("lock");
    next();
    ResponseOutparam::set(out, Ok(response));
    drop(stream);
    OutgoingBody::finish(body, None).expect("finish");
}

/// Reads without waiting, until something is there.
fn until_some(input: &InputStream) {
    loop {
        match input.read(10) {
            Ok(bytes) if bytes.is_empty() => {}
            Ok(_) | Err(StreamError::Closed) => return,
            Err(e) => panic!("{e:?}"),
        }
    }
}

/// An update of so many clients with a letter each, which takes much memory.
fn letters(clients: u32) -> Vec<u8> {
    let number = |n: u32| [n as u8 | 0x80, (n >> 7) as u8 | 0x80, (n >> 14) as u8];
    let letter = |client| [&[1][..], &number(client), b"\0\x04\x01\x04text\x01x"].concat();
    number(clients).into_iter().chain((0..clients).flat_map(letter)).chain([0]).collect()
}

/// Takes a lock and edits a document, the second of the two when it is told to go on.
fn in_order(lock_first: bool, out: ResponseOutparam) {
    let lock = || turn::lock_here("lock");
    let edit = |name| numax::Doc(name).apply_update(&letters(1)).map(drop);
    // Another document shows that it has the lock.
    if lock_first { lock().and_then(|()| edit("locked")) } else { edit("t") }.expect("first");
    while Counter("go").get().expect("value") == 0 {}
    answer(out, 200, &format!("{:?}", if lock_first { edit("t") } else { lock() }));
}
