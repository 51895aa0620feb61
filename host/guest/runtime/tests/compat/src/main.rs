//! A command on the interfaces of other hosts: each argument is a step, and a step that is wrong traps. Also a watcher.

mod bindings {
    include!(env!("BINDINGS"));
}

use bindings::fermyon::spin::{key_value, variables};
use bindings::wasi::{self, keyvalue0_2_0_draft as draft, keyvalue0_2_0_draft2 as draft2};
use draft2::atomics::{Cas, CasError, increment, swap};
use draft2::store::{Bucket, Error, open};

fn text(value: Option<Vec<u8>>) -> String {
    value.map_or("nothing".into(), |value| String::from_utf8(value).unwrap())
}

fn main() {
    let store = || open("default").unwrap();
    for step in std::env::args() {
        match Vec::from_iter(step.split(' '))[..] {
            ["set", key, value] => store().set(key, value.as_bytes()).unwrap(),
            ["delete", key] => store().delete(key).unwrap(),
            ["add", key, delta] => _ = increment(&store(), key, delta.parse().unwrap()).unwrap(),
            ["is", key, value] => assert_eq!(text(store().get(key).unwrap()), value),
            ["fill", count] => {
                let entries = (0..count.parse().unwrap()).map(|n: u32| (format!("k{n:04}"), b"v".to_vec()));
                draft2::batch::set_many(&store(), &Vec::from_iter(entries)).unwrap();
            }
            ["count", count] => assert_eq!(keys(&store()).len().to_string(), count),
            ["ticket"] => store().set(&increment(&store(), "n", 1).unwrap().to_string(), b"").unwrap(),
            ["swap-ticket"] => store().set(&add_by_swap(&store()), b"").unwrap(),
            ["drafts"] => drafts(),
            ["limits"] => limits(&store()),
            ["much"] => {
                store().set("large", &vec![0; 1_000_000]).unwrap();
                let get = |times| draft2::batch::get_many(&store(), &vec!["large".to_owned(); times]);
                assert!(matches!(get(15), Err(Error::Other(why)) if why.contains("node's memory")));
                assert_eq!(get(1).unwrap().len(), 1);
            }
            ["sqlite"] => sqlite(),
            ["settings"] => settings(),
            ["denied"] => {
                assert!(matches!(open("one"), Err(Error::AccessDenied)));
                assert!(matches!(draft::store::open("two"), Err(draft::store::Error::AccessDenied)));
                assert!(matches!(key_value::Store::open("three"), Err(key_value::Error::AccessDenied)));
                assert!(matches!(open("default/x"), Err(Error::AccessDenied)));
            }
            ["over-quota"] => {
                store().set("k", &[0; 100_000]).unwrap();
                store().set("k", b"").unwrap_err();
                store().delete("k").unwrap_err();
                increment(&store(), "n", 1).unwrap_err();
                assert!(matches!(swap(Cas::new(&store(), "n").unwrap(), b""), Err(CasError::StoreError(_))));
            }
            _ => panic!("{step}"),
        }
    }
}

fn sqlite() {
    use bindings::fermyon::spin::sqlite as old;
    use bindings::spin::sqlite::sqlite::{Connection, Error, Value};
    assert!(matches!(Connection::open("other"), Err(Error::NoSuchDatabase)));
    let connection = Connection::open("default").unwrap();
    let insert = || connection.execute("INSERT INTO notes (text) VALUES (?)", &[Value::Text("tea".into())]);
    insert().unwrap();
    assert_eq!((connection.last_insert_rowid(), connection.changes()), (1, 1));
    assert!(matches!(insert(), Err(Error::Io(message)) if message == "UNIQUE constraint failed: notes.text"));
    let found = old::Connection::open("default").unwrap().execute("SELECT * FROM notes", &[]).unwrap();
    assert_eq!(found.columns, ["id", "text"]);
    assert!(matches!(&found.rows[0].values[..], [old::Value::Integer(1), old::Value::Text(text)] if text == "tea"));
}

fn keys(bucket: &Bucket) -> Vec<String> {
    let mut all = Vec::new();
    let mut cursor = None::<String>;
    loop {
        let page = bucket.list_keys(cursor.as_deref()).unwrap();
        all.extend(page.keys);
        cursor = page.cursor;
        if cursor.is_none() {
            assert_eq!(all, key_value::Store::open("default").unwrap().get_keys().unwrap());
            assert_eq!(all, draft::store::open("").unwrap().list_keys(None).unwrap().keys);
            return all;
        }
    }
}

fn add_by_swap(bucket: &Bucket) -> String {
    let mut cas = Cas::new(bucket, "n").unwrap();
    loop {
        let next = (text(cas.current().unwrap()).parse().unwrap_or(0) + 1).to_string();
        match swap(cas, next.as_bytes()) {
            Ok(()) => return next,
            Err(CasError::CasFailed(again)) => cas = again,
            Err(error) => panic!("{error:?}"),
        }
    }
}

/// All three interfaces show one store.
fn drafts() {
    let one = draft::store::open("").unwrap();
    let two = open("default").unwrap();
    let spin = key_value::Store::open("default").unwrap();
    macro_rules! each {
        ($($writer:ident $reader:ident),*) => {$(
            $writer.set("", b"007").unwrap();
            assert_eq!((text($reader.get("").unwrap()), $reader.exists("").unwrap()), ("007".into(), true));
            assert!(!open("other").unwrap().exists("").unwrap());
            $writer.delete("").unwrap();
            assert_eq!(($reader.get("").unwrap(), $reader.exists("").unwrap()), (None, false));
        )*};
    }
    each!(one two, two spin, spin one);

    let names = ["a", "b"].map(String::from);
    let a = ("a".to_owned(), vec![0xff]);
    draft::batch::set_many(&one, &[a.clone(), ("b".into(), Vec::new())]).unwrap();
    draft::batch::delete_many(&one, &names[1..]).unwrap();
    assert_eq!(draft::batch::get_many(&one, &names).unwrap(), [Some(a.clone()), None]);
    assert_eq!(draft2::batch::get_many(&two, &names).unwrap(), [(a.0, Some(a.1)), ("b".into(), None)]);
    draft2::batch::delete_many(&two, &names).unwrap();
    assert!(keys(&two).is_empty());

    assert_eq!(draft::atomics::increment(&one, "n", 2).unwrap(), 2);
    let stale = Cas::new(&two, "n").unwrap();
    assert_eq!(increment(&two, "n", -5).unwrap(), -3);
    assert!(matches!(swap(stale, b""), Err(CasError::CasFailed(_))));
    draft::atomics::increment(&one, "n", 1).unwrap_err();
    assert_eq!(text(spin.get("n").unwrap()), "-3");
}

fn limits(bucket: &Bucket) {
    assert_eq!(increment(bucket, &"k".repeat(8000), i64::MAX).unwrap(), i64::MAX);
    increment(bucket, &"k".repeat(8000), 1).unwrap_err();
    bucket.get(&"k".repeat(8001)).unwrap_err();
    bucket.set("large", &vec![0; 1 << 20]).unwrap_err();
    bucket.set("large", &vec![0; (1 << 20) - 8]).unwrap();
    increment(bucket, "large", 1).unwrap_err();
    draft2::batch::get_many(bucket, &vec!["large".to_owned(); 10_000]).unwrap_err();
}

fn settings() {
    macro_rules! each {
        ($($package:ident::$interface:ident),*) => {$({
            use wasi::$package::$interface::{get, get_all};
            assert_eq!((get("shop").unwrap(), get("secret").unwrap()), (Some("north".into()), None));
            assert_eq!(get_all().unwrap(), [("shop".into(), "north".into())]);
        })*};
    }
    each!(
        config0_2_0_draft::runtime,
        config0_2_0_draft::store,
        config0_2_0_draft_2024_09_27::store,
        config0_2_0_rc_1::store
    );
    assert_eq!(variables::get("shop").unwrap(), "north");
    assert!(matches!(variables::get("secret"), Err(variables::Error::Undefined(_))));

    use wasi::{logging::logging as plain, logging0_1_0_draft::logging as versioned};
    plain::log(plain::Level::Warn, "till", "first\nsecond\rthird");
    versioned::log(versioned::Level::Critical, "till", &"€".repeat(100_000));
}

/// Notes what it hears in the log, and traps on the key `poison`.
struct Watcher;

fn heard(what: &str) {
    wasi::logging::logging::log(wasi::logging::logging::Level::Info, "", &format!("heard {what};"));
}

impl bindings::exports::wasi::keyvalue0_2_0_draft2::watcher::Guest for Watcher {
    fn on_set(bucket: Bucket, key: String, value: Vec<u8>) {
        match key.as_str() {
            "poison" => panic!("as asked"),
            _ if key.starts_with('k') => bucket.delete(&key).unwrap(),
            _ => heard(&format!("{key}={}", text(Some(value)))),
        }
    }

    fn on_delete(_: Bucket, key: String) {
        heard(&format!("{key} deleted"));
    }
}

bindings::export!(Watcher with_types_in bindings);
