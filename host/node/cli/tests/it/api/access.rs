//! Tokens, hosts and TLS.

use super::support::{EMPTY, GRANTS, Site, TOKEN, head, send};
use crate::program::run;

const READ_TOKEN: &str = "read-token-for-tests";

#[test]
fn an_unprotected_api_does_not_start() {
    let site = Site::new();
    site.write("short", "secret");
    for (flags, words) in [
        ("127.0.0.1:0", "needs a token"),
        ("127.0.0.1:0 --api-read-token-file token", "needs a token"),
        ("127.0.0.1:0 --api-token-file missing", "cannot read the token file missing"),
        ("127.0.0.1:0 --api-token-file short", "at least 16"),
        ("127.0.0.1:0 --api-token-file token --api-read-token-file token", "are the same"),
        ("127.0.0.1:0 --api-token-file token --api-tls-key short", "no PEM certificate"),
        ("0.0.0.0:0 --api-token-file token", "behind_proxy"),
    ] {
        let line = format!("serve --data d --api-listen {flags}");
        run(site.path(), &Vec::from_iter(line.split(' '))).expect(2, &[words]);
    }
    site.numax("serve --data d --api-listen 127.0.0.1:0 --api-token-file token").expect(2, &["remove one"]);
    assert!(!site.path().join("d").exists());
    site.numax("config validate --api-listen 0.0.0.0:0").expect(2, &["behind_proxy"]);
    site.numax("config validate --api-listen 0.0.0.0:0 --api-behind-proxy true").expect(0, &[]);
    assert!(!site.numax("config show --effective --secrets").expect(0, &[]).out.contains(TOKEN));
}

#[test]
fn every_route_needs_a_token_and_every_change_the_admin_token() {
    let site = Site::new();
    site.write("secrets/read", READ_TOKEN);
    let mut node = site.serve("d", "--api-read-token-file secrets/read --api-hosts shop.test -vv");
    let altered =
        |request: &str, old: &str, new: &str| send(&node.url, &head(request, 0).replace(old, new), &[]);
    let document = node.get("openapi.json");
    let paths = document["paths"].as_object().unwrap();
    assert!(paths.len() > 20);
    for (path, operations) in paths {
        for method in operations.as_object().unwrap().keys() {
            let request =
                format!("{} {}", method.to_uppercase(), path["/api/v1/".len()..].replace(['{', '}'], ""));
            altered(&request, "authorization", "other").problem(401, "missing");
            altered(&request, TOKEN, &TOKEN[1..]).problem(401, "not valid");
            altered(&request, "localhost", "other.test").problem(421, "hosts");
            if method != "get" {
                altered(&request, TOKEN, READ_TOKEN).problem(403, "read-only");
            }
        }
    }
    assert!(
        !altered("GET config", TOKEN, READ_TOKEN).expect(200, "token_file").body.contains("token-for-tests")
    );
    altered("GET node", "localhost", "SHOP.test:9102").expect(200, "ready");
    node.call("GET nothing", "").problem(404, "no route");
    node.call("DELETE node", "").problem(405, "DELETE");
    node.call("POST commands", r#"{"path":"job.wasm","env":[]}"#).problem(403, "control socket");
    node.call("POST snapshot?location=elsewhere", "").problem(403, "control socket");
    node.call("POST peers", r#"{"address":"no port"}"#).problem(422, "HOST:PORT");

    // A module cannot be granted the folder of a token.
    let policy = format!(
        "{GRANTS}fs = [{{ host = {:?}, guest = '/s' }}]\n[http]\nfiles = 'public'",
        site.path().join("secrets")
    );
    node.upload("app", &[("component", EMPTY), ("policy", policy.as_bytes()), ("files:a", b"")])
        .problem(422, "API token");
    // The refusal arrives although the client is still sending.
    site.write_app(&vec![0; 8 << 20], "1");
    site.numax(&format!("deploy app.wasm --node {} --token-file secrets/read", node.url))
        .expect(3, &["read-only"]);

    site.write("token", "rotated-token-for-tests\r\n");
    node.call("GET node", "").problem(401, "not valid");
    altered("POST snapshot", TOKEN, "rotated-token-for-tests").expect(201, "");
    site.write("token", "");
    altered("GET node", TOKEN, "rotated-token-for-tests").problem(401, "not valid");
    altered("GET node", TOKEN, "").problem(401, "");
    node.process.signal("TERM");
    let log =
        node.process.end().expect(0, &["API change: POST /api/v1/snapshot status=201 client=127.0.0.1"]).err;
    assert!(!log.contains("token-for-tests"), "{log}");
}

#[test]
fn the_client_verifies_the_certificate_and_the_node_follows_a_renewal() {
    let site = Site::new();
    let issue = |trust: &str| {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        site.write("api.pem", made.cert.pem());
        site.write("api.key", made.signing_key.serialize_pem());
        site.write(trust, made.cert.pem());
    };
    issue("first.pem");
    let node = site.serve("d", "--api-tls-cert api.pem --api-tls-key api.key");
    let status =
        |trust: &str| site.numax(&format!("status --node {} --token-file token --ca-file {trust}", node.url));
    assert!(node.url.starts_with("https://") && status("first.pem").expect(0, &[]).out.contains("is ready"));
    site.numax(&format!("status --node {}", node.url.replace("https", "http")))
        .expect(1, &["write https://"]);
    issue("second.pem");
    status("first.pem").expect(1, &["certificate", "--ca-file"]);
    status("second.pem").expect(0, &[]);
    site.write("api.pem", "half written");
    status("second.pem").expect(0, &[]);
    run(site.path(), &["status", "--node", &node.url]).expect(2, &["--token-file"]);
}
