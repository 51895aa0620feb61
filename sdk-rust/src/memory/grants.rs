//! The `[capabilities]` of a policy, which a test node enforces inside handlers. `wit/table.md` lists what each call needs.

#[cfg(feature = "test-policy")]
use super::node::Grants;
use super::node::{World, here};
use super::{Error, Result};
use std::sync::PoisonError;

const OLD_NAMES: [(&str, &str); 10] = [
    ("local", "db"),
    ("counters", "crdt.gcounter"),
    ("pn-counters", "crdt.pncounter"),
    ("registers", "crdt.lww_register"),
    ("registers", "crdt.lww"),
    ("maps", "crdt.lww_map"),
    ("sets", "crdt.orset"),
    ("lists", "crdt.rga"),
    ("docs", "crdt.text"),
    ("cluster", "net.peers"),
];

/// Reads the text of a policy. None if it has no `[capabilities]`.
#[cfg(feature = "test-policy")]
pub fn parse(policy: &str) -> Option<Grants> {
    fn add(grants: &mut Grants, path: &str, value: &toml::Value) {
        let path = path.trim_start_matches('.');
        match value {
            toml::Value::Table(table) => {
                table.iter().for_each(|(key, value)| add(grants, &format!("{path}.{key}"), value));
            }
            toml::Value::Array(list) => list.iter().for_each(|value| add(grants, path, value)),
            toml::Value::String(text) => grants.entry(path.into()).or_default().push(text.clone()),
            toml::Value::Boolean(flag) => grants.entry(path.into()).or_default().push(flag.to_string()),
            _ => {}
        }
    }
    let mut grants = Grants::new();
    add(&mut grants, "", policy.parse::<toml::Table>().ok()?.get("capabilities")?);
    Some(grants)
}

/// Whether a pattern of a grant fits. A plain list stands for every mode. A test's own calls need no grant.
fn has(name: &str, mode: &str, fits: impl Fn(&str) -> bool) -> bool {
    let world = World::current();
    let is_handler = here(|node| node.task.is_serving || node.task.is_handling);
    let grants = world.grants.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(grants) = grants.as_ref().filter(|_| is_handler) else { return true };
    let names = OLD_NAMES.iter().filter(|(new, _)| *new == name).map(|(_, old)| *old).chain([name]);
    let paths = names.flat_map(|name| [name.to_owned(), format!("{name}.{mode}")]);
    paths.filter_map(|path| grants.get(&path)).flatten().any(|pattern| fits(pattern))
}

/// The error names the policy line to add.
fn need(is_granted: bool, line: impl ToString) -> Result {
    if is_granted { Ok(()) } else { Err(Error::Denied(line.to_string())) }
}

fn matches(pattern: &str, key: &str) -> bool {
    pattern.strip_suffix('*').map_or(key == pattern, |prefix| key.starts_with(prefix))
}

/// Also tells whether the family `env` has a variable.
pub fn can_read(family: &str, key: &str) -> bool {
    has(family, "read", |pattern| matches(pattern, key))
}

pub fn flag(name: &str) -> Result {
    need(has(name, "", |value| value == "true"), format_args!("{name} = true"))
}

pub fn read(family: &str, key: &str) -> Result {
    need(can_read(family, key), format_args!("{family} = {{ read = [{key:?}] }}"))
}

/// `key` may be a pattern, and all its keys then need the grant.
pub fn write(family: &str, key: &str) -> Result {
    let is_granted = has(family, "write", |pattern| matches(pattern, key));
    need(is_granted, format_args!("{family} = {{ write = [{key:?}] }}"))
}

pub fn read_some(family: &str, keys: &str) -> Result {
    let is_granted = has(family, "read", |pattern| matches(pattern, keys) || matches(keys, pattern));
    need(is_granted, format_args!("{family} = {{ read = [{keys:?}] }}"))
}

/// `mode` is `publish` or `subscribe`.
pub fn topics(mode: &str, topics: &str) -> Result {
    let contains = |pattern: &str| {
        let mut theirs = topics.split('.');
        for own in pattern.split('.') {
            match theirs.next() {
                Some(_) if own == ">" => return true,
                Some(other) if own == other || (own == "*" && other != ">") => {}
                _ => return false,
            }
        }
        theirs.next().is_none()
    };
    need(has("messaging", mode, contains), format_args!("messaging.{mode} = [{topics:?}]"))
}

/// A test's own server runs on a loopback host, which needs no grant.
#[cfg(feature = "http")]
pub fn origin(url: &::http::Uri) -> Result {
    let scheme = url.scheme_str().unwrap_or_default();
    let host = url.host().unwrap_or_default().to_lowercase();
    let usual = if scheme == "https" { 443 } else { 80 };
    let port = url.port_u16().unwrap_or(usual);
    let is_address = host.starts_with('[') || host.parse::<std::net::Ipv4Addr>().is_ok();
    let covers = |granted: &str| {
        let granted = granted.to_lowercase();
        let own = granted.strip_prefix(&format!("{scheme}://"))?;
        let own = own.strip_suffix(&format!(":{port}")).or((port == usual).then_some(own))?;
        let is_below = own.strip_prefix('*').is_some_and(|domain| host.ends_with(domain));
        Some(own == host || is_below || (is_address && own.contains('/')))
    };
    let is_granted = ["localhost", "127.0.0.1", "[::1]"].contains(&&*host)
        || has("network", "outbound", |granted| covers(granted) == Some(true));
    let authority = url.authority().map_or("", |authority| authority.as_str());
    need(is_granted, format_args!("network.outbound = [\"{scheme}://{authority}\"]"))
}
