//! `[checks]` and `[checks.settled]`: the rules of an application, as queries that must return no rows.
//!
//! This crate does not parse SQL. `numax policy validate` compiles the statements.

use std::ops::Range;

use crate::tables::check_name;
use crate::toml_reader::Value;

/// Entries of `[checks]`, and of `[checks.settled]`. One request runs all of them.
pub(crate) const MAX_CHECKS: usize = 64;

/// The key of the table of settled checks.
const SETTLED: &str = "settled";

/// One rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// Its key. No other check of the policy has the same one.
    pub name: String,
    /// A SELECT statement on the policy's tables, which returns the rows that break the rule.
    pub statement: String,
    /// Whether it is under `[checks.settled]`. Such a rule must hold only after the nodes have converged.
    pub settled: bool,
    /// Where the statement is in the policy's text, in bytes.
    pub span: Range<usize>,
}

impl Check {
    /// Its full key, such as `checks.settled.orphans`.
    #[must_use]
    pub fn key(&self) -> String {
        if self.settled { format!("checks.{SETTLED}.{}", self.name) } else { format!("checks.{}", self.name) }
    }
}

/// Reads all checks in the order of the file, with the settled ones last.
pub(crate) fn read(value: &Value<'_>, has_tables: bool) -> Vec<Check> {
    let (settled, always): (Vec<_>, Vec<_>) =
        value.entries_up_to(MAX_CHECKS).into_iter().partition(|(name, _)| name == SETTLED);
    let settled = settled.iter().flat_map(|(_, table)| table.entries_up_to(MAX_CHECKS));
    let entries = always.into_iter().map(|entry| (entry, false)).chain(settled.map(|entry| (entry, true)));
    let mut checks = Vec::<Check>::new();
    for ((name, value), settled) in entries {
        if !check_name("check", &name, &value) {
            continue;
        }
        let Some(statement) = value.string() else { continue };
        if checks.iter().any(|other| other.name == name) {
            let message = format!("`{}` has the same name as `checks.{name}`", value.name());
            value.report(message, Some("rename one of them"));
        } else if !has_tables && checks.is_empty() {
            let help = "declare the values that it reads under [tables], or add a [database]";
            value.report(format!("`{}` is a query, but the policy has no tables", value.name()), Some(help));
        }
        checks.push(Check { name, statement, settled, span: value.span() });
    }
    checks
}
