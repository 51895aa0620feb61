//! The functions of `wit/` that the SDK calls, with the signatures of the bindings.

use super::session::Session;
use super::wire::{Decode, Encode as _, decode};
use crate::bindings::imports::numax::runtime as wit;
use serde_json::Value;
use wit::common::{Error, KeyPage, Range};

type Result<T = ()> = std::result::Result<T, Error>;
type Bytes = Vec<u8>;

fn call<T: Decode>(name: &str, arguments: Vec<Value>) -> Result<T> {
    Session::current().call(name, arguments).map(decode)
}

/// Calls a function that has no error in `wit/`.
fn call_infallible<T: Decode>(name: &str, arguments: Vec<Value>) -> T {
    call(name, arguments).expect("the function has no error")
}

/// A module for each interface. Functions that need more than a call follow a `+`.
macro_rules! interfaces {
    ($($interface:ident { $($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)* $(+ $more:item)* })*) => {
        $(pub(crate) mod $interface {
            use super::*;

            $(pub fn $name($($argument: $type),*) -> Result$(<$result>)? {
                let name = concat!(stringify!($interface), ".", stringify!($name));
                call(&name.trim_end_matches('_').replace('_', "-"), vec![$($argument.encode()),*])
            })*
            $($more)*
        })*
    };
}

interfaces! {
    blobs {
        begin(key: &str, content_type: &str) -> u64;
        append(upload: u64, bytes: &[u8]);
        finish(upload: u64) -> wit::blobs::Metadata;
        stat(key: &str) -> Option<wit::blobs::Metadata>;
        read(key: &str, etag: &str, offset: u64, length: u32) -> Bytes;
        remove(key: &str);
        keys(within: &Range) -> KeyPage;
        + #[cfg(feature = "http")]
        pub fn serve(key: &str, options: &wit::blobs::ServeOptions) -> Result<Option<String>> {
            call("blobs.serve", vec![key.encode(), options.encode()])
        }
        + pub fn abort(upload: u64) { call_infallible("blobs.abort", vec![upload.encode()]) }
    }
    changes {
        watch(family: &str, keys: &str);
    }
    claims {
        claim(key: &str, owner: &str, ttl_ms: Option<u64>) -> bool;
        owner(key: &str) -> Option<String>;
        release(key: &str, owner: &str) -> bool;
    }
    cluster {
        peers() -> Vec<wit::cluster::Peer>;
    }
    counters {
        increment(key: &str, by: u64);
        get(key: &str) -> u64;
        get_many(keys: &[String]) -> Vec<u64>;
        entries(within: &Range) -> wit::counters::Page;
    }
    database {
        execute(statement: &str, parameters: &[wit::sql::Value]) -> wit::database::Outcome;
    }
    docs {
        get(key: &str, part: &str) -> String;
        json(key: &str) -> String;
        set(key: &str, part: &str, value: &str);
        insert(key: &str, part: &str, index: u32, chunk: &str);
        remove(key: &str, part: &str, index: u32, length: u32);
        clear(key: &str);
        state_vector(key: &str) -> Bytes;
        diff(key: &str, since: Option<&[u8]>) -> Bytes;
        apply_update(key: &str, update: &[u8]);
        keys(within: &Range) -> KeyPage;
    }
    expiring {
        get(key: &str) -> Option<Bytes>;
        set(key: &str, value: &[u8], ttl_ms: u64);
        remove(key: &str);
        increment(key: &str, by: u64, window_ms: u64) -> u64;
        count(key: &str, window_ms: u64) -> u64;
    }
    info {
        node() -> String;
        + pub fn name() -> String { call_infallible("info.name", vec![]) }
        + pub fn grants() -> Vec<String> { call_infallible("info.grants", vec![]) }
        + pub fn client_address() -> Option<String> { call_infallible("info.client-address", vec![]) }
    }
    lists {
        insert(key: &str, place: &wit::lists::Place, value: &[u8]) -> String;
        move_(key: &str, id: &str, place: &wit::lists::Place);
        get(key: &str, id: &str) -> Option<Bytes>;
        set(key: &str, id: &str, value: &[u8]);
        remove(key: &str, id: &str);
        entries(key: &str, within: &Range) -> wit::lists::Page;
        size(key: &str) -> u64;
        clear(key: &str, within: &Range) -> bool;
        keys(within: &Range) -> KeyPage;
    }
    live {
        follow(family: &str, keys: &str, news: bool);
        edit(key: &str, write: bool, name: &str);
        listen(topics: &str, send: bool);
        recheck(family: &str, key: &str, entry: Option<&str>);
    }
    local {
        get(key: &str) -> Option<Bytes>;
        get_many(keys: &[String]) -> Vec<Option<Bytes>>;
        contains(key: &str) -> bool;
        set(key: &str, value: &[u8]);
        remove(key: &str);
        entries(within: &Range) -> wit::local::Page;
        clear(within: &Range) -> bool;
    }
    maps {
        get(key: &str, field: &str) -> Option<Bytes>;
        get_many(key: &str, fields: &[String]) -> Vec<Option<Bytes>>;
        contains(key: &str, field: &str) -> bool;
        set(key: &str, field: &str, value: &[u8]);
        set_default(key: &str, field: &str, value: &[u8]);
        remove(key: &str, field: &str);
        entries(key: &str, within: &Range) -> wit::maps::Page;
        size(key: &str) -> u64;
        clear(key: &str, within: &Range) -> bool;
        keys(within: &Range) -> KeyPage;
    }
    messaging {
        publish(topic: &str, payload: &[u8]);
        subscribe(topics: &str);
    }
    passwords {
        hash(password: &str) -> String;
        verify(password: &str, hash: &str) -> bool;
    }
    pn_counters {
        increment(key: &str, by: u64);
        decrement(key: &str, by: u64);
        get(key: &str) -> i64;
        get_many(keys: &[String]) -> Vec<i64>;
        entries(within: &Range) -> wit::pn_counters::Page;
    }
    registers {
        get(key: &str) -> Option<Bytes>;
        get_many(keys: &[String]) -> Vec<Option<Bytes>>;
        contains(key: &str) -> bool;
        set(key: &str, value: &[u8]);
        set_default(key: &str, value: &[u8]);
        remove(key: &str);
        entries(within: &Range) -> wit::registers::Page;
    }
    sets {
        add(key: &str, element: &str);
        remove(key: &str, element: &str);
        contains(key: &str, element: &str) -> bool;
        entries(key: &str, within: &Range) -> wit::sets::Page;
        size(key: &str) -> u64;
        clear(key: &str, within: &Range) -> bool;
        keys(within: &Range) -> KeyPage;
    }
    sql {
        query(statement: &str, parameters: &[wit::sql::Value]) -> wit::sql::Rows;
        follow(statement: &str, parameters: &[wit::sql::Value]);
        follow_keyed(statement: &str, parameters: &[wit::sql::Value], key: &str);
    }
    // The test fires the timers, so it needs their names.
    timers {
        + pub fn every(name: &str, period_ms: u32) -> Result {
            add(name, "timers.every", vec![name.encode(), period_ms.encode()])
        }
        + pub fn cron(name: &str, expression: &str, scope: wit::timers::Scope) -> Result {
            add(name, "timers.cron", vec![name.encode(), expression.encode(), scope.encode()])
        }
        + fn add(name: &str, function: &str, arguments: Vec<Value>) -> Result {
            call(function, arguments).map(|()| Session::current().node.state().timers.push(name.to_owned()))
        }
    }
    turn {
        lock_here(name: &str);
        lock(names: &[String]);
        once(key: &str, remember_ms: u64) -> bool;
        + pub fn commit() { call_infallible("turn.commit", vec![]) }
        + pub fn rollback() { call_infallible("turn.rollback", vec![]) }
        + pub fn usage() -> u8 { call_infallible::<u32>("turn.usage", vec![]) as u8 }
    }
}

#[cfg(feature = "json")]
interfaces! {
    jobs {
        enqueue(queue: &str, payload: &[u8], delay_ms: u64, key: Option<&str>) -> Option<String>;
        cancel(queue: &str, id: &str) -> bool;
        cancel_key(queue: &str, key: &str) -> bool;
    }
}
