//! From TOML to [`Policy`].

use std::path::{Component, Path, PathBuf};

use numax_crdt::limits::RESERVED_PREFIX;
use numax_crdt::{CopyCount, Kind};
use toml::de::DeTable;
use toml_parser::lexer::TokenKind;

/// Entries of a list of grants. Each change and each message is compared with them.
pub(crate) const MAX_LIST: usize = 1000;

/// Folders, which are open files, and routes, with which every request is compared.
pub(crate) const MAX_SHORT: usize = 100;

/// Bytes of a route, and of the path at which a guest sees a folder, of which each instance has a copy.
pub(crate) const MAX_PATH: usize = 255;

/// The highest limit that a route can set for request bodies. It leaves room for a form with several files of the largest size.
const MAX_BODY: u64 = 1 << 30;

/// Keys, values, signs, comments and line ends. Reading TOML takes up to a microsecond for each, and 1 MiB has room for a million.
/// This is enough for every list at its longest, with a line and a comment for each entry.
const MAX_TOKENS: usize = 150_000;

use crate::capability::{Access, FsGrant, Values};
use crate::network::{Endpoint, Host, Outbound};
use crate::pattern::{KeyPattern, KeyPatterns, MAX_TOPIC, TopicPattern};
use crate::policy::{BUILT, Http, MAX_COPIES, OUTPUT, Policy, Quotas, Reuse};
use crate::text::{parse_size, quote};
use crate::toml_reader::{Section, Value, read_with_removed};
use crate::toml_report::{Issue, TomlError};
use crate::wasi_version::WasiVersion;

const ROOT: &[&str] = &[
    "version",
    "wasi",
    "unsupported_imports",
    "capabilities",
    "http",
    "quotas",
    "storage",
    "tables",
    "database",
    "inlined",
    "checks",
    "queues",
];
const HTTP: &[&str] = &["routes", "reuse", "files", "yjs", "max_body"];
/// What may stand under `[capabilities]`, beside the names of [`Values`].
const CAPABILITIES: &[&str] =
    &["keyvalue", "cluster", "locks", "messaging", "network", "random", "time", "env", "args", "stdin", "fs"];
/// The same in the words of the first generation. Its families stood under `crdt`.
const OLD: &[&str] = &["db", "crdt", "net"];
/// Keys that earlier versions accepted, each with what to do instead.
const REMOVED: &[(&str, &str)] = &[
    ("events", "delete this section, register for events in the module's `init`, and rebuild it"),
    ("capabilities.config", "delete this key, grant the module's settings under `env`, and rebuild it"),
];

/// Reads a whole policy.
pub(crate) fn policy(text: &str, file: &str) -> Result<Policy, TomlError> {
    if let Some(at) = excess(text) {
        let message = format!(
            "a policy can have at most {MAX_TOKENS} tokens (keys, values, punctuation, comments and line ends)"
        );
        return Err(TomlError::new(file, text, vec![Issue::new(at..at, message)]));
    }
    read_with_removed(file, text, ROOT, REMOVED, |root| {
        let mut policy = Policy { text: text.to_owned(), ..Policy::default_denied() };
        root.expect_at_top(&["version", "wasi", "unsupported_imports"]);
        version(root);
        if let Some(value) = root.get("wasi") {
            let choices = [("0.2", WasiVersion::P2), ("0.3", WasiVersion::P3)];
            policy.wasi = value.one_of(&choices).unwrap_or_default();
        }
        if let Some(value) = root.get("unsupported_imports") {
            policy.traps_imports = value.one_of(&[("refuse", false), ("trap", true)]).unwrap_or_default();
        }
        let known = [&Values::ALL.map(Values::name), CAPABILITIES, OLD].concat();
        if let Some(section) = root.get("capabilities").and_then(|v| v.section(&known)) {
            capabilities(&section, &mut policy);
        }
        if let Some(section) = root.get("http").and_then(|v| v.section(HTTP)) {
            policy.http = http(&section);
        }
        if let Some(value) = root.get("quotas") {
            policy.quotas = quotas(&value);
        }
        if let Some(section) = root.get("storage").and_then(|v| v.section(&["copies"])) {
            policy.copies = section.get("copies").and_then(|value| copies(&value));
        }
        if let Some(value) = root.get("tables") {
            policy.tables = crate::tables::read(&value, &policy);
            policy.warnings.extend(policy.tables.iter().filter_map(crate::tables::Table::missing_star));
        }
        if let Some(value) = root.get("database") {
            policy.database = crate::database::read(&value, root);
        } else if let Some(value) =
            root.get(crate::database::INLINED).filter(|it| it.section(&["schema"]).is_some())
        {
            value.report(
                "`inlined` has no effect without `[database]`".to_owned(),
                Some("delete this section"),
            );
        }
        if let Some(value) = root.get("checks") {
            let has_tables = root.get("tables").is_some() || root.get("database").is_some();
            policy.checks = crate::checks::read(&value, has_tables);
        }
        if let Some(value) = root.get("queues") {
            policy.queues = crate::queues::read(&value);
        }
        let own = Path::new(file).with_file_name("");
        // What was shipped has the line too, and no project around it.
        let is_output = |folder: PathBuf| OUTPUT.iter().any(|name| folder.ends_with(name));
        let base = match own.file_name() {
            _ if !text.starts_with(BUILT) || !std::path::absolute(own.join(".")).is_ok_and(is_output) => own,
            // Not by `..`, which leads anywhere if the folder of what is built is a link.
            Some(_) => own.with_file_name(""),
            None => own.join(".."),
        };
        policy.fs.iter_mut().for_each(|folder| folder.base.clone_from(&base));
        policy
    })
}

/// Where the first token beyond [`MAX_TOKENS`] begins.
fn excess(text: &str) -> Option<usize> {
    let tokens = toml_parser::Source::new(text).lex();
    let mut tokens = tokens.filter(|token| !matches!(token.kind(), TokenKind::Whitespace | TokenKind::Eof));
    tokens.nth(MAX_TOKENS).map(|token| token.span().start())
}

/// The routes in a policy, whatever is wrong with it, also with their own key: the paths in all lists but those of grants.
pub(crate) fn routes(text: &str) -> Vec<KeyPattern> {
    let whole = excess(text).is_none().then(|| DeTable::parse(text).ok()).flatten();
    // Each byte can be a mistake, and going on after one costs as much as a token.
    let root =
        whole.unwrap_or_else(|| DeTable::parse_recoverable(&text[..text.floor_char_boundary(MAX_TOKENS)]).0);
    let sections = root.get_ref().iter().filter(|(name, _)| name.get_ref() != "capabilities");
    let values =
        sections.filter_map(|(_, section)| section.get_ref().as_table()).flat_map(|table| table.values());
    let words = values.filter_map(|value| value.get_ref().as_array()).flatten();
    let paths = words
        .filter_map(|word| word.get_ref().as_str())
        .filter(|word| word.starts_with('/') && word.len() <= MAX_PATH);
    let routes: Vec<_> = paths.filter_map(|path| KeyPattern::parse(path).ok()).take(MAX_SHORT).collect();
    if routes.is_empty() { Http::default().routes } else { routes }
}

/// A policy without a version is one of version 1.
fn version(root: &Section<'_>) {
    if let Some(value) = root.get("version")
        && let Some(number) = value.integer(0..=u64::MAX)
        && number != 1
    {
        let help = "write `version = 1` at the top";
        value.report(format!("policy version {number} is not known to this numax"), Some(help));
    }
}

fn capabilities(section: &Section<'_>, policy: &mut Policy) {
    let families: Vec<&str> = Kind::ALL.iter().flat_map(|kind| kind.old_names()).copied().collect();
    let crdt = section.get("crdt").and_then(|v| v.section(&families));
    for (values, slot) in Values::ALL.into_iter().zip(policy.access.iter_mut()) {
        let old = match values {
            Values::Local => section.get("db"),
            Values::Of(kind) => kind.old_names().iter().find_map(|name| crdt.as_ref()?.get(name)),
        };
        if let Some(value) = named(section.get(values.name()), old) {
            *slot = access(&value);
        }
    }
    policy.stores = parsed(section, "keyvalue", store);
    let peers = section.get("net").and_then(|v| v.section(&["peers"])).and_then(|net| net.get("peers"));
    policy.cluster = named(section.get("cluster"), peers).and_then(|value| value.bool()).unwrap_or(false);
    policy.locks = section.get("locks").and_then(|value| value.bool()).unwrap_or(false);
    if let Some(messaging) = section.get("messaging").and_then(|v| v.section(&["publish", "subscribe"])) {
        policy.publish = topics(&messaging, "publish");
        policy.subscribe = topics(&messaging, "subscribe");
    }
    let network_keys = &["serve", "outbound", "tcp", "udp", "resolve"];
    if let Some(network) = section.get("network").and_then(|v| v.section(network_keys)) {
        policy.serve = network.flag("serve");
        policy.outbound = parsed(&network, "outbound", Outbound::parse);
        policy.tcp = parsed(&network, "tcp", Endpoint::parse);
        policy.udp = parsed(&network, "udp", Endpoint::parse);
        policy.resolve = parsed(&network, "resolve", name);
    }
    policy.random = section.flag("random");
    policy.time = section.flag("time");
    policy.env = section.get("env").map(|v| patterns(&v)).unwrap_or_default();
    policy.args = section.flag("args");
    policy.stdin = section.flag("stdin");
    if let Some(list) = section.get("fs").map(|v| v.list_up_to(MAX_SHORT)) {
        policy.fs = list.iter().filter_map(folder).collect();
    }
}

/// A grant by its name or by the one it had in the first generation, not by both.
fn named<'a>(new: Option<Value<'a>>, old: Option<Value<'a>>) -> Option<Value<'a>> {
    if let (Some(new), Some(old)) = (&new, &old) {
        old.report(format!("`{}` is the old name of `{}`, which is also set", old.name(), new.name()), None);
    }
    new.or(old)
}

/// A list grants both; a table names them apart.
fn access(value: &Value<'_>) -> Access {
    if value.is_table() {
        return value.section(&["read", "write"]).map(|s| read_write(&s)).unwrap_or_default();
    }
    let both = keys(value);
    Access { read: both.clone(), write: both }
}

fn read_write(section: &Section<'_>) -> Access {
    Access {
        read: section.get("read").map(|v| keys(&v)).unwrap_or_default(),
        write: section.get("write").map(|v| keys(&v)).unwrap_or_default(),
    }
}

/// Patterns of keys. Those that numax keeps for itself are granted to nobody, so a grant of them would do nothing.
fn keys(value: &Value<'_>) -> KeyPatterns {
    let key = |element: &Value<'_>| {
        let pattern = pattern(element)?;
        if pattern.to_string().starts_with(RESERVED_PREFIX) {
            let help = format!("keys that begin with {RESERVED_PREFIX} are reserved");
            element.report(format!("{} cannot be granted", quote(&pattern.to_string())), Some(&help));
        }
        Some(pattern)
    };
    KeyPatterns::new(value.list_up_to(MAX_LIST).iter().filter_map(key).collect())
}

fn patterns(value: &Value<'_>) -> KeyPatterns {
    let elements = value.list_up_to(MAX_LIST);
    KeyPatterns::new(elements.iter().filter_map(pattern).collect())
}

pub(crate) fn pattern(value: &Value<'_>) -> Option<KeyPattern> {
    parse_string(value, "is not a pattern", KeyPattern::parse)
}

fn topics(section: &Section<'_>, key: &str) -> Vec<TopicPattern> {
    let list = section.get(key).map(|v| v.list_up_to(MAX_LIST)).unwrap_or_default();
    list.iter().filter_map(|value| parse_string(value, "is not a topic pattern", topic)).collect()
}

fn topic(text: &str) -> Result<TopicPattern, String> {
    if text.len() > MAX_TOPIC {
        return Err(format!("a topic has at most {MAX_TOPIC} bytes"));
    }
    TopicPattern::parse(text).map_err(|error| error.to_string())
}

/// A list of strings, each through its own parser.
fn parsed<T>(section: &Section<'_>, key: &str, parse: impl Fn(&str) -> Result<T, String>) -> Vec<T> {
    let list = section.get(key).map(|v| v.list_up_to(MAX_LIST)).unwrap_or_default();
    list.iter().filter_map(|value| parse_string(value, "cannot be granted", &parse)).collect()
}

/// The parser's error is the help to what is wrong.
fn parse_string<T, E: ToString>(
    value: &Value<'_>,
    wrong: &str,
    parse: impl Fn(&str) -> Result<T, E>,
) -> Option<T> {
    let text = value.string()?;
    parse(&text)
        .inspect_err(|help| value.report(format!("{} {wrong}", quote(&text)), Some(&help.to_string())))
        .ok()
}

fn name(text: &str) -> Result<Host, String> {
    match Host::parse(text) {
        Ok(name @ (Host::Name(_) | Host::Below(_) | Host::Public)) => Ok(name),
        _ => Err("write only a host name".to_owned()),
    }
}

/// The name of a key-value store. It becomes part of keys, where a slash ends it.
pub(crate) fn store(text: &str) -> Result<String, String> {
    if !(1..=100).contains(&text.len()) || text.contains(['/', '*']) {
        return Err(
            "a store's name has 1 to 100 bytes and neither / nor *; the usual one is \"default\"".to_owned()
        );
    }
    Ok(text.to_owned())
}

fn folder(value: &Value<'_>) -> Option<FsGrant> {
    let section = value.section(&["host", "guest", "write"])?;
    let host = section.require("host", "the folder on this machine")?.string()?;
    let guest_value = section.require("guest", "where the guest sees it, such as \"/assets\"")?;
    let guest = guest_value.string()?;
    if !guest.starts_with('/') {
        guest_value.report(format!("`{}` must be an absolute path", guest_value.name()), None);
    }
    check_length(&guest_value, &guest);
    let host = PathBuf::from(host);
    Some(FsGrant { base: PathBuf::new(), host, guest, write: section.flag("write") })
}

fn check_length(value: &Value<'_>, path: &str) {
    if path.len() > MAX_PATH {
        value.report(format!("`{}` has more than {MAX_PATH} bytes", value.name()), None);
    }
}

fn http(section: &Section<'_>) -> Http {
    let mut http = Http::default();
    if let Some(list) = section.get("routes").map(|v| v.list_up_to(MAX_SHORT)) {
        http.routes.clear();
        for value in list {
            let Some(route) = pattern(&value) else { continue };
            if !route.to_string().starts_with('/') {
                value.report(format!("`{}` must start with /", value.name()), None);
            }
            if route.to_string().contains(char::is_control) {
                value.report(format!("`{}` has a control character", value.name()), None);
            }
            check_length(&value, &route.to_string());
            http.routes.push(route);
        }
    }
    for value in section.get("yjs").into_iter().flat_map(|v| v.list_up_to(MAX_SHORT)) {
        let Some(route) = pattern(&value) else { continue };
        let text = route.to_string();
        if !text.starts_with('/') || !text.ends_with("/*") {
            value.report(
                format!("`{}` must start with / and end with /*, such as /doc/*", value.name()),
                None,
            );
        } else if !http.routes.iter().any(|served| served.covers(&route)) {
            value.report(format!("`{}` must be within `http.routes`", value.name()), None);
        }
        check_length(&value, &text);
        http.yjs.push(route);
    }
    for (paths, value) in section.get("max_body").into_iter().flat_map(|v| v.entries_up_to(MAX_SHORT)) {
        http.max_body.extend(body_limit(&paths, &value, &http.routes));
    }
    if let Some(value) = section.get("files")
        && let Some(word) = value.string()
    {
        let folder = PathBuf::from(&word);
        let inside = folder.components().all(|part| matches!(part, Component::Normal(_)));
        if word.is_empty() || !inside {
            let help = "its files become public: name a subfolder, such as \"public\"";
            value.report(format!("`{}` must be a folder inside of the project", value.name()), Some(help));
        }
        http.files = Some(folder);
    }
    if let Some(reuse) = section.get("reuse").and_then(|v| v.section(&["max", "idle"])) {
        let usual = Reuse::default();
        http.reuse = Reuse {
            max: reuse.get("max").and_then(|v| v.integer(1..=u64::MAX)).unwrap_or(usual.max),
            idle: reuse.get("idle").and_then(|v| v.duration()).unwrap_or(usual.idle),
        };
    }
    http
}

/// One entry of `http.max_body`.
fn body_limit(paths: &str, value: &Value<'_>, routes: &[KeyPattern]) -> Option<(KeyPattern, u64)> {
    let is_served = |paths: &KeyPattern| routes.iter().any(|route| route.covers(paths));
    let Some(pattern) = KeyPattern::parse(paths).ok().filter(is_served) else {
        let help = "write a path or a prefix, such as max_body = { \"/upload/*\" = \"256MiB\" }";
        value.report(format!("{} in `http.max_body` must be within `http.routes`", quote(paths)), Some(help));
        return None;
    };
    if paths.len() > MAX_PATH {
        value.report(format!("a path in `http.max_body` has more than {MAX_PATH} bytes"), None);
    }
    let bytes = parse_string(value, "cannot limit a request body", |text| match parse_size(text) {
        Ok(bytes @ 1..=MAX_BODY) => Ok(bytes),
        _ => Err("write a size from 1B to 1GiB, such as \"256MiB\""),
    })?;
    Some((pattern, bytes))
}

fn copies(value: &Value<'_>) -> Option<CopyCount> {
    if value.is_string() {
        let word = value.string()?;
        if word != "auto" {
            let message = format!("`{}` cannot be {}", value.name(), quote(&word));
            value.report(message, Some("write \"auto\", or a number without quotes"));
        }
        return Some(CopyCount::Auto);
    }
    let nodes = value.integer(1..=MAX_COPIES as u64)?;
    usize::try_from(nodes).ok().map(CopyCount::Nodes)
}

fn quotas(value: &Value<'_>) -> Quotas {
    let known = &[
        "cpu_ms_per_run",
        "memory_max_mb",
        "ops_per_sec",
        "bytes_written_per_sec",
        "bytes_sent_per_sec",
        "storage_max_mb",
        "share_percent",
    ];
    let Some(section) = value.section(known) else { return Quotas::default() };
    let number = |key: &str, most: u64| section.get(key).and_then(|v| v.integer(1..=most));
    Quotas {
        cpu_ms_per_run: number("cpu_ms_per_run", u64::MAX),
        // A 32-bit linear memory ends at 4 GiB.
        memory_max_mb: number("memory_max_mb", 4096),
        ops_per_sec: number("ops_per_sec", u64::MAX),
        bytes_written_per_sec: number("bytes_written_per_sec", u64::MAX),
        bytes_sent_per_sec: number("bytes_sent_per_sec", u64::MAX),
        storage_max_mb: number("storage_max_mb", u64::MAX),
        share_percent: number("share_percent", 100),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_that_the_node_copies_are_short() {
        for text in ["http.routes = ['PATH']", "capabilities.fs = [{ host = 'x', guest = 'PATH' }]"] {
            let read =
                |bytes| policy(&text.replace("PATH", &"/".repeat(bytes)), "").map_err(|e| e.to_string());
            read(MAX_PATH).unwrap();
            assert!(read(MAX_PATH + 1).unwrap_err().contains("more than 255 bytes"), "{text}");
        }
    }
}
