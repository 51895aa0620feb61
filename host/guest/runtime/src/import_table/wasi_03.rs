//! WASI 0.3, and the asynchronous interfaces of Spin. Files and sockets are left out on purpose: wasmtime's implementations
//! would bypass the output gate, the disk quotas and the permits.
//!
//! A function that waits is no commit point by itself. The turn ends when all tasks of the instance wait.

use super::Needs::{Empty, Grant, Handle, Nothing};
use super::Turn::{Harmless, Point};
use super::{Function, HTTP, Interface, Needs, f};
use numax_policy::Capability::{Env, KeyValue, Outbound, Random, Time};

/// The version under which wasmtime registers WASI 0.3.
const VERSION: &str = "0.3.0";

/// The functions of an interface that all need the same, and leave the turn open.
macro_rules! harmless {
    ($needs:expr => $($name:literal)*) => {
        &[$(f($name, Harmless, $needs),)*]
    };
}

const fn wasi(name: &'static str, functions: &'static [Function]) -> Interface {
    Interface { name, version: VERSION, functions }
}

const EXIT: Needs = Nothing("ends the guest itself");
const LOG: Needs = Nothing("logs, rate-limited");
const SEED: Needs = Nothing("seeds of hash tables; no secrets come of it");
const STORE: Needs = Handle("bucket");
const TERMINAL: Needs = Empty("no terminal");

/// What a module with `wasi = "0.3"` can import in addition.
pub const INTERFACES: &[Interface] = &[
    wasi(
        "wasi:cli/environment",
        harmless!(
            Empty("env, args: what the policy and the options give") =>
            "get-environment" "get-arguments" "get-initial-cwd"
        ),
    ),
    wasi("wasi:cli/exit", &[f("exit", Point, EXIT), f("exit-with-code", Point, EXIT)]),
    wasi("wasi:cli/types", &[]),
    wasi("wasi:cli/stdin", harmless!(Empty("without `stdin`, a read stops the guest") => "read-via-stream")),
    wasi("wasi:cli/stdout", harmless!(LOG => "write-via-stream")),
    wasi("wasi:cli/stderr", harmless!(LOG => "write-via-stream")),
    wasi("wasi:cli/terminal-input", &[]),
    wasi("wasi:cli/terminal-output", &[]),
    wasi("wasi:cli/terminal-stdin", harmless!(TERMINAL => "get-terminal-stdin")),
    wasi("wasi:cli/terminal-stdout", harmless!(TERMINAL => "get-terminal-stdout")),
    wasi("wasi:cli/terminal-stderr", harmless!(TERMINAL => "get-terminal-stderr")),
    wasi("wasi:clocks/types", &[]),
    wasi(
        "wasi:clocks/monotonic-clock",
        harmless!(Grant(Time) => "now" "get-resolution" "wait-until" "wait-for"),
    ),
    wasi("wasi:clocks/system-clock", harmless!(Grant(Time) => "now" "get-resolution")),
    wasi("wasi:random/insecure-seed", harmless!(SEED => "get-insecure-seed")),
    wasi("wasi:random/insecure", harmless!(SEED => "get-insecure-random-bytes" "get-insecure-random-u64")),
    wasi("wasi:random/random", harmless!(Grant(Random) => "get-random-bytes" "get-random-u64")),
    wasi("wasi:http/client", harmless!(Grant(Outbound) => "send")),
    wasi(
        "wasi:http/types",
        harmless!(
            HTTP =>
            "[constructor]fields" "[static]fields.from-list" "[method]fields.get" "[method]fields.has"
            "[method]fields.set" "[method]fields.delete" "[method]fields.get-and-delete" "[method]fields.append"
            "[method]fields.copy-all" "[method]fields.clone"
            "[static]request.new" "[method]request.get-method" "[method]request.set-method"
            "[method]request.get-path-with-query" "[method]request.set-path-with-query" "[method]request.get-scheme"
            "[method]request.set-scheme" "[method]request.get-authority" "[method]request.set-authority"
            "[method]request.get-options" "[method]request.get-headers" "[static]request.consume-body"
            "[constructor]request-options" "[method]request-options.clone"
            "[method]request-options.get-connect-timeout" "[method]request-options.set-connect-timeout"
            "[method]request-options.get-first-byte-timeout" "[method]request-options.set-first-byte-timeout"
            "[method]request-options.get-between-bytes-timeout" "[method]request-options.set-between-bytes-timeout"
            "[static]response.new" "[method]response.get-status-code" "[method]response.set-status-code"
            "[method]response.get-headers" "[static]response.consume-body"
        ),
    ),
    Interface {
        name: "spin:key-value/key-value",
        version: "3.0.0",
        functions: &[
            f("[static]store.open", Harmless, Grant(KeyValue)),
            f("[method]store.get", Harmless, STORE),
            f("[method]store.set", Harmless, STORE),
            f("[method]store.delete", Harmless, STORE),
            f("[method]store.exists", Harmless, STORE),
            f("[method]store.get-keys", Harmless, STORE),
        ],
    },
    Interface {
        name: "spin:sqlite/sqlite",
        version: "3.1.0",
        functions: harmless!(
            super::DATABASE =>
            "[static]connection.open" "[method]connection.execute" "[method]connection.last-insert-rowid"
            "[method]connection.changes" "[static]connection.open-async" "[method]connection.execute-async"
            "[method]connection.last-insert-rowid-async" "[method]connection.changes-async"
        ),
    },
    Interface {
        name: "spin:variables/variables",
        version: "3.0.0",
        functions: harmless!(Grant(Env) => "get"),
    },
];
