//! Docker's `config.json` and its credential helpers.

use std::process::Command;

use serde_json::{Value, json};

use super::Setup;

/// `ada:new` in base64.
const LOGIN: &str = "YWRhOm5ldw==";

impl Setup {
    /// Everybody may pull from this registry, and only `ada` may push.
    fn with_password() -> Self {
        let mut setup = Self::new();
        setup.variables.push(("PATH", setup.path("bin").display().to_string()));
        setup.registry.state().headers = "www-authenticate: Basic realm=\"test\"\r\n".to_owned();
        setup.registry.rule(|request| {
            let is_ada = request.header("authorization") == Some(&format!("Basic {LOGIN}"));
            (!is_ada && request.method != "GET").then(|| (401, String::new()))
        });
        setup
    }

    fn store_login(&self, entry: &Value) {
        self.write(
            ".docker/config.json",
            json!({ "auths": { self.registry.address.to_string(): entry } }).to_string(),
        );
    }

    fn install_helper(&self, script: &str) {
        self.write("bin/docker-credential-cloud", format!("#!/bin/sh\nread server\n{script}\n"));
        let status = Command::new("chmod").arg("+x").arg(self.path("bin/docker-credential-cloud")).status();
        assert!(status.unwrap().success());
    }

    /// The problem stops a push, but no pull that needs no login.
    #[track_caller]
    fn assert_problem(&self, words: &str) {
        self.numax("push app.wasm APP:2").expect(1, &["denied access", words]);
        self.numax("check APP:1").expect(0, &[]);
    }
}

#[test]
fn a_problem_of_a_helper_is_named() {
    let setup = Setup::with_password();
    let for_registry = json!({ "credHelpers": { setup.registry.address.to_string(): "cloud" } });
    for config in [for_registry, json!({ "credsStore": "cloud" })] {
        setup.write(".docker/config.json", config.to_string());
        setup.install_helper(r#"echo '{"Username":"ada","Secret":"new"}'"#);
        setup.push();
        setup.install_helper(r#"echo '{"Username":"<token>","Secret":"new"}'"#);
        setup.assert_problem("the stored identity token is not accepted");
        for (script, words) in [
            ("echo 'run cloud login' >&2; exit 1", "docker-credential-cloud failed: run cloud login"),
            ("exit 1", "docker-credential-cloud failed without a message"),
            ("echo nonsense", "docker-credential-cloud printed no credentials"),
            ("echo 'credentials not found in native keychain'; exit 1", "log in with `docker login"),
        ] {
            setup.install_helper(script);
            setup.assert_problem(words);
        }
        std::fs::remove_dir_all(setup.path("bin")).unwrap();
        setup.assert_problem("docker-credential-cloud cannot be run");
        setup
            .numax("check APP:3")
            .expect(1, &["does not have it", "if it is private: the credential helper"]);
    }
}

#[test]
fn a_problem_of_the_file_is_named_and_empty_values_are_none() {
    let setup = Setup::with_password();
    for entry in [
        json!({ "auth": LOGIN, "identitytoken": "" }),
        json!({ "auth": "", "username": "ada", "password": "new" }),
    ] {
        setup.store_login(&entry);
        setup.push();
    }
    for (entry, words) in [
        (json!({ "auth": "" }), "log in with `docker login"),
        (json!({ "auth": "!" }), "config.json has an invalid `auth`"),
        (json!({ "identitytoken": "refresh" }), "the stored identity token is not accepted"),
        (json!(1), "config.json has a value of the wrong type"),
    ] {
        setup.store_login(&entry);
        setup.assert_problem(words);
    }
    setup.write(".docker/config.json", "{\n\"auths\":");
    setup.assert_problem("config.json cannot be read: EOF while parsing a value at line 2");
    std::fs::remove_file(setup.path(".docker/config.json")).unwrap();
    setup.write(".docker/config.json/folder", "");
    setup.assert_problem("config.json cannot be read");
}

#[test]
fn a_password_or_an_identity_token_is_exchanged_for_a_token() {
    let setup = Setup::new();
    let realm = format!("http://{}/token", setup.registry.address);
    setup.registry.state().headers = format!("www-authenticate: Bearer realm=\"{realm}\",service=\"s\"\r\n");
    setup.registry.rule(|request| {
        let login = request.header("authorization");
        let form = String::from_utf8_lossy(&request.body);
        let token = |token| Some((200, json!({ "access_token": token }).to_string()));
        match (request.target.starts_with("/token"), login) {
            (true, None) if form.contains("service=s&grant_type=refresh_token&refresh_token=new&") => {
                token("ada")
            }
            (true, Some(login)) if login.ends_with(LOGIN) => token("ada"),
            (true, None) if form.is_empty() => token("guest"),
            (false, Some("Bearer ada")) => None,
            (false, Some("Bearer guest")) if request.method == "GET" => None,
            _ => Some((401, String::new())),
        }
    });
    for entry in [json!({ "auth": LOGIN }), json!({ "auth": "MDA6", "identitytoken": "new" })] {
        setup.store_login(&entry);
        setup.push();
    }
    setup.store_login(&json!({ "identitytoken": "old" }));
    setup.assert_problem("the stored identity token is not accepted");
    setup.store_login(&json!({ "username": "ada", "password": "old" }));
    setup.assert_problem("the stored password is not accepted");
}

#[test]
fn another_server_gets_no_credentials_through_a_redirect_or_an_upload_location() {
    let setup = Setup::with_password();
    let storage = Setup::new();
    setup.store_login(&json!({ "auth": LOGIN }));
    storage.registry.rule(|request| request.header("authorization").map(|_| (400, String::new())));
    let locate = |path: &str| {
        let location = format!("location: http://{}/v2/{path}", storage.registry.address);
        setup.registry.state().headers = format!("www-authenticate: Basic realm=\"test\"\r\n{location}\r\n");
    };
    locate("uploads/?state=1");
    // The two servers share no storage, so the first one cannot confirm an upload.
    setup.registry.rule(|request| match request.header("authorization") {
        None => Some((401, String::new())),
        Some(_) => (request.method == "HEAD").then(|| (403, String::new())),
    });
    setup.push();
    let blobs = storage.registry.state().stored.clone();
    assert_eq!(blobs.len(), 2);

    let (digest, _) = blobs.first_key_value().unwrap();
    let redirected = digest.clone();
    locate(digest);
    setup.registry.state().stored.extend(blobs.clone());
    setup.registry.rule(move |request| request.target.ends_with(&redirected).then(|| (307, String::new())));
    setup.numax("check APP:1").expect(0, &[]);
}

#[test]
fn the_secret_of_a_failing_helper_is_not_shown() {
    let setup = Setup::with_password();
    setup.write(".docker/config.json", json!({ "credsStore": "cloud" }).to_string());
    setup.install_helper(r#"echo 'expired {"Username":"ada","Secret":"hunter2"}'; exit 1"#);
    let ended = setup.numax("push app.wasm APP:1").expect(1, &["docker-credential-cloud failed: expired"]);
    assert!(!ended.err.contains("hunter2"), "{}", ended.err);
}

#[test]
fn the_file_may_have_null_values_and_a_byte_order_mark() {
    let setup = Setup::with_password();
    let auths = json!({ setup.registry.address.to_string(): { "auth": LOGIN }, "other.example": null });
    setup.write(".docker/config.json", format!("\u{feff}{}", json!({ "auths": auths, "credHelpers": null })));
    setup.push();
    let marked = format!("\u{feff}{}", json!({ "auths": auths }));
    setup.write(".docker/config.json", marked.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>());
    setup.push();
    setup.write(".docker/config.json", b"{\0}\0");
    setup.assert_problem("line 1 is not UTF-8");
}
