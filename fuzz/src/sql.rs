//! The SQL of guests.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use numax_crdt::{Key, NodeId};
use numax_policy::Policy;
use numax_replica::{Draft, Replica, ReplicaConfig};
use numax_sql::{Database, Error, Layout, Query, Value};
use numax_store::{MemDisk, MemGenerations};
use tempfile::TempDir;

const POLICY: &str = "
capabilities = { maps = ['*'], sets = ['*'] }
[tables.articles]
maps = 'article:*'
columns = { title = 'text', created = 'integer', score = 'real', tags = 'json', cover = 'blob' }
indexes = [['created']]
each = ['tags']
search = ['title']
[tables.follows]
sets = 'follows:*'
";

/// The time after which a query is interrupted.
const TIME: Duration = Duration::from_millis(500);

/// Its result shows a change of any table.
const PROBE: &str =
    "SELECT * FROM articles JOIN articles_tags USING (id) JOIN articles_search('red'), follows";

type Rows = Vec<Vec<Value>>;

/// A database that is shared by all inputs.
struct Fixture {
    database: Database,
    /// Its answer to [`PROBE`].
    expected: Rows,
    _folder: TempDir,
}

thread_local! {
    // Unlike a static, this removes its folder when the thread ends.
    static FIXTURE: Fixture = fixture();
}

fn fixture() -> Fixture {
    let config = ReplicaConfig::new("unused", NodeId([1; 32]));
    let replica =
        Replica::open_on(config, Arc::new(MemDisk::new()), Arc::new(MemGenerations::new())).unwrap();
    let mut draft = Draft::new(replica.reader(), 1);
    draft.load_inline(true);
    for (id, title) in [("a", "Red dragons"), ("b", "Blue whales, red pandas")] {
        let key = Key::new(format!("article:{id}")).unwrap();
        for (field, value) in
            [("title", title), ("created", "7"), ("score", "0.5"), ("tags", "[\"x\", 1]"), ("cover", "\0")]
        {
            draft.map_set(&key, field.as_bytes(), value.into()).unwrap();
        }
    }
    draft.set_add(&Key::new("follows:a").unwrap(), "b".into()).unwrap();

    let folder = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(replica.commit(draft.take())).unwrap();
    let policy = Policy::parse(POLICY, "policy.toml").unwrap();
    let database = Database::open(&replica, folder.path(), Layout::of(&policy).unwrap()).unwrap();
    runtime.block_on(database.ready()).unwrap();
    runtime.block_on(database.close());
    let expected = probe(&database);
    assert!(!expected.is_empty());
    Fixture { database, expected, _folder: folder }
}

fn probe(database: &Database) -> Rows {
    database.query(&Query::new(PROBE, &[]), || true).unwrap().rows
}

/// The input is a statement, followed by its parameters. Each parameter starts with a NUL byte and a letter for its type.
///
/// No statement may change a table, damage the connection, or make the node rebuild the file.
pub(crate) fn query(input: Bytes) -> bool {
    FIXTURE.with(|fixture| run(fixture, &input))
}

fn run(Fixture { database, expected, .. }: &Fixture, input: &[u8]) -> bool {
    let mut parts = input.split(|byte| *byte == 0);
    let statement = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let parameters = Vec::from_iter(parts.map(parameter));
    let query = Query::new(&statement, &parameters);
    let began = Instant::now();
    let result = database.query(&query, move || began.elapsed() < TIME);
    match &result {
        Ok(answer) => {
            assert!(answer.rows.len() <= query.max_rows);
            assert!(answer.rows.iter().all(|row| row.len() == answer.columns.len()));
            assert!(!matches!(database.explain(&query), Err(Error::Unavailable(_))));
        }
        Err(Error::Invalid(message)) => assert_ne!(message, ""),
        Err(Error::Interrupted) => {}
        Err(error) => panic!("{error}"),
    }
    assert_eq!(probe(database), *expected);
    // A loaded machine can interrupt a valid query.
    !matches!(result, Err(Error::Invalid(_)))
}

fn parameter(bytes: &[u8]) -> Value {
    let content = bytes.get(1..).unwrap_or_default();
    let text = String::from_utf8_lossy(content);
    match bytes.first() {
        Some(b'i') => text.parse().map_or(Value::Null, Value::Integer),
        Some(b'r') => text.parse().map_or(Value::Null, Value::Real),
        Some(b'b') => Value::Blob(content.to_vec()),
        Some(_) => Value::Text(text.into_owned()),
        None => Value::Null,
    }
}

pub(crate) fn seeds() -> Vec<Bytes> {
    [
        "SELECT id, title FROM articles WHERE created > ? AND score < ? AND cover != ? ORDER BY created DESC LIMIT 20\0i1\0r2.5\0bx",
        "SELECT a.id, snippet(articles_search, 1, '[', ']', '', 8), bm25(articles_search) FROM articles a JOIN articles_search s ON s.id = a.id WHERE articles_search MATCH ? ORDER BY rank\0ttitle: NEAR(red drag*, 2) OR \"blue whales\"",
        "SELECT value, count(*), group_concat(element) FROM articles_tags LEFT JOIN follows USING (id) GROUP BY 1 HAVING count(*) > 0",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9) SELECT sum(i) OVER (ORDER BY i ROWS 2 PRECEDING) FROM n",
        "SELECT e.value, tags ->> '$[0]', json_set(tags, '$[#]', json_object('a', 1)) FROM articles, json_each(tags) e",
        "SELECT printf('%5.2f %q', score, title), replace(trim(title, 'Rs'), 'a', hex(zeroblob(2))), instr(title, 'd'), date(created, 'unixepoch') FROM articles WHERE title LIKE '%d%' OR title GLOB '[A-C]*'; -- end",
    ]
    .map(Bytes::from)
    .to_vec()
}

pub(crate) fn token_seeds() -> Vec<Bytes> {
    vec![
        "Crème brûle\u{301}e, ﬁne Łódź йод 東京のｶﾞｲﾄﾞ ภาษา 🥐".into(),
        r#"["caf\u00e9\n", "\ud83e\udd50 \ud83e"]"#.into(),
        b"a\xffb\xe2\x82"[..].into(),
    ]
}

pub(crate) fn record_seeds() -> Vec<Bytes> {
    vec![
        r#"{"a": "caf\u00e9 \"x\"", "b": -12.50e2, "c": [1, {"d": null}], "e": 7}"#.into(),
        r#"{"a": NaN, "b": -Infinity, "c": "\ud83e"}"#.into(),
    ]
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng, seq::IndexedRandom};

    use super::*;

    /// Exchanging whole words gives more statements that compile than changing bytes does.
    #[test]
    fn seeds_with_exchanged_words_do_no_harm() {
        let seeds = seeds();
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let seeds = Vec::from_iter(seeds.iter().map(|seed| Vec::from_iter(seed.split(|byte| *byte == b' '))));
        let all_words = seeds.concat();
        let accepted = (0..2000).filter(|_| {
            let mut words = seeds.choose(&mut random).unwrap().clone();
            let at = random.random_range(0..words.len());
            words[at] = all_words.choose(&mut random).unwrap();
            query(words.join(&b' ').into())
        });
        assert!((20..2000).contains(&accepted.count()));
    }
}
