//! What the documentation shows of everything but counting visits. It is a module as well: `cargo xtask product` runs it.

use numax::http::{Body, HttpError, IntoResponse as _, Json, Request, RequestExt as _, Result};
use numax::{Change, Counter, List, Map, Place, PnCounter, follow, turn};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Deserialize, Serialize)]
struct Todo {
    title: String,
    done: bool,
}

#[derive(Deserialize)]
struct Order {
    source: String,
    target: String,
    amount: u64,
}

const TODOS: Map = Map("todos"); // id → Todo
const LOG: List = List("log");

numax::on! {
    http => handle,
    every(Duration::from_secs(30)) => || log("tick"),
    cron("0 6 * * *") => || log("morning"),
    watch(TODOS) => |changes: &[Change]| changes.iter().try_for_each(|change| log(&change.key)),
    subscribe("orders.>") => |message: numax::Message| log(&message.topic),
    peer => |_| log("peer"),
    init => || log("begin"),
    shutdown => || log("end"),
}

fn handle(request: Request) -> Result {
    Ok(match request.route()[..] {
        ["GET", "todos"] => Json(TODOS.json::<Todo>()?).into_response(),
        ["PUT", "todos", id] => TODOS.set(id, Json(request.json::<Todo>()?))?.into_response(),
        ["GET", "events"] => follow(TODOS)?.into_response(),
        ["POST", "transfer"] => transfer(request.json()?)?.into_response(),
        ["POST", "stock", key] => PnCounter(key).increment(10)?.into_response(),
        ["GET"] => std::env::var("GREETING")?.into_response(),
        ["GET", "export"] => {
            let todos = TODOS.all()?;
            Body::stream(move |out| {
                todos.iter().try_for_each(|(id, todo)| writeln!(out, "{id} {}", todo.text()))
            })
            .into_response()
        }
        ["POST", "fail", how] => {
            Counter("tries").increment(1)?;
            (how.parse::<u16>()?, how).into_response()
        }
        ["POST", "echo"] => request.into_body().into_response(),
        ["POST", "break"] => Body::stream(|out| {
            writeln!(out, "begun")?;
            Counter("tries").increment(1).map_err(std::io::Error::other)?;
            Err(std::io::Error::other("as told"))
        })
        .into_response(),
        ["POST", "order"] => numax::publish("orders.new", "tea")?.into_response(),
        _ => Err(HttpError(404, "no such thing here"))?,
    })
}

fn transfer(order: Order) -> Result<()> {
    turn::lock_here(&order.source)?;
    PnCounter(&order.source).decrement(order.amount)?;
    PnCounter(&order.target).increment(order.amount)?;
    if PnCounter(&order.source).get()? < 0 {
        Err(HttpError(409, "not enough"))?; // takes both back
    }
    Ok(())
}

fn log(what: &str) -> numax::Result {
    LOG.insert(Place::Last, what).map(drop)
}

#[test]
fn registered_functions_hear_of_time_changes_messages_and_members() -> numax::Result {
    let [a, b] = [(); 2].map(|()| numax::test::Node::new(&HANDLERS));
    a.tick();
    assert_eq!(a.http("PUT", "/todos/1", r#"{"title":"tea","done":false}"#).0, 204);
    assert_eq!([a.http("GET", "/events", "").0, a.http("POST", "/order", "").0], [204; 2]);
    let heard = || {
        Ok::<_, numax::Error>(LOG.all()?.iter().map(|(_, what)| what.text()).collect::<Vec<_>>().join(" "))
    };
    assert_eq!(heard()?, "begin tick morning todos orders.new");
    a.sync(&b);
    assert_eq!(b.http("GET", "/todos", "").1, r#"{"1":{"title":"tea","done":false}}"#);
    a.shutdown();
    assert!(heard()?.contains("peer") && heard()?.ends_with("end"));
    Ok(())
}
