//! The five layouts of `docs/guides/data.md` as an app of axum, which `xtask/src/product/layouts.rs` runs on two nodes.

use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{get, post};
use numax::http::HttpError;
use numax::{Counter, List, Map, Place, Range, Result, Value, expiring, id, info, local, sql, turn};
use std::time::Duration;

const CARDS: List = List("board:b:cards");
const BOARD: Map = Map("board:b");
const TABLE: Map = Map("table:north/friday/window/20");
const NAME: Map = Map("name:Ann");
const ROOM: Map = Map("room:r");
const HOURS: Map = Map("hours:s");
const ACCESS: Map = Map("access:plans");
const NOTE: Map = Map("note:plans");
const TRIES: Counter = Counter("tries");

numax::on! {
    http => numax::axum(app),
    every(Duration::from_millis(100)) => add_up,
}

fn app() -> axum::Router {
    axum::Router::new()
        .route("/board", get(board).post(add_card).put(drag_first))
        .route("/table", get(async || field(TABLE, "guest")).post(book))
        .route("/room", get(async || values(ROOM, Range { backwards: true, limit: 3, ..Range::default() })))
        .route("/room/{id}", post(async |Path(id): Path<String>, text: String| ROOM.set(id, text)))
        .route("/hours", get(sum).post(async |value: String| local::set(format!("in:{}", id()), value)))
        .route("/account", post(sign_up))
        .route("/access", post(share).delete(async || ACCESS.remove("ann")))
        .route("/notes", get(notes).post(async |title: String| NOTE.set("title", title)))
        .route("/tries", get(async || TRIES.get().map(|tries| tries.to_string())).post(fail))
}

fn values(map: Map, within: Range) -> Result<String> {
    let texts = map.entries(within).map(|entry| Ok(entry?.1.text().into_owned()));
    Ok(texts.collect::<Result<Vec<_>>>()?.join(","))
}

fn field(map: Map, name: &str) -> Result<String> {
    Ok(map.get(name)?.unwrap_or_default().text().into_owned())
}

async fn board() -> Result<String> {
    let mut cards = Vec::new();
    for (card, _) in CARDS.all()? {
        let property = |name| field(BOARD, &format!("{card}/{name}"));
        cards.push(format!("{}:{}", property("title")?, property("column")?));
    }
    Ok(cards.join(","))
}

async fn add_card(title: String) -> Result {
    BOARD.set(format!("{}/title", CARDS.insert(Place::Last, "")?), title)
}

async fn drag_first(column: String) -> Result {
    let (card, _) = &CARDS.all()?[0];
    CARDS.move_to(card, Place::Last)?;
    BOARD.set(format!("{card}/column"), column)
}

/// Writes the owner into a record, unless the record has another one.
fn take(record: Map, role: &str, owner: &str) -> Result<bool> {
    turn::lock(record.0)?;
    if record.get(role)?.is_some_and(|other| other.text() != owner) {
        return Ok(false);
    }
    record.set(role, owner).map(|()| true)
}

async fn book(guest: String) -> Result<StatusCode> {
    Ok(if take(TABLE, "guest", &guest)? { StatusCode::OK } else { StatusCode::CONFLICT })
}

fn number(value: &Value) -> u64 {
    value.text().parse().unwrap_or(0)
}

/// Adds what came in to this node's own field. It removes just what it has read: requests go on meanwhile.
fn add_up() -> Result {
    let own = format!("2026-12-17T08/{}", info::node()?);
    for (entry, count) in local::entries(Range { prefix: "in:".into(), ..Range::default() }).zip(1..) {
        let (key, value) = entry?;
        HOURS.set(&own, (number(&HOURS.get(&own)?.unwrap_or_default()) + number(&value)).to_string())?;
        local::remove(key)?;
        // A burst may be more than one turn takes.
        if count % 1000 == 0 {
            turn::commit();
        }
    }
    Ok(())
}

async fn sum() -> Result<String> {
    Ok(HOURS.all()?.values().map(number).sum::<u64>().to_string())
}

async fn sign_up(account: String) -> Result<StatusCode> {
    if !take(NAME, "account", &account)? {
        return Ok(StatusCode::CONFLICT);
    }
    expiring::set("session:hash", account, Duration::from_secs(3600))?;
    Ok(StatusCode::OK)
}

async fn share() -> Result {
    ACCESS.set("ann", r#"{"level": "write"}"#)
}

async fn notes() -> Result<String> {
    let account = expiring::get("session:hash")?.unwrap_or_default().text().into_owned();
    let query = "SELECT title, level FROM notes JOIN access USING (id) WHERE access.field = ?";
    let notes = sql::query::<(String, String)>(query, (account,))?;
    Ok(notes.iter().map(|(title, level)| format!("{title}:{level}")).collect())
}

async fn fail(how: String) -> axum::response::Result<StatusCode> {
    TRIES.increment(1)?;
    match how.as_str() {
        "conflict" => Err(HttpError(409, "not enough"))?,
        "invalid" => CARDS.remove("no id")?,
        "own" => Err(StatusCode::BAD_GATEWAY)?,
        "status" => Err(StatusCode::CONFLICT)?,
        "panic" => panic!("as told"),
        _ => numax::turn::commit(),
    }
    Ok(StatusCode::UNAUTHORIZED)
}
