//! Stored rows of a database, of format 1.

use std::fs;

use super::unpack;
use crate::api::database::{execute, write_shop};
use crate::api::support::Site;

#[test]
fn rows_of_format_1_keep_their_values_and_their_ids() {
    let site = Site::new();
    let fixture = unpack("database-1", &["log"]);
    site.write("log.jsonl", fs::read(fixture.path().join("log.jsonl")).unwrap());
    site.numax("replay log.jsonl a").expect(0, &[]);
    write_shop(&site, &fs::read_to_string(fixture.path().join("schema.sql")).unwrap());
    let node = site.serve("a", "shop.wasm");

    let cells = execute(&node, "SELECT quote(key), quote(value) FROM cells ORDER BY key");
    assert_eq!(cells, r#"-7,NULL,0.5,9223372036854775807,'a"b',-0.25,'z','updated',X'00FF',X'01'"#);
    assert_eq!(execute(&node, "SELECT name, count(*) FROM users JOIN sales ON user = users.id"), "ada,2");
    assert_eq!(execute(&node, "INSERT INTO users (name) VALUES ('new') RETURNING id"), "3");
}
