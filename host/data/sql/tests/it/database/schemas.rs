//! Schemas and changes of schemas that are refused.

use super::{App, layout};

#[test]
fn what_cannot_be_replicated_is_refused_by_name() {
    const T: &str = "CREATE TABLE t (id TEXT PRIMARY KEY, a, b";
    for (schema, settings, expected) in [
        ("CREATE TABLE t (a);", "", "t has no primary key"),
        ("-- first\nCREATE TABLE t (\n  a PRIMARY KEY,\n  b CHEK (b > 0));", "", "schema.sql:4: near"),
        ("{T});\nINSERT INTO t VALUES (1, 2, 3)", "", "schema.sql:2: a schema can have only CREATE"),
        ("CREATE VIRTUAL TABLE t USING fts5(a)", "", "set `search`"),
        ("CREATE TABLE temp.t (id PRIMARY KEY)", "", "temporary"),
        ("{T} REFERENCES t DEFERRABLE INITIALLY DEFERRED)", "", "deferred foreign keys"),
        ("{T} REFERENCES other)", "", "unknown table other"),
        ("{T} REFERENCES t (a))", "", "foreign key mismatch"),
        ("{T} CHECK (b < random()))", "", "cannot call random()"),
        ("{T}); CREATE TRIGGER x AFTER DELETE ON t BEGIN DELETE FROM gone; END", "", "no such table"),
        ("{T}); CREATE TABLE _nx_aside (id PRIMARY KEY)", "", "reserved"),
        ("{T})", "merge = ['t.c']", "lists t.c"),
        ("{T})", "renamed = { 't.a' = 'b' }", "name is taken"),
        ("{T})", "search = { t = ['id'] }", "outside the primary key"),
        ("{T} UNIQUE)", "merge = ['t']", "UNIQUE rule"),
        ("{T} UNIQUE)", "merge = ['t.b']", "UNIQUE index"),
        ("{T}, CHECK (a < b))", "merge = ['t.b']", "share a CHECK"),
        ("{T}, CHECK (a < b))", "merge = ['t']", "share a CHECK"),
        ("{T} REFERENCES t)", "merge = ['t']", "ON DELETE CASCADE"),
        ("{T} REFERENCES t)", "merge = ['t.b']", "foreign key"),
        ("{T}); CREATE TABLE u (id PRIMARY KEY REFERENCES t)", "merge = ['t']", "u refers to it"),
        ("{T}); CREATE TRIGGER x AFTER UPDATE OF a ON t BEGIN SELECT 1; END", "merge = ['t.a']", "trigger"),
        ("{T}); CREATE TRIGGER x BEFORE DELETE ON t BEGIN SELECT 1; END", "merge = ['t']", "trigger"),
    ] {
        let error = layout(&schema.replace("{T}", T), settings).err().map(|error| error.to_string());
        assert!(
            error.as_ref().is_some_and(|error| error.contains(expected)),
            "{schema} {settings}: {error:?}"
        );
    }
}

#[test]
fn a_dump_of_the_sqlite_shell_is_a_schema() {
    let dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT);\n\
                CREATE TABLE sqlite_sequence(name,seq);\n--> statement-breakpoint\nCOMMIT;\n";
    assert_eq!(App::new(1, dump, "").run("INSERT INTO t DEFAULT VALUES RETURNING id"), "1");
}

#[test]
fn a_change_that_would_hide_or_alter_rows_is_refused() {
    let table = |columns: &str| format!("CREATE TABLE users (id INTEGER PRIMARY KEY, {columns})");
    let app = App::new(1, &table("name TEXT, age TEXT"), "");
    app.run("INSERT INTO users (name, age) VALUES ('Kim', '30'), ('Kim', NULL)");
    for (schema, settings, expected) in [
        (table("name TEXT, age TEXT, city TEXT NOT NULL DEFAULT ''"), "", ""),
        (table("name TEXT"), "", ""),
        (table("shown TEXT, age TEXT UNIQUE"), "renamed = { 'users.shown' = 'name' }", ""),
        (table("shown TEXT, age TEXT"), "", r#"renamed = { "users.shown" = "name" }"#),
        (table("name TEXT, age TEXT, city TEXT NOT NULL"), "", "constant DEFAULT"),
        (table("name TEXT, age TEXT, at NOT NULL DEFAULT CURRENT_TIMESTAMP"), "", "constant DEFAULT"),
        (
            table("name TEXT UNIQUE, age TEXT"),
            "",
            "hide the row [2] of users (UNIQUE constraint failed: users.name)",
        ),
        (table("name TEXT, age TEXT NOT NULL"), "", "hide the row [2]"),
        (table("name TEXT, age INTEGER"), "", "change users.age in the row [1]"),
        ("CREATE TABLE users (id INTEGER, name TEXT PRIMARY KEY, age TEXT)".into(), "", "primary key"),
        ("CREATE TABLE people (id INTEGER PRIMARY KEY)".into(), "", "drops the table users"),
    ] {
        let folder = tempfile::TempDir::new().unwrap();
        let new = layout(&schema, settings).unwrap();
        let checked = app.database.layout().check_change(&new, &app.replica.reader(), folder.path());
        let error = checked.err().map(|error| error.to_string()).unwrap_or_default();
        assert!(error.contains(expected) && error.is_empty() == expected.is_empty(), "{schema}: {error}");
    }

    let renamed = layout(&table("shown TEXT"), "renamed = { 'users.shown' = 'name' }").unwrap();
    let forgotten = layout(&table("shown TEXT"), "").unwrap();
    let error = renamed.check_change(&forgotten, &app.replica.reader(), app.folder.path()).unwrap_err();
    assert!(error.to_string().contains(r#"Keep `renamed = { "users.shown" = "name" }`"#), "{error}");
}

#[test]
fn two_versions_share_their_rows() {
    let old = App::new(1, "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT)", "");
    let schema = "CREATE TABLE users (id INTEGER PRIMARY KEY, shown TEXT, city TEXT NOT NULL DEFAULT 'Oslo')";
    let new = App::new(2, schema, "renamed = { 'users.shown' = 'name' }");
    old.run("INSERT INTO users (name) VALUES ('Kim')");
    super::exchange(&[&old, &new]);
    new.run("INSERT INTO users (shown, city) VALUES ('Ada', 'Rome')");
    super::exchange(&[&old, &new]);
    old.run("UPDATE users SET name = upper(name)");
    super::exchange(&[&old, &new]);
    assert_eq!(new.select("SELECT * FROM users"), "1|'KIM'|'Oslo' 2|'ADA'|'Rome'");
}
