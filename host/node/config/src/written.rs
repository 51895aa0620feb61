//! `numax.toml` as this program writes it: a new one, and the one that says what is in force.

use std::fmt::Write as _;
use std::path::{Path, absolute};

use numax_api_types::{SettingFacts, text};
use numax_policy::text::quote;
use numax_snapshots::Location;
use serde_json::Value;

use crate::settings::{KEYS, Key, NodeConfig, Said};
use crate::{ModuleConfig, Source};

/// A file with every setting, its meaning and its default, all as comments.
#[must_use]
pub fn template() -> String {
    let mut out = "# The settings of `numax run` in this folder. Flags and NX_ variables override them. Paths are relative to this file.\n"
        .to_owned();
    let mut section = "";
    for key in KEYS {
        if key.section != section {
            section = key.section;
            let _ = writeln!(out, "\n[{section}]");
        }
        let default = match key.default {
            [] => literal(key, &[key.value.to_owned()]),
            words => literal(key, &words.iter().map(ToString::to_string).collect::<Vec<_>>()),
        };
        let live = if key.live { "; changes without a restart" } else { "" };
        let _ = writeln!(
            out,
            "# {} [{}, {}{live}]\n# {} = {default}",
            key.help, key.flag, key.variable, key.name
        );
    }
    out + "\n# [[module]]\n# path = \"app.wasm\"\n# hosts = [\"app.example\"]\n# guarantee_percent = 40\n"
}

/// What is written beside the settings that somebody has set.
#[derive(Debug, Clone, Copy, Default)]
pub struct Show {
    /// What nobody has set.
    pub defaults: bool,
    /// The values of modules' variables.
    pub secrets: bool,
}

impl NodeConfig {
    /// The settings that have a value, each with its source and what that hides.
    #[must_use]
    pub fn facts(&self, defaults: bool) -> Vec<SettingFacts> {
        let set = |said: &&Said| said.source != Source::Default;
        let facts = |(key, said): &(&Key, Vec<Said>)| {
            let value = |said: &Said| match &said.words[..] {
                [path] if key.path && !Location::is_url(path) => whole(Path::new(path)).into(),
                words => literal(key, words),
            };
            let first = said.first().filter(|first| defaults || set(first))?;
            Some(SettingFacts {
                section: key.section,
                name: key.name,
                value: value(first),
                source: first.source.to_string(),
                hides: said
                    .iter()
                    .skip(1)
                    .filter(set)
                    .map(|said| (said.source.to_string(), value(said)))
                    .collect(),
                live: key.live,
            })
        };
        self.layers.iter().filter_map(facts).collect()
    }

    /// It as a file that can be used again, in any folder.
    #[must_use]
    pub fn written(&self, show: Show) -> String {
        let mut out = text::settings(&self.facts(show.defaults));
        self.modules.iter().for_each(|one| module(&mut out, one, show.secrets));
        out
    }
}

fn whole(path: &Path) -> String {
    absolute(path).as_deref().unwrap_or(path).display().to_string()
}

fn literal(key: &Key, words: &[String]) -> Value {
    match words {
        [word] if !key.many => match word.parse::<i64>() {
            Ok(number) if number.to_string() == *word => number.into(),
            _ => word.as_str().into(),
        },
        words => words.into(),
    }
}

fn module(out: &mut String, module: &ModuleConfig, secrets: bool) {
    let _ = writeln!(out, "[[module]]");
    for (name, value) in [
        ("path", Some(whole(&module.path))),
        ("policy", module.policy.as_deref().map(whole)),
        ("name", module.name.clone()),
        ("build", module.build.as_deref().map(whole)),
    ] {
        if let Some(value) = value {
            let _ = writeln!(out, "{name} = {}", quote(&value));
        }
    }
    if !module.hosts.is_empty() {
        let _ = writeln!(out, "hosts = {}", Value::from(module.hosts.as_slice()));
    }
    if let Some(percent) = module.guarantee_percent {
        let _ = writeln!(out, "guarantee_percent = {percent}");
    }
    if !module.variables.is_empty() {
        let _ = writeln!(out, "variables = {}", Value::from(module.variables.as_slice()));
    }
    for (name, value) in &module.env {
        let _ = match secrets {
            true => writeln!(out, "env.{} = {}", quote(name), quote(value)),
            false => writeln!(out, "# env.{} may be a secret; --secrets shows it", quote(name)),
        };
    }
}
