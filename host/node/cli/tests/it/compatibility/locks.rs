//! Sessions, ends and proposals of format 2.

use super::site_with;
use crate::api::support::until;

#[test]
fn a_takeover_publishes_a_stored_proposal_and_one_past_its_sessions_end_stays_void() {
    let site = site_with("locks-2", &["cluster"]);
    let ok = |line: &str| site.numax(line).expect(0, &[]).out;
    let get = |key: &str, data: &str| {
        let out = site.numax(&format!("get {key} --data {data}")).out;
        out.split_once(" = ").map(|(_, value)| value.trim().to_owned()).unwrap_or_default()
    };
    for data in ["b", "c"] {
        assert_eq!(get("sold", data), "2");
        for command in ["keys", "keys --family local", "export"] {
            assert!(!ok(&format!("{command} --data {data}")).contains("propos"), "{command}");
        }
    }

    let flags = "--listen 127.0.0.1:0 --voter a --voter b --voter c";
    let b = site.serve("b", &format!("--node-name b {flags}"));
    assert!(ok("locks --data b").contains("seats"));
    assert_eq!([get("sold", "b"), get("local:late-b", "b")], ["2", ""]);

    let _c = site.serve("c", &format!("--node-name c {flags} --peer {}", b.listener("cluster")));
    for data in ["b", "c"] {
        until("the name is free", || !ok(&format!("locks --data {data}")).contains("seats"));
        until("the turn is published", || get("sold", data) == "3");
        assert_eq!([get("turn:late-b", data), get("turn:late-c", data)], ["3", ""]);
    }
    assert_eq!([get("local:late-b", "b"), get("local:late-c", "c")], ["3", ""]);
}
