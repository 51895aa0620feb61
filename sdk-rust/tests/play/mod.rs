//! Makes calls as `wit/calls.json` writes them, which says how, by the functions of the SDK: on a test node in the tests
//! here, and as a guest in those of the host.

mod files;
pub mod jobs;
pub mod table;

use numax::{
    Counter, Counters, Doc, Docs, Error, List, Lists, Map, Maps, Place, PnCounter, PnCounters, Range,
    Register, Registers, Result, Set, Sets, Value as Bytes, claims, expiring, info, local, passwords, peers,
    sql, turn,
};
use serde_json::{Map as Object, Value, json};
use std::time::Duration;
use table::resolve;

/// What came of each call: `gives`, or `fails` and `why`.
pub fn play(calls: &[Value]) -> Vec<Value> {
    let mut named = Object::new();
    let one = |(index, call): (usize, &Value)| {
        let arguments = call["args"].as_array().into_iter().flatten().map(|x| resolve(x, &named)).collect();
        match make(call["call"].as_str().unwrap_or_default(), &Arguments(arguments)) {
            Ok(gives) => {
                if let Some(name) = call["as"].as_str() {
                    named.insert(name.to_owned(), gives.clone());
                }
                named.insert(index.to_string(), gives.clone());
                json!({ "gives": gives })
            }
            Err(error) => {
                let (fails, why) = match error {
                    Error::Denied(why) => ("denied", why),
                    Error::Invalid(why) => ("invalid", why),
                    Error::Quota(why) => ("quota", why),
                    Error::Unavailable(why) => ("unavailable", why),
                    other => ("unknown", other.to_string()),
                };
                json!({ "fails": fails, "why": why })
            }
        }
    };
    calls.iter().enumerate().map(one).collect()
}

/// The parameters of a query, from the way that the table writes them.
pub fn parameters(values: &Value) -> Vec<sql::Value> {
    let a = Arguments(values.as_array().cloned().unwrap_or_default());
    let parameter = |(at, x): (usize, &Value)| match x {
        Value::Null => sql::Value::Null,
        Value::String(text) => sql::Value::Text(text.clone()),
        Value::Number(n) => {
            n.as_i64().map_or(sql::Value::Real(n.as_f64().expect("a number")), sql::Value::Integer)
        }
        _ => match x["int"].as_str() {
            Some(digits) => sql::Value::Integer(digits.parse().expect("an integer")),
            None => sql::Value::Blob(a.bytes(at)),
        },
    };
    a.0.iter().enumerate().map(parameter).collect()
}

struct Arguments(Vec<Value>);

impl Arguments {
    fn text(&self, at: usize) -> &str {
        self.0[at].as_str().expect("a text")
    }

    fn texts(&self, at: usize) -> Vec<&str> {
        self.0[at].as_array().expect("a list").iter().map(|x| x.as_str().expect("a text")).collect()
    }

    fn number(&self, at: usize) -> u64 {
        self.0[at].as_u64().or_else(|| self.0[at]["int"].as_str()?.parse().ok()).expect("a number")
    }

    fn duration(&self, at: usize) -> Duration {
        Duration::from_millis(self.number(at))
    }

    fn index(&self, at: usize) -> u32 {
        u32::try_from(self.number(at)).expect("an index")
    }

    fn bytes(&self, at: usize) -> Vec<u8> {
        let Some(digits) = self.0[at]["hex"].as_str() else { return self.text(at).into() };
        let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal digits");
        (0..digits.len()).step_by(2).map(byte).collect()
    }

    fn range(&self, at: usize) -> Range {
        let part = |name: &str| self.0[at][name].as_str().map(str::to_owned);
        Range {
            prefix: part("prefix").unwrap_or_default(),
            after: part("after"),
            before: part("before"),
            backwards: self.0[at]["backwards"] == true,
            limit: self.0[at]["limit"].as_u64().unwrap_or(0) as u32,
        }
    }

    fn place(&self, at: usize) -> Place {
        let place = &self.0[at];
        match (place.as_str(), place["before"].as_str(), place["behind"].as_str()) {
            (Some("first"), ..) => Place::First,
            (_, Some(id), _) => Place::Before(id.into()),
            (.., Some(id)) => Place::Behind(id.into()),
            _ => Place::Last,
        }
    }
}

/// An answer as the table writes it.
trait Shown {
    fn shown(self) -> Value;
}

macro_rules! shown {
    ($($ty:ty: |$x:ident| $shown:expr;)*) => {
        $(impl Shown for $ty {
            fn shown(self) -> Value {
                let $x = self;
                $shown
            }
        })*
    };
}

/// Numbers of JSON are exact up to here.
const EXACT: i128 = 1 << 53;

fn number(n: i128) -> Value {
    if n.abs() < EXACT { json!(n as i64) } else { json!({ "int": n.to_string() }) }
}

fn hex(bytes: &[u8]) -> Value {
    json!({ "hex": bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>() })
}

shown! {
    (): |_x| Value::Null;
    bool: |x| x.into();
    u64: |x| number(x.into());
    i64: |x| number(x.into());
    String: |x| x.into();
    Bytes: |x| match String::from_utf8(x.0) {
        Ok(text) => text.into(),
        Err(e) => hex(e.as_bytes()),
    };
    sql::Value: |x| match x {
        sql::Value::Null => Value::Null,
        sql::Value::Integer(n) => n.shown(),
        sql::Value::Real(n) => n.into(),
        sql::Value::Text(text) => text.into(),
        sql::Value::Blob(bytes) => hex(&bytes),
    };
    sql::Rows: |x| {
        let object = |cells: Vec<sql::Value>| x.columns.iter().cloned().zip(cells.into_iter().map(Shown::shown)).collect();
        x.rows.into_iter().map(|cells| Value::Object(object(cells))).collect()
    };
}

impl<T: Shown> Shown for Option<T> {
    fn shown(self) -> Value {
        self.map_or(Value::Null, Shown::shown)
    }
}

impl<T: Shown> Shown for Vec<T> {
    fn shown(self) -> Value {
        self.into_iter().map(Shown::shown).collect()
    }
}

impl<A: Shown, B: Shown> Shown for (A, B) {
    fn shown(self) -> Value {
        json!([self.0.shown(), self.1.shown()])
    }
}

fn ok(answer: Result<impl Shown>) -> Result<Value> {
    answer.map(Shown::shown)
}

/// A listing: the SDK turns its pages.
fn listed<T: Shown>(name: &str, pages: impl Iterator<Item = Result<T>>) -> Result<Value> {
    let all: Vec<Value> = pages.map(|entry| entry.map(Shown::shown)).collect::<Result<_>>()?;
    Ok(json!({ name: all }))
}

fn make(call: &str, a: &Arguments) -> Result<Value> {
    let (family, function) = call.split_once('.').unwrap_or((call, ""));
    let unknown = || panic!("there is no function {call}");
    match family {
        "counters" => match function {
            "increment" => ok(Counter(a.text(0)).increment(a.number(1))),
            "get" => ok(Counter(a.text(0)).get()),
            "get-many" => ok(Counters("").get_many(a.texts(0))),
            "entries" => listed(function, Counters("").entries(a.range(0))),
            _ => unknown(),
        },
        "pn-counters" => match function {
            "increment" => ok(PnCounter(a.text(0)).increment(a.number(1))),
            "decrement" => ok(PnCounter(a.text(0)).decrement(a.number(1))),
            "get" => ok(PnCounter(a.text(0)).get()),
            "get-many" => ok(PnCounters("").get_many(a.texts(0))),
            "entries" => listed(function, PnCounters("").entries(a.range(0))),
            _ => unknown(),
        },
        "registers" => match function {
            "get" => ok(Register(a.text(0)).get()),
            "get-many" => ok(Registers("").get_many(a.texts(0))),
            "contains" => ok(Register(a.text(0)).contains()),
            "set" => ok(Register(a.text(0)).set(a.bytes(1))),
            "set-default" => ok(Register(a.text(0)).set_default(a.bytes(1))),
            "remove" => ok(Register(a.text(0)).remove()),
            "entries" => listed(function, Registers("").entries(a.range(0))),
            _ => unknown(),
        },
        "maps" => match function {
            "get" => ok(Map(a.text(0)).get(a.text(1))),
            "get-many" => ok(Map(a.text(0)).get_many(a.texts(1))),
            "contains" => ok(Map(a.text(0)).contains(a.text(1))),
            "set" => ok(Map(a.text(0)).set(a.text(1), a.bytes(2))),
            "set-default" => ok(Map(a.text(0)).set_default(a.text(1), a.bytes(2))),
            "remove" => ok(Map(a.text(0)).remove(a.text(1))),
            "entries" => listed(function, Map(a.text(0)).entries(a.range(1))),
            "size" => ok(Map(a.text(0)).size()),
            "clear" => ok(Map(a.text(0)).clear(a.range(1))),
            "keys" => listed(function, Maps("").keys(a.range(0))),
            _ => unknown(),
        },
        "sets" => match function {
            "add" => ok(Set(a.text(0)).add(a.text(1))),
            "remove" => ok(Set(a.text(0)).remove(a.text(1))),
            "contains" => ok(Set(a.text(0)).contains(a.text(1))),
            "entries" => listed(function, Set(a.text(0)).entries(a.range(1))),
            "size" => ok(Set(a.text(0)).size()),
            "clear" => ok(Set(a.text(0)).clear(a.range(1))),
            "keys" => listed(function, Sets("").keys(a.range(0))),
            _ => unknown(),
        },
        "lists" => match function {
            "insert" => ok(List(a.text(0)).insert(a.place(1), a.bytes(2))),
            "move" => ok(List(a.text(0)).move_to(a.text(1), a.place(2))),
            "get" => ok(List(a.text(0)).get(a.text(1))),
            "set" => ok(List(a.text(0)).set(a.text(1), a.bytes(2))),
            "remove" => ok(List(a.text(0)).remove(a.text(1))),
            "entries" => listed(function, List(a.text(0)).entries(a.range(1))),
            "size" => ok(List(a.text(0)).size()),
            "clear" => ok(List(a.text(0)).clear(a.range(1))),
            "keys" => listed(function, Lists("").keys(a.range(0))),
            _ => unknown(),
        },
        "docs" => match function {
            "get" => ok(Doc(a.text(0)).part(a.text(1)).get()),
            "json" => ok(Doc(a.text(0)).json()),
            "set" => ok(Doc(a.text(0)).part(a.text(1)).set(a.text(2))),
            "insert" => ok(Doc(a.text(0)).part(a.text(1)).insert(a.index(2), a.text(3))),
            "remove" => ok(Doc(a.text(0)).part(a.text(1)).remove(a.index(2), a.index(3))),
            "clear" => ok(Doc(a.text(0)).clear()),
            "state-vector" => ok(Doc(a.text(0)).state_vector().map(Bytes)),
            "diff" => ok(Doc(a.text(0)).diff((!a.0[1].is_null()).then(|| a.bytes(1)).as_deref()).map(Bytes)),
            "apply-update" => ok(Doc(a.text(0)).apply_update(&a.bytes(1))),
            "keys" => listed(function, Docs("").keys(a.range(0))),
            _ => unknown(),
        },
        "sql" => match function {
            "query" => ok(sql::rows(a.text(0), parameters(&a.0[1]))),
            "follow" => ok(sql::follow(a.text(0), parameters(&a.0[1]))),
            "follow-keyed" => ok(sql::follow_keyed(a.text(0), parameters(&a.0[1]), a.text(2))),
            _ => unknown(),
        },
        "expiring" => match function {
            "get" => ok(expiring::get(a.text(0))),
            "set" => ok(expiring::set(a.text(0), a.bytes(1), a.duration(2))),
            "remove" => ok(expiring::remove(a.text(0))),
            "increment" => ok(expiring::increment(a.text(0), a.number(1), a.duration(2))),
            "count" => ok(expiring::count(a.text(0), a.duration(1))),
            _ => unknown(),
        },
        "claims" => match function {
            "claim" if a.0.get(2).is_none_or(Value::is_null) => ok(claims::claim(a.text(0), a.text(1))),
            "claim" => ok(claims::claim_with_ttl(a.text(0), a.text(1), a.duration(2))),
            "owner" => ok(claims::owner(a.text(0))),
            "release" => ok(claims::release(a.text(0), a.text(1))),
            _ => unknown(),
        },
        "blobs" => files::make(function, a),
        "jobs" => jobs::make(function, a),
        "local" => match function {
            "get" => ok(local::get(a.text(0))),
            "get-many" => ok(local::get_many(a.texts(0))),
            "contains" => ok(local::contains(a.text(0))),
            "set" => ok(local::set(a.text(0), a.bytes(1))),
            "remove" => ok(local::remove(a.text(0))),
            "entries" => listed(function, local::entries(a.range(0))),
            "clear" => ok(local::clear(a.range(0))),
            _ => unknown(),
        },
        "turn" => match function {
            "lock" => ok(turn::lock(a.texts(0))),
            "once" => ok(turn::once_for(a.text(0), a.duration(1))),
            "lock-here" => ok(turn::lock_here(a.text(0))),
            "commit" => {
                turn::commit();
                Ok(Value::Null)
            }
            "rollback" => {
                turn::rollback();
                Ok(Value::Null)
            }
            "usage" => Ok(turn::usage().into()),
            _ => unknown(),
        },
        "info" => match function {
            "name" => Ok(info::name().shown()),
            "grants" => Ok(info::grants().shown()),
            "node" => ok(info::node()),
            _ => unknown(),
        },
        "passwords" => match function {
            "hash" => ok(passwords::hash(a.text(0))),
            "verify" => ok(passwords::verify(a.text(0), a.text(1))),
            _ => unknown(),
        },
        "cluster" => Ok(json!(peers()?.iter().map(|peer| peer.id.clone()).collect::<Vec<_>>())),
        // For tests of the host alone.
        "trap" => panic!("as told"),
        "fetch" => {
            let request = numax::http::fetch(a.text(0)).method("PUT").header("x-asked", "1").body(a.bytes(1));
            let timeout = Duration::from_millis(a.text(2).parse().expect("a number"));
            let answer = request.timeout(timeout).send()?;
            let header = answer.headers()["x-answered"].to_str().ok();
            let body = answer.body().len();
            Ok(json!(format!("{} {} {body}", answer.status().as_u16(), header.unwrap_or_default())))
        }
        "begin" => {
            Register(a.text(0)).set("begun")?;
            turn::commit();
            Ok(Value::Null)
        }
        "until" => {
            while Counter(a.text(0)).get()? == 0 {}
            Ok(Value::Null)
        }
        _ => unknown(),
    }
}
