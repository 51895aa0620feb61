//! Writes to a database. Each route responds with a number.
//!
//! | Path | Action |
//! |---|---|
//! | `/order` | Inserts an order with three lines |
//! | `/account`, `/debit` | Creates the account, or takes 1 from it |
//! | `/event`, `/map` | Adds a row to a table that merges, or a map to a declared table |
//! | `/inserts/COUNT` | Inserts items, with one statement each |
//! | `/fill/COUNT` | Inserts items with a single statement |
//! | `/update` | Updates a random item |

use numax::http::{Request, Result};
use numax::{Map, sql};

numax::on!(http => handle);

fn handle(request: Request) -> Result<String> {
    let path = &request.uri().path()[1..];
    let (action, count) = path.split_once('/').unwrap_or((path, ""));
    Ok(run(action, count.parse().unwrap_or(0))?.to_string())
}

fn run(action: &str, count: i64) -> numax::Result<u64> {
    let changes = |statement| sql::execute(statement, ()).map(|done| done.changes);
    match action {
        "order" => {
            let order = sql::execute("INSERT INTO orders (customer) VALUES (?)", ["Ada"])?.last_id;
            let line = "INSERT INTO lines (order_id, product, quantity) VALUES (?, ?, 2)";
            (1..=3_i64).map(|product| Ok(sql::execute(line, (order, product))?.changes)).sum()
        }
        "account" => changes("INSERT OR IGNORE INTO accounts VALUES (1, 1000000000)"),
        "debit" => changes("UPDATE accounts SET balance = balance - 1 WHERE id = 1 RETURNING balance"),
        "event" => changes("INSERT INTO events (kind) VALUES ('visit')"),
        "map" => Map(&format!("event:{}", numax::id())).set("kind", "visit").map(|()| 1),
        "inserts" => (0..count).map(|_| changes("INSERT INTO items (stock) VALUES (0)")).sum(),
        "fill" => {
            let fill = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT ?) INSERT INTO items (stock) SELECT 0 FROM n";
            Ok(sql::execute(fill, [count])?.changes)
        }
        "update" => changes(
            "UPDATE items SET stock = stock + 1 WHERE id = (SELECT abs(random()) % max(id) + 1 FROM items)",
        ),
        _ => Ok(0),
    }
}
