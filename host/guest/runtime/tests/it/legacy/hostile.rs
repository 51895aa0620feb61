//! Every function without its grant, and with each of its arguments spoilt.

use super::ALL;
use super::script::Arg::{self, In, Out, Raw, U32, U64};
use super::script::{Call, Case, MEMORY, ZEROES, answers, check};
use crate::logs;
use crate::node::Node;

const K: Arg<'_> = In(b"k");
const OUT: Arg<'_> = Out(1000);

/// A call that succeeds, in this order, of each function that needs a grant.
const GRANTED: &[Call<'_>] = &[
    ("db_delete", &[K]),
    ("db_set", &[K, In(b"value")]),
    ("db_get", &[K, OUT]),
    ("db_exists", &[K]),
    ("db_scan", &[K, U64(0), U32(1), OUT]),
    ("db_keys", &[K, U64(0), U32(1), OUT]),
    ("db_scan_after", &[K, K, U32(1), OUT]),
    ("db_keys_after", &[K, K, U32(1), OUT]),
    ("crdt_gcounter_inc", &[K, U64(1)]),
    ("crdt_gcounter_value", &[K, OUT]),
    ("crdt_pncounter_inc", &[K, U64(1)]),
    ("crdt_pncounter_dec", &[K, U64(1)]),
    ("crdt_pncounter_value", &[K, OUT]),
    ("crdt_lww_set", &[K, In(b"value")]),
    ("crdt_lww_get", &[K, OUT]),
    ("crdt_lww_map_remove", &[K, K]),
    ("crdt_lww_map_set", &[K, K, In(b"value")]),
    ("crdt_lww_map_get", &[K, K, OUT]),
    ("crdt_lww_map_contains", &[K, K]),
    ("crdt_lww_map_entries", &[K, OUT]),
    ("crdt_orset_remove", &[K, K]),
    ("crdt_orset_add", &[K, K]),
    ("crdt_orset_contains", &[K, K]),
    ("crdt_orset_elements", &[K, OUT]),
    ("crdt_rga_insert", &[K, K, K, OUT]),
    ("crdt_rga_delete", &[K, K]),
    ("crdt_rga_values", &[K, OUT]),
    ("time_now", &[]),
    ("time_monotonic", &[]),
    ("random_bytes", &[OUT]),
    ("env_get", &[In(b"NX_SHOP"), OUT]),
    ("net_peers", &[OUT]),
];

/// The same for those that need none. `abort` and `host_log` return nothing.
const FREE: &[Call<'_>] = &[
    ("hash_sha256", &[K, OUT]),
    ("hash_blake3", &[K, OUT]),
    ("host_log_v2", &[K]),
    ("module_id", &[OUT]),
    ("host_capabilities", &[OUT]),
    ("event_emit", &[K, K]),
    ("net_node_id", &[OUT]),
];

async fn succeed(node: &Node, policy: &str, calls: &[Call<'_>]) {
    for (call, (code, _)) in calls.iter().zip(answers(node, "granted", policy, calls).await) {
        assert!(code >= 0, "{call:?}: {code}");
    }
}

#[tokio::test]
async fn every_function_is_denied_without_its_grant() {
    assert_eq!(GRANTED.len() + FREE.len() + 2, numax_policy::legacy::FUNCTIONS.len());
    let mut node = Node::new();
    succeed(&node, ALL, GRANTED).await;
    succeed(&node, "", FREE).await;
    for (call, (code, out)) in GRANTED.iter().zip(answers(&node, "old-denied", "", GRANTED).await) {
        assert!(code == -3 && out.iter().all(|byte| *byte == 0), "{call:?}: {code}");
    }
    node.batches(1).await;
    let log = logs::of("old-denied").join("\n");
    for line in [
        "deprecated in 0.3.0",
        "local = { write = [\"k\"] }",
        "lists = { write = [\"k\"] }",
        "time = true",
        "env = [\"NX_SHOP\"]",
    ] {
        assert!(log.contains(line), "{line} is not in {log}");
    }
}

/// Bad values for an argument, each with the code that it leads to.
fn spoilt(function: &str, index: usize, arg: Arg<'_>) -> Vec<(Arg<'static>, i64)> {
    if matches!(arg, U32(_) | U64(_)) {
        return Vec::new();
    }
    let mut bad = vec![(Raw(MEMORY - 1, 1000), -3), (Raw(u32::MAX, 1000), -3), (Raw(u32::MAX, u32::MAX), -3)];
    if !(function.ends_with("counter_value") && index == 1) {
        bad.extend([(Raw(0, u32::MAX), -3), (Raw(ZEROES, (1 << 20) + 1), -3)]);
    }
    match arg {
        Out(_) if function != "random_bytes" => bad.push((Out(3), -2)),
        In(_) => bad.push((Raw(MEMORY, 1), -3)),
        _ => {}
    }
    if index == 0 && (function.starts_with("db_") || function.starts_with("crdt_")) {
        bad.extend([(In(b"__nx/k"), -4), (Raw(ZEROES, 8193), -3)]);
        bad.extend(function.starts_with("crdt_").then_some((In(b"__nx/\xff"), -3)));
    }
    bad
}

#[tokio::test]
async fn a_bad_argument_is_an_error_code_and_changes_nothing() {
    let mut node = Node::new();
    succeed(&node, ALL, GRANTED).await;
    let mut calls = Vec::new();
    for (function, args) in GRANTED.iter().chain(FREE) {
        for (index, arg) in args.iter().enumerate() {
            for (bad, code) in spoilt(function, index, *arg) {
                let mut args = args.to_vec();
                args[index] = bad;
                calls.push((*function, args, code));
            }
        }
    }
    let cases: Vec<Case<'_>> =
        calls.iter().map(|(name, args, code)| (*name, &args[..], *code, &[][..])).collect();
    check(&node, ALL, &cases).await;
    node.batches(1).await;
}

#[tokio::test]
async fn local_and_replicated_writes_share_the_quota() {
    check(
        &Node::new(),
        &format!("{ALL}[quotas]\nbytes_written_per_sec = 1"),
        &[
            ("db_set", &[K, Raw(ZEROES, 100_000)], 0, b""),
            ("db_set", &[K, K], -3, b""),
            ("crdt_lww_set", &[K, K], -3, b""),
            ("crdt_rga_insert", &[K, K, K, OUT], -3, b""),
        ],
    )
    .await;
}

#[tokio::test]
async fn a_key_with_a_star_is_never_suggested_as_a_pattern() {
    let calls: &[Call<'_>] = &[
        ("db_delete", &[In(b"*")]),
        ("db_keys", &[In(b"a*b"), U64(0), U32(1), OUT]),
        ("db_keys", &[In(b"a"), U64(0), U32(1), OUT]),
    ];
    answers(&Node::new(), "old-starred", "", calls).await;
    let lines = Vec::from_iter(logs::of("old-starred").into_iter().filter(|line| line.contains("local =")));
    assert!(matches!(&lines[..], [line] if line.contains("read = [\"a*\"]")), "{lines:?}");
}

/// The tests that guests in [other languages](super::languages) take too.
pub const SCRIPTS: &[fn()] = &[
    every_function_is_denied_without_its_grant,
    a_bad_argument_is_an_error_code_and_changes_nothing,
    local_and_replicated_writes_share_the_quota,
];
