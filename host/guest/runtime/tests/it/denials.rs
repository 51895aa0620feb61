//! What is denied without its grant, function by function, and the policy line that the guest or the log is told.

use crate::client::{Answer, post};
use crate::families::tell;
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, key, load};
use crate::server::{Server, serve};
use bytes::Bytes;
use numax_policy::Capability;
use numax_runtime::import_table::{self, Needs};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A policy that lets a module answer, and has one line more.
fn bare(line: &str) -> String {
    format!("version = 1\n[capabilities]\nnetwork.serve = true\n{line}\n")
}

/// A policy with everything in it.
const EVERYTHING: &str = r#"
version = 1
[capabilities]
counters = ["*"]
pn-counters = ["*"]
registers = ["*"]
maps = ["*"]
sets = ["*"]
lists = ["*"]
docs = ["*"]
expiring = ["*"]
claims = ["*"]
blobs = ["*"]
local = ["*"]
cluster = true
locks = true
messaging.publish = [">"]
messaging.subscribe = [">"]
network.serve = true
random = true
time = true
"#;

async fn calls(node: &Node, name: &str, policy: &str) -> Server {
    serve(node, load(Guest::Calls, name, policy)).await
}

async fn call(server: &Server, what: &str) -> Answer {
    post(server.addr(), "/", what).await
}

/// How a denial shows.
enum Shows {
    /// The call answers with the line.
    Answer,
    /// The call answers with this, and the log has the line.
    Instead(&'static str),
    /// The guest ends, and the log has the line.
    End,
    /// The call answers with this, and the log says what kind of line is missing.
    Absent(&'static str),
}

/// A function, what the module is granted, how the call is denied, and the line that it lacks.
type Case = (&'static str, &'static str, Shows, &'static str);

/// Functions whose answer says nothing that would have to be denied.
const SAYS_NOTHING: &[&str] =
    &["wasi:clocks/monotonic-clock#resolution", "wasi:clocks/wall-clock#resolution"];

/// Functions that take an upload. Only `begin` makes one, and it checks the grant.
const NEEDS_UPLOAD: &[&str] = &["blobs.append", "blobs.finish", "blobs.abort"];

fn cases() -> Vec<Case> {
    use Shows::{Absent, Answer, End, Instead};
    vec![
        ("numax:runtime/cluster#peers", "", Answer, "cluster = true"),
        ("numax:runtime/turn#lock", "", Answer, "locks = true"),
        ("numax:runtime/turn#once", "", Answer, "locks = true"),
        ("numax:runtime/jobs#enqueue", "", Answer, "[queues.x]"),
        ("numax:runtime/jobs#cancel", "", Answer, "[queues.x]"),
        ("numax:runtime/jobs#cancel-key", "", Answer, "[queues.x]"),
        ("numax:runtime/messaging#publish", "", Answer, r#"messaging.publish = ["x"]"#),
        ("numax:runtime/messaging#subscribe", "", Answer, r#"messaging.subscribe = ["x"]"#),
        ("numax:runtime/maps#entries-packed", "", Answer, r#"maps = { read = ["x"] }"#),
        ("numax:runtime/changes#watch", "", Answer, r#"counters = { read = ["x"] }"#),
        ("numax:runtime/live#follow", "", Answer, r#"counters = { read = ["x"] }"#),
        ("numax:runtime/live#edit", "", Answer, r#"docs = { read = ["x"] }"#),
        ("numax:runtime/live#listen", "", Answer, r#"messaging.subscribe = ["x"]"#),
        ("numax:runtime/live#recheck", "", Answer, r#"counters = { read = ["x"] }"#),
        ("numax:runtime/timers#every", "", Answer, "time = true"),
        ("numax:runtime/timers#cron", "", Answer, "time = true"),
        ("wasi:random/random#get-random-bytes", "", End, "random = true"),
        ("wasi:random/random#get-random-u64", "", End, "random = true"),
        ("wasi:clocks/monotonic-clock#subscribe-instant", "", End, "time = true"),
        ("wasi:clocks/monotonic-clock#subscribe-duration", "", End, "time = true"),
        ("wasi:clocks/monotonic-clock#now", "", Instead("0"), "time = true"),
        ("wasi:clocks/wall-clock#now", "", Instead("0"), "time = true"),
        (
            "wasi:http/outgoing-handler#handle",
            "",
            Instead("ErrorCode::HttpRequestDenied"),
            r#"network.outbound = ["https://x"]"#,
        ),
        (
            "wasi:sockets/ip-name-lookup#resolve-addresses",
            "",
            Instead("access-denied"),
            r#"network.resolve = ["example.com"]"#,
        ),
        (
            "wasi:sockets/tcp-create-socket#create-tcp-socket",
            "",
            Absent("access-denied"),
            "opens a TCP socket",
        ),
        (
            "wasi:sockets/udp-create-socket#create-udp-socket",
            "",
            Absent("access-denied"),
            "opens a UDP socket",
        ),
    ]
}

/// Calls of the interfaces of values, one for each of their functions, on the key `x` or on all: function, arguments, the
/// line that it lacks, and a grant that is of the other kind.
fn values() -> Vec<(String, Value, String, String)> {
    let mut cases = Vec::new();
    for interface in import_table::interfaces() {
        for function in interface.functions {
            let (values, reads) = match function.needs {
                Needs::Grant(Capability::Read(values)) => (values, true),
                Needs::Grant(Capability::Write(values)) => (values, false),
                _ => continue,
            };
            let Some(name) =
                interface.name.strip_prefix("numax:runtime/").filter(|name| *name == values.name())
            else {
                continue;
            };
            let call = format!("{name}.{}", function.name);
            // The Rust SDK has no packed form, so `cases` tries that through the bindings.
            if NEEDS_UPLOAD.contains(&call.as_str()) || call.ends_with("-packed") {
                continue;
            }
            let args = arguments(&call);
            let keys = if args[0].is_object() { "*" } else { "x" };
            let read = format!("{name} = {{ read = [\"{keys}\"] }}");
            let (lacks, other) = match reads {
                true => (read, format!("{name} = {{ write = [\"{keys}\"] }}")),
                false => (format!("{name} = {{ write = [\"{keys}\"] }}"), read),
            };
            cases.push((call, args, lacks, other));
        }
    }
    cases
}

/// Arguments as the table of calls has them, on the key `x`.
fn arguments(call: &str) -> Value {
    match call {
        "docs.state-vector" => return json!(["x"]),
        "docs.diff" => return json!(["x", null]),
        "docs.apply-update" => return json!(["x", {"hex": "0000"}]),
        "blobs.begin" => return json!(["x", ""]),
        "blobs.read" => return json!(["x", "etag", 0, 1]),
        "blobs.serve" => return json!(["x", {}]),
        _ => {}
    }
    let table: Value = serde_json::from_str(include_str!("../../../../../wit/calls.json")).unwrap();
    let calls = table["cases"].as_array().unwrap().iter().flat_map(|case| case["calls"].as_array().unwrap());
    let mut args = calls
        .clone()
        .find(|c| c["call"] == call && c.get("fails").is_none())
        .unwrap_or_else(|| panic!("{call} is not in the table"))["args"]
        .clone();
    name_elements(&mut args);
    match &mut args[0] {
        Value::String(key) => *key = "x".to_owned(),
        Value::Array(keys) => *keys = vec![json!("x")],
        Value::Object(range) => range.clear(),
        _ => {}
    }
    args
}

/// Puts an element's id where the table has that of an element it made.
fn name_elements(args: &mut Value) {
    if args.get("as").is_some() {
        *args = json!("o80h2s0000000005fu10");
    } else if let Value::Array(parts) = args {
        parts.iter_mut().for_each(name_elements);
    } else if let Value::Object(parts) = args {
        parts.values_mut().for_each(name_elements);
    }
}

#[tokio::test]
async fn values_are_read_and_written_with_their_grants_alone() {
    let node = Node::new();
    let mut wrong = Vec::new();
    let mut tried = 0;
    for (n, (call, args, lacks, other)) in values().into_iter().enumerate() {
        // Two writes also read: `docs.set` edits what differs, and `expiring.increment` returns the total.
        let (lacks_first, enough) = match call.as_str() {
            "docs.set" => (&lacks, "docs = ['x']"),
            "expiring.increment" => (&other, "expiring = ['x']"),
            _ => (&lacks, lacks.as_str()),
        };
        for (granted, lacks) in [("", Some(lacks_first)), (other.as_str(), Some(&lacks)), (enough, None)] {
            let module = format!("denials-values-{n:03}");
            let server = serve(&node, load(Guest::Families, &module, &bare(granted))).await;
            let mut turn = vec![json!(call)];
            turn.extend(args.as_array().unwrap().iter().cloned());
            let answer = &tell(&server, json!([turn])).await[0];
            let denied = answer["fails"] == "denied";
            if denied != lacks.is_some() || denied && answer["why"].as_str() != lacks.map(String::as_str) {
                wrong.push(format!("{call} with {granted:?}: {answer}, not {lacks:?}"));
            }
            tried += 1;
        }
    }
    assert!(wrong.is_empty() && tried > 100, "{}", wrong.join("\n"));
}

#[tokio::test]
async fn an_upload_that_was_denied_cannot_be_continued() {
    let node = Node::new();
    let server =
        serve(&node, load(Guest::Families, "denials-upload", &bare("blobs = { read = ['*'] }"))).await;
    let turn = json!([
        ["blobs.begin", "x", ""],
        ["blobs.append", 0, "bytes"],
        ["blobs.finish", 0],
        ["blobs.abort", 0],
        ["blobs.keys", {}],
    ]);
    let answers = tell(&server, turn).await;
    assert_eq!([0, 1, 2].map(|at| answers[at]["fails"].clone()), ["denied", "invalid", "invalid"]);
    assert_eq!((&answers[3], &answers[4]), (&Value::Null, &json!({ "keys": [] })));
}

#[test]
fn every_function_that_needs_a_grant_is_tried_without_it() {
    let calls =
        values().into_iter().map(|(call, ..)| call).chain(NEEDS_UPLOAD.iter().map(|&call| call.into()));
    let of_values = calls.map(|call| format!("numax:runtime/{}", call.replace('.', "#")));
    let tried: BTreeSet<_> =
        cases().into_iter().map(|(function, ..)| function.to_owned()).chain(of_values).collect();
    // The interfaces of other hosts have a guest of their own, in `compat`, and so has the experimental one, in `crdts`.
    let needing: BTreeSet<_> = import_table::interfaces()
        .filter(|i| {
            import_table::COMPAT.iter().all(|other| other.name != i.name)
                && i.name != "numax:experimental/crdts"
        })
        .flat_map(|i| {
            i.functions
                .iter()
                .filter(|f| matches!(f.needs, Needs::Grant(_) | Needs::Reading))
                .map(move |f| (i.name, f.name))
        })
        .map(|(interface, function)| format!("{interface}#{function}"))
        .filter(|f| !SAYS_NOTHING.contains(&f.as_str()))
        .collect();
    assert_eq!(tried, needing);
}

/// The function under the name by which the guest knows it: both clocks have a `now`.
fn guests_name(function: &str) -> &str {
    match function {
        "wasi:clocks/monotonic-clock#now" => "wasi:clocks/monotonic-clock#monotonic-now",
        "wasi:clocks/wall-clock#now" => "wasi:clocks/wall-clock#wall-now",
        other => other,
    }
}

#[tokio::test]
async fn every_denial_names_its_line() {
    let node = Node::new();
    let mut wrong = Vec::new();
    for (n, (function, granted, shows, line)) in cases().into_iter().enumerate() {
        let module = format!("denials-{n:03}");
        let server = calls(&node, &module, &bare(granted)).await;
        let answer = call(&server, guests_name(function)).await;
        let (status, text) = match shows {
            Shows::Answer => (200, format!("denied {line}")),
            Shows::Instead(text) | Shows::Absent(text) => (200, text.to_owned()),
            Shows::End => (403, "denied\n".to_owned()),
        };
        let logged = logs::of(&module);
        let begins = match shows {
            Shows::Absent(_) => "denied: the module",
            _ => "denied; to allow it",
        };
        let told = logged.iter().any(|l| l.contains(begins) && l.contains(line));
        if (answer.status(), answer.text()) != (status, text.clone()) || !told {
            wrong.push(format!(
                "{function} with {granted:?}: {} {:?}, not {text:?}; log {logged:?}",
                answer.status(),
                answer.text()
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn with_its_grant_nothing_is_denied() {
    let node = Node::new();
    let server = calls(&node, "denials-granted", EVERYTHING).await;
    let live = ["follow", "edit", "listen", "recheck"];
    for (function, ..) in cases() {
        // A queue needs a guest with a job handler, which the tests in `jobs` have.
        if ["wasi:http", "wasi:sockets", "numax:runtime/jobs"].iter().any(|name| function.starts_with(name)) {
            continue;
        }
        let answer = call(&server, guests_name(function)).await;
        let text = answer.text();
        assert_eq!(answer.status(), 200, "{function}");
        assert!(!text.starts_with("denied"), "{function}: {text}");
        if live.iter().any(|name| function.ends_with(name)) {
            assert!(
                text.starts_with("invalid") && text.contains("only in a GET request"),
                "{function}: {text}"
            );
        }
    }
    assert!(!logs::of("denials-granted").iter().any(|line| line.contains("denied")));
}

#[tokio::test]
async fn what_needs_no_grant_works_without_any() {
    let node = Node::new();
    let server = calls(&node, "denials-free", &bare("")).await;
    let id = node.replica.node().to_string();
    for (function, text) in [
        ("numax:runtime/info#node", id.as_str()),
        ("numax:runtime/info#name", "denials-free"),
        ("numax:runtime/info#grants", "network.serve = true"),
        ("wasi:random/insecure#get-insecure-random-bytes", "32"),
        ("wasi:random/insecure-seed#insecure-seed", "ok"),
        ("wasi:cli/environment#get-environment", ""),
        ("wasi:filesystem/preopens#get-directories", "0"),
    ] {
        let answer = call(&server, function).await;
        assert_eq!((answer.status(), answer.text().as_str()), (200, text), "{function}");
    }
    let opened = call(&server, "wasi:filesystem/types#open-file").await;
    assert_ne!(opened.text(), "ok");
}

#[tokio::test]
async fn members_of_the_cluster_are_seen_with_the_grant() {
    let node = Node::new();
    let server = calls(&node, "denials-peers", EVERYTHING).await;
    assert_eq!(call(&server, "numax:runtime/cluster#peers").await.text(), "neighbour PeerState::Suspect");
}

#[tokio::test]
async fn what_covers_reserved_keys_can_be_cleared() {
    let node = Node::new();
    node.write(|draft| draft.kv_set(b"mine", Bytes::from_static(b"removed")).unwrap()).await;
    let server = serve(&node, load(Guest::Families, "denials-clear", EVERYTHING)).await;
    assert_eq!(tell(&server, json!([["local.clear", {}]])).await, json!([true]));
    server.idle().await;
    assert_eq!(node.draft().kv_get(b"mine").unwrap(), None);
}

#[tokio::test]
async fn a_listing_has_what_the_module_may_read() {
    let node = Node::new();
    node.write(|draft| {
        for name in ["a", "b:1", "b:2", "c", "d", "d:1"] {
            draft.kv_set(name.as_bytes(), Bytes::from_static(b"x")).unwrap();
            draft.set_add(&key(name), Bytes::from_static(b"x")).unwrap();
        }
    })
    .await;
    let policy = bare("local = [\"b:*\", \"d\"]\nsets = { read = [\"b:2\", \"d:*\"] }");
    let server = serve(&node, load(Guest::Families, "denials-listed", &policy)).await;
    let answers = tell(
        &server,
        json!([
            ["local.entries", {}],
            ["local.entries", {"backwards": true, "limit": 2}],
            ["sets.keys", {}],
            ["sets.keys", {"prefix": "c"}],
            ["local.clear", {"prefix": "b"}],
            ["local.clear", {"prefix": "b:"}],
        ]),
    )
    .await;
    let wanted = json!([
        {"entries": [["b:1", "x"], ["b:2", "x"], ["d", "x"]]},
        {"entries": [["d", "x"], ["b:2", "x"]]},
        {"keys": ["b:2", "d:1"]},
        {"fails": "denied", "why": "sets = { read = [\"c*\"] }"},
        {"fails": "denied", "why": "local = { write = [\"b*\"] }"},
        true,
    ]);
    assert_eq!(answers, wanted);
}

#[tokio::test]
async fn names_longer_than_any_that_can_be_granted_are_neither_kept_nor_logged() {
    let node = Node::new();
    let long = "x".repeat(1 << 20);
    let server = calls(&node, "denials-long", EVERYTHING).await;
    for function in ["numax:runtime/timers#every", "numax:runtime/changes#watch"] {
        let answer = call(&server, &format!("{function} {long}")).await.text();
        assert!(answer.contains("too large"), "{function}: {answer}");
    }
    let server = calls(&node, "denials-long", &bare("")).await;
    let answer = call(&server, &format!("numax:runtime/messaging#publish {long}")).await.text();
    assert!(answer.starts_with("denied"));
    assert!(logs::of("denials-long").iter().all(|line| line.len() < 1000));
}
