//! The paths of the WASI 0.2 guest `turns`, with the same batches. A wait stands where that guest has a commit point.

use crate::HOUR;
use crate::body::{contents, fields, read_all, streaming, text};
use numax::{Register, info, local, turn};
use std::hint::black_box;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use wasi3::{count, incr, pause, print};
use wasip3::clocks::monotonic_clock::{now, wait_for};
use wasip3::http::types::{ErrorCode, Fields, Request, Response};
use wasip3::{spawn, wit_future};

/// What this instance has read once.
static SEEN: AtomicU64 = AtomicU64::new(0);

pub async fn handle(path: &str, request: Request) -> Result<Response, ErrorCode> {
    Ok(match path {
        "/seq" | "/trap" | "/nofinish" => sequence(path.to_owned()),
        "/trap-before" => {
            incr("a");
            panic!("before the head");
        }
        "/print" => {
            incr("a");
            print("first line", false).await;
            incr("a");
            println!("second line");
            print("to the other stream", true).await;
            incr("a");
            text(200, "")
        }
        "/run-on" => {
            incr("a");
            read_all(request).await;
            wait_for(HOUR).await;
            println!("ran on");
            text(200, "")
        }
        "/remember" => {
            SEEN.store(count("a"), Relaxed);
            println!("remembers");
            text(200, &SEEN.load(Relaxed).to_string())
        }
        "/remembered" => text(200, &SEEN.load(Relaxed).to_string()),
        "/hold" | "/hold-trap" => {
            incr("a");
            incr("a");
            println!("holds");
            while count("go") == 0 {}
            assert!(path == "/hold", "with an open turn");
            text(200, &count("a").to_string())
        }
        "/trailers" => streaming(200, &[("trailer", "x-sum, x-two")], async |mut body| {
            body.send("body").await;
            read_all(request).await;
            incr("t");
            body.finish(Some(fields(&[("x-sum", "42"), ("x-two", "a"), ("x-two", "b")]))).await;
        }),
        "/wait" => {
            incr("s");
            wait_for(HOUR).await;
            incr("s");
            text(200, "")
        }
        "/spin" => {
            incr("committed");
            pause().await;
            incr("open");
            loop {
                black_box(());
            }
        }
        "/late" | "/late-empty" => late(request),
        "/full" | "/full-trap" => full(request, &["one", "two"], path == "/full-trap"),
        "/empty" | "/empty-trap" => full(request, &[], path == "/empty-trap"),
        "/short" => misannounced(request, &["one"]),
        "/long" => misannounced(request, &["one", "two", "three"]),
        "/bare" => {
            incr("a");
            let response = Response::new(Fields::new(), None, wit_future::new(|| Ok(None)).1).0;
            response.set_status_code(204).expect("status");
            spawn(async {
                read_all(request).await;
                incr("b");
            });
            response
        }
        "/exit" => {
            incr("a");
            wasip3::cli::exit::exit(Ok(()));
            unreachable!()
        }
        "/read" => text(200, &count("a").to_string()),
        "/harmless" => harmless(request).await,
        "/denied-then-ok" => {
            incr("a");
            local::set("not-granted", "x").expect_err("denied");
            text(200, "went on")
        }
        "/fail" => {
            incr("lost");
            spawn(async {
                pause().await;
                incr("kept");
            });
            text(500, "sorry\n")
        }
        "/error-code" => {
            incr("a");
            return Err(ErrorCode::DestinationNotFound);
        }
        "/refuse" => {
            incr("lost");
            turn::rollback();
            incr("kept");
            text(409, "no\n")
        }
        "/lock" => {
            turn::lock_here("lock").expect("lock");
            let seen = count("locked");
            while count("go") == 0 {}
            incr("locked");
            text(200, &seen.to_string())
        }
        "/lock-respond" | "/lock-commit-sleep" | "/lock-sleep" => {
            turn::lock_here("lock").expect("lock");
            if path == "/lock-commit-sleep" {
                turn::commit();
            }
            if path != "/lock-respond" {
                pause().await;
            }
            text(200, "done")
        }
        "/locks" => {
            text(200, &(0..1000).take_while(|n| turn::lock_here(&n.to_string()).is_ok()).count().to_string())
        }
        _ => text(404, ""),
    })
}

/// a×3, head, (b, frame)×3, c, end, e, exit.
fn sequence(path: String) -> Response {
    (0..3).for_each(|_| incr("a"));
    streaming(200, &[], async move |mut body| {
        pause().await;
        for chunk in ["one", "two", "three"] {
            incr("b");
            body.send(chunk).await;
            if path == "/trap" && chunk == "two" {
                incr("d");
                panic!("in the middle of a body");
            }
        }
        incr("c");
        assert!(path != "/nofinish", "before the end");
        body.finish(None).await;
        pause().await;
        incr("e");
    })
}

/// a, head, "one", then the whole request body, b, "two", end.
fn late(request: Request) -> Response {
    incr("a");
    streaming(200, &[], async |mut body| {
        body.send("one").await;
        read_all(request).await;
        incr("b");
        body.send("two").await;
        incr("never");
        body.finish(None).await;
    })
}

/// The whole announced body, then the whole request body, f, end.
fn full(request: Request, chunks: &'static [&str], traps: bool) -> Response {
    streaming(200, &[("content-length", &chunks.concat().len().to_string())], async move |mut body| {
        for chunk in chunks {
            body.send(chunk).await;
        }
        incr("all-written");
        pause().await;
        read_all(request).await;
        incr("f");
        assert!(!traps, "before the end");
        body.finish(None).await;
    })
}

/// Announces six bytes, and writes another number once the client has the head.
fn misannounced(request: Request, chunks: &'static [&str]) -> Response {
    streaming(200, &[("content-length", "6")], async move |mut body| {
        read_all(request).await;
        for chunk in chunks {
            body.send(chunk).await;
        }
        body.finish(None).await;
    })
}

/// Calls that leave the turn open, with an increment before each.
async fn harmless(request: Request) -> Response {
    // The body is complete after this, so that no later read waits.
    let mut input = contents(request);
    input.next().await;
    let mut step = 0;
    let mut next = || {
        step += 1;
        incr(&format!("h:{step:02}"));
    };
    next();
    input.next().await.expect("a byte that has arrived");
    next();
    wait_for(0).await;
    next();
    wasip3::wit_bindgen::yield_async().await;
    next();
    wasip3::wit_bindgen::yield_blocking();
    next();
    print("printed", false).await;
    next();
    print("printed", true).await;
    next();
    println!("printed");
    next();
    black_box(now());
    next();
    black_box(wasip3::cli::environment::get_environment());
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
    text(200, "")
}
