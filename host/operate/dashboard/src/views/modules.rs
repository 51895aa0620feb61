//! The modules, and the quotas, host calls and log of one of them.

use std::cmp::Reverse;

use maud::{Markup, html};
use numax_api_types::format::{ago, clock, count, percent, rate, size};
use numax_api_types::text::short_hash;
use numax_api_types::views::{ClusterFacts, Severity};
use numax_api_types::{Level, LogRecord, ModuleFacts, RuntimeIntrospection};

use super::versions;
use crate::actions::Action;
use crate::location::{Params, View};
use crate::widgets::{alert, command, empty, or_dash, stable_id, state, text};

const LOG_LINES: usize = 20;

pub(super) fn render(
    node: &dyn RuntimeIntrospection,
    cluster: &ClusterFacts,
    params: &Params,
    is_admin: bool,
) -> Markup {
    let modules = node.modules();
    let Some(first) = modules.first() else {
        let example = command("deploy", &node.node().datastore, &["app.wasm"]);
        let advice = "Create one with `numax new`, build it with `numax build`, and deploy it:";
        return html! { (empty("No modules", advice, Some(example))) (versions::table(cluster, cluster.module_names())) };
    };
    let selected = params.module.as_ref().unwrap_or(&first.name);
    html! {
        article.scroll {
            table id="modules" aria-label="Modules" {
                thead { tr {
                    th { "Module" } th { "State" } th { "Kind" }
                    @for name in ["Requests/s", "CPU", "Memory", "Instances", "Host calls", "5xx", "Traps", "Denied"] { th.number { (name) } }
                } }
                tbody { @for module in &modules { (row(module, module.name == *selected)) } }
            }
        }
        @if let Some(module) = modules.iter().find(|module| module.name == *selected) {
            (heading(module, is_admin))
            div.alerts {
                @for problem in module.problems() { (alert(module.severity().min(Severity::Warning), &problem, None)) }
            }
            (versions::table(cluster, [module.name.as_str()]))
            div.split.even {
                (quotas(module))
                div.stack {
                    (calls(module))
                    (log(&node.logs(0), selected, &command("logs --follow", &node.node().datastore, &[selected])))
                }
            }
        } @else {
            (alert(Severity::Warning, &format!("This node has no module {selected}"), Some("Select one in the table.")))
        }
    }
}

fn row(module: &ModuleFacts, is_selected: bool) -> Markup {
    let [.., server_errors] = module.answers;
    html! {
        tr id=(stable_id(&module.name)) aria-current=[is_selected.then_some("true")] {
            td { a href=(View::Modules.url(&Params::for_module(&module.name))) { (text(&module.name)) } }
            td { (state(module.severity(), &module.state)) }
            td { (or_dash(Some(module.kind.join(", ")))) }
            td.number { (rate(module.requests_per_s)) }
            td.number { (percent(module.cpu_share)) }
            td.number { (size(module.memory)) }
            td.number { (count(module.instances)) }
            td.number { (count(module.calls.values().sum())) }
            @for number in [server_errors, module.traps, module.denials] { (failures(number)) }
        }
    }
}

fn failures(number: u64) -> Markup {
    html! { td.number.muted { @if number > 0 { mark { (count(number)) } } @else { "0" } } }
}

fn heading(module: &ModuleFacts, is_admin: bool) -> Markup {
    let actions: &[Action] =
        if module.state == "stopped" { &[Action::Start] } else { &[Action::Reload, Action::Stop] };
    html! {
        div.toolbar.section {
            h2 { (text(&module.name)) }
            p.muted {
                (module.state) " for " (ago(module.since_ms))
                @if let Some(hash) = &module.sha256 { " · SHA-256 " (short_hash(hash)) }
                @if !module.routes.is_empty() { " · serves " (text(&module.routes.join(", "))) }
            }
            @if module.tables.is_some() { a href=(View::Sql.url(&Params::for_module(&module.name))) { "Query its tables" } }
            @for action in actions { (action.button(Some(&module.name), is_admin)) }
        }
    }
}

fn quotas(module: &ModuleFacts) -> Markup {
    let mut quotas = Vec::from_iter(&module.quotas);
    quotas.retain(|quota| quota.used.or(quota.limit).is_some() || quota.exceeded > 0);
    quotas.sort_by_key(|quota| (quota.exceeded == 0, quota.share().is_none()));
    html! {
        article.scroll {
            table.compact aria-label="Quotas" {
                thead { tr { th { "Quota" } th.number colspan="2" { "Usage" } th.number { "Exceeded" } } }
                tbody {
                    @for quota in quotas {
                        tr {
                            td.mono { (quota.name) }
                            td.gauge { @if let Some(share) = quota.share() { (gauge(&quota.name, share, share >= 0.9)) } }
                            td.number { (quota.usage()) }
                            (failures(quota.exceeded))
                        }
                    }
                }
            }
            @if module.quotas.is_empty() { footer { p { "Quotas appear when the module is loaded." } } }
        }
    }
}

fn calls(module: &ModuleFacts) -> Markup {
    let mut calls = Vec::from_iter(module.calls.iter().filter(|(_, number)| **number > 0));
    calls.sort_by_key(|(_, number)| Reverse(**number));
    let total: u64 = module.calls.values().sum();
    html! {
        article.scroll {
            table.compact aria-label="Host calls" {
                thead { tr { th { "Interface" } th.number colspan="2" { "Host calls" } } }
                tbody {
                    @for (interface, number) in calls {
                        tr {
                            td.mono { (interface) }
                            td.gauge { (gauge(interface, *number as f64 / total as f64, false)) }
                            td.number { (count(*number)) }
                        }
                    }
                }
            }
            @if total == 0 { footer { p { "The module has not called the host yet." } } }
        }
    }
}

fn gauge(label: &str, share: f64, is_critical: bool) -> Markup {
    html! { progress.error[is_critical] aria-label=(label) value=(format!("{share:.2}")) {} }
}

fn log(records: &[LogRecord], module: &str, command: &Markup) -> Markup {
    let own = records.iter().rev().filter(|record| record.module.as_deref() == Some(module));
    let latest = Vec::from_iter(own.take(LOG_LINES));
    html! {
        article id="log" {
            header { h2 { "Log" } span.muted { "Newest first, UTC" } }
            div.log {
                @for record in &latest {
                    p.mono {
                        span.muted { (clock(record.time_ms)) }
                        span {
                            @if record.level == Level::Error { (state(Severity::Error, "error")) " " }
                            @if record.level == Level::Warn { (state(Severity::Warning, "warn")) " " }
                            (text(&record.message))
                        }
                    }
                }
                @if latest.is_empty() { p.muted { "What the module prints appears here." } }
            }
            footer { (command) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn module_names_and_log_lines_stay_text() {
        let hostile = "\"><script>\x1b[2J".to_owned();
        let module =
            ModuleFacts { name: hostile.clone(), routes: vec![hostile.clone()], ..ModuleFacts::default() };
        let record = LogRecord {
            seq: 1,
            time_ms: 0,
            level: Level::Warn,
            module: Some(hostile.clone()),
            message: hostile.clone(),
        };
        for markup in [row(&module, true), heading(&module, true), log(&[record], &hostile, &html! {})] {
            assert!(markup.0.contains(r"&quot;&gt;&lt;script&gt;\x1b[2J"), "{}", markup.0);
            assert!(!markup.0.contains("<script"), "{}", markup.0);
        }
    }
}
