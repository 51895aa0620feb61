//! The `[checks]` of a policy: `numax policy validate`, `numax sql --checks` and its route.

use serde_json::{Value, json};

use super::support::{EMPTY, Site, TOKEN};
use crate::program::run_with;

const TABLES: &str = r#"[capabilities]
network.serve = true
maps = ["booking:*"]
counters = ["sold:*"]
[http]
files = "public"
[tables.bookings]
maps = "booking:*"
columns = { event = "text" }
search = ["event"]
[tables.sold]
counters = "sold:*"
[checks]
"#;

const RULES: &str = r#"oversold = "SELECT event, count(*) AS n FROM bookings GROUP BY event HAVING n > 1; -- one seat"
[checks.settled]
miscounted = "SELECT id, value FROM sold WHERE value != (SELECT count(*) FROM bookings WHERE event = sold.id)"
"#;

const NUMBERS: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n";

fn site_with(checks: &str) -> Site {
    let site = Site::new();
    site.write_app(EMPTY, "1");
    site.write("app.policy.toml", format!("{TABLES}{checks}"));
    site
}

#[test]
fn validate_compiles_each_check_and_points_at_a_wrong_one() {
    let validate = |checks: &str| site_with(checks).numax("policy validate app.policy.toml");
    let valid = validate(RULES).expect(0, &[]);
    assert!(
        valid.out.contains("\nchecks.settled.miscounted = \"SELECT id") && !valid.err.contains("warning")
    );
    validate("total = 'SELECT count(*) FROM sold'")
        .expect(0, &["`checks.total` fails while the tables are empty"]);
    for (statement, words) in [
        ("DELETE FROM bookings", "only SELECT"),
        ("SELECT 1; SELECT 2", "several statements"),
        ("", "empty"),
        ("SELECT seat FROM bookings", "no such column: seat"),
        ("SELECT * FROM sqlite_schema", "only the tables"),
        ("SELECT id FROM sold WHERE value > ?", "placeholder"),
        (&format!("{NUMBERS} WHERE i < 0"), "too slow"),
    ] {
        validate(&format!("rule = '{statement}'"))
            .expect(1, &["`checks.rule`", words, "app.policy.toml:14:8"]);
    }
}

#[test]
fn checks_pass_until_the_data_breaks_a_rule() {
    let site = site_with(RULES);
    let node = site.serve("d", "app.wasm");
    let passed = site.numax("sql app --checks --data d").expect(0, &[]).out;
    assert_eq!(passed, "ok      oversold\nok      miscounted (settled)\n2 checks: 2 passed\n");

    let values = [
        json!({ "family": "maps", "key": "booking:1", "value": { "event": "gala" } }),
        json!({ "family": "maps", "key": "booking:2", "value": { "event": "gala" } }),
        json!({ "family": "counters", "key": "sold:gala", "value": 3 }),
    ];
    site.write("values.jsonl", values.map(|value| format!("{value}\n")).concat());
    site.numax("import values.jsonl --data d").expect(0, &[]);
    let failed = site.numax("sql app --checks --data d").expect(1, &[]).out;
    for text in ["FAILED  oversold\n", "gala   2\n", "FAILED  miscounted (settled)\n", "2 checks: 2 failed\n"]
    {
        assert!(failed.contains(text), "{text} is not in:\n{failed}");
    }

    let remote = ["sql", "app", "--checks", "--json", "--node", &node.url];
    let out = run_with(site.path(), &remote, &[("NX_API_READ_TOKEN", TOKEN)]).expect(1, &[]).out;
    let miscounted = &serde_json::from_str::<Value>(&out).unwrap()["checks"][1];
    assert_eq!(miscounted["outcome"], "failed");
    assert_eq!(miscounted["result"]["rows"], json!([["gala", 3]]));
    assert_eq!(node.get("modules/app/checks?skip_settled=true")["checks"].as_array().unwrap().len(), 1);
    site.numax("sql app SELECT(1) --checks --data d").expect(2, &["--checks"]);
}

#[test]
fn a_check_that_cannot_run_is_no_pass_and_hides_no_other() {
    let site = site_with(&format!("write = 'DELETE FROM sold'\nendless = '{NUMBERS}'"));
    let node = site.serve("d", "app.wasm");
    let out = site.numax("sql app --checks --data d").expect(1, &[]).out;
    for text in ["ERROR   write\n        only SELECT", "(100 rows", "more rows", "1 failed, 1 could not run"]
    {
        assert!(out.contains(text), "{text} is not in:\n{out}");
    }
    node.call("GET modules/other/checks", "").problem(404, "numax modules");

    let site = site_with("");
    let _node = site.serve("d", "app.wasm");
    site.numax("sql app --checks --data d").expect(1, &["app has no checks"]);
}

#[test]
fn a_slow_check_ends_with_an_error() {
    let site = site_with(&format!("slow = '{NUMBERS} WHERE i < 0'"));
    let _node = site.serve("d", "app.wasm");
    let out = site.numax("sql app --checks --data d").expect(1, &[]).out;
    assert!(out.contains("ERROR   slow\n        the query did not finish within 10s"), "{out}");
}
