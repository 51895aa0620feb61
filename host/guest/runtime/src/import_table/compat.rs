//! The interfaces of other hosts, as `wit/compat/` declares them. A draft matches only its own name, so each has its rows.

use super::Needs::{Empty, Grant, Handle, Nothing};
use super::Turn::{Harmless, Point};
use super::{DATABASE, Function, Interface, f};
use numax_policy::Capability::{Env, KeyValue};

const fn on_bucket(name: &'static str) -> Function {
    f(name, Harmless, Handle("bucket"))
}

const STORE: &[Function] = &[
    f("open", Harmless, Grant(KeyValue)),
    on_bucket("[method]bucket.get"),
    on_bucket("[method]bucket.set"),
    on_bucket("[method]bucket.delete"),
    on_bucket("[method]bucket.exists"),
    on_bucket("[method]bucket.list-keys"),
];
const SPIN_STORE: &[Function] = &[
    f("[static]store.open", Harmless, Grant(KeyValue)),
    on_bucket("[method]store.get"),
    on_bucket("[method]store.set"),
    on_bucket("[method]store.delete"),
    on_bucket("[method]store.exists"),
    on_bucket("[method]store.get-keys"),
];
const INCREMENT: Function = f("increment", Point, Handle("bucket"));
const ATOMICS: &[Function] = &[
    INCREMENT,
    on_bucket("[static]cas.new"),
    on_bucket("[method]cas.current"),
    f("swap", Point, Handle("bucket")),
];
const BATCH: &[Function] = &[on_bucket("get-many"), on_bucket("set-many"), on_bucket("delete-many")];
const SETTING: Function = f("get", Harmless, Grant(Env));
const CONFIG: &[Function] = &[SETTING, f("get-all", Harmless, Empty("the settings that the policy names"))];
const LOGGING: &[Function] = &[f("log", Harmless, Nothing("every module may log"))];
const OPEN_SQLITE: Function = f("[static]connection.open", Harmless, DATABASE);
const EXECUTE: Function = f("[method]connection.execute", Harmless, DATABASE);
const SQLITE: &[Function] = &[
    OPEN_SQLITE,
    EXECUTE,
    f("[method]connection.last-insert-rowid", Harmless, DATABASE),
    f("[method]connection.changes", Harmless, DATABASE),
];

/// The interfaces of other hosts.
pub const COMPAT: &[Interface] = &[
    Interface { name: "wasi:keyvalue/store", version: "0.2.0-draft", functions: STORE },
    Interface { name: "wasi:keyvalue/store", version: "0.2.0-draft2", functions: STORE },
    Interface { name: "wasi:keyvalue/atomics", version: "0.2.0-draft", functions: &[INCREMENT] },
    Interface { name: "wasi:keyvalue/atomics", version: "0.2.0-draft2", functions: ATOMICS },
    Interface { name: "wasi:keyvalue/batch", version: "0.2.0-draft", functions: BATCH },
    Interface { name: "wasi:keyvalue/batch", version: "0.2.0-draft2", functions: BATCH },
    Interface { name: "wasi:config/runtime", version: "0.2.0-draft", functions: CONFIG },
    Interface { name: "wasi:config/store", version: "0.2.0-draft", functions: CONFIG },
    Interface { name: "wasi:config/store", version: "0.2.0-draft-2024-09-27", functions: CONFIG },
    Interface { name: "wasi:config/store", version: "0.2.0-rc.1", functions: CONFIG },
    Interface { name: "wasi:logging/logging", version: "", functions: LOGGING },
    Interface { name: "wasi:logging/logging", version: "0.1.0-draft", functions: LOGGING },
    Interface { name: "fermyon:spin/key-value", version: "2.0.0", functions: SPIN_STORE },
    Interface { name: "fermyon:spin/sqlite", version: "2.0.0", functions: &[OPEN_SQLITE, EXECUTE] },
    Interface { name: "spin:sqlite/sqlite", version: "3.0.0", functions: SQLITE },
    Interface { name: "fermyon:spin/variables", version: "2.0.0", functions: &[SETTING] },
];
