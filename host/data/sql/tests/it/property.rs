//! Whatever happens to three nodes, each node's tables equal those built from its rows alone.
//!
//! The seed fixes the operations. Threads are real, so the followers are at different points in each run.
//! `NUMAX_SQL_SEEDS=100` runs more seeds.

use numax_crdt::VersionVector;
use numax_harness::until;
use numax_replica::{Draft, DraftError, Durability};
use numax_sql::Database;
use numax_store::Survives;
use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng, seq::IndexedRandom};
use tempfile::TempDir;

use crate::common::{Node, TABLES, bytes, key, select, send_batches, send_state, tables, wait};

const STEPS: usize = 200;

const WORDS: [&str; 3] = ["red", "green", "blue"];
const FIELDS: [&str; 6] = ["title", "created", "tags", "score", "cover", "undeclared"];
const VALUES: [&str; 9] = ["red", "green blue", "1", "2.5", "null", "", r#"["a", "b"]"#, r#"["b", 1]"#, "{"];
const OBJECTS: [&str; 5] = [
    r#"{"body": "red green", "order": 1, "tags": ["a"], "name": "x"}"#,
    r#"{"body": "blue", "order": "late", "tags": ["a", "b"], "score": 1}"#,
    r#"{"body": 5, "extra": [1]}"#,
    "{}",
    "no JSON",
];

/// Everything that a query can learn from a database.
fn contents(database: &Database) -> Vec<String> {
    let tables =
        ["articles", "articles_tags", "comments", "comments_tags", "follows", "users", "views", "votes"];
    let mut queries = Vec::from(tables.map(|table| format!("SELECT * FROM {table} ORDER BY 1, 2")));
    for table in ["articles_search", "comments_search"] {
        queries.extend(WORDS.map(|word| format!("SELECT *, rank FROM {table}('{word}') ORDER BY 1, 2")));
    }
    let mut contents = Vec::from_iter(queries.iter().map(|sql| format!("{sql}: {}", select(database, sql))));
    contents.push(format!("{} misfits", database.status().misfits));
    contents
}

fn check(node: &Node, context: &str) -> Vec<String> {
    let folder = TempDir::new().unwrap();
    let rebuilt = Database::open(&node.replica, folder.path(), tables(TABLES)).unwrap();
    let expected = contents(&rebuilt);
    wait(rebuilt.close());
    assert_eq!(contents(&node.database), expected, "{context}");
    expected
}

fn write(random: &mut ChaCha8Rng, draft: &mut Draft) -> Result<(), DraftError> {
    let id = random.random_range(0..4);
    let named = |prefix: &str| key(&format!("{prefix}:{id}"));
    let [field, value, object, word] =
        [&FIELDS[..], &VALUES, &OBJECTS, &WORDS].map(|all| *all.choose(random).unwrap());
    match random.random_range(0..16) {
        0..4 => draft.map_set(&named("article"), field.as_bytes(), bytes(value)),
        4 => draft.map_remove(&named("article"), field.as_bytes()),
        5 => FIELDS.iter().try_for_each(|field| draft.map_remove(&named("article"), field.as_bytes())),
        6 | 7 => draft.map_set(&named("comments"), word.as_bytes(), bytes(object)),
        8 => draft.map_remove(&named("comments"), word.as_bytes()),
        9 => draft.set_add(&named("follows"), bytes(word)),
        10 => draft.set_remove(&named("follows"), word.as_bytes()),
        11 => draft.register_set(&named("user"), bytes(object)),
        12 => draft.register_clear(&named("user")),
        13 => draft.counter_increment(&named("views"), 1),
        14 => draft.pn_counter_decrement(&named("votes"), 2),
        // A node-local write holds notices back until the next sync.
        _ => draft.kv_set(word.as_bytes(), bytes(value)),
    }
}

fn rows_vector(node: &Node) -> VersionVector {
    node.replica.paused(|paused| paused.vector.clone())
}

/// Gives `to` what it lacks, by batches if they are wanted and in the log.
fn replicate(from: &Node, to: &Node, by_batches: bool) {
    // A flush syncs the log, which lets batches leave.
    from.replica.view().unwrap();
    let has_news = !rows_vector(to).covers_vector(&from.replica.vector());
    if has_news && !(by_batches && send_batches(&from.replica, &to.replica)) {
        to.replica.view().unwrap();
        send_state(&from.replica, &to.replica);
    }
}

fn run(seed: u64) {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut nodes =
        [(1, Durability::default(), 16_384), (2, Durability::Fsync, 16_384), (3, Durability::None, 2)].map(
            |(number, durability, notices)| {
                Node::with(number, |config| {
                    (config.core.durability, config.notice_capacity) = (durability, notices)
                })
            },
        );
    // The node that is cut off from the other two.
    let mut isolated = None;
    for step in 0..STEPS {
        let at = random.random_range(0..3);
        let peer = (at + random.random_range(1..3)) % 3;
        let is_linked = isolated != Some(at) && isolated != Some(peer);
        match random.random_range(0..100) {
            0..62 => nodes[at]
                .commit(|draft| (0..random.random_range(1..6)).try_for_each(|_| write(&mut random, draft))),
            62..76 if is_linked => replicate(&nodes[peer], &nodes[at], true),
            76..80 if is_linked => replicate(&nodes[peer], &nodes[at], false),
            80..84 => isolated = isolated.xor(Some(at)),
            84..87 => nodes[at] = nodes[at].after_crash(Survives::Everything),
            87..89 => nodes[at] = nodes[at].after_crash(Survives::SyncedOnly),
            89..93 => wait(nodes[at].database.caught_up()).unwrap(),
            93.. => _ = check(&nodes[at], &format!("seed {seed}, step {step}, node {at}")),
            _ => {}
        }
    }
    // One round can be too few: a state transfer may come from a view that is a second old.
    until("all nodes have the same batches", || {
        (0..3).for_each(|at| replicate(&nodes[at], &nodes[(at + 1) % 3], true));
        nodes.iter().all(|node| rows_vector(node) == rows_vector(&nodes[0]))
    });
    let [first, second, third] =
        nodes.each_ref().map(|node| check(node, &format!("seed {seed}, at the end")));
    assert_eq!((&first, &first), (&second, &third), "seed {seed}: the nodes differ");
    assert_ne!(nodes[0].select("SELECT count(*) FROM views"), "0");
}

#[test]
fn tables_always_equal_those_built_from_the_rows() {
    let seeds = std::env::var("NUMAX_SQL_SEEDS").map_or(3, |seeds| seeds.parse().unwrap());
    (0..seeds).for_each(run);
}
