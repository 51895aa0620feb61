//! Single statements.

use numax_policy::Capability;
use numax_sql::{Control, Environment, Error, Plan, Query, Value};

use super::{App, set_aside};
use crate::common::show;

const SCHEMA: &str = "
CREATE TABLE users (id INTEGER NOT NULL, name TEXT UNIQUE, bio TEXT, joined DATETIME, PRIMARY KEY (id));
CREATE TABLE tokens (token TEXT PRIMARY KEY DEFAULT (hex(randomblob(8))), created TEXT DEFAULT CURRENT_TIMESTAMP);
CREATE VIEW names AS SELECT name FROM users;";

fn app() -> App {
    App::new(1, SCHEMA, "search = { users = ['name', 'bio'] }")
}

#[test]
fn what_libraries_send_at_their_start_works() {
    let app = app();
    let plan = |sql| (*app.database.plan(sql).unwrap()).clone();
    for sql in [
        "PRAGMA journal_mode = WAL",
        "pragma foreign_keys=ON;",
        "CREATE TABLE IF NOT EXISTS users (other)",
        "-- nothing",
    ] {
        assert_eq!(plan(sql), Plan::Ignore, "{sql}");
    }
    assert_eq!(plan("begin immediate transaction"), Plan::Control(Control::Begin { locks: true }));
    assert_eq!(plan("ROLLBACK TO SAVEPOINT \"Sp1\""), Plan::Control(Control::RollbackTo("sp1".into())));
    assert_eq!(app.run("PRAGMA foreign_keys"), "1");
    assert_eq!(app.run("SELECT name FROM pragma_table_info('tokens')"), "'token' 'created'");
    assert!(app.run("PRAGMA main.table_info(\"users\")").starts_with("0|'id'|'INTEGER'|1"));
    assert_eq!(app.run("SELECT count(*) FROM sqlite_master WHERE name IN ('users', '_nx_aside')"), "1");
    assert_eq!(app.run("SELECT value FROM json_each('[7]')"), "7");
    let answer = app.execute(&mut app.turn(1), "SELECT joined, 1 FROM users").unwrap().answer;
    assert_eq!(answer.types, ["DATETIME", ""]);
}

#[test]
fn what_would_differ_between_nodes_is_refused() {
    let app = app();
    for (sql, expected) in [
        ("CREATE TABLE IF NOT EXISTS other (a)", "cannot change the schema"),
        ("CREATE TEMP TABLE other (a)", "cannot change the schema"),
        ("ALTER TABLE users ADD age", "cannot change the schema"),
        ("ATTACH 'x' AS x", "ATTACH is not supported"),
        ("PRAGMA writable_schema = ON", "not supported"),
        ("PRAGMA foreign_keys = OFF", "cannot be turned off"),
        ("DELETE FROM users; DELETE FROM tokens", "several statements"),
        ("SELECT rowid FROM tokens", "rowid of tokens"),
        ("DELETE FROM users_search", "read-only"),
        ("DELETE FROM _nx_aside", "no such table"),
        ("SELECT * FROM _state", "no such table"),
        ("INSERT INTO users (name) SELECT name FROM sqlite_master", "cannot read sqlite_master"),
        ("INSERT INTO users (name) VALUES (load_extension('x'))", "cannot call load_extension()"),
        ("INSERT INTO tokens VALUES (NULL, '')", "primary key cannot be NULL"),
    ] {
        assert!(app.run(sql).contains(expected), "{sql}: {}", app.run(sql));
    }
}

#[test]
fn the_clock_and_random_numbers_come_from_the_environment() {
    let app = app();
    assert_eq!(
        app.run("INSERT INTO tokens DEFAULT VALUES RETURNING length(token), created"),
        "16|'2027-01-15 08:00:00'"
    );
    let draft = &mut app.turn(1);
    for (sql, grant) in [
        ("INSERT INTO tokens (token) VALUES ('a')", Capability::Time),
        ("INSERT INTO tokens (created) VALUES ('')", Capability::Random),
        ("SELECT unixepoch() FROM tokens", Capability::Time),
    ] {
        assert_eq!(app.execute_in(draft, &Query::new(sql, &[])).unwrap_err(), Error::Ungranted(grant));
    }
    assert!(draft.is_empty());
    let environment = Environment { last_id: 7, changes: 3, ..Environment::default() };
    let query = Query { environment, ..Query::new("SELECT last_insert_rowid(), changes()", &[]) };
    assert_eq!(show(&app.execute_in(draft, &query).unwrap().answer), "7|3");
}

#[test]
fn a_view_is_written_through_its_triggers() {
    let triggers = "
        CREATE TRIGGER adding INSTEAD OF INSERT ON names BEGIN INSERT INTO users (name) VALUES (new.name); END;
        CREATE TRIGGER renaming INSTEAD OF UPDATE ON names BEGIN UPDATE users SET name = new.name WHERE name = old.name; END;";
    let app = App::new(1, &format!("{SCHEMA}{triggers}"), "");
    assert_eq!(app.run("INSERT INTO names VALUES ('Ada')"), "");
    assert_eq!(app.run("UPDATE names SET name = 'Kim'"), "");
    assert!(app.run("DELETE FROM names").contains("it is a view"));
    assert_eq!(app.select("SELECT id, name FROM users"), "1|'Kim'");
}

#[test]
fn loading_a_turn_again_runs_no_cascade_and_no_trigger() {
    let schema =
        "CREATE TABLE children (id INTEGER PRIMARY KEY, parent REFERENCES parents ON DELETE CASCADE);
        CREATE TABLE parents (id INTEGER PRIMARY KEY, name);
        CREATE TABLE logged (id INTEGER PRIMARY KEY);
        CREATE TRIGGER log AFTER INSERT ON Logged BEGIN UPDATE parents SET name = name || '!'; END;";
    let app = App::new(1, schema, "");
    app.run("INSERT INTO parents VALUES (1, 'a')");
    app.run("INSERT INTO children VALUES (1, 1)");
    let state = "SELECT count(*) || group_concat(name) FROM children JOIN parents ON parent = parents.id";
    for (statements, expected) in [
        ("UPDATE parents SET name = 'b'", "1b"),
        ("INSERT INTO parents VALUES (2, 'a'); INSERT INTO children VALUES (2, 2)", "2a,a"),
        ("INSERT INTO logged VALUES (1)", "1a!"),
    ] {
        let mut turn = app.turn(2);
        statements.split(';').for_each(|sql| drop(app.execute(&mut turn, sql).unwrap()));
        // This unloads the turn's rows.
        app.execute(&mut app.turn(3), "DELETE FROM logged").unwrap();
        let answer = app.execute(&mut turn, state).unwrap().answer;
        assert_eq!(answer.rows, [[Value::Text(expected.into())]], "{statements}");
    }
}

#[test]
fn a_failed_statement_changes_nothing() {
    let app = app();
    let mut draft = app.turn(1);
    app.execute(&mut draft, "INSERT INTO users (name) VALUES ('Kim')").unwrap();
    let many = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000) INSERT INTO users (name) SELECT i FROM n";
    assert!(app.execute(&mut draft, many).unwrap_err().to_string().contains("batch too large"));
    for (verb, ends) in [("FAIL", false), ("ROLLBACK", true)] {
        let error = app
            .execute(&mut draft, &format!("INSERT OR {verb} INTO users (name) VALUES ('Ada'), ('Kim')"))
            .unwrap_err();
        let message = "UNIQUE constraint failed: users.name".into();
        assert_eq!(error, Error::Failed { code: 2067, message, ends_transaction: ends });
    }
    draft.set_full(true);
    assert_eq!(app.execute(&mut draft, "UPDATE users SET bio = 'x'").unwrap_err(), Error::Full);
    assert_eq!(show(&app.execute(&mut draft, "SELECT name, bio FROM users").unwrap().answer), "'Kim'|null");
    app.commit(draft);
    assert_eq!(app.select("SELECT * FROM names"), "'Kim'");
}

#[test]
fn search_follows_every_kind_of_write() {
    let app = app();
    let search = "SELECT u.name FROM users_search JOIN users AS u USING (id) WHERE users_search MATCH 'sailor' ORDER BY 1";
    let mut draft = app.turn(1);
    for (sql, expected) in [
        ("INSERT INTO users (name, bio) VALUES ('Kim', 'A sailor'), ('Ada', 'A cook')", "'Kim'"),
        ("UPDATE users SET bio = 'Sailor' WHERE name = 'Ada'", "'Ada' 'Kim'"),
        ("REPLACE INTO users (name, bio) VALUES ('Kim', 'Retired')", "'Ada'"),
    ] {
        app.execute(&mut draft, sql).unwrap();
        assert_eq!(show(&app.execute(&mut draft, search).unwrap().answer), expected);
    }
    app.commit(draft);
    assert_eq!(app.select(search), "'Ada'");
    app.run("DELETE FROM users");
    assert_eq!(app.select("SELECT count(*) FROM users_search"), "0");
}

#[test]
fn a_row_that_is_set_aside_keeps_its_key_and_returns() {
    let app = app();
    app.run("INSERT INTO users (name) VALUES ('Kim')");
    app.store("users:[2]", &[("name", Value::Text("Kim".into()))]);
    assert_eq!(set_aside(&app.database), ["users[2]"]);
    assert_eq!(app.database.status().set_aside, 1);
    assert!(app.run("INSERT INTO users (id) VALUES (2)").contains("set aside"));
    assert_eq!(app.run("INSERT INTO users (name) VALUES ('Ada') RETURNING id"), "3");
    app.run("UPDATE users SET name = 'Kimberly' WHERE id = 1");
    assert_eq!(app.select("SELECT name FROM users ORDER BY id"), "'Kimberly' 'Kim' 'Ada'");
}
