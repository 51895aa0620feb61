//! Commands and routes that take a file or a default in the place of a name or an address.

use std::fs;

use super::support::{EMPTY, EMPTY_SHA256, Site, form, policy};

#[test]
fn a_module_is_posted_with_its_name_as_a_part() {
    let site = Site::new();
    let node = site.serve("d", "");
    let policy = policy("/*");
    let parts =
        [("component", EMPTY), ("policy", policy.as_bytes()), ("files:version", b"1"), ("name", b"shop")];
    node.call("POST modules", form(&parts[..3])).problem(400, "no `name` part");
    node.call("POST modules?dry_run=true", form(&parts)).expect(200, EMPTY_SHA256);
    node.call("POST modules", form(&parts)).expect(201, EMPTY_SHA256);
    node.call("POST modules", form(&parts)).expect(200, EMPTY_SHA256);
    assert_eq!(node.get("modules/shop")["state"], "running");
    node.upload("other", &parts).problem(400, "the `name` part says");
}

#[test]
fn a_module_is_reloaded_by_its_file() {
    let site = Site::new();
    site.write_app(EMPTY, "1");
    site.write("other/app.wasm", EMPTY);
    site.write("numax.toml", "[[module]]\npath = 'app.wasm'\nname = 'shop'\n");
    let node = site.serve("d", "");
    for arguments in
        ["app.wasm --data d", "./other/../app.wasm --data d", &format!("app.wasm --node {}", node.url)]
    {
        assert!(
            site.numax(&format!("reload {arguments}")).expect(0, &[]).out.starts_with("shop is reloaded")
        );
    }
    site.numax("reload other/app.wasm --data d").expect(1, &["no module runs from", "numax deploy"]);
    site.numax("reload typo/app.wasm --data d").expect(1, &["no module runs from"]);
    assert_eq!(node.get("modules/shop")["reloads"], 3);
}

#[test]
fn listeners_have_default_addresses() {
    let site = Site::new();
    for (flags, addresses) in [
        ("--api --dashboard", ["127.0.0.1:9102", "127.0.0.1:9101"]),
        ("--api :1 --dashboard=:2", [":1", ":2"]),
        ("--api-listen :1 --dashboard-listen :2", [":1", ":2"]),
    ] {
        let shown = site.numax(&format!("config show {flags}")).expect(0, &[]).out;
        let found = shown.lines().filter_map(|line| line.split('"').nth(1));
        assert_eq!(Vec::from_iter(found), addresses, "{shown}");
    }
    // A component after the flag is not its address. Without a token, nothing listens.
    site.write_app(EMPTY, "1");
    site.spawn("serve", "serve --api app.wasm").end().expect(2, &["the API needs a token"]);
}

#[test]
fn a_configuration_is_validated_by_its_file() {
    let site = Site::new();
    site.write("numax.toml", "wrong");
    site.write("other.toml", "[limits]\nanti_entropy_interval = '5s'\n");
    assert_eq!(site.numax("config validate other.toml").expect(0, &[]).err, "");
    site.write("other.toml", "[limits]\nanti_entropy_interval = 'soon'\n");
    site.numax("config validate other.toml").expect(2, &["other.toml:2"]);
    fs::remove_file(site.path().join("other.toml")).unwrap();
    site.numax("config validate other.toml").expect(2, &["cannot read", "other.toml"]);
}
