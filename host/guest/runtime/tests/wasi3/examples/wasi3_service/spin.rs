//! Spin's key-value store and variables 3.0.0.

use crate::body::text;
use bindings::spin::key_value::key_value::Store;
use bindings::spin::variables::variables;
use futures_util::future::join_all;
use wasip3::http::types::Response;

#[allow(warnings, reason = "generated")]
mod bindings {
    include!(env!("BINDINGS"));
}

pub async fn handle(path: &str, query: &str) -> Response {
    if path == "/spin-variable" {
        return text(200, &format!("{:?}", variables::get(query.to_owned()).await));
    }
    let store = match Store::open("default".to_owned()).await {
        Ok(store) => store,
        Err(error) => return text(403, &format!("{error:?}")),
    };
    let set = async |n: usize| store.set(format!("k{n}"), n.to_string().into()).await.expect("set");
    match path {
        // The query is the status. Half of the calls follow each other, and half are concurrent.
        "/spin-fill" => {
            for n in 0..150 {
                assert!(!store.exists(format!("k{n}")).await.expect("exists"));
                set(n).await;
            }
            join_all((150..300).map(set)).await;
            store.delete("k0".to_owned()).await.expect("delete");
            text(query.parse().expect("a status"), "")
        }
        "/spin-get" => {
            let value = store.get(query.to_owned()).await.expect("get");
            text(200, &format!("{:?}", value.map(|value| String::from_utf8(value).expect("text"))))
        }
        _ => {
            let (keys, outcome) = store.get_keys().await;
            text(200, &format!("{} {:?}", keys.collect().await.len(), outcome.await))
        }
    }
}
