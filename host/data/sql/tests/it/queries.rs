//! What a query may do, and what it reports.

use numax_sql::{Error, Query, Value};

use crate::common::{Node, query, show, wait};

const ENDLESS: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

#[test]
fn bad_statements_are_invalid_and_the_database_keeps_answering() {
    let node = Node::new();
    node.set("article:a", "title", "x");
    let cases = [
        ("DELETE FROM articles", "only SELECT"),
        ("WITH x AS (SELECT 1) DELETE FROM articles RETURNING id", "only SELECT"),
        ("INSERT INTO articles_search (articles_search) VALUES ('delete-all')", "only SELECT"),
        ("CREATE TEMP TABLE t (a)", "only SELECT"),
        ("PRAGMA query_only = OFF", "only SELECT"),
        ("SELECT 1; PRAGMA query_only = OFF", "only SELECT"),
        ("ATTACH ':memory:' AS other", "only SELECT"),
        ("BEGIN", "only SELECT"),
        ("VACUUM", "only SELECT"),
        ("EXPLAIN SELECT 1", "only SELECT"),
        ("SELECT 1; SELECT 2", "several statements"),
        (&"SELECT 1;".repeat(7000), "one statement"),
        ("SELECT 1\0; SELECT 2", "NUL"),
        (" -- nothing", "empty"),
        ("SELEC 1", "syntax error"),
        ("SELECT * FROM orders", "no such table: orders"),
        ("SELECT \"titel\" FROM articles", "no such column"),
        ("SELECT ?", "expected 1, got 0"),
        ("SELECT * FROM sqlite_schema", "declares"),
        ("SELECT count(*) FROM SQLITE_MASTER", "declares"),
        ("SELECT * FROM sqlite_temp_schema", "declares"),
        ("SELECT name FROM users NATURAL JOIN sqlite_schema", "declares"),
        ("SELECT * FROM sqlite_stat1", "declares"),
        ("SELECT * FROM _state", "declares"),
        ("SELECT count(*) FROM articles_search_data", "declares"),
        ("SELECT * FROM pragma_table_info('articles')", "declares"),
        ("SELECT count(*) FROM dbstat", "declares"),
        ("SELECT load_extension('missing')", "cannot call load_extension"),
        ("SELECT random()", "cannot call random"),
        ("SELECT current_timestamp", "cannot call current_timestamp"),
        ("SELECT unixepoch()", "clock"),
        ("SELECT date('n' || 'ow')", "clock"),
        ("SELECT strftime('%s') FROM articles", "clock"),
        ("SELECT id FROM articles WHERE date('NOW', '-1 day') IS NULL", "clock"),
        ("SELECT strftime('%Y', 'now') FROM articles", "clock"),
        ("SELECT timediff('subsec', title) FROM articles", "clock"),
        ("SELECT date(coalesce(created, 'now')) FROM articles", "clock"),
        ("SELECT date(iif(created IS NULL, 'now', created)) FROM articles", "clock"),
        ("SELECT zeroblob(1000000000)", "more than 4 MiB"),
        ("SELECT replace(hex(zeroblob(99999)), '0', hex(zeroblob(99999)))", "more than 4 MiB"),
        ("SELECT json('{')", "malformed JSON"),
        ("SELECT id FROM articles_search('\"open')", "unterminated string"),
        ("SELECT id FROM articles_search('a AND')", "syntax error"),
        (&format!("{ENDLESS} SELECT i FROM n"), "more rows than 10000, the limit"),
        (&format!("{ENDLESS} SELECT zeroblob(50000) FROM n"), "more bytes than 4194304, the limit"),
        (&format!("{ENDLESS} SELECT i, zeroblob(50000) FROM n ORDER BY -i"), "64 MiB"),
        (&format!("{ENDLESS} SELECT count(DISTINCT i || hex(zeroblob(50000))) FROM n"), "64 MiB"),
        (
            &format!("{ENDLESS} SELECT group_concat(hex(zeroblob(5000))) FROM (SELECT 1 FROM n LIMIT 999)"),
            "more than 4 MiB",
        ),
    ];
    let mut wrong = Vec::new();
    // The second attempt finds the statement in the connection's cache.
    for (sql, expected) in cases.iter().chain(&cases) {
        match query(&node.database, sql, &[]) {
            Err(Error::Invalid(message)) if message.contains(expected) => {}
            other => wrong.push(format!("{sql:.100}: {:.200}", format!("{other:?}"))),
        }
        assert_eq!(node.select("SELECT id, title FROM articles"), "'a'|'x'");
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!(node.database.status().rebuilds, 1);
}

/// A query of `links` common table expressions. Each is `link`, in which `PREVIOUS` stands for the one before.
fn chain(first: &str, link: &str, links: usize) -> String {
    let link =
        |n| format!(", c{n} AS NOT MATERIALIZED ({})", link.replace("PREVIOUS", &format!("c{}", n - 1)));
    let rest = String::from_iter((1..=links).map(link));
    format!(
        "WITH c0 AS NOT MATERIALIZED ({first}){rest} SELECT (SELECT x FROM c{links}) FROM (SELECT created AS y FROM articles)"
    )
}

#[test]
fn a_query_that_expands_to_a_deep_tree_is_refused_before_the_stack_overflows() {
    let node = Node::new();
    node.set("article:a", "created", "1");
    let first = "SELECT created AS x FROM articles";
    let doubling =
        "SELECT (SELECT x FROM PREVIOUS) AS x FROM (SELECT (SELECT x FROM PREVIOUS) AS y FROM json_each(1))";
    let deep = [
        chain(first, &format!("SELECT x{} AS x FROM PREVIOUS", "+1".repeat(90)), 90),
        chain(first, &format!("SELECT x{} AS x FROM PREVIOUS", "->1".repeat(90)), 90),
        chain(first, &format!("SELECT x FROM PREVIOUS{}", " UNION ALL SELECT 1".repeat(45)), 68),
        chain(&format!("SELECT {}y AS x", "~".repeat(40)), doubling, 7),
    ];
    let check = || {
        for sql in deep.iter().chain(&deep) {
            let plan = node.database.explain(&Query::new(sql, &[])).map(drop);
            for result in [query(&node.database, sql, &[]).map(drop), plan] {
                let is_refused =
                    matches!(&result, Err(Error::Invalid(why)) if why.contains("nested too deeply"));
                assert!(is_refused, "{sql:.150}: {result:?}");
            }
        }
        assert_eq!(node.select(&chain(first, "SELECT x + 1 AS x FROM PREVIOUS", 90)), "91");
        assert_eq!(node.select(&chain(first, "SELECT max(x) + 1 AS x FROM PREVIOUS", 90)), "91");
        let json = format!("{}{}", "[".repeat(1000), "]".repeat(1000));
        assert_eq!(node.select(&format!("SELECT length(json('{json}'))")), "2000");
    };
    // The size of a node's threads.
    let thread = std::thread::Builder::new().stack_size(2 << 20);
    std::thread::scope(|scope| thread.spawn_scoped(scope, check).unwrap().join().unwrap());
}

#[test]
fn the_rank_of_a_search_can_call_only_listed_functions() {
    let node = Node::new();
    node.set("article:a", "title", "x");
    let search = |rank: &str| {
        let sql = "SELECT id FROM articles_search('x') WHERE rank MATCH ? ORDER BY rank";
        query(&node.database, sql, &[Value::Text(rank.into())]).map(|answer| show(&answer))
    };
    let refused = search("randomblob()");
    assert!(matches!(&refused, Err(Error::Invalid(why)) if why.contains("randomblob")), "{refused:?}");
    assert_eq!(search("bm25(1.0, 2.0)"), Ok("'a'".into()));
    assert_eq!(node.select("SELECT count(*) FROM articles"), "1");
}

#[test]
fn the_callback_stops_endless_recursion_a_huge_cross_join_and_a_huge_search() {
    let node = Node::new();
    node.add_articles(0..200);
    wait(node.database.caught_up()).unwrap();
    let join = "SELECT count(*) FROM articles a, articles b, articles c, articles d, articles e, articles f";
    let search = "SELECT id FROM articles_search(replace(hex(zeroblob(150000)), '00', 'r* OR ') || 'a')";
    for sql in [&format!("{ENDLESS} SELECT max(i) FROM n"), join, search] {
        let mut calls = 0;
        let keep_going = move || {
            calls += 1;
            calls < 100
        };
        assert_eq!(node.database.query(&Query::new(sql, &[]), keep_going), Err(Error::Interrupted));
        assert_eq!(node.select("SELECT count(*) FROM articles"), "200");
    }
}

#[test]
fn parameters_keep_their_types_and_allowed_functions_work() {
    let node = Node::new();
    let values = [
        Value::Null,
        Value::Integer(i64::MIN),
        Value::Real(1.5),
        Value::Text("'; DROP TABLE articles; --\0é".into()),
        Value::Text(String::new()),
        Value::Blob(Vec::new()),
    ];
    let answer =
        query(&node.database, "/* ; */ SELECT ? AS \"a\"\"b\", ?, ?, ?, ?, ?; -- end", &values).unwrap();
    assert_eq!((&*answer.columns[0], &answer.rows[0][..]), ("a\"b", &values[..]));
    let cases = [
        (
            "instr('aébc', 'b'), instr('a', 'b'), instr('a', ''), instr(x'ff0001', x'01'), instr(NULL, 'a'), instr(123, 3)",
            "3|0|1|3|null|3",
        ),
        ("replace('a-b-', '-', '+é'), replace('a', '', 'b'), replace('a', 'a', NULL)", "'a+éb+é'|'a'|null"),
        ("trim('xyaxy', 'yx'), ltrim('xax', 'x'), rtrim('xax', 'x'), trim(' a ')", "'a'|'ax'|'xa'|'a'"),
        ("date(86400, 'unixepoch'), '{\"a\":[7]}' ->> '$.a[0]', 'Abc' LIKE 'a%'", "'1970-01-02'|7|1"),
        ("value, row_number() OVER (ORDER BY value) FROM json_each('[5, 4]') ORDER BY 1", "4|1 5|2"),
        ("lower('ÄЧΣ A'), upper('äßч'), lower(NULL), upper(12)", "'äчς a'|'ÄSSЧ'|null|'12'"),
        (
            "floor(-6.25), ceil(6.25), trunc(-6.5), floor(7), floor(' 7 '), ceiling('1.5')",
            "-7.0|7.0|-6.0|7|7|2.0",
        ),
        (
            "sqrt(6.25), pow(2, 3), mod(-7, 4), log(100), log(2, 8), ln(1), degrees(pi())",
            "2.5|8.0|-3.0|2.0|3.0|0.0|180.0",
        ),
        (
            "sqrt(-1), ln(0), log(1, 2), mod(1, 0), acos(2), exp('inf'), floor('1x'), sin(NULL)",
            &["null"; 8].join("|"),
        ),
        // SQLite's own functions would need minutes for these.
        ("instr(hex(zeroblob(1000000)), hex(zeroblob(500000)) || 'x')", "0"),
        ("trim(printf('%.300000c', 'x'), hex(zeroblob(150000)) || 'x')", "''"),
    ];
    for (sql, expected) in cases {
        assert_eq!(node.select(&format!("SELECT {sql}")), expected, "{sql}");
    }
}

#[test]
fn a_query_names_the_tables_that_it_reads() {
    let node = Node::new();
    let cases: [(&str, &[usize]); 8] = [
        ("SELECT 1", &[]),
        ("SELECT count(*) FROM Articles", &[0]),
        ("SELECT id FROM articles_tags WHERE value = 'x'", &[0]),
        ("SELECT count(*) FROM comments_search('x')", &[1]),
        ("SELECT id FROM follows WHERE element = 'x'", &[2]),
        ("SELECT name FROM users JOIN views USING (id)", &[3, 4]),
        ("SELECT 1 WHERE EXISTS (SELECT 1 FROM votes)", &[5]),
        ("WITH users AS (SELECT 1) SELECT count(*) FROM users", &[]),
    ];
    for (sql, tables) in cases {
        assert_eq!(query(&node.database, sql, &[]).unwrap().tables, tables, "{sql}");
    }
}

#[test]
fn explain_shows_the_plan_and_a_long_scan_is_reported() {
    let node = Node::new();
    node.add_articles(0..1200);
    let scans = |sql| query(&node.database, sql, &[]).unwrap().scans_large_table();
    assert!(scans("SELECT id FROM articles WHERE title = 'x'"));
    assert!(!scans("SELECT id FROM articles ORDER BY created DESC LIMIT 20"));
    let plan = |sql| node.database.explain(&Query::new(sql, &[])).map(|lines| lines.join("\n"));
    assert_eq!(plan("SELECT id FROM articles WHERE title = ?").unwrap(), "SCAN articles");
    assert!(
        plan("SELECT * FROM articles WHERE id IN (SELECT id FROM users WHERE name = ?)")
            .unwrap()
            .contains("\n  SCAN")
    );
    assert!(matches!(plan("DELETE FROM articles"), Err(Error::Invalid(_))));
}

#[test]
fn the_planner_learns_which_index_is_selective() {
    let node = Node::new();
    let sql = "SELECT id FROM articles WHERE score = 1 AND created > 0 AND id IN ('1', '2', '3', '4', '5', '6', '7', '8')";
    let plan = || node.database.explain(&Query::new(sql, &[])).unwrap().join("\n");
    assert!(plan().contains("articles(score,created)"), "{}", plan());
    node.add_articles(0..500);
    assert_eq!(show(&query(&node.database, sql, &[]).unwrap()), "");
    assert!(plan().contains("(id=?)"), "{}", plan());
}

#[test]
fn a_stored_word_for_the_current_time_is_no_date() {
    let node = Node::new();
    for (id, title) in [("a", "2027-02-01"), ("b", "Now"), ("c", "subsec"), ("d", "soon")] {
        node.set(&format!("article:{id}"), "title", title);
    }
    let ids = |condition: &str, parameter: &str| {
        let sql = format!("SELECT id FROM articles WHERE {condition}");
        query(&node.database, &sql, &[Value::Text(parameter.into())]).map(|answer| show(&answer))
    };
    for (condition, parameter) in [
        ("date(title) < date(?)", "2030-01-01"),
        ("datetime(title, 'subsec') < ?", "2030"),
        ("strftime('%Y', title) = ?", "2027"),
        ("date(nullif(title, 'now')) < ?", "2030-01-01"),
        ("id NOT IN ('now', 'x', 'y') AND id <> ? AND unixepoch(title) > 0", "now"),
    ] {
        assert_eq!(ids(condition, parameter), Ok("'a'".into()), "{condition}");
    }
    let refused = ids("date(title) < date(?)", "now");
    assert!(matches!(&refused, Err(Error::Invalid(message)) if message.contains("clock")), "{refused:?}");
}
