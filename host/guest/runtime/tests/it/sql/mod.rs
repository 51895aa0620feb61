//! SQL tables with a real guest. `wit/calls.json` covers column types and refused statements, and `live::queries` covers live queries.

mod lifecycle;
mod queries;

use crate::families::{FAMILIES, tell};
use crate::guests::Guest;
use crate::node::{Node, key, load};
use crate::server::Server;
use numax_runtime::Module;
use serde_json::{Value, json};

pub const NOTES: &str = "[tables.notes]\nmaps = 'note:*'\ncolumns = { title = 'text' }\n";

pub const ENDLESS: &str =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

/// The families guest, with `sections` appended to its policy.
pub fn module(name: &str, sections: &str) -> Module {
    load(Guest::Families, name, &format!("{FAMILIES}{sections}"))
}

/// Writes notes with these ids and one title, in one batch.
pub async fn write_notes(node: &Node, ids: impl IntoIterator<Item: ToString>, title: &str) {
    node.write(|draft| {
        for id in ids {
            let name = key(&format!("note:{}", id.to_string()));
            draft.map_set(&name, b"title", title.to_owned().into()).unwrap();
        }
    })
    .await;
}

/// The rows that the guest gets, or its error.
async fn query(server: &Server, statement: &str) -> Value {
    tell(server, json!([["sql.query", statement, []]])).await[0].take()
}

#[track_caller]
fn assert_fails(answer: &Value, kind: &str, words: &str) {
    assert!(answer["fails"] == kind && answer["why"].as_str().unwrap().contains(words), "{answer}");
}
