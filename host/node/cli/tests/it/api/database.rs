//! A `[database]` on real nodes: writes across a kill, deployments, and the operator's commands.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use numax_api_types::format::now_ms;
use numax_crdt::names::time;

use super::support::{GRANTS, Node, Site, guest, send, until};

const SCHEMA: &str =
    "CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, coins INTEGER);
CREATE TABLE sales (id INTEGER PRIMARY KEY, user INTEGER REFERENCES users ON DELETE CASCADE);";

/// Writes `shop.wasm`, which runs the steps in a request's query, and its policy.
pub(crate) fn write_shop(site: &Site, schema: &str) {
    site.write("shop.wasm", guest("examples/locks"));
    let database = "[database]\nname = 'shop'\nschema = 'schema.sql'\nmerge = ['sales']\n";
    site.write("shop.policy.toml", format!("{GRANTS}locks = true\n{database}"));
    site.write("schema.sql", schema);
}

pub(super) fn request(address: &str, steps: &str) -> (u16, String) {
    let reply =
        send(address, &format!("GET /200?{} HTTP/1.0\r\nhost: test\r\n\r\n", steps.replace(' ', "~")), &[]);
    (reply.status, reply.body)
}

/// Runs one statement, and returns its cells.
pub(crate) fn execute(node: &Node, statement: &str) -> String {
    request(&node.listener("http"), &format!("db={statement}")).1
}

#[test]
fn reads_and_writes_on_three_nodes_are_serial_and_survive_a_kill() {
    let site = Site::new();
    write_shop(&site, SCHEMA);
    let start = |name: &str, peer: &str| {
        site.serve(
            name,
            &format!(
                "shop.wasm --node-name {name} --voter a --voter b --voter c --listen 127.0.0.1:0 {peer}"
            ),
        )
    };
    let a = start("a", "");
    let peer = format!("--peer {}", a.listener("cluster"));
    let b = start("b", &peer);
    let c = start("c", &peer);
    for node in [&a, &b, &c] {
        until("the node can write", || {
            execute(node, "INSERT OR IGNORE INTO users VALUES (1, 'ada', 0) RETURNING NULL").len() < 2
        });
        assert_eq!(execute(node, "INSERT INTO sales (user) VALUES (NULL)"), "");
    }

    // A response is the number of coins that its request has replaced. No number may come twice.
    let is_over = AtomicBool::new(false);
    let confirmed = AtomicUsize::new(0);
    let client = |address: &str, name: &str| {
        let mut replaced = Vec::new();
        for number in (0..).take_while(|_| !is_over.load(Relaxed)) {
            let steps =
                format!("db=SELECT coins FROM users;db=UPDATE users SET coins = ? + 1;once={name}{number}");
            if let (200, body) = request(address, &steps)
                && let Some(Ok(coins)) = body.strip_suffix("|true").map(str::parse::<u32>)
            {
                replaced.push(coins);
                confirmed.fetch_add(1, Relaxed);
            }
        }
        replaced
    };
    let addresses = [&a, &b].map(|node| node.listener("http"));
    let replaced: Vec<u32> = std::thread::scope(|scope| {
        let clients = [(0, "w"), (0, "x"), (1, "y"), (1, "z")].map(|(node, name)| {
            let (client, address) = (&client, &addresses[node]);
            scope.spawn(move || client(address, name))
        });
        // The clients must end also if the test fails.
        let run = scope.spawn(|| {
            until("the clients have written", || confirmed.load(Relaxed) >= 40);
            let holder = c.listener("http");
            let mut request = std::net::TcpStream::connect(holder.trim_start_matches("http://")).unwrap();
            let steps = "db=UPDATE~users~SET~coins=-1;print=holding;until=never";
            std::io::Write::write_all(
                &mut request,
                format!("GET /200?{steps} HTTP/1.0\r\nhost: test\r\n\r\n").as_bytes(),
            )
            .unwrap();
            let mut c = c;
            c.process.line("holding");
            drop(c);
            let before = confirmed.load(Relaxed);
            until("the clients write again", || confirmed.load(Relaxed) >= before + 20);
        });
        let ran = run.join();
        is_over.store(true, Relaxed);
        ran.unwrap();
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
    });
    assert_eq!(BTreeSet::from_iter(&replaced).len(), replaced.len(), "{replaced:?}");
    let coins: u32 = execute(&a, "UPDATE users SET coins = coins RETURNING coins").parse().unwrap();
    assert!(replaced.iter().all(|replaced| *replaced < coins), "{coins}: {replaced:?}");

    drop(b);
    assert_eq!(execute(&a, "INSERT INTO sales (user) VALUES (1)"), "");
    assert_eq!(execute(&a, "SELECT count(*) FROM sales"), "4");
}

#[test]
fn a_deployment_that_would_hide_rows_is_refused() {
    let site = Site::new();
    let node = site.serve("d", "");
    let deploy = |schema: &str| {
        write_shop(&site, schema);
        site.numax("deploy shop.wasm --watch 0 --data d")
    };
    deploy(&format!("\u{feff}{}", SCHEMA.replace('\n', "\r\n"))).expect(0, &[]);
    execute(&node, "INSERT INTO users (name, coins) VALUES ('ada', 1), ('kim', 1)");
    deploy(&SCHEMA.replace("coins INTEGER", "coins INTEGER UNIQUE"))
        .expect(1, &["hide the row [2] of users"]);
    deploy(&SCHEMA.replace("coins", "credits")).expect(1, &["renamed"]);
    deploy("CREATE TABLE users (name)").expect(1, &["no primary key"]);
    deploy(&SCHEMA.replace("coins INTEGER", "coins INTEGER, city TEXT DEFAULT 'Oslo'")).expect(0, &[]);
    assert_eq!(execute(&node, "SELECT * FROM users WHERE id = 2"), "2,kim,1,Oslo");
    let plan = |statement| {
        crate::program::run_with(site.path(), &["sql", "shop", statement, "--explain", "--data", "d"], &[])
            .out
    };
    assert!(
        plan("DELETE FROM users").contains("needs a majority")
            && plan("DELETE FROM sales").contains("needs no majority")
    );
}

#[test]
fn operators_export_import_and_undo_tables() {
    let site = Site::new();
    write_shop(&site, SCHEMA);
    let source = site.serve("source", "shop.wasm");
    execute(&source, "INSERT INTO users (name, coins) VALUES ('ada', 1), ('kim', 2), ('gone', 3)");
    execute(&source, "INSERT INTO sales (user) SELECT id FROM users");
    execute(&source, "DELETE FROM users WHERE id = 3");
    let export = "export --sqlite shop.sqlite --policy shop.policy.toml --data source";
    site.numax(export).expect(0, &["exported 4 rows"]);
    site.numax(export).expect(1, &["it exists"]);

    let node = site.serve("d", "shop.wasm");
    let import = "import shop.sqlite --policy shop.policy.toml --data d";
    execute(&node, "INSERT INTO users VALUES (0, 'kim', 0)");
    site.numax(import).expect(1, &["the row [2] of users would break a rule", "nothing was imported"]);
    assert_eq!(execute(&node, "DELETE FROM users RETURNING id"), "0");
    site.numax(import).expect(0, &[]);
    assert_eq!(execute(&node, "SELECT name, coins FROM users JOIN sales ON user = users.id"), "ada,1,kim,2");

    std::thread::sleep(std::time::Duration::from_millis(3));
    let from = time(now_ms());
    execute(&node, "UPDATE users SET name = 'Kimberly' WHERE id = 2");
    assert_eq!(execute(&node, "INSERT INTO users (name) VALUES ('new') RETURNING id"), "4");
    let history = site.numax("history --table shop.users 2 --data d").expect(0, &[]).out;
    assert!(
        history.contains("updated name = 'Kimberly'") && history.contains("inserted coins = 2"),
        "{history}"
    );
    site.numax("history --table shop.user 2 --data d").expect(2, &["no table shop.user"]);
    site.numax(&format!("undo --table store.users --from {from} --yes --data d"))
        .expect(2, &["no table store.users"]);
    let undone = site
        .numax(&format!("undo --table shop.users --prefix sql:shop --from {from} --yes --data d"))
        .expect(0, &[])
        .out;
    assert!(undone.contains("shop.users [2] name  'Kimberly' -> 'kim'"), "{undone}");
    assert_eq!(execute(&node, "INSERT INTO users (name) VALUES ('next') RETURNING id"), "5");

    site.write(
        "twin.jsonl",
        r#"{"family":"maps","key":"sql:shop:users:[9]","value":{"":"","name":"\u0003ada"}}"#,
    );
    site.numax("import twin.jsonl --data d").expect(0, &[]);
    let checks = site.numax("sql shop --checks --data d").expect(1, &[]).out;
    assert!(checks.contains("[9]") && checks.contains("UNIQUE"), "{checks}");
    until("the status has the row", || site.numax("status --data d").out.contains("has set 1 row aside"));
    site.numax("remove sql:shop:users:[9] --data d").expect(0, &[]);
    until("the row is gone", || !site.numax("status --data d").out.contains("aside"));
}
