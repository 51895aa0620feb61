//! Uploading, stopping and removing modules.

use serde_json::json;

use super::support::{
    EMPTY, EMPTY_SHA256, GRANTS, Node, Part, Reply, Site, fetch, form, guest, head, policy, send, until,
};

fn upload(node: &Node, target: &str, component: &[u8], version: &str, more: &[Part]) -> Reply {
    let policy = policy("/*");
    let parts =
        [("component", component), ("policy", policy.as_bytes()), ("files:version", version.as_bytes())];
    node.upload(target, &[&parts, more].concat())
}

fn count(site: &Site, folder: &str) -> usize {
    std::fs::read_dir(site.path().join(folder)).unwrap().count()
}

#[test]
fn a_bad_upload_changes_nothing() {
    let site = Site::new();
    let node = site.serve("d", "");
    let version = upload(&node, "app", EMPTY, "1", &[]).expect(201, EMPTY_SHA256).json()["version"].clone();
    upload(&node, "app", b"<html>", "2", &[]).problem(422, "WebAssembly");
    upload(&node, "other", EMPTY, "2", &[]).problem(409, "/*");
    upload(&node, "other?dry_run=true", EMPTY, "2", &[]).problem(409, "/*");
    upload(&node, "app?dryrun=true", EMPTY, "2", &[]).problem(400, "dry_run");
    for name in ["..%2Fapp", "%2E%2E", "a%00", &"a".repeat(300)] {
        upload(&node, name, EMPTY, "2", &[]).problem(422, "not a valid module name");
        node.call(&format!("DELETE modules/{name}"), "").problem(404, "no module");
    }
    let absolute = format!("files:{}", site.path().join("escaped").display());
    for (part, status, words) in [
        ("files:../escaped", 422, "not a valid path"),
        (&absolute, 422, "not a valid path"),
        ("files:version/inner", 422, "both a static file"),
        ("files:version", 400, "twice"),
        ("files", 400, "filename"),
        ("env", 400, "NAME=VALUE"),
        ("signature", 422, "signature app.policy.toml.sig is refused"),
        ("polcy", 400, "unknown part"),
    ] {
        upload(&node, "app", EMPTY, "2", &[(part, b"x")]).problem(status, words);
    }
    for (policy, words) in [
        ("[capabilities]\nnetwork.srve = true", "app.policy.toml:2"),
        ("capabilities.fs = [{ host = 'data', guest = '/d' }]", "absolute path"),
    ] {
        node.upload("app", &[("component", EMPTY), ("policy", policy.as_bytes())]).problem(422, words);
    }
    node.upload("app", &[("component", EMPTY)]).problem(400, "no `policy` part");
    let whole =
        form(&[("component", EMPTY), ("policy", policy("/*").as_bytes()), ("files:version", b"22222222")]);
    node.call("PUT modules/app", &whole[..whole.len() - 25]).problem(400, "incomplete");
    send(&node.url, &head("PUT modules/app", 1 << 30), &[]).problem(413, "128 MiB");
    send(&node.url, &head("PUT modules/app", 2).replace("multipart/form-data", "application/json"), b"{}")
        .problem(415, "multipart");
    node.call("POST modules/app/activate", r#"{"version":"../other"}"#).problem(404, "no version");
    node.call("DELETE modules/app?dry_run=true", "").problem(400, "dry_run");

    let plan =
        upload(&node, "app?dry_run=true", EMPTY, "2", &[("env", b"KEY=secret")]).expect(200, "").json();
    assert_eq!((&plan["changed"], &plan["previous"]), (&json!(["env KEY: added"]), &version));
    assert_eq!((node.page("/version").body.as_str(), &node.get("modules/app")["version"]), ("1", &version));
    assert_eq!([count(&site, "d/uploaded-modules"), count(&site, "d/uploaded-modules/app")], [1, 2]);
}

#[test]
fn the_old_version_serves_while_an_init_fails_or_hangs() {
    let site = Site::new();
    let reactor = guest("examples/reactor");
    let node = site.serve("d", "");
    let failing: &[Part] = &[("env", b"FAIL_INIT=no shelf")];
    upload(&node, "app", &reactor, "0", failing).problem(409, "no shelf");
    assert_eq!(node.get("modules"), json!([]));
    upload(&node, "app", EMPTY, "1", &[]).expect(201, "");
    upload(&node, "app", &reactor, "2", failing).problem(409, "no shelf");
    assert_eq!((node.page("/version").body, &node.get("node")["troubles"]), ("1".to_owned(), &json!([])));

    drop(node);
    let node = site.serve("d", "");
    std::thread::scope(|scope| {
        let waiting: Part = ("env", b"WAIT_IN_INIT=yes");
        let node = &node;
        let reactor = &reactor;
        scope.spawn(move || upload(node, "app", reactor, "3", &[waiting]).expect(200, ""));
        scope.spawn(move || {
            node.upload("new", &[("component", reactor), ("policy", GRANTS.as_bytes()), waiting])
                .expect(201, "")
        });
        until("both are in init", || node.call("GET keys/initing", "").json()[0]["value"] == 2);
        upload(node, "app", EMPTY, "4", &[]).problem(409, "in progress");
        for request in ["DELETE modules/app", "POST modules/app/stop", "POST modules/app/reload"] {
            node.call(request, "").problem(409, "in progress");
        }
        assert_eq!(node.page("/version").body, "1");
        node.call("GET ready", "").expect(200, "ready");
        site.numax("set go now --data d").expect(0, &[]);
    });
    assert_eq!(node.page("/version").body, "3");

    site.numax("remove go --data d").expect(0, &[]);
    let mut reload = site.spawn("reload", "reload app --data d");
    reload.line("compiling and reloading app on d");
    site.numax("set go now --data d").expect(0, &[]);
    reload.end().expect(0, &[]);
}

#[test]
fn stopping_and_removing_survive_a_restart() {
    let site = Site::new();
    let node = site.serve("d", "");
    site.write("d/uploaded-modules/app/0123456789abcdef/notes", "not written by numax");
    for version in ["1", "2", "3"] {
        upload(&node, "app", EMPTY, version, &[]);
    }
    assert_eq!(count(&site, "d/uploaded-modules/app"), 4, "the record, two versions and the foreign folder");
    site.numax(&format!("stop app --node {}", node.url)).expect(0, &[]);
    assert_eq!(node.page("/version").status, 503);

    drop(node);
    let node = site.serve("d", "");
    node.call("GET ready", "").expect(503, "unavailable");
    node.call("POST modules/app/reload", "").problem(409, "numax start");
    let table = site.numax("modules --node d").expect(0, &[]).out;
    assert!(table.contains("stopped") && table.contains(&EMPTY_SHA256[..12]), "{table}");
    upload(&node, "app", EMPTY, "4", &[]).expect(200, "stopped");
    site.numax("start app --data d").expect(0, &[]);
    assert_eq!(node.page("/version").body, "4");
    site.numax("undeploy app --data d").expect(0, &[]);
    site.numax("undeploy app --data d").expect(1, &["no module is called app"]);

    drop(node);
    assert_eq!(site.serve("d", "").get("modules"), json!([]));
    assert_eq!(count(&site, "d/uploaded-modules/app"), 1);
    assert_eq!(count(&site, "d/uploaded-modules/app/0123456789abcdef"), 1);
}

#[test]
fn a_stopped_module_keeps_its_routes_until_it_is_removed() {
    let site = Site::new();
    let node = site.serve("d", "");
    // These uploads also show that the folder of static files may be empty.
    let narrow = |node: &Node, name: &str| {
        node.upload(name, &[("component", EMPTY), ("policy", policy("/version").as_bytes())])
    };
    upload(&node, "all", EMPTY, "from all", &[]).expect(201, "");
    narrow(&node, "narrow").expect(201, "");
    node.call("POST modules/narrow/stop", "").expect(200, "");
    node.page("/version").expect(503, "");

    drop(node);
    let node = site.serve("d", "");
    node.page("/version").expect(503, "");
    narrow(&node, "third").problem(409, "/version");
    node.call("POST modules/narrow/start", "").expect(200, "");
    node.page("/version").expect(404, "");
    node.call("POST modules/narrow/stop", "").expect(200, "");
    site.numax("undeploy narrow --data d").expect(0, &[]);
    node.page("/version").expect(200, "from all");
}

fn upload_with_folder(node: &Node, name: &str, folder: &std::path::Path, write: bool) -> Reply {
    let grant = format!("fs = [{{ host = '{}', guest = '/f', write = {write} }}]\n[http]", folder.display());
    let policy = policy(&format!("/{name}")).replace("[http]", &grant);
    node.upload(name, &[("component", EMPTY), ("policy", policy.as_bytes())])
}

#[test]
fn a_stopped_module_keeps_its_folders_until_it_is_removed() {
    let site = Site::new();
    site.write("f/sub/file", "");
    let node = site.serve("d", "");
    let folder = site.path().join("f");
    upload_with_folder(&node, "reader", &folder.join("sub"), false).expect(201, "");
    node.call("POST modules/reader/stop", "").expect(200, "");
    upload_with_folder(&node, "writer", &folder, true)
        .problem(422, "a module that writes there could replace");
    site.numax("undeploy reader --data d").expect(0, &[]);
    upload_with_folder(&node, "writer", &folder, true).expect(201, "");
}

#[test]
fn a_node_is_not_ready_while_its_configured_module_cannot_serve() {
    let site = Site::new();
    site.write_app(b"broken", "1");
    let mut node = site.serve("d", "app.wasm --observability-listen 127.0.0.1:0");
    let probes = node.process.line("metrics on ").replace("metrics on ", "").replace("/metrics", "");
    fetch(&probes, "/ready").expect(503, "unavailable");
    fetch(&probes, "/health").expect(200, "");
    site.write("app.wasm", EMPTY);
    node.call("POST modules/app/reload", "").expect(200, EMPTY_SHA256);
    fetch(&probes, "/ready").expect(200, "ready");
    for (action, ready) in [("stop", 503), ("stop", 503), ("start", 200)] {
        node.call(&format!("POST modules/app/{action}"), "").expect(200, EMPTY_SHA256);
        fetch(&probes, "/ready").expect(ready, "");
        upload(&node, "app", EMPTY, "2", &[]).problem(409, "numax.toml");
        node.call("DELETE modules/app", "").problem(409, "numax.toml");
    }
}

#[test]
fn commands_and_logs_work_on_a_remote_node() {
    let site = Site::new();
    let node = site.serve("d", "");
    let remote = format!("--node {} --token-file token", node.url);
    let mut follower = site.spawn("follower", &format!("logs app --follow --json {remote}"));
    let job = r#"(module (import "nx" "crdt_gcounter_inc" (func $inc (param i32 i32 i64) (result i32)))
        (memory (export "memory") 1) (data (i32.const 0) "a")
        (func (export "run") (drop (call $inc (i32.const 0) (i32.const 1) (i64.const 1)))))"#;
    site.write("job.wasm", wat::parse_str(job).unwrap());
    site.write("job.policy.toml", GRANTS);
    assert_eq!(
        site.numax(&format!("run job.wasm --print-gcounter a {remote}")).expect(0, &[]).out,
        "a = 1\n"
    );
    site.numax(&format!("deploy job.wasm {remote}")).expect(1, &["is a command", "numax run"]);
    upload(&node, "app", EMPTY, "1", &[]).expect(201, "");
    assert!(follower.first_line().contains("switched version"));
    let logs = |flags: &str| site.numax(&format!("logs {flags} {remote}")).expect(0, &[]).out;
    assert!(logs("").contains("INFO API change: PUT /api/v1/modules/app status=201"));
    assert!(!logs("--level warn").contains("INFO"));

    // A one-off command exits, although its datastore has an uploaded module.
    drop(node);
    assert_eq!(site.numax("run job.wasm --data d --print-gcounter a").expect(0, &[]).out, "a = 2\n");
}

/// These files are format 1. Every later release must start from them, so do not change them.
#[test]
fn uploads_and_peers_of_format_1_are_restored() {
    let site = Site::new();
    let peer = site.serve("peer", "--listen 127.0.0.1:0");
    drop(site.serve("d", ""));
    let write = |name: &str, content: &[u8]| site.write(&format!("d/uploaded-modules/{name}"), content);
    write(
        "app/module.json",
        br#"{"format":1,"active":"00000000000000a1","previous":null,"staged":null,"stopped":false}"#,
    );
    let manifest =
        json!({ "format": 1, "id": "00000000000000a1", "sha256": EMPTY_SHA256, "env": { "A": "b" } });
    write("app/00000000000000a1/version.json", manifest.to_string().as_bytes());
    write("app/00000000000000a1/app.wasm", EMPTY);
    write("app/00000000000000a1/app.policy.toml", policy("/*").as_bytes());
    write("app/00000000000000a1/app.public/version", b"1");
    write("future/module.json", br#"{"format":999}"#);
    site.write(
        "d/added-peers.json",
        json!({ "format": 1, "addresses": [peer.listener("cluster")] }).to_string(),
    );
    let node = site.serve("d", "--listen 127.0.0.1:0");
    assert_eq!(node.page("/version").body, "1");
    node.call("GET modules/future", "").expect(200, "needs a newer version");
    until("the peer is found", || node.get("peers")[0]["state"] == "alive");
}
