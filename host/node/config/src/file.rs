//! `numax.toml`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use numax_policy::toml_reader::{Section, Value};
use numax_snapshots::Location;

use crate::ModuleConfig;
use crate::settings::{KEYS, Key};

const NO_SUCCESSOR: &str = "remove it; no setting replaces it";

/// The keys of older releases, each with the help that its error shows.
pub(crate) const REMOVED: &[(&str, &str)] = &[
    ("log", "write `log_level` and `log_format` under [observability]"),
    ("storage.datastore_path", "rename it to `path`"),
    ("tls.allowed_peers", "move it to [network]; remove it only if the list is empty"),
    ("tls.insecure", "remove it; peers always verify certificates (see `numax ca`)"),
    ("network.serialization_format", NO_SUCCESSOR),
    ("observability.request_timeout_secs", NO_SUCCESSOR),
    ("limits.max_peers", "remove it; `network.allowed_peers` restricts who connects"),
    ("limits.op_log_limit", "remove it; `storage.op_log_budget` limits the log in bytes"),
    ("limits.queued_ops_limit", NO_SUCCESSOR),
    ("limits.seen_ops_limit", NO_SUCCESSOR),
    ("limits.max_message_size", NO_SUCCESSOR),
    ("limits.peer_dead_after_failures", NO_SUCCESSOR),
];

/// What the file says about one setting.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub words: Vec<String>,
    pub span: Range<usize>,
}

/// What the file says.
#[derive(Debug, Default)]
pub(crate) struct FileLayer {
    /// By the settings' flags.
    pub entries: BTreeMap<&'static str, Entry>,
    pub modules: Vec<ModuleConfig>,
}

/// Names of the sections, and of the modules.
pub(crate) fn sections() -> Vec<&'static str> {
    let mut names: Vec<&'static str> = Vec::new();
    for key in KEYS {
        if !names.contains(&key.section) {
            names.push(key.section);
        }
    }
    names.push("module");
    names
}

/// Takes everything out of the root of the file at `path`, from whose folder the paths in it count.
pub(crate) fn read(root: &Section<'_>, path: &Path) -> FileLayer {
    let folder = path.parent().unwrap_or(Path::new(""));
    let mut layer = FileLayer::default();
    for name in sections() {
        if name == "module" {
            let modules = root.get(name).and_then(|value| value.list()).unwrap_or_default();
            let mut guaranteed = 0;
            layer.modules =
                modules.iter().filter_map(|value| module(value, folder, &mut guaranteed)).collect();
            continue;
        }
        let known: Vec<&str> = KEYS.iter().filter(|key| key.section == name).map(|key| key.name).collect();
        let Some(section) = root.get(name).and_then(|value| value.section(&known)) else { continue };
        for key in KEYS.iter().filter(|key| key.section == name) {
            if let Some(value) = section.get(key.name)
                && let Some(words) = words(key, &value, folder)
            {
                layer.entries.insert(key.flag, Entry { words, span: value.span() });
            }
        }
    }
    layer
}

fn words(key: &Key, value: &Value<'_>, folder: &Path) -> Option<Vec<String>> {
    if key.many && !value.is_string() {
        return value.strings();
    }
    let text = value.scalar()?;
    // A URL counts from nowhere.
    let relative = key.path && !Location::is_url(&text);
    Some(vec![if relative { folder.join(text).to_string_lossy().into_owned() } else { text }])
}

fn module(value: &Value<'_>, folder: &Path, guaranteed: &mut u64) -> Option<ModuleConfig> {
    let known = ["path", "policy", "name", "build", "hosts", "guarantee_percent", "env", "variables"];
    let section = value.section(&known)?;
    let path = section.require("path", "the component, such as \"target/app.wasm\"")?.string()?;
    let text = |key: &str| section.get(key).and_then(|value| value.string());
    Some(ModuleConfig {
        path: if path.starts_with("oci://") { path.into() } else { folder.join(path) },
        policy: text("policy").map(|policy| folder.join(policy)),
        name: text("name"),
        build: text("build").map(|project| folder.join(project)),
        hosts: section
            .get("hosts")
            .and_then(|value| value.list())
            .iter()
            .flatten()
            .filter_map(host)
            .collect(),
        guarantee_percent: section.get("guarantee_percent").and_then(|value| guarantee(&value, guaranteed)),
        env: section.get("env").map(|value| env(&value)).unwrap_or_default(),
        variables: section
            .get("variables")
            .and_then(|value| value.list())
            .iter()
            .flatten()
            .filter_map(variable)
            .collect(),
        ..ModuleConfig::file("")
    })
}

/// A percentage, which is added to that of `all` modules so far.
fn guarantee(value: &Value<'_>, all: &mut u64) -> Option<u64> {
    let most = numax_runtime::Guarantee::MOST_PERCENT;
    let percent = value.integer(0..=most)?;
    *all += percent;
    if *all > most && percent > 0 {
        let help = format!(
            "the total must be at most {most}; lower some guarantees, and raise guests.max_memory if the modules need that much"
        );
        value
            .report(format!("this raises the modules' guarantees to {all} percent of the node"), Some(&help));
    }
    Some(percent)
}

fn host(value: &Value<'_>) -> Option<String> {
    let name = value.string()?.to_ascii_lowercase();
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    if !name.split('.').all(is_label) {
        let help = "write it without a scheme, port or wildcard, such as \"shop.example\"";
        value.report(format!("`{}` is not a host name", value.name()), Some(help));
    }
    Some(name)
}

fn variable(value: &Value<'_>) -> Option<String> {
    let name = value.string()?;
    if !crate::is_variable_name(&name) {
        let help = "write only the name, with ASCII letters, digits and `_`; the node supplies the value";
        value.report(format!("`{}` is not a variable name", value.name()), Some(help));
    }
    Some(name)
}

/// A table whose keys are the user's.
fn env(value: &Value<'_>) -> Vec<(String, String)> {
    let Some(names) = value.keys() else { return Vec::new() };
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let Some(section) = value.section(&names) else { return Vec::new() };
    section.entries().into_iter().filter_map(|(name, value)| Some((name, value.string()?))).collect()
}
