//! numax:runtime in memory, for tests: the functions of the host, and no policy but what a test denies.

pub(crate) mod node;
mod values;

use crate::bindings::imports::numax::runtime::{common::Error, timers::Scope};
use crate::{Peer, PeerState, Place, Range};
use node::{HERE, Node, here, id, next_number, peer};
use values::{Of, Page, check, each, fit, keys_in, page, pairs, require};

type Result<T = ()> = std::result::Result<T, Error>;
type Bytes = Vec<u8>;
type Pairs<T> = Page<(String, T)>;

/// A module for each interface, with functions that can fail, as the bindings have them.
macro_rules! interfaces {
    ($($interface:ident { $($name:ident $parameters:tt -> $answer:ty = $body:expr;)* $(+ $more:item)* })*) => {
        $(pub(crate) mod $interface {
            use super::*;
            $(pub fn $name $parameters -> Result<$answer> { $body })*
            $($more)*
        })*
    };
}

interfaces! {
    counters {
        increment(key: &str, by: u64) -> () = Of("counters", key).add(by.into());
        get(key: &str) -> u64 = Ok(Of("counters", key).sum()?.try_into().unwrap_or(u64::MAX));
        get_many(keys: &[String]) -> Vec<u64> = each(keys, get);
        entries(within: &Range) -> Pairs<u64> = pairs(keys_in("counters", within)?, get);
    }
    pn_counters {
        increment(key: &str, by: u64) -> () = Of("pn-counters", key).add(by.into());
        decrement(key: &str, by: u64) -> () = Of("pn-counters", key).add(-i128::from(by));
        get(key: &str) -> i64 = Ok(Of("pn-counters", key).sum()?.clamp(i64::MIN.into(), i64::MAX.into()) as i64);
        get_many(keys: &[String]) -> Vec<i64> = each(keys, get);
        entries(within: &Range) -> Pairs<i64> = pairs(keys_in("pn-counters", within)?, get);
    }
    registers {
        get(key: &str) -> Option<Bytes> = Of("registers", key).get("");
        get_many(keys: &[String]) -> Vec<Option<Bytes>> = each(keys, get);
        contains(key: &str) -> bool = Ok(get(key)?.is_some());
        set(key: &str, value: &[u8]) -> () = Of("registers", key).set("", value);
        set_default(key: &str, value: &[u8]) -> () = Of("registers", key).set_default("", value);
        remove(key: &str) -> () = Of("registers", key).remove("");
        entries(within: &Range) -> Pairs<Bytes> = pairs(keys_in("registers", within)?, |key| Of("registers", key).bytes(""));
    }
    local {
        get(key: &str) -> Option<Bytes> = Of("local", key).get("");
        get_many(keys: &[String]) -> Vec<Option<Bytes>> = each(keys, get);
        contains(key: &str) -> bool = Ok(get(key)?.is_some());
        set(key: &str, value: &[u8]) -> () = Of("local", key).set("", value);
        remove(key: &str) -> () = Of("local", key).remove("");
        entries(within: &Range) -> Pairs<Bytes> = pairs(keys_in("local", within)?, |key| Of("local", key).bytes(""));
        clear(within: &Range) -> bool = Ok(each(&keys_in("local", within)?, remove).is_ok());
    }
    maps {
        get(key: &str, field: &str) -> Option<Bytes> = Of("maps", key).get(field);
        get_many(key: &str, fields: &[String]) -> Vec<Option<Bytes>> = each(fields, |field| get(key, field));
        contains(key: &str, field: &str) -> bool = Ok(get(key, field)?.is_some());
        set(key: &str, field: &str, value: &[u8]) -> () = Of("maps", key).set(field, value);
        set_default(key: &str, field: &str, value: &[u8]) -> () = Of("maps", key).set_default(field, value);
        remove(key: &str, field: &str) -> () = Of("maps", key).remove(field);
        entries(key: &str, within: &Range) -> Pairs<Bytes> = Of("maps", key).entries(within);
        size(key: &str) -> u64 = Ok(Of("maps", key).names()?.len() as u64);
        clear(key: &str, within: &Range) -> bool = Of("maps", key).clear(within);
        keys(within: &Range) -> Page<String> = keys_in("maps", within).map(page);
    }
    sets {
        add(key: &str, element: &str) -> () = Of("sets", key).set(element, &[]);
        remove(key: &str, element: &str) -> () = Of("sets", key).remove(element);
        contains(key: &str, element: &str) -> bool = Ok(Of("sets", key).get(element)?.is_some());
        entries(key: &str, within: &Range) -> Page<String> = Of("sets", key).names_in(within).map(page);
        size(key: &str) -> u64 = Ok(Of("sets", key).names()?.len() as u64);
        clear(key: &str, within: &Range) -> bool = Of("sets", key).clear(within);
        keys(within: &Range) -> Page<String> = keys_in("sets", within).map(page);
    }
    lists {
        insert(key: &str, place: &Place, value: &[u8]) -> String = Of("lists", key).insert(place, value);
        move_(key: &str, id: &str, place: &Place) -> () =
            Of("moves", key).set(id, Of("lists", key).with(id)?.position(place)?.as_bytes());
        get(key: &str, id: &str) -> Option<Bytes> = Of("lists", key).at(id)?.get(id);
        set(key: &str, id: &str, value: &[u8]) -> () = Of("lists", key).with(id)?.set(id, value);
        remove(key: &str, id: &str) -> () = Of("lists", key).at(id)?.remove(id);
        entries(key: &str, within: &Range) -> Pairs<Bytes> = Of("lists", key).entries(within);
        size(key: &str) -> u64 = Ok(Of("lists", key).names()?.len() as u64);
        clear(key: &str, within: &Range) -> bool = Of("lists", key).clear(within);
        keys(within: &Range) -> Page<String> = keys_in("lists", within).map(page);
    }
    docs {
        get(key: &str, part: &str) -> String = Of("docs", key).text(part);
        json(key: &str) -> String = Of("docs", key).json();
        set(key: &str, part: &str, value: &str) -> () = Of("docs", key).set_text(part, value);
        insert(key: &str, part: &str, index: u32, chunk: &str) -> () = Of("docs", key).edit(part, index, 0, chunk);
        remove(key: &str, part: &str, index: u32, length: u32) -> () = Of("docs", key).edit(part, index, length, "");
        clear(key: &str) -> () = Of("docs", key).clear_texts();
        state_vector(_key: &str) -> Bytes = no_yjs();
        diff(_key: &str, _since: Option<&[u8]>) -> Bytes = no_yjs();
        apply_update(_key: &str, _update: &[u8]) -> () = no_yjs();
        keys(within: &Range) -> Page<String> = keys_in("docs", within).map(page);
    }
    // Calls run one after the other on nodes in memory, so a lock is always free.
    turn {
        lock_here(_name: &str) -> () = Ok(());
        + pub fn commit() { here(Node::commit) }
        + pub fn rollback() { here(Node::rollback) }
    }
    // A test has them go off by itself.
    timers {
        every(name: &str, _period_ms: u32) -> () = { here(|node| node.timers.push(name.to_owned())); Ok(()) };
        cron(name: &str, _expression: &str, _scope: Scope) -> () = every(name, 0);
    }
    changes {
        watch(family: &str, keys: &str) -> () = check(family, keys, "");
    }
    messaging {
        subscribe(_topics: &str) -> () = Ok(());
        publish(topic: &str, payload: &[u8]) -> () =
            fit("a payload", payload.len(), 64 << 10).and_then(|()| Of("messaging", topic).set("", payload));
    }
    live {
        follow(family: &str, keys: &str, _news: bool) -> () =
            check(family, keys, "").and(require(here(|node| node.serving), "no request is being served"));
        edit(key: &str, _write: bool, _name: &str) -> () = follow("docs", key, false);
        listen(topics: &str, _send: bool) -> () = follow("messaging", topics, false);
        recheck(family: &str, key: &str, _entry: Option<&str>) -> () = follow(family, key, false);
    }
    cluster {
        peers() -> Vec<Peer> = Ok(here(|node| node.peers.iter().map(|other| peer(*other, PeerState::Alive)).collect()));
    }
    info {
        node() -> String = Ok(id(HERE.get()));
        + pub fn name() -> String { "test".to_owned() }
        + pub fn grants() -> Vec<String> { Vec::new() }
    }
    passwords {
        hash(password: &str) -> String = salted(password, &next_number().to_string());
        verify(password: &str, hash: &str) -> bool = match Vec::from_iter(hash.split('$'))[..] {
            ["", "test", salt, _] => Ok(salted(password, salt)? == hash),
            _ => Err(Error::Invalid("this is no hash of a node in memory".into())),
        };
    }
}

fn no_yjs<T>() -> Result<T> {
    Err(Error::Unavailable("a node in memory has no Yjs updates; test with numax run".into()))
}

/// Differs each time like the host's hashes, and protects nothing.
fn salted(password: &str, salt: &str) -> Result<String> {
    fit("a password", password.len(), 4096)?;
    Ok(format!("$test${salt}${}", String::from_iter(password.bytes().map(|byte| format!("{byte:02x}")))))
}
