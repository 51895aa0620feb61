//! Releases whose files are stored as pieces of format 1.

use std::fs;

use super::site_with;
use crate::api::support::until;

fn page(version: u32) -> String {
    let lines = (1..=30_000).map(|number| format!("{number}\n"));
    lines.chain([format!("version {version}\n")]).collect()
}

#[test]
fn releases_in_pieces_of_format_1_run_and_roll_back() {
    let site = site_with("pieces-1", &["releases"]);
    let key = fs::read_to_string(site.path().join("release.id")).unwrap();
    let node = site.serve("node", &format!("--trusted-keys {key}"));
    until("the release runs", || node.get("modules")[0]["state"] == "running");
    assert!(node.page("/page.txt").body == page(2));
    site.numax("rollback app --key release.key --data node").expect(0, &[]);
    assert!(node.page("/page.txt").body == page(1));
}
