//! Variables that a module names and the node supplies.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};

use super::support::{GRANTS, Node, Site, TOKEN, guest, send, until};
use crate::program::{Running, run_with};

/// Adds a module that serves `/NAME` and returns its environment. The result is its entry for `numax.toml`.
fn module(site: &Site, name: &str, variables: &[&str]) -> String {
    site.write(&format!("{name}.wasm"), guest("examples/calls"));
    site.write(&format!("{name}.policy.toml"), format!("{GRANTS}[http]\nroutes = ['/{name}']\n"));
    format!("[[module]]\npath = '{name}.wasm'\nvariables = {variables:?}\n")
}

fn environment(http: &str, module: &str) -> String {
    let call = "wasi:cli/environment#get-environment";
    let head = format!("POST /{module} HTTP/1.0\r\nhost: test\r\ncontent-length: {}\r\n\r\n", call.len());
    send(http, &head, call.as_bytes()).expect(200, "").body
}

fn serve(site: &Site, flags: &str, variables: &[(&str, &str)]) -> Node {
    let line = format!("serve --data d --http 127.0.0.1:0 --api-listen 127.0.0.1:0 {flags}");
    let mut process = Running::with(site.path(), "d", &Vec::from_iter(line.split_whitespace()), variables);
    let url = process.line("API on ").trim_start_matches("API on ").trim_end_matches("/api/v1").to_owned();
    Node { process, url }
}

/// Waits until the node's report on the module has this text, and returns the report.
fn report(node: &Node, module: &str, words: &str) -> String {
    let mut report = String::new();
    until(&format!("{module} reports {words}"), || {
        report = node.get("cluster")["nodes"][0]["versions"][module].to_string();
        report.contains(words)
    });
    report
}

/// Replaces a file in one step.
fn replace(site: &Site, file: &str, content: impl AsRef<[u8]>) {
    site.write("new", content);
    fs::rename(site.path().join("new"), site.path().join(file)).unwrap();
}

#[test]
fn the_most_specific_source_wins() {
    let site = Site::new();
    let names = ["A", "B", "C", "D", "E"];
    site.write("numax.toml", module(&site, "shop", &names) + &module(&site, "blog", &names));
    for (file, value) in [("A", "dir\n"), ("D", "dir"), ("blog.A", "own-dir\r\n"), ("UNNAMED", "dir")] {
        site.write(&format!("s/{file}"), value);
    }
    site.write("vars", "A=file\nB=file\nblog.D=own-file\n");
    let variables = [("A", "env"), ("B", "env"), ("C", "env"), ("E", "shell"), ("NX_API_TOKEN", TOKEN)];
    let node = serve(&site, "--secrets-dir s --env-file vars --env E", &variables);
    for (name, expected) in
        [("shop", "E=shell A=dir B=file C=env D=dir"), ("blog", "E=shell A=own-dir B=file C=env D=own-file")]
    {
        report(&node, name, "running");
        assert_eq!(environment(&node.listener("http"), name), expected);
    }
    site.numax("run shop.wasm --env NOT_EXPORTED").expect(2, &["NOT_EXPORTED", "export it"]);
}

#[test]
fn files_are_read_as_people_save_them() {
    let site = Site::new();
    site.write("numax.toml", module(&site, "shop", &["A", "B", "C", "D"]));
    site.write("s/A", "\u{feff}marked\r\n");
    let text = "\u{feff}B=\"two\" # note\r\nC=''\r\nD='$a # b'\r\nUNUSED= # note\r\n";
    site.write("vars", Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes)));
    let node = serve(&site, "--secrets-dir s --env-file vars", &[("NX_API_TOKEN", TOKEN)]);
    report(&node, "shop", "running");
    assert_eq!(environment(&node.listener("http"), "shop"), "A=marked B=two C= D=$a # b");

    replace(&site, "s/A", "");
    report(&node, "shop", "the file is empty");
    assert!(environment(&node.listener("http"), "shop").starts_with("A=marked "));
}

#[test]
fn a_module_does_not_start_with_an_empty_or_ambiguous_value() {
    for (file, content, words) in [
        ("s/KEY", "", "s/KEY: the file is empty"),
        ("s/KEY", "\n", "s/KEY: the file is empty"),
        ("s/KEY", "hunter2\n\n", "ends with spaces or a blank line"),
        ("vars", "", "vars: the file is empty"),
        ("vars", "KEY=", "the value of KEY is empty"),
        ("vars", "KEY= # hunter2", "may start a comment"),
        ("vars", r#"KEY="hunter2\nsecond""#, "has a backslash"),
        ("vars", "OTHER=1", "KEY is empty in the node's environment"),
    ] {
        let site = Site::new();
        site.write(
            "app.wasm",
            wat::parse_str(r#"(module (memory (export "memory") 1) (func (export "run")))"#).unwrap(),
        );
        site.write("app.policy.toml", "capabilities.env = ['*']");
        site.write("numax.toml", "[[module]]\npath = 'app.wasm'\nvariables = ['KEY']");
        site.write(file, content);
        let args = ["run", "--secrets-dir", "s", "--env-file", "vars"];
        let ended =
            run_with(site.path(), &args, &[("KEY", ""), ("NX_LOG_LEVEL", "error")]).expect(1, &[words]);
        assert!(!ended.err.contains("hunter2"), "{}", ended.err);
    }
    let site = Site::new();
    run_with(site.path(), &["run", "app.wasm", "--env", "KEY"], &[("KEY", "")]).expect(2, &["is empty"]);
}

#[test]
fn a_module_does_not_get_the_secrets_of_its_node() {
    let site = Site::new();
    let modules = [
        ("api", "NX_API_TOKEN", "reserved for the node"),
        ("bucket", "AWS_SECRET_ACCESS_KEY", "call the entry bucket.AWS_SECRET_ACCESS_KEY"),
        ("file", "reader", "a token or key of the node"),
        ("strict", "KEY", "does not grant the variable KEY"),
        ("folder", "KEY", "the variables of all modules"),
    ];
    site.write(
        "numax.toml",
        String::from_iter(modules.map(|(name, variable, _)| module(&site, name, &[variable]))),
    );
    site.write("strict.policy.toml", "capabilities.network.serve = true\nhttp.routes = ['/strict']\n");
    site.write(
        "folder.policy.toml",
        format!("{GRANTS}fs = [{{ host = 's', guest = '/s' }}]\n[http]\nroutes = ['/folder']\n"),
    );
    site.write("s/reader", "read-token-for-tests-hunter2");
    site.write("s/KEY", "hunter2");
    let variables = [("NX_API_TOKEN", TOKEN), ("AWS_SECRET_ACCESS_KEY", "hunter2")];
    let node = serve(&site, "--secrets-dir s --api-read-token-file s/reader", &variables);
    for (name, _, words) in modules {
        let report = report(&node, name, words);
        assert!(report.contains("failing") && !report.contains("hunter2"), "{report}");
    }
    replace(&site, "s/bucket.AWS_SECRET_ACCESS_KEY", "its-own");
    report(&node, "bucket", "running");
    assert_eq!(environment(&node.listener("http"), "bucket"), "AWS_SECRET_ACCESS_KEY=its-own");
}

#[test]
fn a_changed_file_reloads_the_module_and_a_bad_one_does_not() {
    /// Ends the load also if the test fails.
    struct Done<'a>(&'a AtomicBool);
    impl Drop for Done<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    let site = Site::new();
    site.write("numax.toml", module(&site, "shop", &["KEY"]));
    let node = serve(&site, "--env-file vars", &[("NX_API_TOKEN", TOKEN)]);
    report(
        &node,
        "shop",
        "needs the variable KEY, which this node does not have; it looked in the file vars",
    );
    replace(&site, "vars", "KEY=hunter1");
    report(&node, "shop", "running");

    let http = node.listener("http");
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _done = Done(&is_done);
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                assert!(environment(&http, "shop").starts_with("KEY=hunter"));
                std::thread::sleep(std::time::Duration::from_millis(5));
            }
        });
        replace(&site, "vars", "KEY=hunter2");
        until("the module has the new value", || environment(&http, "shop") == "KEY=hunter2");
        replace(&site, "vars", "KEY='hunter3");
        assert!(!report(&node, "shop", "line 1 is not NAME=VALUE").contains("hunter"));
        assert_eq!(environment(&http, "shop"), "KEY=hunter2");
        let reloads = node.get("modules/shop")["reloads"].clone();
        replace(&site, "vars", "OTHER=1\nKEY=hunter2");
        report(&node, "shop", r#""trouble":null"#);
        assert_eq!(node.get("modules/shop")["reloads"], reloads, "the same value needs no reload");
    });
    for route in ["logs", "node", "modules", "config", "metrics"] {
        let body = node.call(&format!("GET {route}"), "").expect(200, "").body;
        assert!(!body.contains("hunter"), "{route}: {body}");
    }
}

#[test]
fn all_values_of_a_kubernetes_secret_change_at_once() {
    let site = Site::new();
    site.write("numax.toml", module(&site, "shop", &["PASSWORD", "USER_NAME"]));
    let link = |to: &str, name: &str| numax_os::files::symlink(to, site.path().join("s").join(name)).unwrap();
    let publish = |version: &str| {
        for name in ["PASSWORD", "USER_NAME"] {
            site.write(&format!("s/..{version}/{name}"), version);
        }
        link(&format!("..{version}"), "..data_tmp");
        fs::rename(site.path().join("s/..data_tmp"), site.path().join("s/..data")).unwrap();
    };
    publish("1");
    link("..data/PASSWORD", "PASSWORD");
    link("..data/USER_NAME", "USER_NAME");
    let node = serve(&site, "--secrets-dir s", &[("NX_API_TOKEN", TOKEN)]);
    report(&node, "shop", "running");

    publish("2");
    fs::remove_dir_all(site.path().join("s/..1")).unwrap();
    until("the module is reloaded", || node.get("modules/shop")["reloads"] == 1);
    assert_eq!(environment(&node.listener("http"), "shop"), "PASSWORD=2 USER_NAME=2");
}
