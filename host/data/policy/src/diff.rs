//! What a module wins and loses when one policy replaces another.

use std::collections::{BTreeSet, HashSet};

use sha2::{Digest as _, Sha256};

use crate::capability::{Capability, FsGrant, Values};
use crate::checks::Check;
use crate::database::Database;
use crate::network::{Endpoint, Host, Outbound};
use crate::pattern::{KeyPattern, KeyPatterns};
use crate::policy::{BUILT, Http, Policy, Quotas};
use crate::queues::Queue;
use crate::text::quote;
use crate::wasi_version::WasiVersion;
use crate::{cover, denial};

/// The difference in meaning between two policies. Order, comments and old names make none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Diff {
    /// Grants of the new policy that the old one does not fully cover, one a line.
    pub won: Vec<String>,
    /// Grants of the old policy that the new one does not fully cover.
    pub lost: Vec<String>,
    /// Quotas, tables, checks, queues and other settings, as `name: old -> new`.
    pub changed: Vec<String>,
}

impl Diff {
    /// Compares two policies.
    #[must_use]
    pub fn between(old: &Policy, new: &Policy) -> Self {
        let have_folders = !old.fs.is_empty() && !new.fs.is_empty();
        let both = settings(old, have_folders)
            .into_iter()
            .zip(settings(new, have_folders))
            .filter(|(old, new)| old != new);
        let settings = both.map(|((name, old), (_, new))| format!("{name}: {old} -> {new}"));
        let changed = settings.chain(changed_tables(old, new)).chain(changed_checks(old, new));
        let changed = changed.chain(changed_queues(old, new)).chain(changed_database(old, new)).collect();
        Self { won: beyond(new, old), lost: beyond(old, new), changed }
    }

    /// Whether a module may be allowed less under the new policy: it [revokes](Diff::revokes), or the node's own limit counts in the
    /// place of a quota, and may be lower.
    #[must_use]
    pub fn restricts(old: &Policy, new: &Policy) -> bool {
        let gone = |of: fn(&Quotas) -> Option<u64>| of(&old.quotas).is_some() && of(&new.quotas).is_none();
        gone(|quotas| quotas.cpu_ms_per_run)
            || gone(|quotas| quotas.memory_max_mb)
            || gone(|quotas| quotas.bytes_sent_per_sec)
            || gone(|quotas| quotas.storage_max_mb)
            || Self::revokes(old, new)
    }

    /// Whether the new policy lacks a grant, or has a quota that is new or tighter.
    #[must_use]
    pub fn revokes(old: &Policy, new: &Policy) -> bool {
        let limits = |policy| quotas(policy).map(|(_, limit)| limit.unwrap_or(u64::MAX));
        limits(new).into_iter().zip(limits(old)).any(|(new, old)| new < old) || !beyond(old, new).is_empty()
    }
}

/// The lines of what `policy` grants and `other` does not.
fn beyond(policy: &Policy, other: &Policy) -> Vec<String> {
    // Every field is named, so that a new grant cannot be forgotten here.
    let Policy {
        access,
        stores,
        cluster,
        locks,
        publish,
        subscribe,
        serve,
        outbound,
        tcp,
        udp,
        resolve,
        random,
        time,
        env,
        args,
        stdin,
        fs,
        http,
        queues,
        database,
        text: _,
        saved_text: _,
        wasi: _,
        traps_imports: _,
        quotas: _,
        copies: _,
        tables: _,
        checks: _,
        warnings: _,
    } = policy;
    let mut lines = Vec::new();
    let mut add = |capability, subjects: Vec<String>| {
        lines.extend(subjects.iter().map(|subject| denial::line(capability, subject)));
    };
    let keys =
        |own: &KeyPatterns, other: &KeyPatterns| words(cover::keys(own.iter(), other.iter(), Clone::clone));
    for (values, access) in Values::ALL.into_iter().zip(access) {
        add(Capability::Read(values), keys(&access.read, &other.access(values).read));
        add(Capability::Write(values), keys(&access.write, &other.access(values).write));
    }
    add(
        Capability::KeyValue,
        words(cover::keys(stores, &other.stores, |name| KeyPattern::exactly(name.clone()))),
    );
    add(Capability::Env, keys(env, &other.env));
    add(Capability::Publish, words(cover::topics(publish, &other.publish)));
    add(Capability::Subscribe, words(cover::topics(subscribe, &other.subscribe)));
    let origin = |one: &Outbound| cover::host(&format!("{} {}", one.tls, one.port), &one.host);
    add(Capability::Outbound, words(cover::keys(outbound, &other.outbound, origin)));
    let endpoint = |one: &Endpoint| cover::host(&one.port.to_string(), &one.host);
    add(Capability::Tcp, words(cover::keys(tcp, &other.tcp, endpoint)));
    add(Capability::Udp, words(cover::keys(udp, &other.udp, endpoint)));
    add(
        Capability::Resolve,
        words(cover::keys(resolve, other.resolvable(), |one: &Host| cover::host("", one))),
    );
    for (capability, granted) in [
        (Capability::Serve, serve),
        (Capability::Cluster, cluster),
        (Capability::Locks, locks),
        (Capability::Random, random),
        (Capability::Time, time),
    ] {
        add(capability, Vec::from_iter((*granted && !other.allows(capability, "")).then(String::new)));
    }
    let new_queues = queues.iter().filter(|queue| other.queue(&queue.name).is_none());
    add(Capability::Queue, new_queues.map(|queue| queue.name.clone()).collect());
    let is_new = |own: &&Database| other.database().is_none_or(|other| other.name != own.name);
    lines.extend(database.iter().filter(is_new).map(|own| format!("database = {}", quote(&own.name))));
    lines.extend((*args && !other.args).then(|| "args = true".to_owned()));
    lines.extend((*stdin && !other.stdin).then(|| "stdin = true".to_owned()));
    let folders: HashSet<_> = other.fs.iter().map(|one| (&one.host, &one.guest, one.write)).collect();
    let has = |one: &FsGrant, write| folders.contains(&(&one.host, &one.guest, write));
    let fs = fs.iter().filter(|one| !has(one, true) && !has(one, one.write));
    lines.extend(fs.map(|folder| format!("fs = [{folder}]")));
    // No route covers another: a longer one wins against a neighbour's where the shorter one loses.
    let routes =
        words(cover::keys(&http.routes, &other.http.routes, |route| KeyPattern::exactly(route.to_string())));
    lines.extend(routes.iter().map(|route| format!("http.routes = [{}]", quote(route))));
    lines
}

/// One line for each table that is added, removed or declared differently. A table grants nothing beyond its read access.
fn changed_tables(old: &Policy, new: &Policy) -> Vec<String> {
    let names = BTreeSet::from_iter(old.tables.iter().chain(&new.tables).map(|table| &table.name));
    let line = |name: &String| {
        let [old, new] = [old, new].map(|policy| {
            let table = policy.tables.iter().find(|table| table.name == *name);
            table.map_or_else(|| "unset".to_owned(), ToString::to_string)
        });
        (old != new).then(|| format!("tables.{name}: {old} -> {new}"))
    };
    names.into_iter().filter_map(line).collect()
}

/// One line for each setting of a database that both policies have.
fn changed_database(old: &Policy, new: &Policy) -> Vec<String> {
    let Some((old, new)) = old.database().zip(new.database()) else { return Vec::new() };
    let settings = |database: &Database| {
        let digest = hex::encode(Sha256::digest(&database.schema));
        [
            ("schema", format!("{} (SHA-256 {digest:.12})", quote(&database.file))),
            ("merge", format!("{:?}", database.merge)),
            ("renamed", format!("{:?}", database.renamed)),
            ("search", format!("{:?}", database.search)),
        ]
    };
    let changed = settings(old).into_iter().zip(settings(new)).filter(|(old, new)| old != new);
    changed.map(|((name, old), (_, new))| format!("database.{name}: {old} -> {new}")).collect()
}

/// One line for each check that is added, removed or has another statement.
fn changed_checks(old: &Policy, new: &Policy) -> Vec<String> {
    let keys = BTreeSet::from_iter(old.checks.iter().chain(&new.checks).map(Check::key));
    let line = |key: String| {
        let [old, new] = [old, new].map(|policy| {
            let check = policy.checks.iter().find(|check| check.key() == key);
            check.map_or_else(|| "unset".to_owned(), |check| quote(&check.statement))
        });
        (old != new).then(|| format!("{key}: {old} -> {new}"))
    };
    keys.into_iter().filter_map(line).collect()
}

/// One line for each queue whose settings have changed. Those of a new queue are compared with the defaults.
fn changed_queues(old: &Policy, new: &Policy) -> Vec<String> {
    let line = |queue: &Queue| {
        let before = old.queue(&queue.name).cloned().unwrap_or_else(|| Queue::new(&queue.name)).to_string();
        let after = queue.to_string();
        (before != after).then(|| format!("queues.{}: {before} -> {after}", queue.name))
    };
    new.queues.iter().filter_map(line).collect()
}

fn words<T: ToString>(entries: Vec<&T>) -> Vec<String> {
    entries.into_iter().map(T::to_string).collect()
}

/// Where folders count from is a change only if both policies `have_folders`.
fn settings(policy: &Policy, have_folders: bool) -> Vec<(&'static str, String)> {
    let Http { reuse, files, yjs, max_body, routes: _ } = &policy.http;
    let unset = || "unset".to_owned();
    let quota = |limit: Option<u64>| limit.map_or_else(unset, |limit| limit.to_string());
    // The one comment that has a meaning.
    let from_project = policy.text.starts_with(BUILT) && have_folders;
    let body_limits = max_body.iter().map(|(paths, bytes)| format!("{} {bytes}B", quote(&paths.to_string())));
    let sorted = |entries: BTreeSet<String>| format!("[{}]", Vec::from_iter(entries).join(", "));
    let mut all = vec![
        ("base of fs", quote(if from_project { ".." } else { "." })),
        ("wasi", quote(if policy.wasi == WasiVersion::P2 { "0.2" } else { "0.3" })),
        ("unsupported_imports", quote(if policy.traps_imports { "trap" } else { "refuse" })),
        ("http.files", files.as_ref().map_or_else(unset, |folder| quote(&folder.to_string_lossy()))),
        ("http.yjs", sorted(yjs.iter().map(|route| quote(&route.to_string())).collect())),
        ("http.max_body", sorted(body_limits.collect())),
        ("http.reuse.max", reuse.max.to_string()),
        ("http.reuse.idle", format!("{:?}", reuse.idle)),
        ("storage.copies", policy.copies.map_or_else(unset, |copies| copies.to_string())),
    ];
    all.extend(quotas(policy).map(|(name, limit)| (name, quota(limit))));
    all
}

fn quotas(policy: &Policy) -> [(&'static str, Option<u64>); 7] {
    let Quotas {
        cpu_ms_per_run,
        memory_max_mb,
        ops_per_sec,
        bytes_written_per_sec,
        bytes_sent_per_sec,
        storage_max_mb,
        share_percent,
    } = policy.quotas;
    [
        ("quotas.cpu_ms_per_run", cpu_ms_per_run),
        ("quotas.memory_max_mb", memory_max_mb),
        ("quotas.ops_per_sec", ops_per_sec),
        ("quotas.bytes_written_per_sec", bytes_written_per_sec),
        ("quotas.bytes_sent_per_sec", bytes_sent_per_sec),
        ("quotas.storage_max_mb", storage_max_mb),
        ("quotas.share_percent", share_percent),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn diff(old: &str, new: &str) -> Diff {
        let [old, new] =
            [old, new].map(|text| Policy::parse(&format!("[capabilities]\n{text}"), "").unwrap());
        Diff::between(&old, &new)
    }

    #[test]
    fn other_words_for_the_same_are_no_difference() {
        assert_eq!(
            diff("db = ['a*', 'b']", "local = { write = ['b', 'a*'], read = ['a*', 'ab', 'b'] }"),
            Diff::default()
        );
    }

    #[test]
    fn a_wider_grant_wins_and_loses_nothing() {
        for (narrow, wide, line) in [
            ("", "time = true", "time = true"),
            ("", "args = true", "args = true"),
            ("", "stdin = true", "stdin = true"),
            ("maps.read = ['a']", "maps = ['a']", r#"maps = { write = ["a"] }"#),
            ("sets.read = ['a']", "sets.read = ['a*']", r#"sets = { read = ["a*"] }"#),
            ("messaging.publish = ['a.*']", "messaging.publish = ['a.>']", r#"messaging.publish = ["a.>"]"#),
            ("network.tcp = ['a:1']", "network.tcp = ['a:2', 'a:1']", r#"network.tcp = ["a:2"]"#),
            (
                "network.tcp = ['10.1.0.0/16:1']",
                "network.tcp = ['10.0.0.0/8:1']",
                r#"network.tcp = ["10.0.0.0/8:1"]"#,
            ),
            (
                "network.tcp = ['*.a.b.org:1']",
                "network.tcp = ['*.b.org:1']",
                r#"network.tcp = ["*.b.org:1"]"#,
            ),
            ("[http]\nroutes = ['/a']", "[http]\nroutes = ['/a', '/*']", r#"http.routes = ["/*"]"#),
            ("", "[http]\nroutes = ['/*', '/bank/login']", r#"http.routes = ["/bank/login"]"#),
            (
                "fs = [{ host = 'a', guest = '/a' }]",
                "fs = [{ host = 'a', guest = '/a', write = true }]",
                r#"fs = [{ host = "a", guest = "/a", write = true }]"#,
            ),
        ] {
            assert_eq!(diff(narrow, wide), Diff { won: vec![line.into()], ..Diff::default() });
            assert_eq!(diff(wide, narrow), Diff { lost: vec![line.into()], ..Diff::default() });
        }
    }

    /// The dotted names of all keys below this part of the schema.
    fn keys(path: &str, schema: &serde_json::Value) -> Vec<String> {
        match schema["properties"].as_object().filter(|_| schema["additionalProperties"] == false) {
            Some(inner) => {
                inner.iter().flat_map(|(name, inner)| keys(&format!("{path}{name}."), inner)).collect()
            }
            None => vec![path.trim_end_matches('.').to_owned()],
        }
    }

    /// A user accepts a pulled policy by this difference, so it must not omit a key.
    #[test]
    fn each_key_of_the_schema_can_make_a_difference() {
        let values = [
            "true",
            "2",
            "'0.3'",
            "'trap'",
            "'9s'",
            "'@daily'",
            "['a']",
            "['/a/*']",
            "['a.org:1']",
            "['https://a.org']",
            "{ '/a' = '1MiB' }",
            "[{ host = 'a', guest = '/a' }]",
        ];
        let without_effect = ["version"];
        // These are valid only beside other keys.
        let dependent = ["tables", "checks", "queues", "queues.q.timezone"];
        let schema = crate::schema();
        let all =
            [keys("", &schema), keys("queues.q.", &schema["properties"]["queues"]["additionalProperties"])];
        let is_omitted = |key: &&String| {
            let base = if key.starts_with("queues.") { "[queues.q]" } else { "" };
            let base = Policy::parse(base, "").unwrap();
            let policies =
                values.iter().filter_map(|value| Policy::parse(&format!("{key} = {value}"), "").ok());
            policies
                .map(|policy| Diff::between(&base, &policy))
                .all(|it| it.won.is_empty() && it.changed.is_empty())
        };
        let is_exempt = |key: &String| {
            without_effect.iter().chain(&dependent).any(|exempt| key == exempt)
                || key.starts_with("database.")
                || key.starts_with("inlined.")
        };
        let omitted = Vec::from_iter(all.iter().flatten().filter(|key| !is_exempt(key)).filter(is_omitted));
        assert!(omitted.is_empty(), "{omitted:?}");
    }

    #[test]
    fn trapping_imports_is_a_change_and_no_grant() {
        let trapping = Policy::parse(crate::TRAP_IMPORTS, "").unwrap();
        let changed = vec![r#"unsupported_imports: "refuse" -> "trap""#.to_owned()];
        assert_eq!(Diff::between(&Policy::default_denied(), &trapping), Diff { changed, ..Diff::default() });
    }

    #[test]
    fn a_database_is_a_grant_and_each_of_its_settings_is_a_change() {
        let old = "[inlined]\nschema = 'one'\n[database]\nname = 'a'\nschema = 'a.sql'\n";
        assert_eq!(diff("", old).won, [r#"database = "a""#]);
        assert_eq!(diff(old, &old.replace("'a'", "'b'")).won, [r#"database = "b""#]);
        assert_eq!(diff(old, &old.replace("one", "two")).changed.len(), 1);
        for line in ["merge = ['t']", "renamed = { 't.a' = 'b' }", "search = { t = ['a'] }"] {
            assert_eq!(diff(old, &format!("{old}{line}")).changed.len(), 1, "{line}");
        }
    }

    #[test]
    fn a_check_is_a_change_and_no_grant() {
        let tables = "maps = ['a']\n[tables.a]\nmaps = 'a'\n";
        let changed = vec![r#"checks.settled.empty: unset -> "SELECT id FROM a""#.to_owned()];
        let new = format!("{tables}[checks.settled]\nempty = 'SELECT id FROM a'");
        assert_eq!(diff(tables, &new), Diff { changed, ..Diff::default() });
    }

    #[test]
    fn a_host_is_covered_on_its_own_scheme_and_port_and_a_socket_resolves() {
        let old = "network = { outbound = ['https://*.org:1'], tcp = ['*.org:1'] }";
        let new = "network = { outbound = ['http://a.org:1', 'https://a.org:1', 'https://a.org:11'], resolve = ['*.org'] }";
        let won =
            ["http://a.org:1", "https://a.org:11"].map(|origin| denial::line(Capability::Outbound, origin));
        assert_eq!(diff(old, new).won, won);
    }

    #[test]
    fn a_tighter_quota_restricts_as_a_lost_grant_does() {
        let policies = ["capabilities.time = true", "", "quotas.ops_per_sec = 9", "quotas.ops_per_sec = 1"];
        for pair in policies.map(|text| Policy::parse(text, "").unwrap()).windows(2) {
            assert!(Diff::restricts(&pair[0], &pair[1]) && !Diff::restricts(&pair[1], &pair[0]));
        }
    }

    #[test]
    fn the_first_folder_of_a_built_policy_changes_no_base() {
        let [old, new] = ["", "capabilities.fs = [{ host = 'a', guest = '/a' }]"]
            .map(|text| Policy::parse(&format!("{BUILT}\n{text}"), "").unwrap());
        let diff = Diff::between(&old, &new);
        assert_eq!((diff.won.len(), diff.changed.len()), (1, 0));
    }
}
