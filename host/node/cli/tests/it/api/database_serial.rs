//! Random turns on three nodes, while the holder of the database's lock is cut off. Plain SQLite repeats them in commit order.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use numax_relay::{Links, Relay};
use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng, seq::IndexedRandom};
use rusqlite::{Connection, types::Value};

use super::database::{execute, request, write_shop};
use super::support::{Node, Site, until};

const SCHEMA: &str = "
CREATE TABLE turns (position INTEGER PRIMARY KEY, turn INTEGER UNIQUE);
CREATE TABLE users (id INTEGER PRIMARY KEY, name INTEGER UNIQUE, coins INTEGER CHECK (coins >= 0));
CREATE TABLE seats (id INTEGER PRIMARY KEY, user INTEGER NOT NULL REFERENCES users ON DELETE CASCADE);
CREATE TABLE sales (id INTEGER PRIMARY KEY);
CREATE TRIGGER pay AFTER INSERT ON seats BEGIN UPDATE users SET coins = coins - 1 WHERE id = new.user; END;";

const QUERIES: [&str; 2] = ["SELECT * FROM users ORDER BY id", "SELECT * FROM seats ORDER BY id"];

/// The guest goes on after an error. With `{turn}`, a statement writes nothing unless its turn has a position.
const WRITES: [&str; 7] = [
    "INSERT INTO users SELECT {n}, {n}, 5 WHERE {turn} RETURNING id",
    "INSERT OR REPLACE INTO users SELECT {n}, {n}, 3 WHERE {turn}",
    "INSERT INTO users SELECT {n}, {n}, 4 WHERE {turn} ON CONFLICT DO UPDATE SET coins = coins + 2 RETURNING coins",
    "UPDATE users SET name = {n}, coins = coins - 1 WHERE id = {n} AND {turn}",
    "DELETE FROM users WHERE id = {n} AND {turn} RETURNING coins",
    "INSERT INTO seats SELECT {n}, {n} WHERE {turn}",
    "DELETE FROM seats WHERE id = {n} AND {turn} RETURNING user",
];

/// The statements of a turn, which its number determines. It queries before it has the lock.
fn statements(turn: u64) -> Vec<String> {
    let random = &mut ChaCha8Rng::seed_from_u64(turn);
    let mut all = vec![QUERIES.choose(random).unwrap().to_string()];
    all.push(format!("INSERT INTO turns (turn) VALUES ({turn})"));
    for _ in 0..random.random_range(1..4) {
        let has_position = format!("EXISTS (SELECT 1 FROM turns WHERE turn = {turn})");
        let mut write = WRITES.choose(random).unwrap().replace("{turn}", &has_position);
        while write.contains("{n}") {
            write = write.replacen("{n}", &random.random_range(1..6).to_string(), 1);
        }
        all.push(write);
    }
    all
}

/// What the guest says about a statement.
fn on_plain(plain: &Connection, sql: &str) -> Option<String> {
    let mut statement = plain.prepare(sql).unwrap();
    let columns = statement.column_count();
    let cell = |value| if let Value::Integer(number) = value { number.to_string() } else { "-".to_owned() };
    let rows = statement.query_map([], |row| (0..columns).map(|column| row.get(column).map(cell)).collect());
    match rows.unwrap().collect::<Result<Vec<Vec<String>>, _>>() {
        Ok(rows) => Some(rows.concat().join(",")).filter(|cells| !cells.is_empty()),
        Err(error) => Some(format!("{}: {error}", error.sqlite_extended_error_code().unwrap())),
    }
}

fn start(site: &Site, relay: &Relay) -> [Node; 3] {
    let public = relay.addresses();
    [0, 1, 2].map(|number| {
        let (listen, _reserved) = numax_harness::reserve_address().unwrap();
        relay.attach(number, Some(listen));
        let peers = String::from_iter(public[..number].iter().map(|peer| format!(" --peer {peer}")));
        let network = format!("--listen {listen} --advertise {} --transport quic{peers}", public[number]);
        site.serve(
            &format!("n{number}"),
            &format!("shop.wasm --node-name n{number} --voter n0,n1,n2 {network}"),
        )
    })
}

#[test]
fn turns_agree_with_plain_sqlite_across_partitions_and_takeovers() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let relay = runtime.block_on(Relay::start(3)).unwrap();
    let site = Site::new();
    write_shop(&site, SCHEMA);
    let mut nodes = start(&site, &relay);
    let addresses = nodes.each_ref().map(|node| node.listener("http"));

    let is_over = AtomicBool::new(false);
    let counts = [(); 3].map(|()| AtomicUsize::new(0));
    let client = |number: usize| {
        let mut confirmed = BTreeMap::new();
        for turn in (number as u64..).step_by(6).take_while(|_| !is_over.load(Relaxed)) {
            let steps = Vec::from_iter(statements(turn).iter().map(|sql| format!("db={sql}")));
            match request(&addresses[number % 3], &steps.join(";")) {
                (200, body) if !body.contains("unavailable") => {
                    confirmed.insert(turn, body);
                    counts[number % 3].fetch_add(1, Relaxed);
                }
                // A turn that gets 504 has a position in the commit order if it has taken effect.
                (200 | 503 | 504, _) => std::thread::sleep(Duration::from_millis(50)),
                other => panic!("turn {turn}: {other:?}"),
            }
        }
        confirmed
    };
    let await_turns = |node: usize| {
        let before = counts[node % 3].load(Relaxed);
        until("a node confirms turns", || counts[node % 3].load(Relaxed) >= before + 10);
    };
    let confirmed: BTreeMap<u64, String> = std::thread::scope(|scope| {
        let clients = [0, 1, 2, 3, 4, 5].map(|number| scope.spawn(move || client(number)));
        // The clients must end also if the test fails.
        let faults = scope.spawn(|| {
            (0..3).for_each(await_turns);
            for (number, node) in nodes.iter_mut().enumerate().take(2) {
                // This turn has the lock when its node is cut off. It ends after the takeover, and must have no effect.
                let steps =
                    format!("db=INSERT INTO users VALUES (9, 9, 9);print=holding;until=healed{number}");
                let address = &addresses[number];
                let late = scope.spawn(move || request(address, &steps));
                node.process.line("holding");
                relay.set(number, Links::Cut);
                await_turns(number + 1);
                request(address, &format!("incr=healed{number}"));
                relay.set(number, Links::Open);
                assert_ne!(late.join().unwrap().0, 200);
                await_turns(number);
            }
        });
        let ran = faults.join();
        is_over.store(true, Relaxed);
        ran.unwrap();
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
    });

    // A write waits for all earlier turns.
    let mut order = Vec::new();
    until("the order is known", || {
        let steps = "db=BEGIN IMMEDIATE;db=SELECT turn FROM turns ORDER BY position;db=COMMIT";
        let (status, body) = request(&addresses[2], steps);
        order = body.split(',').map(str::parse::<u64>).collect::<Result<_, _>>().unwrap_or_default();
        status == 200 && !order.is_empty()
    });
    assert_eq!(Vec::from_iter(confirmed.keys().filter(|turn| !order.contains(turn))), [&0; 0], "lost turns");
    let plain = Connection::open_in_memory().unwrap();
    plain.execute_batch(&format!("PRAGMA foreign_keys = ON; {SCHEMA}")).unwrap();
    for turn in order {
        let said = Vec::from_iter(statements(turn).iter().filter_map(|sql| on_plain(&plain, sql))).join("|");
        assert_eq!(confirmed.get(&turn).unwrap_or(&said), &said, "{:#?}", statements(turn));
    }
    for query in QUERIES {
        let rows = on_plain(&plain, query).unwrap_or_default();
        nodes.iter().for_each(|node| until("a node has the rows of SQLite", || execute(node, query) == rows));
    }
}
