//! `--check` and the watch under traffic, for a deployment node by node.

use std::sync::OnceLock;

use serde_json::json;

use super::support::{Node, Site, fetch, guest, policy};
use crate::program::{Ended, run_with};

/// The guest writes the counter `visits`.
pub const TYPO: &str =
    "[capabilities]\nnetwork.serve = true\ntime = true\ncounters = ['vists']\n[http]\nfiles = 'public'\n";

const DEPLOY: &str = "deploy app.wasm --node a --node b";

/// Runs a command while a client requests a path.
pub fn under_load(node: &Node, path: &str, command: impl FnOnce() -> Ended) -> Ended {
    let url = node.listener("http");
    let ended = OnceLock::new();
    fetch(&url, path);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while ended.get().is_none() {
                fetch(&url, path);
                std::thread::sleep(std::time::Duration::from_millis(10));
            }
        });
        ended.get_or_init(command);
    });
    ended.into_inner().unwrap()
}

#[test]
fn a_version_takes_traffic_only_after_its_checks() {
    let site = Site::new();
    let web = guest("examples/web");
    let nodes = ["a", "b"].map(|data| site.serve(data, ""));
    site.write_app(&web, "1");
    site.numax(&format!("{DEPLOY} --check /recurse")).expect(1, &["GET /recurse failed", "trapped"]);
    assert_eq!(nodes[0].get("modules"), json!([]));
    let arguments =
        Vec::from_iter(DEPLOY.split(' ').chain(["--check", "/visit", "--check", "POST /echo {}"]));
    run_with(site.path(), &arguments, &[]).expect(0, &["b: passed the check POST /echo"]);
    assert_eq!(nodes[1].page("/visits").body, "1");

    site.write_app(&web, "2");
    for (policy, check, reason) in [
        (policy("/*"), "/caught", "500 Internal Server Error: \"internal error\""),
        (policy("/*"), "/forget", "GET /forget failed"),
        (policy("/shop/*"), "/version", "outside the `routes`"),
        // The guest hides this denial, and responds with 200.
        (TYPO.to_owned(), "/unstore?a", "the policy denied a call"),
    ] {
        site.write("app.policy.toml", policy);
        site.numax(&format!("{DEPLOY} --check {check}")).expect(1, &[reason, "every node is back"]);
        assert_eq!(nodes.each_ref().map(|node| node.page("/version").body), ["1"; 2]);
        nodes[0].page("/visit").expect(200, "");
    }
    let activation = json!({ "version": "any", "checks": ["health"] }).to_string();
    nodes[0].call("POST modules/app/activate", activation).problem(400, "such as /health");
}

#[test]
fn rising_denials_or_errors_roll_every_node_back() {
    let site = Site::new();
    let web = guest("examples/web");
    let nodes = ["a", "b"].map(|data| site.serve(data, ""));
    site.write_app(&web, "1");
    site.numax(DEPLOY).expect(0, &[]);
    site.write("app.policy.toml", TYPO);
    under_load(&nodes[1], "/visit", || site.numax(&format!("{DEPLOY} --check /version")))
        .expect(1, &["denials rose", "every node is back"]);
    nodes[1].page("/visit").expect(200, "");
    // Without --check or --watch, a deployment can revoke a grant that is in use.
    under_load(&nodes[1], "/visit", || site.numax(DEPLOY)).expect(0, &[]);
    nodes[1].page("/visit").expect(500, "the module failed");

    // A static file hides the guest's failing path until the next version drops the file.
    site.write_app(&web, "1");
    site.write("app.public/caught", "fine");
    site.numax(&format!("{DEPLOY} --watch 0")).expect(0, &[]);
    std::fs::remove_file(site.path().join("app.public/caught")).unwrap();
    under_load(&nodes[0], "/caught", || site.numax(&format!("{DEPLOY} --watch 300")))
        .expect(1, &["5xx responses rose"]);
    nodes[0].page("/caught").expect(200, "fine");
    under_load(&nodes[0], "/caught", || site.numax(&format!("{DEPLOY} --watch 0"))).expect(0, &[]);
}
