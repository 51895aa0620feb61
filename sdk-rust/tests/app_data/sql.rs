use crate::cluster;
use numax::http::{Request, RequestExt as _};
use numax::sql::{self, Value};
use numax::{Error, Json, Map, json, turn};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

const POLICY: &str = r#"
version = 1

[capabilities]
maps = ["article:*"]
network.serve = true

[tables.articles]
maps    = "article:*"
columns = { title = "text", words = "integer", draft = "integer", tags = "json", cover = "blob", state = "text" }
each    = ["tags"]
"#;

fn add_articles() -> numax::Result {
    numax::test::policy(POLICY);
    let fields = [
        ("title", "Dragons"),
        ("words", "300"),
        ("draft", "true"),
        ("tags", r#"["x","y"]"#),
        ("state", "Open"),
    ];
    fields.iter().try_for_each(|(name, value)| Map("article:a").set(name, *value))?;
    Map("article:a").set("cover", &[0, 255])?;
    Map("article:b").set("title", "Whales")?;
    turn::commit();
    Ok(())
}

fn all<T: DeserializeOwned>(statement: &str) -> Vec<T> {
    sql::query(statement, ()).unwrap()
}

#[test]
fn rows_are_structs_tuples_maps_or_single_values() {
    #[derive(Debug, Deserialize, PartialEq)]
    enum State {
        Open,
    }
    #[derive(Debug, Deserialize, PartialEq)]
    struct Id(String);
    #[derive(Debug, Deserialize, PartialEq)]
    struct Article {
        id: Id,
        #[serde(rename = "title")]
        headline: String,
        words: Option<u16>,
        draft: bool,
        tags: Vec<String>,
        cover: Vec<u8>,
        state: State,
    }
    add_articles().unwrap();
    let id = Id("a".into());
    let headline = "Dragons".into();
    let tags = vec!["x".into(), "y".into()];
    let article = Article {
        id,
        headline,
        words: Some(300),
        draft: true,
        tags,
        cover: vec![0, 255],
        state: State::Open,
    };
    assert_eq!(sql::first("SELECT *, 1 AS unused FROM articles WHERE id = ?", ["a"]), Ok(Some(article)));
    assert_eq!(sql::first::<Article>("SELECT * FROM articles WHERE id = ?", ["c"]), Ok(None));
    assert_eq!(all::<(Id, f64)>("SELECT id, words FROM articles WHERE draft"), [(Id("a".into()), 300.0)]);
    assert_eq!(all::<Option<u64>>("SELECT words FROM articles ORDER BY id"), [Some(300), None]);
    assert_eq!(all::<State>(r#"SELECT '"Open"'"#), [State::Open]);
    assert_eq!(all::<BTreeMap<String, u8>>("SELECT 1 AS a"), [BTreeMap::from([("a".into(), 1)])]);
    let untyped = all::<numax::serde_json::Value>("SELECT title, tags FROM articles WHERE id = 'b'");
    assert_eq!(untyped, [json!({ "title": "Whales", "tags": null })]);

    let rows = sql::rows("SELECT * FROM articles ORDER BY id", ()).unwrap();
    assert_eq!(rows.columns, ["id", "title", "words", "draft", "tags", "cover", "state"]);
    assert_eq!(
        [rows.get(0, "words"), rows.get(1, "words")],
        [Some(&Value::Integer(300)), Some(&Value::Null)]
    );
    assert_eq!([rows.get(2, "words"), rows.get(0, "missing")], [None, None]);
}

#[test]
fn a_row_that_does_not_fit_says_why() {
    fn fails<T: DeserializeOwned + std::fmt::Debug>(statement: &str, says: &str) {
        let result = sql::query::<T>(statement, ());
        assert!(matches!(&result, Err(Error::Json(why)) if why.contains(says)), "{result:?}");
    }
    add_articles().unwrap();
    fails::<u8>("SELECT words FROM articles", r#"column "words": invalid value: integer `300`"#);
    fails::<(String, u64)>("SELECT id, words FROM articles", r#"column "words": invalid type: null"#);
    fails::<(Vec<String>,)>("SELECT title FROM articles", r#"column "title": expected value"#);
    fails::<u8>("SELECT 1, 2", "2 columns instead of 1");
    fails::<(u8, u8)>("SELECT 1, 2, 3", "invalid length 3");
}

#[test]
fn parameters_have_their_types() {
    add_articles().unwrap();
    let parameters = (true, 7_usize, None::<i32>, 0.5, "a'b", b"\xff", &String::from("s"), Json([1]));
    let quoted = sql::query::<Vec<String>>(format!("SELECT {}", ["quote(?)"; 8].join(", ")), parameters);
    assert_eq!(quoted.unwrap(), [["1", "7", "NULL", "0.5", "'a''b'", "X'FF'", "'s'", "'[1]'"]]);
    let listed = "SELECT id FROM articles WHERE id IN (SELECT value FROM json_each(?))";
    assert_eq!(sql::query::<String>(listed, [Json(["b", "c"])]).unwrap(), ["b"]);
    assert!(matches!(sql::rows("SELECT ?", [u64::MAX]), Err(Error::Invalid(_))));
}

#[test]
fn tables_follow_the_merged_values() {
    let [a, b] = cluster();
    a.turn(add_articles).unwrap();
    a.cut(&b);
    a.turn(|| Map("article:a").set("tags", Json(["first"]))).unwrap();
    b.turn(|| Map("article:a").set("tags", Json(["second"]))).unwrap();
    let tags = || sql::query::<String>("SELECT value FROM articles_tags", ());
    assert_eq!(a.turn(tags).unwrap(), ["first"]);
    a.sync(&b);
    assert_eq!([a.turn(tags).unwrap(), b.turn(tags).unwrap()], [["second"]; 2]);
}

#[test]
fn a_query_sees_the_writes_of_its_turn() {
    add_articles().unwrap();
    let handle = |_| {
        Map("article:c").set("title", "Owls")?;
        Ok(all::<u8>("SELECT count(*) FROM articles")[0].to_string())
    };
    assert_eq!(numax::test::http(handle, "POST", "/", "").1, "3");
}

#[test]
fn a_live_query_is_checked_at_once() {
    add_articles().unwrap();
    let status = |statement: &str| {
        let handle = |request: Request| Ok(sql::follow(statement, [request.query::<String>("id")?])?);
        numax::test::http(handle, "GET", "/?id=a", "").0
    };
    assert_eq!(status("SELECT title FROM articles WHERE id = ?"), 204);
    assert_eq!(status("SELECT title FROM articles"), 500);
    assert_eq!(status("SELECT missing FROM articles WHERE id = ?"), 500);
    assert_eq!(status("WITH x AS (SELECT 1) DELETE FROM articles WHERE id = ?"), 500);
}

#[test]
#[should_panic(expected = "`tables.notes.columns.title` cannot be")]
fn a_mistake_in_a_table_fails_the_test() {
    numax::test::tables("tables.notes = { maps = 'note:*', columns = { title = 'string' } }");
}

#[test]
fn search_terms_find_all_words_and_the_last_as_a_prefix() {
    numax::test::tables(&format!("{POLICY}search = ['title']"));
    Map("article:a").set("title", "E-mail or dragons 在北京").unwrap();
    turn::commit();
    let search = "SELECT id FROM articles_search WHERE articles_search MATCH :terms";
    let count = |text: &str| sql::rows(search, [sql::search_terms(text)]).unwrap().rows.len();
    for text in ["e-mail drag", " OR \"drag ", "(mail* - ^dragons:", "or\0mail", "北京\u{3000}dr"] {
        assert_eq!(count(text), 1, "{text}");
    }
    for text in ["", " ", "\"", "*", "drag mail", "mail NOT x", "title:mail"] {
        assert_eq!(count(text), 0, "{text}");
    }
}
