//! `numax sql`, its route and the state of the tables, on real nodes.

use serde_json::{Value, json};

use super::support::{EMPTY, Site, TOKEN, head, send, until};
use crate::program::{Ended, run_with};

const POLICY: &str = r#"
[capabilities]
network.serve = true
maps = ["article:*"]

[http]
files = "public"

[tables.articles]
maps = "article:*"
columns = { title = "text", author = "text", created = "integer" }
indexes = [["author"]]
"#;

const READ_TOKEN: &str = "read-token-for-tests";

pub const HOSTILE: &str = "<img src=x>\x1b[2J\n\u{202e}";

/// Writes a module with the table `articles`, and three articles to import.
pub fn write_blog(site: &Site) {
    site.write_app(EMPTY, "1");
    site.write("app.policy.toml", POLICY);
    let article = |id, title: &str, author, created| {
        let value = json!({ "title": title, "author": author, "created": created });
        format!("{}\n", json!({ "family": "maps", "key": format!("article:{id}"), "value": value }))
    };
    let articles = [
        article("a", "First", "ada", "1700000000000"),
        article("b", &"long ".repeat(100), "007", "2"),
        article("c", HOSTILE, "ada", "yesterday"),
    ];
    site.write("articles.jsonl", articles.concat());
}

fn sql(site: &Site, statement: &str, rest: &str) -> Ended {
    let arguments = Vec::from_iter(["sql", "app", statement].into_iter().chain(rest.split_whitespace()));
    run_with(site.path(), &arguments, &[("NX_API_READ_TOKEN", READ_TOKEN)])
}

fn rows(site: &Site, statement: &str, rest: &str) -> Value {
    let out = sql(site, statement, &format!("{rest} --json")).expect(0, &[]).out;
    serde_json::from_str::<Value>(&out).unwrap()["rows"].take()
}

#[test]
fn a_query_prints_a_table_json_or_a_plan_and_needs_only_the_read_token() {
    let site = Site::new();
    write_blog(&site);
    site.write("read", READ_TOKEN);
    let node = site.serve("d", "app.wasm --api-read-token-file read");
    site.numax("import articles.jsonl --data d").expect(0, &[]);

    let table = sql(&site, "SELECT * FROM articles ORDER BY id", "--data d").expect(0, &[]).out;
    assert!(table.lines().all(|line| line.chars().count() <= 80), "{table}");
    for text in
        [r"<img src=x>\x1b[2J\x0a\xe2\x80\xae", "1700000000000", "yesterday", "…", "(3 rows in ", "--json"]
    {
        assert!(table.contains(text), "{text} is not in:\n{table}");
    }
    assert!(!table.contains(['\x1b', '\u{202e}']) && table.lines().count() == 6, "{table:?}");

    let remote = format!("--node {}", node.url);
    let by_author = "SELECT id, title FROM articles WHERE author = ? ORDER BY id LIMIT ?";
    assert_eq!(rows(&site, by_author, &format!("ada 5 {remote}")), json!([["a", "First"], ["c", HOSTILE]]));
    assert_eq!(rows(&site, by_author, "007 1 --data d"), json!([["b", "long ".repeat(100)]]));
    assert_eq!(
        rows(&site, "SELECT ?, ?, ?, ?, x'00ff', 1e999", "--data d -1.5 9007199254740993 12e4 '--"),
        json!([[-1.5, 9_007_199_254_740_993_i64, "12e4", "'--", { "blob": "00ff" }, { "real": "Inf" }]])
    );
    let plan = sql(&site, by_author, "--explain --data d").expect(0, &[]).out;
    assert!(plan.starts_with("SEARCH articles USING"), "{plan}");

    let request = head("GET modules/app/sql?statement=SELECT+%3F+AS+n&parameters=%5Bnull%5D", 0);
    let result = send(&node.url, &request.replace(TOKEN, READ_TOKEN), &[]).expect(200, "").json();
    assert_eq!((&result["columns"], &result["rows"]), (&json!(["n"]), &json!([[null]])));

    let tables = node.get("modules/app")["tables"].take();
    assert_eq!(tables["columns"]["articles"][0], "id");
    assert!(site.numax("modules --data d").out.contains("! app has 1 value of the wrong type"));
    let metrics = node.call("GET metrics", "").body;
    for line in
        ["misfits{module=\"app\"} 1\n", "rebuilding{module=\"app\"} 0\n", "lag_seconds{module=\"app\"} "]
    {
        assert!(metrics.contains(&format!("\nnumax_sql_{line}")), "{line} is not in:\n{metrics}");
    }
    // An operator's queries must not distort the module's own latency.
    assert!(metrics.contains("\nnumax_sql_query_duration_seconds_count{module=\"app\"} 0\n"), "{metrics}");
}

#[test]
fn a_bad_query_says_what_is_wrong_and_changes_nothing() {
    let site = Site::new();
    write_blog(&site);
    sql(&site, "SELECT 1", "--data d").expect(1, &["no running node"]);
    let node = site.serve("d", "");
    site.numax("deploy app.wasm --data d").expect(0, &[]);
    site.numax("import articles.jsonl --data d").expect(0, &[]);

    for (statement, words) in [
        ("DELETE FROM articles", "SELECT"),
        ("SELECT 1; SELECT 2", "one"),
        ("", "SELECT"),
        ("SELECT * FROM nothing", "nothing"),
        ("SELECT ?", "parameter"),
        ("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n", "rows"),
    ] {
        sql(&site, statement, "--data d").expect(1, &[words]);
    }
    // This error quotes a stored value.
    let quoted = sql(&site, "SELECT json_extract('1', title) FROM articles WHERE id = 'c'", "--data d");
    assert!(!quoted.expect(1, &[r"\x1b[2J"]).err.contains('\x1b'));
    sql(&site, &format!("SELECT '{}'", "%".repeat(22_000)), "--data d").expect(2, &["shorten"]);

    node.call("GET modules/app/sql", "").problem(400, "statement");
    node.call("GET modules/app/sql?statement=SELECT+1&parameters=7", "").problem(400, "JSON array");
    node.call("GET modules/app/sql?statement=SELECT+1&parameters=%5Btrue%5D", "").problem(400, "parameter 1");
    node.call("GET modules/other/sql?statement=SELECT+1", "").problem(404, "numax modules");
    assert_eq!(rows(&site, "SELECT count(*) FROM articles", "--data d"), json!([[3]]));

    site.numax("stop app --data d").expect(0, &[]);
    sql(&site, "SELECT 1", "--data d").expect(1, &["app is stopped"]);
    site.numax("start app --data d").expect(0, &[]);
    site.write_app(EMPTY, "2");
    site.numax("deploy app.wasm --data d").expect(0, &[]);
    sql(&site, "SELECT 1", "--data d").expect(1, &["[tables"]);
    until("the module has no tables", || node.get("modules/app")["tables"].is_null());
}
