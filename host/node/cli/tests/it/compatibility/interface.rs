//! Commands, flags, variables, settings, policy keys, metrics and `--json` shapes stay, unless the changelog says otherwise.
//!
//! All names are read from the program's output, so that the list of a release is that of its binary.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::{RELEASES, fixture, unpack};
use crate::api::sql::write_blog;
use crate::api::support::Site;
use crate::files::{command, ok, start};
use crate::new::{ask, numax, there};

/// Names that were removed on purpose. The changelog must have the last word of each, in backticks.
const REMOVED: [&str; 12] = [
    "--debug-protocol",
    "--tls-insecure",
    "cli numax keys --removed",
    "cli numax repair --lift-quarantine",
    "cli numax repair --new-epoch",
    "cli numax repair --snapshots",
    "policy $.capabilities.config",
    "policy $.events",
    "policy $.events.cron",
    "policy $.events.every",
    "policy $.events.subscribe",
    "policy $.events.watch",
];

#[derive(Default)]
struct Names(BTreeSet<String>);

impl Names {
    /// The completion script lists every command with its flags and their aliases, and has no prose.
    fn flags(&mut self, at: &Path) {
        let script = ok(at, "completions elvish");
        let mut command = String::new();
        for line in script.lines().map(str::trim) {
            if let Some(path) = line.strip_prefix("&'") {
                command = path.split('\'').next().unwrap().replace(';', " ");
            } else if let Some(name) = line.strip_prefix("cand ").and_then(|rest| rest.split(' ').next())
                && !command.contains("help")
                && !["help", "-h", "--help", "-V", "--version"].contains(&name)
            {
                self.0.insert(format!("cli {command} {name}"));
            }
        }
    }

    fn settings(&mut self, at: &Path) {
        let help = ok(at, "run --help");
        let words = help.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        self.0.extend(
            words
                .filter(|word| word.starts_with("NX_") && word.len() > 3)
                .map(|word| format!("variable {word}")),
        );

        ok(at, "config init");
        let template = fs::read_to_string(at.join("numax.toml")).unwrap();
        fs::remove_file(at.join("numax.toml")).unwrap();
        let mut section = "";
        for line in template.lines().map(|line| line.trim_start_matches(['#', ' '])) {
            if line.starts_with('[') && line.ends_with(']') && !line.contains([' ', 'X']) {
                section = line.trim_matches(['[', ']']);
            } else if let Some((name, _)) = line.split_once(" =")
                && !name.trim().contains(' ')
            {
                self.0.insert(format!("setting {section}.{}", name.trim()));
            }
        }
    }

    fn policy_keys(&mut self, path: &str, schema: &Value) {
        for (name, inner) in
            ["properties", "definitions"].iter().filter_map(|key| schema[key].as_object()).flatten()
        {
            let path = format!("{path}.{name}");
            self.policy_keys(&path, inner);
            self.0.insert(path);
        }
        let alternatives =
            ["oneOf", "anyOf", "allOf"].iter().filter_map(|key| schema[key].as_array()).flatten();
        alternatives.chain(schema.get("items")).for_each(|inner| self.policy_keys(path, inner));
    }

    fn metrics(&mut self, text: &str) {
        for line in text.lines() {
            if let Some(name_and_type) = line.strip_prefix("# TYPE ") {
                self.0.insert(format!("metric {name_and_type}"));
            } else if let Some((name, labels)) = line.split_once('{').filter(|_| line.starts_with("numax_")) {
                let labels = labels.split(',').filter_map(|label| label.split_once('='));
                self.0.extend(labels.map(|(label, _)| format!("metric {name} label {label}")));
            }
        }
    }

    /// Records the shape of a command's `--json` output. `diff` and `doctor` print it with any exit code.
    fn json(&mut self, at: &Path, name: &str, arguments: &str) {
        let ended = command(at, &format!("{name} {arguments} --json"));
        assert!(!ended.out.is_empty(), "{name}: {}", ended.err);
        for value in serde_json::Deserializer::from_str(&ended.out).into_iter() {
            self.shape(&format!("json {name} $"), &value.unwrap());
        }
    }

    fn shape(&mut self, path: &str, value: &Value) {
        let kind = match value {
            Value::Null => "",
            Value::Bool(_) => " boolean",
            Value::Number(_) => " number",
            Value::String(_) => " string",
            Value::Array(items) => {
                items.iter().for_each(|item| self.shape(&format!("{path}[]"), item));
                " array"
            }
            Value::Object(fields) => {
                for (name, field) in fields {
                    // Node ids and the user's keys are data, not field names.
                    let is_field = name.len() < 40
                        && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
                    self.shape(&format!("{path}.{}", if is_field { name } else { "*" }), field);
                }
                " object"
            }
        };
        self.0.insert(format!("{path}{kind}"));
    }

    fn offline_commands(&mut self, at: &Path) {
        for key in ["counter", "pn-counter", "register", "map", "set", "list", "doc"] {
            self.json(at, "get", &format!("{key} --data redb"));
            self.json(at, "inspect", &format!("{key} --data redb"));
        }
        for (name, arguments) in [
            ("doctor", ""),
            ("check", "web.wasm"),
            ("policy validate", "guest.policy.toml web.policy.toml"),
            ("policy diff", "guest.policy.toml web.policy.toml"),
            ("ca init", ""),
            ("ca issue", "--data redb --host localhost"),
            ("ca show", "redb"),
            ("keys", "--data redb"),
            ("snapshot create", "--data redb"),
            ("snapshot list", "--data redb"),
            ("snapshot export", "latest new.numaxpak --data redb"),
            ("snapshot import", "new.numaxpak --data copy"),
            ("snapshot restore", "latest --data copy"),
            ("replay", "log.jsonl replayed"),
            ("diff", "redb replayed --all"),
            ("repair", "--data redb"),
            ("migrate", "--data replayed --to fjall"),
        ] {
            self.json(at, name, arguments);
        }
    }

    /// Two nodes, so that there is a peer to list. The first serves a request with the released component.
    fn running_cluster(&mut self, at: &Path) {
        let listeners = "--listen 127.0.0.1:0 --http 127.0.0.1:0 --observability-listen 127.0.0.1:0";
        let mut node = start(at, "one", &format!("run web.wasm --data redb --node-name one {listeners}"));
        let [cluster, metrics, http] =
            ["cluster listening on ", "metrics on http://", "listening on http://"].map(|words| {
                node.line(words).split_once(words).unwrap().1.split([' ', '/']).next().unwrap().to_owned()
            });
        let mut invite = start(at, "invite", "ca invite --listen 127.0.0.1:0");
        let invitation = invite.first_line();
        self.json(at, "join", &format!("{} --data two", invitation.strip_prefix("numax join ").unwrap()));
        let _peer = start(
            at,
            "two",
            &format!("run --data two --node-name two --listen 127.0.0.1:0 --peer {cluster}"),
        );
        let deadline = Instant::now() + Duration::from_secs(300);
        while !ask(&http, "GET /").contains("counter 2")
            || !command(at, "peers --data redb").out.contains("two")
        {
            assert!(Instant::now() < deadline, "the module does not respond, or the peer does not connect");
            node.alive();
        }
        self.metrics(&ask(&metrics, "GET /metrics"));
        for name in ["status", "modules", "peers"] {
            self.json(at, name, "--data redb");
        }
        self.json(at, "reload", "web --data redb");
    }

    /// A single node with a table and a claim.
    fn tables_and_claims(&mut self) {
        let site = Site::new();
        write_blog(&site);
        site.write("claims.jsonl", r#"{"family":"claims","key":"name","value":{"owner":"ada"}}"#);
        let node = site.serve("data", "app.wasm --node-name one --voter one");
        site.numax("import claims.jsonl --data data").expect(0, &[]);
        self.metrics(&node.call("GET metrics", "").body);
        for (name, arguments) in [
            ("status", ""),
            ("modules", ""),
            ("sql", "app SELECT(1)"),
            ("claims", ""),
            ("claims release", "name ada"),
        ] {
            self.json(site.path(), name, &format!("{arguments} --data data"));
        }
    }

    /// A field that was null may have any type now.
    fn has(&self, released: &str) -> bool {
        self.0.contains(released) || self.0.iter().any(|name| name.starts_with(&format!("{released} ")))
    }
}

#[test]
fn the_changelog_has_each_removed_name() {
    let changelog =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../CHANGELOG.md")).unwrap();
    for removed in REMOVED {
        let name = removed.rsplit(' ').next().unwrap().trim_start_matches("$.");
        assert!(changelog.contains(&format!("`{name}`")), "CHANGELOG.md does not name {removed}");
    }
}

#[test]
fn no_released_name_is_removed() {
    let folder = unpack(RELEASES[0], &["components", "backups", "redb"]);
    let at = folder.path();
    let mut names = Names::default();
    names.flags(at);
    names.settings(at);
    names.policy_keys("policy $", &serde_json::from_str(&ok(at, "policy schema")).unwrap());
    names.offline_commands(at);
    names.running_cluster(at);
    names.tables_and_claims();
    let can_build = there("go");
    if can_build {
        numax(at, "new shop --lang go").expect(0, &[]);
        let built = numax(at, "build shop --json").expect(0, &[]);
        names.shape("json build $", &serde_json::from_str(&built.out).unwrap());
    }
    // The next release's fixture is a copy of this file.
    let current: String = names.0.iter().flat_map(|name| [name, "\n"]).collect();
    fs::write(Path::new(env!("CARGO_TARGET_TMPDIR")).join("interface.txt"), current).unwrap();

    for release in RELEASES {
        let released = fs::read_to_string(fixture(release, "interface.txt")).unwrap();
        let checked = released.lines().filter(|name| can_build || !name.starts_with("json build"));
        let expected = checked.filter(|name| !REMOVED.iter().any(|removed| name.ends_with(removed)));
        let lost: Vec<_> = expected.filter(|name| !names.has(name)).collect();
        assert!(lost.is_empty(), "removed or changed since {release}: {lost:#?}");
    }
}
