//! The table of metrics, and the text that Prometheus reads. Labels are modules, states and classes, never keys or errors.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use crate::{MemberFacts, ModuleFacts, NodeFacts, NodeState, QuotaFacts, RuntimeIntrospection};

/// Everything of one moment that metrics are read from.
struct Facts {
    node: NodeFacts,
    members: Vec<MemberFacts>,
    modules: Vec<ModuleFacts>,
}

/// Labels, each with its value; and the number. A total of seconds is in nanoseconds here.
type Sample = (Vec<(&'static str, String)>, u64);

/// A metric: its name without `numax_`, its type, what it says, and how it is read.
type Metric = (&'static str, &'static str, &'static str, fn(&Facts) -> Vec<Sample>);

const METRICS: &[Metric] = &[
    ("info", "gauge", "The node; always 1.", |facts| {
        let NodeFacts { version, id, engine, .. } = &facts.node;
        let labels =
            [("version", *version), ("node", id.as_deref().unwrap_or("")), ("engine", engine.unwrap_or(""))];
        vec![(labels.map(|(name, value)| (name, value.to_owned())).to_vec(), 1)]
    }),
    ("start_time_seconds", "gauge", "Unix time at which it was started.", |facts| {
        one(facts.node.started_ms / 1000)
    }),
    ("ready", "gauge", "1 when the node does what it is for.", |facts| {
        one(u64::from(facts.node.state == NodeState::Ready))
    }),
    ("read_only", "gauge", "1 when its log has failed and it takes no writes.", |facts| {
        one(u64::from(facts.node.state == NodeState::ReadOnly))
    }),
    ("log_budget_bytes", "gauge", "Bytes of log kept for nodes that lack them.", |facts| {
        one(facts.node.log_budget)
    }),
    ("disk_free_bytes", "gauge", "Bytes that are free on the datastore's disk.", |facts| {
        facts.node.disk_free.map(one).unwrap_or_default()
    }),
    ("certificate_end_timestamp_seconds", "gauge", "When the node's certificate ends.", |facts| {
        facts.node.certificate_end_ms.map(|ms| one(ms / 1000)).unwrap_or_default()
    }),
    ("peers_connected", "gauge", "Members of the cluster with a link to this one.", |facts| {
        one(linked(&facts.members))
    }),
    ("members", "gauge", "Members of the cluster that this one knows, without itself.", |facts| {
        facts.members.iter().map(|member| (vec![("state", member.state.to_owned())], 1)).collect()
    }),
    ("module_instances", "gauge", "Instances.", |facts| each(facts, |module| module.instances)),
    ("module_memory_bytes", "gauge", "Memory of all instances.", |facts| each(facts, |module| module.memory)),
    ("module_cpu_ms", "counter", "Processor time of all calls, with the host's part in them.", |facts| {
        each(facts, |module| module.cpu_ns / 1_000_000)
    }),
    ("module_cpu_seconds_total", "counter", "Processor time of all calls, in seconds.", |facts| {
        each(facts, |module| module.cpu_ns)
    }),
    ("module_quota_limit", "gauge", "What a module may use.", |facts| quotas(facts, |quota| quota.limit)),
    ("module_quota_guaranteed", "gauge", "What no neighbour can take of that.", |facts| {
        quotas(facts, |quota| quota.guaranteed)
    }),
    ("module_quota_used", "gauge", "What it uses; of a call or an instance, the most so far.", |facts| {
        quotas(facts, |quota| quota.used)
    }),
    ("module_quota_exceeded_total", "counter", "Times that it wanted more.", |facts| {
        quotas(facts, |quota| Some(quota.exceeded))
    }),
    ("module_commits_total", "counter", "Batches committed.", |facts| each(facts, |module| module.commits)),
    ("module_denials_total", "counter", "Calls that the policy denied.", |facts| {
        each(facts, |module| module.denials)
    }),
    ("module_restarts_total", "counter", "New starts after a failure.", |facts| {
        each(facts, |module| module.restarts)
    }),
    ("module_reloads_total", "counter", "New versions that took over.", |facts| {
        each(facts, |module| module.reloads)
    }),
    ("http_requests_total", "counter", "Requests answered, by the class of their status.", |facts| {
        let of = |module: &ModuleFacts| {
            let name = module.name.clone();
            let class = move |(index, count): (usize, u64)| {
                (vec![("module", name.clone()), ("class", format!("{}xx", index + 1))], count)
            };
            module.answers.into_iter().enumerate().map(class).collect::<Vec<_>>()
        };
        facts.modules.iter().filter(|module| module.kind.contains(&"http")).flat_map(of).collect()
    }),
];

fn one(value: u64) -> Vec<Sample> {
    vec![(Vec::new(), value)]
}

/// In a large cluster most members live without a link to this node.
fn linked(members: &[MemberFacts]) -> u64 {
    members.iter().filter(|member| member.transport.is_some()).count() as u64
}

fn each(facts: &Facts, read: impl Fn(&ModuleFacts) -> u64) -> Vec<Sample> {
    facts.modules.iter().map(|module| (vec![("module", module.name.clone())], read(module))).collect()
}

fn quotas(facts: &Facts, read: impl Fn(&QuotaFacts) -> Option<u64>) -> Vec<Sample> {
    let all = facts.modules.iter().flat_map(|module| module.quotas.iter().map(|quota| (&module.name, quota)));
    all.filter_map(|(module, quota)| {
        Some((vec![("module", module.clone()), ("quota", quota.name.to_owned())], read(quota)?))
    })
    .collect()
}

/// All metrics in Prometheus' text format.
#[must_use]
pub fn prometheus(node: &dyn RuntimeIntrospection) -> String {
    let facts = Facts { node: node.node(), members: node.members(), modules: node.modules() };
    let mut out = String::new();
    for (name, kind, help, read) in METRICS {
        // A command may run twice, and a series may not be there twice.
        let mut series: BTreeMap<String, u64> = BTreeMap::new();
        for (labels, value) in read(&facts) {
            let label = |(name, value): &(&str, String)| format!("{name}=\"{}\"", escaped(value));
            let labels = labels.iter().map(label).collect::<Vec<_>>().join(",");
            *series.entry(labels).or_default() += value;
        }
        if series.is_empty() {
            continue;
        }
        let _ = writeln!(out, "# HELP numax_{name} {help}\n# TYPE numax_{name} {kind}");
        for (labels, value) in series {
            let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
            let _ = match name.ends_with("_seconds_total") {
                true => writeln!(out, "numax_{name}{labels} {}", Duration::from_nanos(value).as_secs_f64()),
                false => writeln!(out, "numax_{name}{labels} {value}"),
            };
        }
    }
    out
}

fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_connected_by_its_link_and_not_by_its_state() {
        let member = |state, transport| MemberFacts { state, transport, ..MemberFacts::default() };
        assert_eq!(
            linked(&[member("alive", None), member("alive", None), member("suspect", Some("tcp"))]),
            1
        );
    }
}
