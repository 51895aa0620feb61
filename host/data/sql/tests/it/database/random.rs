//! Random statements and rows, compared with plain SQLite and with a rebuild.

use numax_sql::{Answer, Database, Error, Value};
use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng, seq::IndexedRandom};
use rusqlite::{Connection, types::ValueRef};

use super::{App, exchange, set_aside};
use crate::common::{commit, key, select, show, wait};

const SCHEMA: &str = "
CREATE TABLE users (
    id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT COLLATE NOCASE UNIQUE, bio, coins INT NOT NULL DEFAULT 9 CHECK (coins >= 0));
CREATE TABLE seats (
    id INTEGER PRIMARY KEY AUTOINCREMENT, user REFERENCES users ON DELETE SET NULL ON UPDATE CASCADE, a INT, b INT, s AS (a + b),
    CHECK (a <= b), UNIQUE (a, b));
CREATE UNIQUE INDEX one ON seats (abs(s)) WHERE user NOT NULL;
CREATE TABLE tags (name TEXT COLLATE NOCASE PRIMARY KEY, n REAL) WITHOUT ROWID;
CREATE TABLE notes (
    id INTEGER PRIMARY KEY AUTOINCREMENT, user NOT NULL REFERENCES users ON DELETE CASCADE, up REFERENCES notes ON DELETE CASCADE,
    body, n DEFAULT 0);
CREATE TABLE likes (
    user INT REFERENCES users ON DELETE CASCADE, note INT NOT NULL REFERENCES notes ON DELETE CASCADE, PRIMARY KEY (user, note)
) WITHOUT ROWID;
CREATE TRIGGER count AFTER UPDATE ON seats BEGIN UPDATE seats SET b = b + 1 WHERE id = new.id; SELECT raise(IGNORE); END;
CREATE TRIGGER veto AFTER INSERT ON tags WHEN new.n = 3 BEGIN SELECT raise(ABORT, 'three'); END;";

const TABLES: [&str; 5] = ["users", "seats", "tags", "notes", "likes"];

const STATEMENTS: &str = "\
INSERT {or} INTO users (name, bio) VALUES ({t}, {v}), ({t}, {v}) RETURNING *
INSERT INTO users (name) VALUES ({t}) ON CONFLICT DO UPDATE SET coins = coins + 1 RETURNING id
UPDATE {or} users SET name = {t} WHERE id = {u}
UPDATE {or} users SET id = {n} WHERE id = {u}
UPDATE users SET bio = {v} WHERE id = {u} RETURNING bio
UPDATE users SET coins = coins - {n}
DELETE FROM users WHERE id = {u} AND 2 > {n}
INSERT {or} INTO seats (user, a, b) VALUES ({u}, {n}, {n}), (NULL, {n}, 5)
UPDATE {or} seats SET a = {n}, user = {u} WHERE id = (SELECT min(id) FROM seats WHERE b = {n})
DELETE FROM seats WHERE a = {n}
INSERT {or} INTO tags VALUES ({t}, {n}), ({t}, 1)
UPDATE {or} tags SET name = {t} WHERE name = {t}
DELETE FROM tags
INSERT INTO notes (user, up, body) VALUES ({u}, {o}, {v})
INSERT INTO notes (user) VALUES ({u}), ({u})
UPDATE notes SET n = n + 1, up = {o} WHERE id = {o}
UPDATE notes SET body = {v} WHERE id = {o}
DELETE FROM notes WHERE id = {o} RETURNING body
INSERT OR IGNORE INTO likes SELECT {u}, id FROM notes WHERE id = {o}
DELETE FROM likes WHERE user = {u}
SELECT * FROM {table} ORDER BY 1, 2";

fn statement(random: &mut ChaCha8Rng, app: &App) -> String {
    let template = *Vec::from_iter(STATEMENTS.lines()).choose(random).unwrap();
    let mut sql = String::new();
    for (index, part) in template.split(['{', '}']).enumerate() {
        let choices = match part {
            _ if index % 2 == 0 => {
                sql += part;
                continue;
            }
            "or" => "|OR ABORT|OR IGNORE|OR REPLACE".to_owned(),
            "t" => "'a'|'A'|'b'|'B'|'c'|'d'|'e'|'f'|'g'".to_owned(),
            "n" => "0|1|2|3|4|5".to_owned(),
            "v" => "NULL|1.0|'1'|x'00'|-9223372036854775807".to_owned(),
            "u" => format!("77 {}", app.select("SELECT id FROM users")).trim().replace(' ', "|"),
            "o" => format!("NULL {}", app.select("SELECT id FROM notes")).trim().replace(' ', "|"),
            _ => TABLES.join("|"),
        };
        sql += Vec::from_iter(choices.split('|')).choose(random).unwrap();
    }
    sql
}

/// The rows, or the extended code of the error.
fn on_plain(plain: &Connection, sql: &str) -> Result<String, u32> {
    let mut statement = plain.prepare(sql).unwrap();
    let columns = statement.column_count();
    let value = |cell: ValueRef<'_>| match cell {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Integer(number),
        ValueRef::Real(number) => Value::Real(number),
        ValueRef::Text(text) => Value::Text(String::from_utf8(text.into()).unwrap()),
        ValueRef::Blob(bytes) => Value::Blob(bytes.into()),
    };
    let rows =
        statement.query_map([], |row| (0..columns).map(|column| row.get_ref(column).map(value)).collect());
    match rows.unwrap().collect() {
        Ok(rows) => Ok(show(&Answer { rows, ..Answer::default() })),
        Err(error) => Err(error.sqlite_extended_error_code().unwrap().unsigned_abs()),
    }
}

fn dump(database: &Database) -> [String; 5] {
    TABLES.map(|table| select(database, &format!("SELECT * FROM {table} ORDER BY 1, 2")))
}

/// A rebuild could keep the same orphans, so this looks for them too.
fn assert_equals_rebuild(app: &App, name: &str) {
    let references = [
        ("seats", "user", "users"),
        ("notes", "user", "users"),
        ("notes", "up", "notes"),
        ("likes", "user", "users"),
        ("likes", "note", "notes"),
    ];
    for (child, column, parent) in references {
        let orphans = format!(
            "SELECT * FROM {child} WHERE {column} NOT NULL AND {column} NOT IN (SELECT id FROM {parent})"
        );
        assert_eq!(app.select(&orphans), "", "{name}: orphans in {child}");
    }
    let rebuilt = app.rebuild(name);
    assert_eq!(
        (dump(&app.database), set_aside(&app.database)),
        (dump(&rebuilt), set_aside(&rebuilt)),
        "{name}"
    );
    wait(rebuilt.close());
}

/// A counter records only the ids that were stored. SQLite's also counts ignored rows, and does not count an updated key.
fn align_sequences(draft: &mut numax_replica::Draft, plain: &Connection) {
    for table in ["users", "seats", "notes"] {
        let counter = draft.map_get(&key("sql:app"), numax_sql::counter_field(table).as_bytes()).unwrap();
        let id = match counter.and_then(|cell| numax_sql::decode_cell(&cell)) {
            Some(Value::Integer(id)) => id,
            _ => 0,
        };
        plain.execute("UPDATE sqlite_sequence SET seq = ? WHERE name = ?", (id, table)).unwrap();
    }
}

#[test]
fn turns_on_three_nodes_agree_with_plain_sqlite() {
    for seed in 0..3 {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let apps = [1, 2, 3].map(|number| App::new(number, SCHEMA, "merge = ['users.bio']"));
        let plain = Connection::open_in_memory().unwrap();
        plain.execute_batch(SCHEMA).unwrap();
        for writer in 1..80 {
            let app = apps.choose(random).unwrap();
            let mut draft = app.turn(writer);
            plain.execute_batch("BEGIN").unwrap();
            for _ in 0..random.random_range(1..8) {
                let sql = statement(random, app);
                align_sequences(&mut draft, &plain);
                let expected = on_plain(&plain, &sql);
                let executed = app.execute(&mut draft, &sql).map_err(|error| match error {
                    Error::Failed { code, .. } => code,
                    other => panic!("seed {seed}: {sql}: {other}"),
                });
                if let Some(executed) = executed.as_ref().ok().filter(|_| !sql.starts_with("SELECT")) {
                    assert_eq!(executed.changes, plain.changes(), "seed {seed}: {sql}");
                }
                assert_eq!(executed.map(|it| show(&it.answer)), expected, "seed {seed}: {sql}");
                // Another turn uses the connection in between, and must not see this one's rows.
                if random.random_ratio(1, 4) {
                    let other =
                        app.execute(&mut app.turn(0), "UPDATE users SET coins = coins RETURNING id").unwrap();
                    assert_eq!(
                        show(&other.answer),
                        app.select("SELECT id FROM users ORDER BY id"),
                        "seed {seed}"
                    );
                }
            }
            if random.random_ratio(1, 6) {
                plain.execute_batch("ROLLBACK").unwrap();
            } else {
                plain.execute_batch("COMMIT").unwrap();
                app.commit(draft);
                exchange(&apps.each_ref());
            }
        }
        let expected =
            TABLES.map(|table| on_plain(&plain, &format!("SELECT * FROM {table} ORDER BY 1, 2")).unwrap());
        for app in &apps {
            assert_eq!(dump(&app.database), expected, "seed {seed}");
        }
        assert_equals_rebuild(&apps[0], "rebuilt");
    }
}

#[test]
fn writes_that_merge_keep_every_rule_across_partitions() {
    for seed in 0..3 {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let apps = [1, 2, 3]
            .map(|number| App::new(number, SCHEMA, "merge = ['likes', 'users.bio', 'notes', 'notes.body']"));
        let mut holder = &apps[0];
        let mut ids = Vec::new();
        for writer in 1..300 {
            let app = apps.choose(random).unwrap();
            let sql = statement(random, app);
            if matches!(&*app.database.plan(&sql).unwrap(), numax_sql::Plan::Write(write) if !write.unlisted.is_empty())
            {
                numax_fixture::send(&holder.replica, &app.replica);
                holder = app;
            }
            let mut draft = app.turn(writer);
            match app.execute(&mut draft, &sql) {
                Ok(executed) => ids.extend(executed.last_id.filter(|_| sql.starts_with("INSERT INTO notes"))),
                Err(error) => assert!(matches!(error, Error::Failed { .. }), "seed {seed}: {sql}: {error}"),
            }
            app.commit(draft);
        }
        exchange(&apps.each_ref());
        assert!(
            ids.len() > 10
                && ids.iter().all(|id| ids.iter().filter(|other| *other == id).count() == 1 && *id < 1 << 53)
        );
        for app in &apps {
            assert_eq!(dump(&app.database), dump(&apps[0].database), "seed {seed}");
            assert_eq!(set_aside(&app.database), [""; 0], "seed {seed}");
        }
        assert_equals_rebuild(&apps[0], "rebuilt");
    }
}

#[test]
fn rows_that_break_rules_give_the_tables_of_a_rebuild() {
    for seed in 0..3 {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let app = App::new(1, SCHEMA, "");
        let mut most_set_aside = 0;
        for step in 0..250 {
            let [id, a, b, c] = [0; 4].map(|_| random.random_range(1..7));
            let [a, b, c] = [a, b, c].map(Value::Integer);
            match random.random_range(0..7) {
                0 => app.store(&format!("users:[{id}]"), &[("name", a)]),
                1 => app.store(&format!("seats:[{id}]"), &[("user", c), ("a", a), ("b", b)]),
                2 => app.store(&format!("notes:[{id}]"), &[("user", a), ("up", b)]),
                3 => app.store(&format!("notes:[\"{id}\"]"), &[("user", a)]),
                4 => {
                    let map = key(&format!(
                        "sql:app:{}:[{id}]",
                        ["users", "seats", "notes"].choose(random).unwrap()
                    ));
                    commit(&app.replica, |draft| draft.map_remove(&map, b""));
                }
                _ => {
                    // What a statement leaves is what the node shows after its commit.
                    let mut draft = app.turn(step);
                    let _ = app.execute(&mut draft, &statement(random, &app));
                    let query = |table| format!("SELECT * FROM {table} ORDER BY 1, 2");
                    let seen =
                        TABLES.map(|table| show(&app.execute(&mut draft, &query(table)).unwrap().answer));
                    app.commit(draft);
                    assert_eq!(seen, dump(&app.database), "seed {seed}, step {step}");
                }
            }
            most_set_aside = set_aside(&app.database).len().max(most_set_aside);
            if step % 10 == 0 {
                assert_equals_rebuild(&app, &format!("seed-{seed}-step-{step}"));
            }
        }
        assert!(most_set_aside > 5);
    }
}
