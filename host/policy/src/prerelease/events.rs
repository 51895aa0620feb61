//! `[events]`: timers and watches that a policy registers for its module.

use std::time::Duration;

use numax_crdt::Kind;

use crate::capability::Capability;
use crate::denial;
use crate::pattern::KeyPattern;
use crate::policy::Policy;
use crate::toml_reader::Value;

/// Timers, and watches, in one policy. `init` has the same limit.
const MAX_ENTRIES: usize = 1000;

/// The families in which a module may read some of these keys: out of the one given, or out of all.
#[must_use]
pub fn watched_kinds(policy: &Policy, kind: Option<Kind>, keys: &KeyPattern) -> Vec<Kind> {
    let named = Kind::ALL.into_iter().filter(|one| kind.is_none_or(|kind| kind == *one));
    named.filter(|kind| policy.access(*kind).can_read_some(keys)).collect()
}

/// Reads the section into a policy that has its capabilities already.
pub(crate) fn read(value: &Value<'_>, policy: &mut Policy) {
    let Some(section) = value.section(&["every", "cron", "watch", "subscribe"]) else { return };
    let list = |key| section.get(key).map(|value| value.list_up_to(MAX_ENTRIES)).unwrap_or_default();
    policy.timers = list("every").iter().filter_map(|value| timer(value, policy)).collect();
    policy.watches = list("watch").iter().filter_map(|value| watches(value, policy)).flatten().collect();
    // The pre-release host parsed these but never implemented them.
    if !list("cron").is_empty() {
        policy
            .warnings
            .push("the policy key `events.cron` has no effect; call `timers.cron` in `init`".into());
    }
    if !list("subscribe").is_empty() {
        policy.warnings.push(
            "the policy key `events.subscribe` has no effect; call `messaging.subscribe` in `init`".into(),
        );
    }
}

fn timer(value: &Value<'_>, policy: &Policy) -> Option<(String, Duration)> {
    let section = value.section(&["name", "period"])?;
    let name = section.require("name", "the name that on-tick receives")?.string()?;
    let period = section.require("period", "such as \"30s\"")?;
    let length = period.duration()?;
    if !(1..=u128::from(u32::MAX)).contains(&length.as_millis()) {
        period.report(format!("`{}` must be between 1ms and 49d", period.name()), None);
    }
    if !policy.time {
        report_missing(value, &denial::line(Capability::Time, ""));
    }
    Some((name, length))
}

fn watches(value: &Value<'_>, policy: &Policy) -> Option<Vec<(Kind, KeyPattern)>> {
    let section = value.section(&["kind", "prefix"])?;
    let names = |kind: Kind| {
        kind.old_names().iter().copied().chain([kind.config_name()]).map(move |name| (name, kind))
    };
    let kind = match section.get("kind") {
        Some(kind) => Some(kind.one_of(&Vec::from_iter(Kind::ALL.into_iter().flat_map(names)))?),
        None => None,
    };
    let keys = KeyPattern::below(&section.require("prefix", "\"\" for every readable key")?.string()?);
    let kinds = watched_kinds(policy, kind, &keys);
    if kinds.is_empty() {
        let read = Capability::Read(kind.unwrap_or(Kind::Counter).into());
        report_missing(value, &denial::line(read, &keys.to_string()));
    }
    Some(kinds.into_iter().map(|kind| (kind, keys.clone())).collect())
}

fn report_missing(value: &Value<'_>, line: &str) {
    value.report(
        format!("`{}` is not granted", value.name()),
        Some(&format!("add under [capabilities]: {line}")),
    );
}
