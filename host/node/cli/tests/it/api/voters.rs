//! A module that needs voters is not deployed without them, and the status reports one that runs.

use super::support::{EMPTY, Site, policy, until};

const REFUSED: &str = "app needs voters";

fn write_app(site: &Site, grant: &str) {
    site.write_app(EMPTY, "1");
    site.write("app.policy.toml", policy("/*").replace("[http]", &format!("{grant}\n[http]")));
}

#[test]
fn every_way_to_deploy_refuses_until_the_nodes_have_voters() {
    let site = Site::new();
    let key = site.numax("policy keygen").expect(0, &[]).out;
    let flags = format!("--listen 127.0.0.1:0 --trusted-keys {}", key.trim());
    let a = site.serve("a", &format!("{flags} --node-name a --voter a"));
    let flags = format!("{flags} --node-name b --peer {}", a.listener("cluster"));
    let b = site.serve("b", &flags);
    until("b is ready", || b.call("GET ready", "").status == 200);
    until("b reports to a", || a.get("peers")[0]["version"].is_string());
    let deploy = |flags: &str| site.numax(&format!("deploy app.wasm --watch 0 {flags}"));
    let release = "--cluster --key release.key";

    for grant in ["claims = ['seat:*']", "locks = true"] {
        write_app(&site, grant);
        for flags in ["--data b", "--data b --dry-run", "--node a --node b", &format!("{release} --data b")] {
            deploy(flags).expect(1, &[REFUSED, "none are set on this node", "--voter a"]);
        }
        deploy(&format!("{release} --data a")).expect(1, &["none are set on b", "nothing was published"]);
    }
    let policy = std::fs::read(site.path().join("app.policy.toml")).unwrap();
    b.upload("app", &[("component", EMPTY), ("policy", &policy)]).problem(409, REFUSED);
    for node in [&a, &b] {
        assert_eq!(node.get("modules").to_string(), "[]");
    }

    drop(b);
    let b = site.serve("b", &format!("{flags} --voter a"));
    until("b is ready", || b.call("GET ready", "").status == 200);
    deploy(&format!("{release} --data b")).expect(0, &[]);
}

#[test]
fn the_status_reports_a_module_that_was_deployed_before_its_node_had_peers() {
    let site = Site::new();
    let problem = "! no voters are set, so the locks and claims of app fail";
    let status = || site.numax("status --data a").out;
    write_app(&site, "locks = true");
    let alone = site.serve("a", "");
    site.numax("deploy app.wasm --data a").expect(0, &[]);
    assert!(!status().contains(problem));
    drop(alone);

    let _member = site.serve("a", "--listen 127.0.0.1:0");
    until("the status reports it", || status().contains(problem));
    write_app(&site, "claims = { read = ['seat:*'] }");
    site.numax("deploy app.wasm --data a").expect(0, &[]);
    assert!(!status().contains(problem), "reading a claim needs no vote");
}
