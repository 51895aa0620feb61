//! Concurrent writes of what `merge` lists.

use numax_sql::{Plan, find_slot, take_slot};

use super::{App, exchange, set_aside};

const SCHEMA: &str = "
CREATE TABLE posts (id INTEGER PRIMARY KEY, title TEXT UNIQUE, summary TEXT);
CREATE TABLE comments (id TEXT PRIMARY KEY, post INTEGER REFERENCES posts ON DELETE CASCADE, body TEXT, score INTEGER);
CREATE TABLE visits (id INTEGER PRIMARY KEY, page TEXT);";

fn pair() -> [App; 2] {
    let apps = [1, 2].map(|number| {
        App::new(number, SCHEMA, "merge = ['comments', 'comments.body', 'posts.summary', 'visits']")
    });
    apps[0].run("INSERT INTO posts (title) VALUES ('first')");
    apps[0].run("INSERT INTO comments VALUES ('a', 1, 'old', 0)");
    exchange(&apps.each_ref());
    apps
}

fn merged([a, b]: &[App; 2]) -> String {
    exchange(&[a, b]);
    let rows = a.select("SELECT * FROM comments ORDER BY id");
    assert_eq!(rows, b.select("SELECT * FROM comments ORDER BY id"));
    rows
}

#[test]
fn a_statement_needs_the_lock_unless_all_that_it_can_write_merges() {
    let [app, _] = &pair();
    for (sql, unlisted) in [
        ("INSERT INTO comments (id) VALUES ('b')", ""),
        ("REPLACE INTO comments (id) VALUES ('b')", ""),
        ("UPDATE comments SET body = ? WHERE id = ? RETURNING body", ""),
        ("INSERT INTO comments (id, body) VALUES (?, ?) ON CONFLICT DO UPDATE SET body = excluded.body", ""),
        ("UPDATE comments SET body = '', score = score + 1", "comments.score"),
        ("DELETE FROM posts", "posts"),
    ] {
        let Plan::Write(write) = &*app.database.plan(sql).unwrap() else { panic!("{sql}") };
        assert_eq!(write.unlisted.join(","), unlisted, "{sql}");
    }
    assert!(app.run("UPDATE comments SET body = body || '!'").contains("reads and sets comments.body"));
}

#[test]
fn a_delete_wins_over_an_update() {
    let apps = pair();
    apps[0].run("DELETE FROM comments");
    apps[1].run("UPDATE comments SET body = 'new'");
    assert_eq!(merged(&apps), "");
}

#[test]
fn a_late_insert_does_not_undo_an_update() {
    let apps = pair();
    apps[0].run("INSERT INTO comments VALUES ('b', 1, 'first', 0)");
    apps[0].run("UPDATE comments SET score = 5 WHERE id = 'b'");
    std::thread::sleep(std::time::Duration::from_millis(2));
    apps[1].run("INSERT INTO comments VALUES ('b', 1, 'second', 0)");
    assert_eq!(merged(&apps), "'a'|1|'old'|0 'b'|1|'second'|5");
}

#[test]
fn two_replacements_of_an_updated_row_give_one_of_them_whole() {
    let apps = pair();
    apps[0].run("UPDATE comments SET body = 'edited'");
    exchange(&apps.each_ref());
    apps[0].run("REPLACE INTO comments VALUES ('a', 1, 'one', 1)");
    apps[1].run("REPLACE INTO comments VALUES ('a', 1, 'two', 2)");
    assert!(["'a'|1|'one'|1", "'a'|1|'two'|2"].contains(&&*merged(&apps)));
}

#[test]
fn the_child_of_a_deleted_parent_cascades_late() {
    let apps = pair();
    apps[0].run("DELETE FROM posts");
    apps[1].run("INSERT INTO comments VALUES ('b', 1, 'late', 0)");
    assert_eq!(merged(&apps), "");
    assert_eq!(set_aside(&apps[0].database), [""; 0]);
    // The deleted id is not used again, so the comment meets no new post.
    assert_eq!(apps[0].run("INSERT INTO posts (title) VALUES ('second') RETURNING id"), "2");
}

#[test]
fn a_statement_generates_a_limited_number_of_ids() {
    let [app, _] = &pair();
    let insert = |rows| {
        app.run(&format!(
            "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows}) INSERT INTO visits (page) SELECT i FROM n"
        ))
    };
    assert!(insert(128).contains("at most 127 ids"));
    assert_eq!([insert(127), insert(127), app.select("SELECT count(*) FROM visits")], ["", "", "254"]);
}

#[test]
fn a_node_takes_a_free_slot_or_that_of_a_former_member() {
    let [app, _] = &pair();
    let database = numax_policy::database::Database { name: "app".into(), ..Default::default() };
    let nodes = Vec::from_iter((0..65).map(|number| numax_crdt::NodeId([number; 32])));
    let draft = &mut app.turn(1);
    let slots = nodes[..64].iter().map(|node| take_slot(draft, &database, *node, &[]).unwrap());
    assert_eq!(std::collections::BTreeSet::from_iter(slots).len(), 64);
    assert!(take_slot(draft, &database, nodes[64], &nodes).is_err());
    assert_eq!(take_slot(draft, &database, nodes[64], &nodes[..63]).unwrap(), 63);
    assert_eq!(find_slot(draft, &database, nodes[63]).unwrap(), None);
}
