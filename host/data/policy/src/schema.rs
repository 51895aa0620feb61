//! The JSON Schema of a policy, for completion in editors. The parser has the last word: it also checks patterns and hosts.

use numax_crdt::Kind;
use serde_json::{Map, Value, json};

use crate::capability::Values;
use crate::checks::MAX_CHECKS;
use crate::database::MAX_ENTRIES;
use crate::parse::{MAX_LIST, MAX_PATH, MAX_SHORT};
use crate::pattern::MAX_TOPIC;
use crate::queues;
use crate::tables::{ColumnType, MAX_COLUMNS, MAX_INDEXES, MAX_NAME, MAX_TABLES, Source};

fn table<'a>(about: &str, keys: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    let properties: Map<_, _> = keys.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    json!({ "description": about, "type": "object", "properties": properties, "additionalProperties": false })
}

fn typed(ty: &str, about: &str) -> Value {
    json!({ "description": about, "type": ty })
}

fn list(about: &str) -> Value {
    json!({ "description": about, "type": "array", "maxItems": MAX_LIST, "items": { "type": "string" } })
}

fn short(list: Value) -> Value {
    with(list, "maxItems", json!(MAX_SHORT))
}

fn names(about: &str, bytes: usize) -> Value {
    with(list(about), "items", json!({ "type": "string", "maxLength": bytes }))
}

fn number(about: &str) -> Value {
    json!({ "description": about, "type": "integer", "minimum": 1 })
}

fn with(mut schema: Value, keyword: &str, value: Value) -> Value {
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert(keyword.to_owned(), value);
    }
    schema
}

fn capabilities() -> Value {
    let access = |name| (name, json!({ "$ref": "#/definitions/access" }));
    let old_families = Kind::ALL.iter().flat_map(|kind| kind.old_names()).copied();
    let messaging = [
        ("publish", names("Topics to send to", MAX_TOPIC)),
        ("subscribe", names("Topics to receive", MAX_TOPIC)),
    ];
    let network = [
        ("serve", typed("boolean", "Answer HTTP")),
        (
            "outbound",
            list("Origins to call, such as https://*.example.org:8443; https://* is every public one"),
        ),
        ("tcp", list("host:port to connect to")),
        ("udp", list("host:port to exchange datagrams with")),
        ("resolve", list("Names to look up")),
    ];
    let folder = [
        ("host", typed("string", "The folder on this machine, relative to the policy")),
        (
            "guest",
            with(
                typed("string", "The absolute path at which the module sees it"),
                "maxLength",
                json!(MAX_PATH),
            ),
        ),
        ("write", typed("boolean", "Whether the module may change it")),
    ];
    let folder = with(table("A folder", folder), "required", json!(["host", "guest"]));
    let others = [
        ("keyvalue", list("Stores of wasi:keyvalue and of Spin, by name")),
        ("cluster", typed("boolean", "See the members of the cluster")),
        ("locks", typed("boolean", "Take cluster locks, with `turn.lock` and `turn.once`")),
        ("messaging", table("In topics, * is one segment and a trailing > the rest", messaging)),
        ("network", table("Private addresses must be listed by address or range", network)),
        ("random", typed("boolean", "Secure random numbers")),
        ("time", typed("boolean", "Clocks and timers")),
        ("env", list("Names of the settings to see; a trailing * makes a prefix")),
        ("args", typed("boolean", "Get the arguments after `--` of `numax run`")),
        ("stdin", typed("boolean", "Read the standard input of `numax run`")),
        ("fs", with(short(typed("array", "Folders to see")), "items", folder)),
        access("db"),
        ("crdt", table("The families by their old names", old_families.map(access))),
        ("net", table("Old names", [("peers", typed("boolean", "The old name of `cluster`"))])),
    ];
    table("What is not listed is denied", Values::ALL.map(Values::name).map(access).into_iter().chain(others))
}

/// An object whose keys the user chooses.
fn named(about: &str, most: usize, names: &Value, each: &Value) -> Value {
    json!({
        "description": about,
        "type": "object",
        "maxProperties": most,
        "propertyNames": names,
        "additionalProperties": each,
    })
}

/// The name of a table, column or check.
fn identifier() -> Value {
    json!({ "pattern": "^[A-Za-z][A-Za-z0-9_]*$", "maxLength": MAX_NAME })
}

fn database() -> Value {
    let any_name = json!({ "type": "string" });
    let stored_name = typed("string", "The name under which the column's values are stored");
    let keys = [
        ("name", typed("string", "The name under which the rows are stored")),
        ("schema", typed("string", "The file with the CREATE statements, such as schema.sql")),
        ("merge", list("Tables, and columns as TABLE.COLUMN, that take writes without a majority")),
        ("renamed", named("Renamed columns, as TABLE.COLUMN", MAX_ENTRIES, &any_name, &stored_name)),
        ("search", named("Tables with a full-text table", MAX_ENTRIES, &any_name, &list("Columns to index"))),
    ];
    with(
        table("A SQLite database that the module reads and writes", keys),
        "required",
        json!(["name", "schema"]),
    )
}

fn checks() -> Value {
    let statement = typed("string", "A SELECT statement that returns the rows that break the rule");
    let checks = |about| named(about, MAX_CHECKS, &identifier(), &statement);
    let settled = checks("Checks that must hold only after the nodes have converged");
    let always = checks("Queries on the tables that must return no rows; `numax chaos` runs them");
    with(always, "properties", json!({ "settled": settled }))
}

fn queues() -> Value {
    let up_to = |most: u64, about| with(number(about), "maximum", json!(most));
    let keys = [
        ("attempts", up_to(queues::MAX_ATTEMPTS, "How often a job is tried before it fails; 15 by default")),
        (
            "concurrency",
            up_to(queues::MAX_CONCURRENCY, "Attempts that run at once on each node; 4 by default"),
        ),
        ("timeout", typed("string", "The time limit of one attempt; 2m by default")),
        ("remember", typed("string", "How long a finished job's key refuses a new job; 24h by default")),
        ("keep_failed", typed("string", "How long a failed job stays stored; 14d by default")),
        ("schedule", typed("string", "A cron expression of five fields; each occurrence becomes a job")),
        ("timezone", typed("string", "The zone of the schedule, such as Europe/Berlin; UTC by default")),
    ];
    let name = json!({ "pattern": "^[A-Za-z][A-Za-z0-9_-]*$", "maxLength": queues::MAX_NAME });
    named("Job queues; declaring one grants its use", queues::MAX_QUEUES, &name, &table("A queue", keys))
}

fn tables() -> Value {
    let name = identifier();
    let columns = |about| with(list(about), "maxItems", json!(MAX_COLUMNS));
    let sources = Source::ALL.map(|source| {
        let row = match source {
            Source::Maps => "map",
            Source::Fields => "field of a map",
            Source::Sets => "element of a set",
            Source::Registers => "register",
            Source::Counters | Source::PnCounters => "counter",
        };
        (source.name(), typed("string", &format!("A key pattern; the table has one row for each {row}")))
    });
    let types = json!({ "enum": ColumnType::ALL.map(ColumnType::name) });
    let indexes = with(typed("array", "Indexes"), "items", columns("The columns of one index"));
    let others = [
        ("columns", named("The type of each column", MAX_COLUMNS, &name, &types)),
        ("indexes", with(indexes, "maxItems", json!(MAX_INDEXES))),
        ("each", columns("Columns with JSON arrays; each adds the table TABLE_COLUMN(id, value)")),
        ("search", columns("Columns of the full-text table TABLE_search")),
    ];
    let one_source = Source::ALL.map(|source| json!({ "required": [source.name()] }));
    let one = with(table("A table", sources.into_iter().chain(others)), "oneOf", json!(one_source));
    named("SQL tables that each node derives from the module's values", MAX_TABLES, &name, &one)
}

/// The schema, in draft 7.
#[must_use]
pub fn schema() -> Value {
    let reuse = [
        ("max", number("Requests that one instance serves; 1 by default")),
        ("idle", typed("string", "How long it waits for the next one, such as 1s")),
    ];
    let path = json!({ "pattern": "^/", "maxLength": MAX_PATH });
    let size = typed("string", "A size of at most 1GiB, such as 256MiB");
    let http = [
        ("max_body", named("Paths with their own limit on request bodies", MAX_SHORT, &path, &size)),
        ("routes", short(names("Paths that reach the module; a trailing * makes a prefix", MAX_PATH))),
        ("yjs", short(names("Paths of documents, such as /doc/*; hocuspocus connects to /doc", MAX_PATH))),
        ("reuse", table("Whether an instance serves several requests", reuse)),
        ("files", typed("string", "A folder of the project that the node serves itself")),
    ];
    let quotas = [
        ("cpu_ms_per_run", number("Milliseconds of CPU that one call may use at once")),
        ("memory_max_mb", with(number("MiB of memory of one instance"), "maximum", json!(4096))),
        ("ops_per_sec", number("Writes a second, over all instances on a node")),
        ("bytes_written_per_sec", number("Bytes written a second, over all instances on a node")),
        ("bytes_sent_per_sec", number("Bytes a second that its requests and sockets send from a node")),
        (
            "storage_max_mb",
            number("MiB under the keys that the module may write; without it up to a tenth of the disk"),
        ),
        (
            "share_percent",
            with(
                number("Its part of the node's instances, memory, files, connections and its folders' disks"),
                "maximum",
                json!(100),
            ),
        ),
    ];
    let copies = json!({
        "description": "Nodes that must store a write before its response is sent, including this one; auto is two while a peer is available",
        "type": ["integer", "string"],
        "pattern": "^auto$",
        "minimum": 1,
        "maximum": crate::policy::MAX_COPIES,
    });
    let storage = [("copies", copies)];
    let root = [
        ("version", json!({ "const": 1 })),
        ("wasi", json!({ "enum": ["0.2", "0.3"] })),
        ("unsupported_imports", json!({ "enum": ["refuse", "trap"] })),
        ("capabilities", capabilities()),
        ("http", table("Which requests reach the module", http)),
        ("quotas", table("Limits, beside those of the node", quotas)),
        ("storage", table("Replaces settings of the node for this module", storage)),
        ("tables", tables()),
        ("database", database()),
        (
            "inlined",
            table("Written by `numax build`", [("schema", typed("string", "The text of the schema file"))]),
        ),
        ("checks", checks()),
        ("queues", queues()),
    ];
    let apart = table(
        "Reading and writing apart",
        [("read", list("Keys to read")), ("write", list("Keys to write"))],
    );
    let access = json!({ "oneOf": [list("Keys to read and write; a trailing * makes a prefix"), apart] });
    let schema =
        with(table("What a module of numax may do", root), "definitions", json!({ "access": access }));
    with(schema, "$schema", json!("http://json-schema.org/draft-07/schema#"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Policy;

    /// The parser lists the keys of a table when it meets one that resembles none of them.
    fn compare(path: &str, schema: &Value) {
        let is_closed = schema["additionalProperties"] == false;
        let Some(properties) = schema["properties"].as_object().filter(|_| is_closed) else { return };
        let error = Policy::parse(&format!("{path}zzzzzzzzzzzz = 1"), "").unwrap_err().to_string();
        let (_, known) = error.rsplit_once(": ").unwrap();
        let known: BTreeSet<_> = known.split(',').map(|key| key.trim().trim_matches('`')).collect();
        assert_eq!(known, properties.keys().map(String::as_str).collect(), "{error}");
        properties.iter().for_each(|(name, inner)| compare(&format!("{path}{name}."), inner));
    }

    #[test]
    fn the_schema_has_the_keys_that_the_parser_knows() {
        compare("", &schema());
        compare("tables.t.", &schema()["properties"]["tables"]["additionalProperties"]);
        compare("queues.q.", &schema()["properties"]["queues"]["additionalProperties"]);
    }
}
