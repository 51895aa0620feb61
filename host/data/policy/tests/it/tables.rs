//! `[tables]`, `http.max_body`, and the grants for expiring values, claims and files.

use numax_crdt::Kind;
use numax_policy::init::{Options, least_policy};
use numax_policy::tables::{ColumnType, Source};
use numax_policy::{Diff, Policy};

const GRANTS: &str = "capabilities = { maps = ['*'], sets = ['*'], registers = ['*'], counters = ['*'], pn-counters = ['*'] }\n";

const ARTICLES: &str = "[tables.articles]
maps = 'article:*'
columns = { title = 'text', created = 'integer', tags = 'json', score = 'real', cover = 'blob' }
indexes = [['created'], ['title', 'id']]
each = ['tags']
search = ['title', 'tags']
";

fn read(text: &str) -> Policy {
    Policy::parse(&format!("{GRANTS}{text}"), "policy.toml").unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn a_table_keeps_its_columns_in_the_order_of_the_file() {
    let policy = read(ARTICLES);
    let [table] = policy.tables() else { panic!("{policy:?}") };
    let columns = Vec::from_iter(table.columns.iter().map(|column| (column.name.as_str(), column.ty)));
    use ColumnType::{Blob, Integer, Json, Real, Text};
    assert_eq!(
        columns,
        [("title", Text), ("created", Integer), ("tags", Json), ("score", Real), ("cover", Blob)]
    );
    assert_eq!(table.indexes, [vec!["created"], vec!["title", "id"]]);
    assert_eq!(table.each_table("tags"), "articles_tags");
    assert_eq!(table.search_table().unwrap(), "articles_search");
    assert_eq!(read(&format!("tables.articles = {table}")).tables(), policy.tables());
}

#[test]
fn every_source_can_index_its_built_in_columns() {
    for source in Source::ALL {
        let policy = read(&format!(
            "tables.t = {{ {} = 'a:*', indexes = [{:?}] }}",
            source.name(),
            source.built_in_columns()
        ));
        assert_eq!(policy.tables()[0].source, source);
        assert_eq!(policy.tables()[0].indexes, [source.built_in_columns()]);
    }
}

#[test]
fn the_id_is_the_rest_of_the_key_and_reserved_keys_have_none() {
    let policy = read("tables = { a.maps = '*', b.maps = 'b:*', c.fields = 'c' }");
    let ids = |key: &'static str| {
        Vec::from_iter(
            policy.tables().iter().map(|t| t.id_of(key.as_bytes()).map(|id| str::from_utf8(id).unwrap())),
        )
    };
    assert_eq!(ids("b:1"), [Some("b:1"), Some("1"), None]);
    assert_eq!(ids("c"), [Some("c"), None, Some("")]);
    assert_eq!(ids("cc"), [Some("cc"), None, None]);
    assert_eq!(ids("__nx/cron"), [None, None, None]);
}

#[test]
fn a_diff_lists_changed_tables_and_body_limits() {
    let old = read("tables = { gone.sets = 'a:*', same.maps = 'b:*', t.maps = 'c:*' }");
    let new = read("http.max_body = { '/up' = '1KiB' }\ntables = { same.maps = 'b:*', t.fields = 'c:*' }");
    let changed = [
        r#"http.max_body: [] -> ["/up" 1024B]"#,
        r#"tables.gone: { sets = "a:*" } -> unset"#,
        r#"tables.t: { maps = "c:*" } -> { fields = "c:*" }"#,
    ];
    assert_eq!(
        Diff::between(&old, &new),
        Diff { changed: changed.map(String::from).into(), ..Diff::default() }
    );
    assert!(!Diff::restricts(&old, &new));
}

#[test]
fn the_most_specific_body_limit_applies() {
    let policy = read("http.max_body = { '/up/a' = '3B', '/up/a*' = '2KB', '/up/*' = '1GiB' }");
    let limits = ["/up/a", "/up/ab", "/up/b", "/other"].map(|path| policy.http().body_limit(path));
    assert_eq!(limits, [Some(3), Some(2000), Some(1 << 30), None]);
}

#[test]
fn expiring_values_claims_and_files_have_grants_of_their_own() {
    for kind in Kind::EXTENDED {
        let policy =
            Policy::parse(&format!("capabilities.{kind} = {{ read = ['a*'], write = ['ab*'] }}"), "")
                .unwrap();
        assert_eq!(policy.grants(), [format!(r#"{kind} = {{ read = ["a*"], write = ["ab*"] }}"#)]);
        assert!(policy.access(kind).can_read(b"a") && !policy.access(kind).can_write(b"a"));
        assert!(policy.writes_replicated() && policy.access(Kind::Map).is_empty());
        assert_eq!(Diff::between(&Policy::default_denied(), &policy).won.len(), 2);
    }
}

#[test]
fn init_grants_the_new_interfaces_by_the_functions_that_are_called() {
    let imports = ["expiring@0.2.0#count", "claims@0.2.0#claim", "blobs@0.2.0#serve", "blobs@0.2.0#begin"];
    let text = least_policy(&imports.map(|name| format!("numax:runtime/{name}")), &[], &Options::least("m"));
    let grants =
        [r#"expiring = { read = ["m:*"] }"#, r#"claims = { write = ["m:*"] }"#, r#"blobs = ["m:*"]"#];
    assert_eq!(Policy::parse(&text, "").unwrap().grants(), grants);
}

#[test]
fn the_example_table_of_init_is_valid() {
    let imports = ["sql@0.2.0#query", "maps@0.2.0"].map(|name| format!("numax:runtime/{name}"));
    let text = least_policy(&imports, &[], &Options::least("m"));
    assert_eq!(Policy::parse(&text, "").unwrap().tables(), []);
    let (grants, example) = text.split_once("# [tables").unwrap();
    let uncommented = format!("{grants}[tables{}", example.replace("# ", ""));
    assert_eq!(Policy::parse(&uncommented, "").unwrap().tables()[0].name, "items");
}

#[test]
fn a_pattern_that_ends_in_a_separator_gets_a_warning() {
    let warnings = |keys: &str| read(&format!("[tables.notes]\nmaps = '{keys}'")).warnings().to_vec();
    let expected =
        r#"`tables.notes` covers only the key "note:"; write "note:*" for all keys with that prefix"#;
    assert_eq!(warnings("note:"), [expected]);
    assert_eq!([warnings("note/"), warnings("note:*"), warnings("notes")].map(|it| it.len()), [1, 0, 0]);
}
