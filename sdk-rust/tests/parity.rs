//! A test node has the limits, the clock, the settings and the races of a real node.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use numax::http::{HttpError, Request, RequestExt as _, Result, fetch};
use numax::test::Node;
use numax::{Counter, Doc, Map, Register, id, id_at, in_turns, info, passwords, publish, turn};
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

const USERS: Map = Map("users");

numax::on!(http => handle);

fn handle(request: Request) -> Result<String> {
    match request.route()[1..] {
        ["sign-up", lock, between] => {
            if lock == "locked" {
                turn::lock_here("ada")?;
            }
            passwords::hash("slow")?;
            if USERS.contains("ada")? {
                Err(HttpError(409, "taken"))?;
            }
            match between {
                "hash" => drop(passwords::hash("tea")?),
                "rollback" => turn::rollback(),
                "sleep" => numax::sleep(Duration::from_millis(1)),
                "fetch" => drop(fetch("https://captcha.test/").send()?),
                _ => {}
            }
            USERS.set("ada", "")?;
        }
        ["write", name] => {
            Counter("visits").increment(1)?;
            USERS.set(name, "")?;
            passwords::hash("tea")?;
            assert_eq!(USERS.size()?, 1);
            Doc("d").text().insert(0, name)?;
            if name == "1" {
                Err(HttpError(409, "no"))?;
            }
        }
        ["lock", first, second] => turn::lock_here(first).and(turn::lock_here(second))?,
        ["upload"] => {
            Counter("uploads").increment(1)?;
            let size = request.chunks().map(|chunk| chunk.unwrap().len()).sum::<usize>();
            Err(HttpError(409, size.to_string()))?;
        }
        ["json"] => request.json()?,
        ["about"] => return Ok(format!("{:?} {:?}", numax::env("TEA").ok(), info::client_address())),
        ["too-big"] => USERS.set("a", vec![0; 2 << 20])?,
        ["cause"] => Err(Failed(std::fmt::Error))?,
        ["gateway"] => Err(HttpError(502, "no kettle"))?,
        _ => Err(HttpError(404, "no such case"))?,
    }
    Ok(String::new())
}

#[derive(Debug)]
struct Failed(std::fmt::Error);

impl std::fmt::Display for Failed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("failed")
    }
}

impl std::error::Error for Failed {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.0)
    }
}

type Call = fn(&str) -> numax::Result;

#[test]
fn in_turns_commits_before_any_limit() {
    let loops: [(usize, Call); 3] = [
        (1000, |n| turn::lock_here(n)),
        (20, |n| Register(n).set(vec![0; 1 << 20])),
        (600, |n| publish(n, "").and(publish(n, ""))),
    ];
    for (count, call) in loops {
        for n in in_turns(0..count) {
            assert!(turn::usage() < 50);
            call(&n.to_string()).unwrap();
        }
    }
}

#[test]
fn a_body_has_a_limit_and_a_large_one_ends_the_turn() {
    let node = Node::new(&HANDLERS);
    for (size, commits) in [(1 << 20, 0), (16 << 20, 1)] {
        assert_eq!(node.http("POST", "/upload", vec![0; size]), (409, format!("{size}\n")));
        assert_eq!(Counter("uploads").get(), Ok(commits));
    }
    assert_eq!(node.http("POST", "/upload", vec![0; (16 << 20) + 1]).0, 413);
    assert_eq!(node.http("POST", "/json", " ".repeat(1 << 20) + "null").0, 413);
    node.max_body(2);
    assert_eq!(node.http("POST", "/upload", "tea").0, 413);
}

#[test]
fn at_sets_the_clock_and_ids_increase() {
    let node = Node::new(&HANDLERS);
    let then = UNIX_EPOCH + Duration::from_secs(1_893_456_000);
    let step = Duration::from_millis(1);
    node.at(then);
    let ids = Vec::from_iter((0..70_000).map(|_| id()));
    assert!(ids.windows(2).all(|pair| pair[0] < pair[1] && pair[0][16..] != pair[1][16..]));
    assert_eq!((ids[0].len(), &ids[0][..12], &ids[69_999][..12]), (32, &*id_at(then), &*id_at(then + step)));
    assert!(&ids[0][12..16] < "8000");
    numax::sleep(step);
    assert_eq!(numax::now(), then + step);
    node.at(UNIX_EPOCH + step);
    assert_eq!(id()[..12], id_at(UNIX_EPOCH + step));
}

#[test]
fn a_node_has_its_own_settings_and_a_client_its_address() {
    let green = Node::with_env(&HANDLERS, &[("TEA", "green")]);
    let plain = Node::new(&HANDLERS);
    assert_eq!(green.http("GET", "/about", "").1, r#"Some("green") Some(127.0.0.1)"#);
    assert_eq!(plain.http("GET", "/about", "").1, "None Some(127.0.0.1)");
    assert_eq!(info::client_address(), None);
}

/// Runs itself again in a child process, to read its standard error.
#[test]
fn only_a_deliberate_refusal_is_not_logged() {
    if std::env::var_os("NUMAX_TEST_CHILD").is_some() {
        for path in ["/too-big?secret", "/none", "/cause", "/gateway"] {
            Node::new(&HANDLERS).http("GET", path, "");
        }
        return;
    }
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--nocapture", "only_a_deliberate_refusal"]).env("NUMAX_TEST_CHILD", "1");
    let log = String::from_utf8(child.output().unwrap().stderr).unwrap();
    let wanted = [
        "GET /too-big: invalid: value too large: 2097152, the limit is 1048576",
        &format!("GET /cause: failed: {}", std::fmt::Error),
        "GET /gateway: no kettle",
    ];
    assert_eq!(Vec::from_iter(log.lines()), wanted);
}

#[test]
fn only_a_check_under_a_lock_has_one_winner() {
    numax::test::on_fetch(|_| "ok");
    for (path, statuses) in [
        ("/sign-up/plain/none", [200; 3]),
        ("/sign-up/locked/hash", [200, 409, 409]),
        ("/sign-up/locked/rollback", [200, 409, 409]),
        ("/sign-up/plain/sleep", [200; 3]),
        ("/sign-up/plain/fetch", [200; 3]),
    ] {
        let node = Node::new(&HANDLERS);
        assert_eq!(node.concurrently(3, |_| node.http("POST", path, "").0), statuses, "{path}");
    }
}

#[test]
fn turns_are_isolated_and_their_writes_merge() {
    let node = Node::new(&HANDLERS);
    node.concurrently(3, |n| node.http("POST", &format!("/write/{n}"), ""));
    let seen = (Counter("visits").get(), USERS.size(), Doc("d").text().get());
    assert_eq!(seen, (Ok(2), Ok(2), Ok("20".into())));
}

#[test]
fn a_deadlock_fails_one_request() {
    let node = Node::new(&HANDLERS);
    assert_eq!(node.concurrently(2, |n| node.http("POST", ["/lock/a/b", "/lock/b/a"][n], "").0), [200, 503]);
}

#[test]
#[should_panic = "no kettle"]
fn a_panic_frees_the_locks_and_fails_the_test() {
    Node::new(&HANDLERS).concurrently(2, |n| {
        turn::lock_here("a").unwrap();
        assert!(n > 0, "no kettle");
    });
}

#[test]
fn another_node_can_answer_the_fetches_of_concurrent_requests() {
    let other = Node::new(&HANDLERS);
    numax::test::on_fetch(move |_| other.http("POST", "/sign-up/locked/none", ""));
    let node = Node::new(&HANDLERS);
    let statuses = node.concurrently(3, |_| fetch("https://other.test/").send().unwrap().status().as_u16());
    assert_eq!(statuses, [200, 409, 409]);
    assert_eq!(USERS.size(), Ok(0));
}

#[test]
#[should_panic = "no server"]
fn a_panic_of_the_fetch_handler_fails_concurrent_requests() {
    numax::test::on_fetch(|_| -> &str { panic!("no server") });
    let node = Node::new(&HANDLERS);
    node.concurrently(2, |_| node.http("POST", "/sign-up/plain/fetch", ""));
}

#[test]
fn a_test_without_the_program_says_how_to_name_it() {
    let mut child = Command::new(std::env::current_exe().unwrap());
    let output = child.arg("a_deadlock_fails").env("NUMAX", "no-such-numax").output().unwrap();
    let report = String::from_utf8(output.stdout).unwrap();
    assert!(report.contains("cannot start no-such-numax") && report.contains("variable NUMAX"), "{report}");
}
