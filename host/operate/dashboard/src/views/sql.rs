//! The modules' SQL tables, the query box, and the result of a query.

use maud::{Markup, html};
use numax_api_types::format::{count, size};
use numax_api_types::views::Severity;
use numax_api_types::{ModuleFacts, Problem, RuntimeIntrospection, SqlQuery, SqlResult, TablesFacts};
use serde::Deserialize;

use crate::location::Params;
use crate::widgets::{empty, lines, state, text};

/// A result can have 10,000 rows, which would make the page slow.
const MAX_ROWS: usize = 500;

/// The fields of the query box.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct QueryForm {
    module: String,
    statement: String,
    parameters: String,
    explain: bool,
}

fn with_tables(modules: &[ModuleFacts]) -> Vec<(&str, &TablesFacts)> {
    modules.iter().filter_map(|module| Some((module.name.as_str(), module.tables.as_ref()?))).collect()
}

pub(super) fn render(modules: &[ModuleFacts]) -> Markup {
    let modules = with_tables(modules);
    if modules.is_empty() {
        let advice = "Declare a `[database]` or `[tables]` in a module's policy, and reload this page.";
        return empty("No tables", advice, None);
    }
    html! {
        article id="tables" class="scroll" {
            table aria-label="Tables" {
                thead { tr { th { "Module" } th { "Table" } th { "Columns" } th { "State" } th.number { "Size" } } }
                tbody {
                    @for (module, tables) in modules {
                        @for (index, (name, columns)) in tables.columns.iter().enumerate() {
                            tr {
                                td { @if index == 0 { (text(module)) } }
                                td.mono { (text(name)) }
                                td.wrap.mono.muted { (text(&columns.join(", "))) }
                                td { @if index == 0 { (state_of(tables)) } }
                                td.number { @if index == 0 { (size(tables.bytes)) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn state_of(tables: &TablesFacts) -> Markup {
    match (&tables.failure, &tables.rebuild) {
        (Some(_), _) => state(Severity::Error, "failing"),
        (None, Some(rebuild)) => state(Severity::Warning, &format!("rebuilding {}", rebuild.progress())),
        (None, None) => state(Severity::Ok, "ready"),
    }
}

/// The query box and the place for its result. Updates do not touch them.
pub(crate) fn query_box(modules: &[ModuleFacts], params: &Params) -> Markup {
    let modules = with_tables(modules);
    let named = modules.iter().find(|(name, _)| Some(*name) == params.module.as_deref());
    let Some((selected, tables)) = named.or(modules.first()) else { return html! {} };
    let example = tables.columns.keys().next().map(|table| format!("SELECT * FROM {table} LIMIT 20"));
    html! {
        article.query {
            header { h2 { "Query" } span.muted { "Ctrl+Enter runs it" } }
            form id="query" hx-get="query" hx-target="#result" hx-sync="this:replace" {
                textarea.mono name="statement" rows="3" required placeholder=[example] aria-label="SELECT statement"
                    autocapitalize="off" spellcheck="false" data-key="/" {}
                select name="module" aria-label="Module" {
                    @for (name, _) in &modules { option value=(name) selected[name == selected] { (text(name)) } }
                }
                input.mono name="parameters" placeholder=r#"Parameters, such as ["ada", 20]"# aria-label="Parameters"
                    autocomplete="off" autocapitalize="off" spellcheck="false";
                button { "Run" }
                button name="explain" value="true" { "Explain" }
            }
        }
        p id="outdated" class="muted" hidden { "The query has changed. This is the result of the previous one." }
        div id="result" aria-live="polite" {}
    }
}

/// Runs the query of the box.
pub(crate) async fn run(node: &dyn RuntimeIntrospection, form: QueryForm) -> Result<Markup, Problem> {
    let QueryForm { module, statement, parameters, explain } = form;
    let parameters = Some(parameters).filter(|text| !text.trim().is_empty());
    let result = node.sql(module.clone(), SqlQuery { statement, parameters, explain }).await;
    let result = result.map_err(|problem| name_modules(problem, &module, &node.modules()))?;
    Ok(if explain { plan(&result) } else { rows(&result) })
}

/// The view lists the tables of all modules, but a query sees only those of the selected one.
fn name_modules(problem: Problem, selected: &str, modules: &[ModuleFacts]) -> Problem {
    let Some((_, rest)) = problem.detail.split_once("no such table: ") else { return problem };
    let table = rest.split([' ', ';', ',']).next().unwrap_or_default();
    let has_table = |tables: &TablesFacts| tables.columns.keys().any(|name| name.eq_ignore_ascii_case(table));
    let owners: Vec<_> = with_tables(modules)
        .into_iter()
        .filter(|(_, tables)| has_table(tables))
        .map(|(name, _)| name)
        .collect();
    let advice = match owners.is_empty() {
        true => String::new(),
        false => format!(" To query {table}, select {}.", owners.join(" or ")),
    };
    Problem { detail: format!("{problem}\nThe selected module is {selected}.{advice}"), ..problem }
}

fn plan(result: &SqlResult) -> Markup {
    html! { article { header { h2 { "Query plan" } } p.plan.mono { (result.plan()) } } }
}

fn rows(result: &SqlResult) -> Markup {
    let numeric = Vec::from_iter((0..result.columns.len()).map(|column| result.is_numeric(column)));
    html! {
        article {
            header { h2 { "Result" } span.muted { (result.summary()) } }
            div.scroll { table aria-label="Result" {
                thead { tr {
                    @for (name, is_numeric) in result.columns.iter().zip(&numeric) { th.number[*is_numeric] { (text(name)) } }
                } }
                tbody {
                    @for row in result.rows.iter().take(MAX_ROWS) {
                        tr {
                            @for (cell, is_numeric) in row.iter().zip(&numeric) {
                                td.mono.number[*is_numeric].muted[cell.is_null()] {
                                    @if cell.is_number() || cell.is_null() {
                                        (SqlResult::cell(cell))
                                    } @else {
                                        div.lines { (lines(&SqlResult::cell(cell))) }
                                    }
                                }
                            }
                        }
                    }
                }
            } }
            @if result.rows.len() > MAX_ROWS {
                footer { p {
                    "These are the first " (count(MAX_ROWS as u64)) " rows; " code { "numax sql" } " prints all of them."
                } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_result_says_that_it_is_incomplete() {
        let result =
            SqlResult { columns: vec!["n".to_owned()], rows: vec![vec![1.into()]; 501], elapsed_us: 0 };
        let page = rows(&result).0;
        assert!(page.contains("501 rows") && page.contains("the first 500"), "{page}");
        assert_eq!(page.matches("<td").count(), 500);
    }
}
