//! An undo, an import and a restore bring back no map that has the field `__nx/no-restore`.

use std::time::Duration;

use numax_api_types::format::now_ms;
use numax_crdt::names::time;
use serde_json::json;

use super::support::{Node, Site, until};

/// Writes a map. Its key says whether it is marked.
fn write(node: &Node, key: &str) {
    let mut value = json!({ "user": "ada" });
    if key.starts_with("app:session") {
        value["__nx/no-restore"] = json!("1");
    }
    node.call(&format!("PUT keys/{key}"), json!({ "family": "maps", "value": value }).to_string())
        .expect(204, "");
}

fn has(site: &Site, data: &str, key: &str) -> bool {
    site.numax(&format!("get {key} --data {data}")).code == Some(0)
}

fn stop(mut node: Node) {
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
}

#[test]
fn an_undo_and_an_import_neither_revive_nor_end_a_session() {
    let site = Site::new();
    let node = site.serve("a", "");
    for key in ["app:session:ended", "app:session:open", "app:user"] {
        write(&node, key);
    }
    site.write("old.jsonl", site.numax("export app: --data a").expect(0, &[]).out);
    std::thread::sleep(Duration::from_millis(3));
    let from = time(now_ms());
    site.numax("remove app:session:ended --data a").expect(0, &[]);
    for command in [format!("undo --from {from} --prefix app: --yes"), "import old.jsonl".to_owned()] {
        site.numax("remove app:user --data a").expect(0, &[]);
        site.numax(&format!("{command} --data a")).expect(0, &[]);
        let found = ["app:session:ended", "app:session:open", "app:user"].map(|key| has(&site, "a", key));
        assert_eq!(found, [false, true, true], "{command}");
    }
}

#[test]
fn a_restore_ends_the_sessions_of_its_backup_once_and_on_every_node() {
    let site = Site::new();
    let a = site.serve("a", "--listen 127.0.0.1:0");
    write(&a, "app:session:old");
    write(&a, "app:user");
    site.numax("snapshot create --data a").expect(0, &[]);
    let b = site.serve("b", &format!("--listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    write(&a, "app:session:later");
    until("the peer has the sessions", || has(&site, "b", "app:session:later"));
    stop(a);
    site.numax("snapshot restore latest --data a").expect(0, &[]);

    let flags = format!("--listen 127.0.0.1:0 --peer {}", b.listener("cluster"));
    let a = site.serve("a", &flags);
    assert!(!has(&site, "a", "app:session:old"));
    assert!(has(&site, "a", "app:user"));
    until("the peer has ended the session", || !has(&site, "b", "app:session:old"));
    until("the later session is back", || has(&site, "a", "app:session:later"));
    stop(a);
    let _a = site.serve("a", &flags);
    assert!(has(&site, "a", "app:session:later"));
}
