//! numax:runtime. `wit/table.md` says the same in words.

use super::Needs::{Grant, Nothing, Reading};
use super::Turn::{Harmless, Point};
use super::{Interface, f};
use numax_crdt::Kind;
use numax_policy::Capability::{Cluster, Locks, Publish, Queue, Read, Subscribe, Time, Write};
use numax_policy::Values::{Local, Of};

const VERSION: &str = "0.2.0";

/// An interface of values: what reads them, and what writes them.
macro_rules! values {
    ($name:literal, $values:expr, $($reads:literal)*; $($writes:literal)*) => {
        Interface {
            name: $name,
            version: VERSION,
            functions: &[
                $(f($reads, Harmless, Grant(Read($values))),)*
                $(f($writes, Harmless, Grant(Write($values))),)*
            ],
        }
    };
}

/// See the module.
pub(super) const NUMAX: &[Interface] = &[
    values!("numax:runtime/counters", Of(Kind::Counter), "get" "get-many" "entries"; "increment"),
    values!(
        "numax:runtime/pn-counters", Of(Kind::PnCounter),
        "get" "get-many" "entries"; "increment" "decrement"
    ),
    values!(
        "numax:runtime/registers", Of(Kind::Register),
        "get" "get-many" "contains" "entries"; "set" "set-default" "remove"
    ),
    values!(
        "numax:runtime/maps", Of(Kind::Map),
        "get" "get-many" "contains" "entries" "entries-packed" "size" "keys"; "set" "set-default" "remove" "clear"
    ),
    values!(
        "numax:runtime/sets", Of(Kind::Set),
        "contains" "entries" "size" "keys"; "add" "remove" "clear"
    ),
    values!(
        "numax:runtime/lists", Of(Kind::List),
        "get" "entries" "size" "keys"; "insert" "move" "set" "remove" "clear"
    ),
    values!(
        "numax:runtime/docs", Of(Kind::Doc),
        "get" "json" "state-vector" "diff" "keys"; "set" "insert" "remove" "clear" "apply-update"
    ),
    Interface {
        name: "numax:runtime/sql",
        version: VERSION,
        functions: &[
            f("query", Harmless, Nothing("the tables of its policy")),
            f("query-packed", Harmless, Nothing("the tables of its policy")),
            f("follow", Harmless, Nothing("the tables of its policy")),
            f("follow-keyed", Harmless, Nothing("the tables of its policy")),
        ],
    },
    Interface {
        name: "numax:runtime/database",
        version: VERSION,
        functions: &[f("execute", Harmless, super::DATABASE), f("execute-packed", Harmless, super::DATABASE)],
    },
    values!("numax:runtime/expiring", Of(Kind::EXPIRING), "get" "count"; "set" "remove" "increment"),
    Interface {
        name: "numax:runtime/claims",
        version: VERSION,
        functions: &[
            f("claim", Point, Grant(Write(Of(Kind::CLAIMS)))),
            f("owner", Harmless, Grant(Read(Of(Kind::CLAIMS)))),
            f("release", Harmless, Grant(Write(Of(Kind::CLAIMS)))),
        ],
    },
    Interface {
        name: "numax:runtime/jobs",
        version: VERSION,
        functions: &[
            f("enqueue", Harmless, Grant(Queue)),
            f("cancel", Harmless, Grant(Queue)),
            f("cancel-key", Harmless, Grant(Queue)),
        ],
    },
    values!(
        "numax:runtime/blobs", Of(Kind::BLOBS),
        "stat" "read" "keys" "serve"; "begin" "append" "finish" "abort" "remove"
    ),
    #[cfg(feature = "experimental-crdts")]
    Interface {
        name: "numax:experimental/crdts",
        version: "0.1.0",
        functions: &[
            f("get", Harmless, Grant(Read(Of(Kind::Map)))),
            f("update", Harmless, Grant(Write(Of(Kind::Map)))),
        ],
    },
    values!("numax:runtime/local", Local, "get" "get-many" "contains" "entries"; "set" "remove" "clear"),
    Interface {
        name: "numax:runtime/turn",
        version: VERSION,
        functions: &[
            f("lock-here", Harmless, Nothing("among the module's own turns")),
            f("commit", Point, Nothing("its own turn")),
            f("rollback", Harmless, Nothing("its own turn")),
            f("usage", Harmless, Nothing("its own turn")),
            f("lock", Harmless, Grant(Locks)),
            f("once", Harmless, Grant(Locks)),
        ],
    },
    Interface {
        name: "numax:runtime/changes",
        version: VERSION,
        functions: &[f("watch", Harmless, Reading)],
    },
    Interface {
        name: "numax:runtime/live",
        version: VERSION,
        functions: &[
            f("follow", Harmless, Reading),
            f("edit", Harmless, Grant(Read(Of(Kind::Doc)))),
            f("listen", Harmless, Grant(Subscribe)),
            f("recheck", Harmless, Reading),
        ],
    },
    Interface {
        name: "numax:runtime/timers",
        version: VERSION,
        functions: &[f("every", Harmless, Grant(Time)), f("cron", Harmless, Grant(Time))],
    },
    Interface {
        name: "numax:runtime/messaging",
        version: VERSION,
        functions: &[f("publish", Harmless, Grant(Publish)), f("subscribe", Harmless, Grant(Subscribe))],
    },
    Interface {
        name: "numax:runtime/cluster",
        version: VERSION,
        functions: &[f("peers", Harmless, Grant(Cluster))],
    },
    Interface {
        name: "numax:runtime/passwords",
        version: VERSION,
        functions: &[
            f("hash", Harmless, Nothing("only computes")),
            f("verify", Harmless, Nothing("only computes")),
        ],
    },
    Interface {
        name: "numax:runtime/crypto",
        version: VERSION,
        functions: &[
            f("pbkdf2", Harmless, Nothing("only computes")),
            f("scrypt", Harmless, Nothing("only computes")),
            f("hkdf", Harmless, Nothing("only computes")),
            f("encrypt", Harmless, Nothing("only computes")),
            f("decrypt", Harmless, Nothing("only computes")),
            f("generate-key", Harmless, Nothing("only computes")),
            f("public-key", Harmless, Nothing("only computes")),
            f("sign", Harmless, Nothing("only computes")),
            f("verify", Harmless, Nothing("only computes")),
            f("agree", Harmless, Nothing("only computes")),
        ],
    },
    Interface {
        name: "numax:runtime/info",
        version: VERSION,
        functions: &[
            f("name", Harmless, Nothing("about itself")),
            f("grants", Harmless, Nothing("about itself")),
            f("node", Harmless, Nothing("its own node")),
            f("client-address", Harmless, Nothing("its own request")),
        ],
    },
];
