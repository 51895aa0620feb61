//! How values become rows.

use bytes::Bytes;
use numax_sql::Value;

use crate::common::{Node, bytes, key, query, show};

#[test]
fn a_field_is_converted_to_its_columns_type_or_counted_as_a_misfit() {
    let node = Node::new();
    let cases = [
        ("title", "null", "'null'", 0),
        ("title", "it's \"é\0\"; --", "'it's \"é\0\"; --'", 0),
        ("title", "007", "'007'", 0),
        ("created", " -12 ", "-12", 0),
        ("created", "true", "1", 0),
        ("created", "null", "null", 0),
        ("created", "5.0", "5", 0),
        ("created", "-0.0", "0", 0),
        ("created", "-1.25E+2", "-125", 0),
        ("created", "1500e-2", "15", 0),
        ("created", "9007199254740993.0", "9007199254740993", 0),
        ("created", "1.0000000000000000001", "1", 1),
        ("created", "1e19", "1e19", 1),
        ("created", "1e-1", "0.1", 1),
        ("created", "12.50", "12.5", 1),
        ("created", "+1", "1", 1),
        ("created", "\"1\"", "1", 1),
        ("created", "\"9007199254740993\"", "9007199254740993", 1),
        ("created", "9223372036854775808", "9.223372036854776e18", 1),
        ("created", "soon", "'soon'", 1),
        ("score", "true", "1.0", 1),
        ("score", ".5", "0.5", 1),
        ("score", "3", "3.0", 0),
        ("score", "0.21291890726713458", "0.21291890726713458", 0),
        ("score", "1e999", "inf", 1),
        ("score", "NaN", "null", 1),
        ("tags", "{\"b\": 1, \"a\": 2}", "'{\"b\": 1, \"a\": 2}'", 0),
        ("tags", "12", "'12'", 0),
        ("tags", "null", "null", 0),
        ("tags", "{", "null", 1),
        ("tags", &("[".repeat(1001) + &"]".repeat(1001)), "null", 1),
        ("cover", "ab", "[97, 98]", 0),
        ("cover", "", "[]", 0),
    ];
    for (column, value, expected, misfits) in cases {
        node.set("article:a", column, value);
        assert_eq!(node.select(&format!("SELECT {column} FROM articles")), expected, "{column} = {value}");
        assert_eq!(node.database.status().misfits, misfits, "{column} = {value}");
        node.commit(|draft| draft.map_remove(&key("article:a"), column.as_bytes()));
    }
    assert_eq!(node.select("SELECT count(*) FROM articles"), "0");

    node.commit(|draft| draft.map_set(&key("article:a"), b"title", Bytes::from_static(&[0xff])));
    node.set("article:a", "undeclared", "x");
    node.set("articles", "title", "another key");
    assert_eq!(node.select("SELECT id, title FROM articles"), "'a'|[255]");
    assert_eq!(node.database.status().misfits, 1);
}

#[test]
fn a_sum_includes_the_numbers_of_another_type() {
    let node = Node::new();
    node.set("article:a", "created", "10");
    node.set("article:b", "created", "12.50");
    node.set("article:c", "created", "\"0.25\"");
    assert_eq!(node.select("SELECT sum(created), count(created) FROM articles"), "22.75|3");
}

#[test]
fn fields_and_registers_take_their_columns_from_a_json_object() {
    let node = Node::new();
    let cases = [
        (
            r#"{"name": "A\u00e9", "score": 2, "extra": {"b": [1, "\\", "\" x"], "a": null}}"#,
            r#"'Aé'|2.0|'{"b":[1,"\\","\" x"],"a":null}'"#,
            0,
        ),
        (r#"{"name": 5, "score": "2", "extra": "x"}"#, "'5'|2.0|'\"x\"'", 2),
        (r#"{"name": null}"#, "null|null|null", 0),
        (r#"{"name": "NaN é", "score": 1, "other": [NaN, -Infinity]}"#, "'NaN é'|1.0|null", 0),
        (r#"{"name": "\\", "score": NaN, "extra": 1}"#, r"'\'|null|'1'", 1),
        (r#"{"name": "a", "score": Infinity, "extra": [NaN]}"#, "'a'|inf|null", 2),
        (
            r#"{"name": "\ud83d\ude00\ud83d\u0041\ude00", "\ud83d": 1, "score": 1}"#,
            "'😀\u{fffd}A\u{fffd}'|1.0|null",
            0,
        ),
        ("[1]", "null|null|null", 1),
        ("no JSON", "null|null|null", 1),
    ];
    for (value, expected, misfits) in cases {
        node.commit(|draft| draft.register_set(&key("user:a"), bytes(value)));
        assert_eq!(node.select("SELECT name, score, extra FROM users WHERE id = 'a'"), expected);
        assert_eq!(node.database.status().misfits, misfits, "{value}");
    }
    node.set("comments:a", "", r#"{"body": "Hi", "order": 2}"#);
    node.set("comments:a", "two", "{}");
    let all = "SELECT id, field, body, \"order\" FROM comments ORDER BY field";
    assert_eq!(node.select(all), "'a'|''|'Hi'|2 'a'|'two'|null|null");
}

#[test]
fn sets_and_counters_have_fixed_columns() {
    let node = Node::new();
    node.commit(|draft| {
        draft.set_add(&key("follows:ada"), bytes("bob"))?;
        draft.set_add(&key("follows:ada"), Bytes::from_static(&[0xff]))?;
        draft.counter_increment(&key("views:a"), 7)?;
        draft.counter_increment(&key("views:huge"), u64::MAX)?;
        draft.pn_counter_decrement(&key("votes:a"), 2)
    });
    assert_eq!(node.select("SELECT * FROM follows ORDER BY element"), "'ada'|'bob' 'ada'|[255]");
    assert_eq!(node.select("SELECT * FROM views ORDER BY id"), "'a'|7 'huge'|1.8446744073709552e19");
    assert_eq!(node.select("SELECT * FROM votes"), "'a'|-2");
    assert_eq!(node.database.status().misfits, 1);
}

#[test]
fn each_and_search_tables_follow_their_rows() {
    let node = Node::new();
    let search = |words: &str| {
        let sql = "SELECT a.id FROM articles a JOIN articles_search s ON s.id = a.id WHERE articles_search MATCH ? ORDER BY 1";
        show(&query(&node.database, sql, &[Value::Text(words.into())]).unwrap())
    };
    node.set("article:a", "title", "Red dragons");
    node.set("article:a", "tags", r#"["x", "3", "x", 3, 1.5, true, ["z"], {}, null]"#);
    node.set("article:b", "title", "Red whales");
    node.set("article:b", "tags", "\"x\"");
    node.set("comments:a", "one", r#"{"body": "Green dragons", "tags": ["t"]}"#);
    assert_eq!(
        node.select("SELECT * FROM articles_tags ORDER BY value"),
        "'a'|1 'a'|1.5 'a'|3 'a'|'3' 'a'|'x'"
    );
    assert_eq!(node.select("SELECT * FROM comments_tags"), "'a'|'one'|'t'");
    let marked = "SELECT id, field, highlight(comments_search, 2, '[', ']') FROM comments_search('green') ORDER BY rank";
    assert_eq!(node.select(marked), "'a'|'one'|'[Green] dragons'");
    assert_eq!((search("red"), search("dragons")), ("'a' 'b'".into(), "'a'".into()));

    node.set("article:a", "title", "Blue pandas");
    node.set("article:a", "tags", r#"["y"]"#);
    node.commit(|draft| {
        draft.map_remove(&key("article:b"), b"title")?;
        draft.map_remove(&key("article:b"), b"tags")
    });
    assert_eq!(node.select("SELECT * FROM articles_tags"), "'a'|'y'");
    assert_eq!((search("red OR dragons"), search("pandas")), (String::new(), "'a'".into()));
}

#[test]
fn a_row_can_be_larger_than_a_result() {
    let mut node = Node::new();
    let columns = ["a", "b", "c", "d", "e"];
    let declaration =
        "[tables.t]\nmaps = 't:*'\ncolumns = { a = 'text', b = 'text', c = 'text', d = 'text', e = 'text' }";
    node.database =
        numax_sql::Database::open(&node.replica, node.folder.path(), crate::common::tables(declaration))
            .unwrap();
    columns.iter().for_each(|column| node.set("t:1", column, &"x".repeat(1 << 20)));
    assert_eq!(node.select("SELECT id, length(e) FROM t"), "'1'|1048576");
}
