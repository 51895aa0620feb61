//! A node is set up with curl alone.

use std::process::Command;

use serde_json::{Value, json};

use super::support::{GRANTS, Node, Site, TOKEN, guest, until};
use crate::program::Ended;

#[test]
fn curl_takes_an_empty_node_to_a_serving_peered_and_backed_up_one() {
    if !numax_testing::has_tool("curl") {
        return;
    }
    let site = Site::new();
    let curl = |url: String, flags: &str| {
        let mut curl = Command::new("curl");
        curl.args(["-q", "-sSf", "--noproxy", "*", "--oauth2-bearer", TOKEN, &url])
            .args(flags.split_whitespace());
        Ended::from(curl.current_dir(site.path()).output().unwrap()).expect(0, &[]).out
    };
    let api = |node: &Node, path: &str, flags: &str| -> Value {
        serde_json::from_str(&curl(format!("{}/api/v1/{path}", node.url), flags)).unwrap_or_default()
    };
    let listener =
        |node: &Node, name: &str| api(node, "node", "")["listeners"][name].as_str().unwrap().to_owned();
    let [node, peer] = ["a", "b"].map(|data| site.serve(data, "--listen 127.0.0.1:0"));
    let visit = |node: &Node, total: u64| {
        curl(listener(node, "http") + "/visit", "");
        assert_eq!(curl(listener(node, "http") + "/docs/version", ""), "1");
        until("the visit has replicated", || {
            api(&peer, "keys?prefix=visits&values=true", "")["keys"][0]["value"] == total
        });
    };
    assert_eq!(api(&node, "modules", ""), json!([]));

    site.write_app(&guest("examples/web"), "1");
    let form = "-X PUT -F component=@app.wasm -F policy=@app.policy.toml -F files=@app.public/version;filename=docs/version";
    assert_eq!(api(&node, "modules/shop", form)["module"]["state"], "running");
    let address = listener(&peer, "cluster");
    let body = json!({ "address": address });
    api(&node, "peers", &format!("-d {body}"));
    visit(&node, 1);
    assert_eq!(api(&node, "peers", "")[0]["state"], "alive");
    let snapshot = api(&node, "snapshot", "-X POST");
    assert_eq!(api(&node, "snapshots?verify=true", ""), json!([snapshot]));

    site.write("job.wasm", guest("command"));
    site.write("job.policy.toml", GRANTS);
    site.write("job.env", "ARGUMENTS=print 1");
    let job =
        api(&node, "modules/job/run", "-F component=@job.wasm -F policy=@job.policy.toml -F env=<job.env");
    assert_eq!((&job["exit_code"], &job["stderr"]), (&json!(1), &json!("an error\n")));

    // After a crash the node has a new port, so only the stored address can bring the two together.
    drop(node);
    let node = site.serve("a", "--listen 127.0.0.1:0");
    visit(&node, 2);
    assert_eq!(api(&node, "peer-addresses", ""), json!([body]));
    api(&node, &format!("peers/{address}"), "-X DELETE");
    assert_eq!(api(&node, "peer-addresses", ""), json!([]));

    site.numax("snapshot restore a/snapshots/latest --data restored").expect(0, &[]);
    let restored = site.serve("restored", "");
    assert_eq!(api(&restored, "keys/visits", "")[0]["value"], 1);
    restored.call("POST peers", body.to_string()).problem(409, "--listen");
}
