//! What each function answers.

use super::ALL;
use super::script::Arg::{In, Out, Raw, U32, U64};
use super::script::{MEMORY, ZEROES, answers, check};
use crate::logs;
use crate::node::{Node, key};

const NO_ITEMS: &[u8] = b"\0\0\0\0";

#[tokio::test]
async fn local_values() {
    check(
        &Node::new(),
        ALL,
        &[
            ("db_get", &[In(b"k"), Out(0)], -1, b""),
            ("db_exists", &[In(b"k")], 0, b""),
            ("db_delete", &[In(b"k")], 0, b""),
            ("db_set", &[In(b"k"), In(b"value")], 0, b""),
            ("db_exists", &[In(b"k")], 1, b""),
            ("db_get", &[In(b"k"), Out(4)], -2, b""),
            ("db_get", &[In(b"k"), Out(5)], 5, b"value"),
            ("db_get", &[In(b"k"), Out(1 << 20)], 5, b"value"),
            ("db_delete", &[In(b"k")], 0, b""),
            ("db_get", &[In(b"k"), Out(5)], -1, b""),
            ("db_set", &[Raw(MEMORY, 0), In(b"")], 0, b""),
            ("db_get", &[In(b""), Out(0)], 0, b""),
            ("db_get", &[Raw(MEMORY + 1, 0), Out(0)], -3, b""),
            ("db_set", &[In(b"\xff"), In(b"raw")], 0, b""),
            ("db_get", &[In(b"\xff"), Out(9)], 3, b"raw"),
            ("db_get", &[In(b"\xfe"), Out(9)], -1, b""),
            ("db_set", &[Raw(ZEROES, 8192), Raw(ZEROES, 1 << 20)], 0, b""),
            ("db_get", &[Raw(ZEROES, 8192), Raw(ZEROES, 1 << 20)], 1 << 20, b""),
            ("db_set", &[In(b"__nx/"), Raw(ZEROES, (1 << 20) + 1)], -3, b""),
        ],
    )
    .await;
}

#[tokio::test]
async fn scans() {
    let node = Node::with(|config| config.core.cache_rows = 0);
    node.write(|d| {
        let many = (0..3000).map(|n| format!("n{n:04}"));
        for name in ["a1", "a3", "b1"].map(String::from).into_iter().chain(many) {
            d.kv_set(name.as_bytes(), "v".into()).unwrap();
        }
    })
    .await;
    let a2 = b"\x01\0\0\0\x02\0\0\0\x01\0\0\0a2w";
    let a3 = b"\x01\0\0\0\x02\0\0\0a3";
    check(
        &node,
        ALL,
        &[
            ("db_set", &[In(b"a2"), In(b"w")], 0, b""),
            ("db_scan", &[In(b"a"), U64(1), U32(1), Out(15)], 15, a2),
            ("db_scan", &[In(b"a"), U64(1), U32(2), Out(25)], -2, b""),
            ("db_keys", &[In(b"a"), U64(2), U32(1024), Out(99)], 10, a3),
            ("db_keys", &[In(b"n"), U64(2500), U32(1), Out(99)], 13, b"\x01\0\0\0\x05\0\0\0n2500"),
            ("db_keys", &[In(b"n"), U64(7), U32(1024), Raw(ZEROES, 1 << 20)], 4 + 1024 * 9, b""),
            ("db_keys", &[In(b""), U64(u64::MAX), U32(1), Out(4)], 4, NO_ITEMS),
            ("db_keys", &[In(b"__nx"), U64(0), U32(1), Out(4)], 4, NO_ITEMS),
            ("db_keys", &[In(b"z"), U64(0), U32(1), Out(3)], -2, b""),
            ("db_keys", &[In(b"a"), U64(0), U32(0), Out(99)], -3, b""),
            ("db_keys", &[In(b"a"), U64(0), U32(1025), Out(99)], -3, b""),
            ("db_scan_after", &[In(b"a"), In(b"a1"), U32(1), Out(99)], 15, a2),
            ("db_keys_after", &[In(b"a"), In(b"a25"), U32(9), Out(99)], 10, a3),
            ("db_keys_after", &[In(b"a3"), Raw(u32::MAX, 0), U32(9), Out(99)], 10, a3),
            ("db_keys_after", &[In(b"a"), In(b"b"), U32(9), Out(99)], -3, b""),
            ("db_keys_after", &[In(b""), In(b"__nx/x"), U32(9), Out(99)], -4, b""),
        ],
    )
    .await;
    check(
        &node,
        "[capabilities]\nlocal.read = ['a1', 'a3', '\u{fffd}']",
        &[
            ("db_keys", &[In(b""), U64(1), U32(9), Out(99)], 10, a3),
            ("db_keys", &[In(b"b"), U64(0), U32(9), Out(99)], -3, b""),
            ("db_get", &[In(b"a2"), Out(9)], -3, b""),
            ("db_get", &[In(b"\xff"), Out(9)], -3, b""),
            ("db_delete", &[In(b"a1")], -3, b""),
        ],
    )
    .await;
}

#[tokio::test]
async fn one_key_in_every_family() {
    let node = Node::new();
    let k = In(b"k");
    check(
        &node,
        ALL,
        &[
            ("crdt_gcounter_inc", &[k, U64(0)], 0, b""),
            ("crdt_gcounter_inc", &[k, U64(1 << 63)], 0, b""),
            ("crdt_gcounter_inc", &[k, U64(1 << 63)], -3, b""),
            ("crdt_gcounter_value", &[k, Out(u32::MAX)], 8, &(1u64 << 63).to_le_bytes()),
            ("crdt_gcounter_value", &[In(b"__nx/"), Out(7)], -2, b""),
            ("crdt_pncounter_value", &[k, Out(8)], 8, &[0; 8]),
            ("crdt_pncounter_inc", &[k, U64(2)], 0, b""),
            ("crdt_pncounter_dec", &[k, U64(5)], 0, b""),
            ("crdt_pncounter_value", &[k, Out(8)], 8, &(-3i64).to_le_bytes()),
            ("crdt_lww_get", &[k, Out(9)], -1, b""),
            ("crdt_lww_set", &[k, In(b"\xffx")], 0, b""),
            ("crdt_lww_get", &[k, Out(9)], 2, b"\xffx"),
            ("crdt_lww_map_entries", &[k, Out(9)], 4, NO_ITEMS),
            ("crdt_lww_map_set", &[k, In(b"f"), In(b"one")], 0, b""),
            ("crdt_lww_map_set", &[k, In(b"g"), In(b"two")], 0, b""),
            ("crdt_lww_map_set", &[k, In(b"\xff"), In(b"")], -3, b""),
            ("crdt_lww_map_remove", &[k, In(b"g")], 0, b""),
            ("crdt_lww_map_get", &[k, In(b"f"), Out(9)], 3, b"one"),
            ("crdt_lww_map_get", &[k, In(b"g"), Out(9)], -1, b""),
            ("crdt_lww_map_contains", &[k, In(b"f")], 1, b""),
            ("crdt_lww_map_contains", &[k, In(b"g")], 0, b""),
            ("crdt_lww_map_entries", &[k, Out(16)], 16, b"\x01\0\0\0\x01\0\0\0f\x03\0\0\0one"),
            ("crdt_orset_add", &[k, In(b"b")], 0, b""),
            ("crdt_orset_add", &[k, In(b"a")], 0, b""),
            ("crdt_orset_add", &[k, In(b"\xff")], -3, b""),
            ("crdt_orset_add", &[k, Raw(ZEROES, 8193)], -3, b""),
            ("crdt_orset_elements", &[k, Out(14)], 14, b"\x02\0\0\0\x01\0\0\0a\x01\0\0\0b"),
            ("crdt_orset_remove", &[k, In(b"a")], 0, b""),
            ("crdt_orset_contains", &[k, In(b"a")], 0, b""),
            ("crdt_orset_contains", &[k, In(b"b")], 1, b""),
            ("db_exists", &[k], 0, b""),
        ],
    )
    .await;
    assert_eq!(node.draft().map_get(&key("k"), b"f").unwrap().unwrap(), "one");
}

#[tokio::test]
async fn ids_of_elements_hold_on_other_nodes_and_after_removal() {
    let mut here = Node::new();
    let there = Node::elsewhere();
    let k = In(b"k");
    let ids = answers(
        &here,
        "rga",
        "[capabilities]\nlists = ['k']",
        &[
            ("crdt_rga_insert", &[k, Raw(u32::MAX, 0), In(b"d"), Out(36)]),
            ("crdt_rga_insert", &[k, In(b""), In(b"x"), Out(36)]),
            ("crdt_rga_insert", &[k, In(b""), In(b"b"), Out(36)]),
        ],
    )
    .await;
    let x = &ids[1].1[..36];
    assert!(x.starts_with(b"00000000-0000-7"), "without the grant an id tells no time");
    there.replica.ingest(vec![here.applied().await.bytes.clone()]).await.unwrap();
    check(
        &there,
        ALL,
        &[
            ("crdt_rga_delete", &[k, In(x)], 0, b""),
            ("crdt_rga_delete", &[k, In(b"unknown")], 0, b""),
            ("crdt_rga_insert", &[k, In(x), In(b"c"), Raw(ZEROES, 36)], 36, b""),
            ("crdt_rga_insert", &[k, In(b"unknown"), In(b"a"), Raw(ZEROES, 99)], 36, b""),
            ("crdt_rga_insert", &[k, In(b""), In(b"no"), Out(35)], -2, b""),
            ("crdt_rga_insert", &[k, In(b""), In(b"no"), Raw(MEMORY - 35, 36)], -3, b""),
            ("crdt_rga_values", &[k, Out(99)], 24, b"\x04\0\0\0\x01\0\0\0a\x01\0\0\0b\x01\0\0\0c\x01\0\0\0d"),
        ],
    )
    .await;
}

#[tokio::test]
async fn the_system() {
    let node = Node::new();
    let peers = [b"\x01\0\0\0\x0a\0\0\0\x40\0\0\0", &b"10.0.0.9:1"[..], &b"09".repeat(32)].concat();
    check(
        &node,
        ALL,
        &[
            ("time_monotonic", &[], 0, b""),
            ("random_bytes", &[Out(0)], 0, b""),
            ("random_bytes", &[Raw(2 * ZEROES, 1 << 20)], 1 << 20, b""),
            ("env_get", &[In(b"NX_SHOP"), Out(9)], 5, b"north"),
            ("env_get", &[In(b"NUMAX_UNSET"), Out(9)], -1, b""),
            ("env_get", &[In(b"HOME"), Out(9)], -1, b""),
            ("env_get", &[Raw(ZEROES, 129), Out(9)], -3, b""),
            ("module_id", &[Out(9)], 8, b"scripted"),
            ("net_node_id", &[Out(64)], 64, &b"01".repeat(32)),
            ("net_peers", &[Out(99)], 86, &peers),
            ("host_log_v2", &[Raw(ZEROES, 8192)], 0, b""),
            ("host_log_v2", &[Raw(ZEROES, 8193)], -3, b""),
            ("event_emit", &[In(b"shelf:filled"), Raw(ZEROES, 65536)], 0, b""),
            ("event_emit", &[In(b"e"), Raw(ZEROES, 65537)], -3, b""),
            ("event_emit", &[In(b"two words"), In(b"")], -3, b""),
            ("event_emit", &[In(b""), In(b"")], -3, b""),
        ],
    )
    .await;
    assert!(!logs::of("event=shelf:filled payload_len=65536").is_empty());

    let got = answers(
        &node,
        "system",
        ALL,
        &[
            ("hash_sha256", &[In(b"abc"), Out(32)]),
            ("hash_blake3", &[In(b"abc"), Out(32)]),
            ("time_now", &[]),
            ("random_bytes", &[Out(16)]),
            ("host_capabilities", &[Out(1000)]),
        ],
    )
    .await;
    assert_eq!((got[0].0, &got[0].1[..4]), (32, &b"\xba\x78\x16\xbf"[..]));
    assert_eq!((got[1].0, &got[1].1[..4]), (32, &b"\x64\x37\xb3\xac"[..]));
    assert!((1_700_000_000_000..9_000_000_000_000).contains(&got[2].0));
    assert_ne!(got[3].1[..16], [0; 16]);
    let names: Vec<_> = got[4].1[..got[4].0 as usize].split(|byte| *byte == b'\n').collect();
    assert!(names.len() == 41 && names.is_sorted());
}

/// The tests that guests in [other languages](super::languages) take too.
pub const SCRIPTS: &[fn()] = &[
    local_values,
    scans,
    one_key_in_every_family,
    ids_of_elements_hold_on_other_nodes_and_after_removal,
    the_system,
];
