//! The names of the legacy ABI: what core modules of numax 0.1 import and export.
//!
//! Each function is listed with the function of `wit/` that replaces it, and needs the same grant as that.

/// How the file of a core module begins.
pub const HEADER: [u8; 8] = *b"\0asm\x01\0\0\0";

/// The module that numax's own functions are imported from.
pub const NAMESPACE: &str = "nx";

/// The module that WASI preview 1 is imported from.
pub const PREVIEW1: &str = "wasi_snapshot_preview1";

/// The exports that start a core module, the preferred one first.
pub const ENTRY_POINTS: [&str; 2] = ["run", "_start"];

/// The functions of [`NAMESPACE`] in alphabetical order, each with its replacement.
pub const FUNCTIONS: [(&str, Option<&str>); 41] = [
    ("abort", None),
    ("crdt_gcounter_inc", Some("numax:runtime/counters#increment")),
    ("crdt_gcounter_value", Some("numax:runtime/counters#get")),
    ("crdt_lww_get", Some("numax:runtime/registers#get")),
    ("crdt_lww_map_contains", Some("numax:runtime/maps#contains")),
    ("crdt_lww_map_entries", Some("numax:runtime/maps#entries")),
    ("crdt_lww_map_get", Some("numax:runtime/maps#get")),
    ("crdt_lww_map_remove", Some("numax:runtime/maps#remove")),
    ("crdt_lww_map_set", Some("numax:runtime/maps#set")),
    ("crdt_lww_set", Some("numax:runtime/registers#set")),
    ("crdt_orset_add", Some("numax:runtime/sets#add")),
    ("crdt_orset_contains", Some("numax:runtime/sets#contains")),
    ("crdt_orset_elements", Some("numax:runtime/sets#entries")),
    ("crdt_orset_remove", Some("numax:runtime/sets#remove")),
    ("crdt_pncounter_dec", Some("numax:runtime/pn-counters#decrement")),
    ("crdt_pncounter_inc", Some("numax:runtime/pn-counters#increment")),
    ("crdt_pncounter_value", Some("numax:runtime/pn-counters#get")),
    ("crdt_rga_delete", Some("numax:runtime/lists#remove")),
    ("crdt_rga_insert", Some("numax:runtime/lists#insert")),
    ("crdt_rga_values", Some("numax:runtime/lists#entries")),
    ("db_delete", Some("numax:runtime/local#remove")),
    ("db_exists", Some("numax:runtime/local#contains")),
    ("db_get", Some("numax:runtime/local#get")),
    ("db_keys", Some("numax:runtime/local#entries")),
    ("db_keys_after", Some("numax:runtime/local#entries")),
    ("db_scan", Some("numax:runtime/local#entries")),
    ("db_scan_after", Some("numax:runtime/local#entries")),
    ("db_set", Some("numax:runtime/local#set")),
    ("env_get", Some("wasi:cli/environment#get-environment")),
    ("event_emit", Some("numax:runtime/messaging#publish")),
    ("hash_blake3", None),
    ("hash_sha256", None),
    ("host_capabilities", Some("numax:runtime/info#grants")),
    ("host_log", Some("wasi:cli/stderr#get-stderr")),
    ("host_log_v2", Some("wasi:cli/stderr#get-stderr")),
    ("module_id", Some("numax:runtime/info#name")),
    ("net_node_id", Some("numax:runtime/info#node")),
    ("net_peers", Some("numax:runtime/cluster#peers")),
    ("random_bytes", Some("wasi:random/random#get-random-bytes")),
    ("time_monotonic", Some("wasi:clocks/monotonic-clock#now")),
    ("time_now", Some("wasi:clocks/wall-clock#now")),
];

/// What replaces an import such as `nx.db_get`. Of WASI preview 1, only functions that depend on a grant have an answer.
#[must_use]
pub fn replacement(import: &str) -> Option<&'static str> {
    match import.split_once('.')? {
        (NAMESPACE, name) => FUNCTIONS.iter().find(|(known, _)| *known == name)?.1,
        (PREVIEW1, "clock_time_get") => Some("wasi:clocks/wall-clock#now"),
        (PREVIEW1, "environ_get") => Some("wasi:cli/environment#get-environment"),
        (PREVIEW1, "poll_oneoff") => Some("wasi:clocks/monotonic-clock#subscribe-duration"),
        (PREVIEW1, "random_get") => Some("wasi:random/random#get-random-bytes"),
        _ => None,
    }
}

/// Whether `env_get` can see a variable of this name.
#[must_use]
pub fn is_variable(name: &str) -> bool {
    (name.starts_with("NX_") || name.starts_with("NUMAX_"))
        && name.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_')
}
