//! Asking a running node through its datastore.

use super::guests::guests;
use super::program::{Ended, Running, run, run_with};
use serde_json::Value;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

/// A node with one module that serves and one that reacts, on a datastore.
fn node(folder: &Path, data: &str) -> Running {
    let args =
        ["run", "reactor.wasm", "web.wasm", "--http", "127.0.0.1:0", "--node-name", "shop", "--data", data];
    let mut node = Running::start(folder, data, &args);
    ready(&mut node, folder, data);
    node
}

fn ready(node: &mut Running, folder: &Path, data: &str) {
    node.line("listening on http://");
    let start = Instant::now();
    while !run(folder, &["status", "--data", data]).out.contains(" is ready") {
        assert!(start.elapsed() < Duration::from_secs(120), "it does not get ready");
        node.alive();
    }
}

fn json(folder: &Path, args: &[&str]) -> Value {
    serde_json::from_str(&run(folder, args).expect(0, &[]).out).unwrap()
}

#[test]
fn a_running_node_says_how_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    for command in ["status", "modules", "peers"] {
        run(folder, &[command, "--data", "d"]).expect(1, &["no running node has d open"]);
    }
    let mut node = node(folder, "d");
    let status = run(folder, &["status", "--data", "d"]).expect(0, &[]).out;
    assert!(
        status.starts_with("shop is ready, since ") && status.contains("http       http://127"),
        "{status}"
    );
    // It is found where a node that is started here would be.
    run_with(folder, &["status"], &[("NX_DATASTORE_PATH", "d")]).expect(0, &[]);
    let status = json(folder, &["status", "--data", "d", "--json"]);
    assert_eq!((&status["state"], &status["troubles"]), (&"ready".into(), &Value::Array(Vec::new())));
    let modules = json(folder, &["modules", "--data", "d", "--json"]);
    let of = |module: &Value| (module["name"].clone(), module["kind"][0].clone(), module["state"].clone());
    let found: Vec<_> = modules.as_array().unwrap().iter().map(of).collect();
    let running = |name: &str, kind: &str| (name.into(), kind.into(), "running".into());
    assert_eq!(found, [running("reactor", "reactive"), running("web", "http")]);
    assert_eq!(modules[0]["instances"], 1);
    assert_eq!(json(folder, &["peers", "--data", "d", "--json"]), Value::Array(Vec::new()));

    // A copy of its datastore does not lead to it.
    std::fs::create_dir(folder.join("copy")).unwrap();
    std::fs::copy(folder.join("d/control.json"), folder.join("copy/control.json")).unwrap();
    run(folder, &["status", "--data", "copy"]).expect(1, &["no running node has copy open"]);

    node.signal("TERM");
    node.end().expect(0, &[]);
    assert!(!folder.join("d/control.json").exists() && !folder.join("d/control.sock").exists());
}

#[test]
fn who_has_edited_a_policy_that_does_not_count_yet_is_told() {
    let project = tempfile::tempdir().unwrap();
    let folder = &project.path().join("dist");
    std::fs::create_dir(folder).unwrap();
    guests(folder);
    let built = folder.join("web.policy.toml");
    let source = project.path().join("policy.toml");
    let policy = std::fs::read_to_string(&built).unwrap();
    std::fs::write(&built, format!("{}\n{policy}", numax_policy::BUILT)).unwrap();
    std::fs::write(&source, &policy).unwrap();
    let _node = node(folder, "d");
    let commands: [&[&str]; 3] = [
        &["reload", "web", "--data", "d"],
        &["check", "web.wasm"],
        &["policy", "sign", "web.wasm", "--data", "d"],
    ];
    let told = || {
        commands
            .map(|args| run(folder, args).expect(0, &[]).err.contains("policy.toml differs from the copy"))
    };
    assert_eq!(told(), [false; 3]);
    std::fs::write(&source, format!("{policy}time = true\n")).unwrap();
    assert_eq!(told(), [true; 3]);
    std::fs::write(&source, "version = 1\n").unwrap();
    for args in commands {
        run(folder, args).expect(1, &["web.policy.toml grants more than"]);
    }
}

#[test]
fn a_module_is_reloaded_on_one_node_after_the_other_until_one_refuses() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    let nodes = ["a", "b"].map(|data| node(folder, data));
    let both = ["--node", "a", "--node", "b"];
    let reloaded = run(folder, &[&["reload", "web"], &both[..]].concat()).expect(0, &[]);
    assert_eq!(reloaded.out, "web is reloaded on a\nweb is reloaded on b\n");
    assert_eq!(json(folder, &["reload", "reactor", "--data", "a", "--json"])["reloads"], 1);
    run(folder, &[&["reload", "shop"], &both[..]].concat())
        .expect(1, &["a did not reload shop: no module is called shop", "b was skipped"]);
    // The same component, with an import that no node has.
    let mut wasm = std::fs::read(folder.join("web.wasm")).unwrap();
    let known = b"numax:runtime/counters";
    let unknown = b"numax:runtime/abacuses";
    while let Some(at) = wasm.windows(known.len()).position(|name| name == known) {
        wasm[at..at + known.len()].copy_from_slice(unknown);
    }
    std::fs::write(folder.join("web.wasm"), wasm).unwrap();
    run(folder, &["reload", "web", "--data", "a"]).expect(1, &["numax:runtime/abacuses"]);
    assert_eq!(json(folder, &["modules", "--data", "a", "--json"])[1]["state"], "running");
    std::fs::write(folder.join("web.policy.toml"), "version = 1\n[capabilities]\nnetwork.srve = true\n")
        .unwrap();
    run(folder, &["reload", "web", "--data", "a"]).expect(1, &["network.srve", "did you mean"]);
    for mut node in nodes {
        node.signal("TERM");
        node.end().expect(0, &[]);
    }
}

#[test]
fn a_watched_module_follows_its_files() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    let policy = folder.join("web.policy.toml");
    let text = std::fs::read_to_string(&policy).unwrap();
    std::fs::write(&policy, "version = 0\n").unwrap();
    let mut node = Running::start(
        folder,
        "node",
        &["run", "web.wasm", "--watch", "--http", "127.0.0.1:0", "--data", "d"],
    );
    node.line("error: ");
    // It stays, and waits for who mends it.
    std::fs::write(&policy, &text).unwrap();
    node.line("reloaded module=\"web\"");
    std::fs::write(&policy, text.replace("version", "vresion")).unwrap();
    node.line("web was not reloaded, and the old version keeps running");
    let modules = json(folder, &["modules", "--data", "d", "--json"]);
    assert_eq!((&modules[0]["state"], &modules[0]["reloads"]), (&"running".into(), &1.into()));
    node.signal("TERM");
    node.end().expect(0, &[]);
}

/// A command beside the other guests, on the datastore of their node.
fn command(folder: &Path, what: &str) -> Vec<String> {
    let policy = "version = 1\n[capabilities]\ncounters = [\"*\"]\nenv = [\"*\"]\ntime = true\n";
    std::fs::copy(super::guests::built::built().join("command.wasm"), folder.join("job.wasm")).unwrap();
    std::fs::write(folder.join("job.policy.toml"), policy).unwrap();
    let what = format!("ARGUMENTS={what}");
    ["run", "job.wasm", "--data", "d", "--env", &what].map(str::to_owned).to_vec()
}

#[test]
fn a_command_runs_on_the_node_that_has_its_datastore() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    let ask = |what: &str, more: &[&str]| {
        let args = command(folder, what);
        run(folder, &args.iter().map(String::as_str).chain(more.iter().copied()).collect::<Vec<_>>())
    };
    let both = |count: u64| {
        let printed = ask("print 0", &["--print-gcounter", "a"]).expect(0, &["an error"]);
        assert_eq!(printed.out, format!("{}\na = {count}\n", "o".repeat(100_000)));
        ask("print 1", &[]).expect(4, &["job exited with code 1"]);
    };
    both(1);
    let mut node = node(folder, "d");
    both(2);
    ask("print 0", &["--cache-rows", "100"]).expect(0, &["--cache-rows is ignored"]);
    ask("print 0", &["--durability", "fsync"]).expect(2, &["--durability cannot apply"]);

    // Whoever asked is gone, and so is the command.
    let args = command(folder, "hold");
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let running = || json(folder, &["modules", "--data", "d", "--json"]).as_array().unwrap().len() - 2;
    let mut asking = Running::start(folder, "asking", &args);
    while running() == 0 {
        asking.alive();
    }
    asking.signal("TERM");
    asking.end();
    while running() > 0 {
        node.alive();
    }
    // The node is gone, and the command with it.
    let mut asking = Running::start(folder, "asking", &args);
    while running() == 0 {
        asking.alive();
    }
    node.signal("TERM");
    node.end().expect(0, &[]);
    asking.end().expect(1, &["error: "]);
}

#[test]
fn health_and_metrics_are_for_everybody() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    let args = "run web.wasm reactor.wasm --http 127.0.0.1:0 --http-first-body 0B --observability-listen 127.0.0.1:0 --data d";
    let mut node = Running::start(folder, "node", &args.split(' ').collect::<Vec<_>>());
    ready(&mut node, folder, "d");
    let line = node.line("metrics on http://");
    let (address, _) = line.rsplit("http://").next().unwrap().split_once('/').unwrap();
    let get = |path: &str| {
        let mut stream = TcpStream::connect(address).unwrap();
        let head = format!("GET {path} HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n");
        stream.write_all(head.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    };
    for path in ["/health", "/ready"] {
        let answer = get(path);
        assert!(answer.starts_with("HTTP/1.1 200 ") && answer.contains("\"ready\""), "{answer}");
        assert!(!answer.contains("troubles"), "they are not for strangers: {answer}");
    }
    let (answer, _open) = super::guests::ask(&mut node, "GET /none");
    assert!(answer.starts_with("HTTP/1.1 404"), "{answer}");
    let metrics = get("/metrics");
    for line in [
        "# TYPE numax_ready gauge",
        "numax_ready 1",
        "# TYPE numax_module_cpu_ms counter",
        "numax_module_quota_limit{module=\"web\",quota=\"memory_max_mb\"} 256",
        "numax_module_quota_used{module=\"web\",quota=\"memory_max_mb\"} 2",
        "numax_module_quota_guaranteed{module=\"web\",quota=\"instances\"} 166",
        "numax_http_requests_total{module=\"web\",class=\"4xx\"} 1",
        "numax_module_restarts_total{module=\"reactor\"} 0",
        "numax_module_handler_failures_total{module=\"reactor\"} 0",
        "numax_http_request_duration_seconds_count{module=\"web\"} 1",
        "numax_members{state=\"dead\"} 0",
    ] {
        assert!(metrics.lines().any(|found| found == line), "{line:?} is not in:\n{metrics}");
    }
    let [ms, seconds] = ["ms", "seconds_total"].map(|unit| {
        let name = format!("numax_module_cpu_{unit}{{module=\"web\"}} ");
        metrics.lines().find_map(|line| line.strip_prefix(&name)).unwrap().parse::<f64>().unwrap()
    });
    assert!(seconds > 0.0 && (seconds * 1000.0 - ms).abs() <= 1.0, "{seconds} s, {ms} ms");
    let allocated = "numax_module_allocated_bytes_total{module=\"web\"} ";
    let allocated: u64 =
        metrics.lines().find_map(|line| line.strip_prefix(allocated)).unwrap().parse().unwrap();
    assert!(allocated >= 1 << 20, "an instance has served a request, but got only {allocated} bytes");
    // A connection has one answer.
    let twice = get("/health HTTP/1.1\r\nhost: test\r\n\r\nGET /health");
    assert_eq!(twice.matches("HTTP/1.1 200").count(), 1, "{twice}");
    // Silent connections give way, long before their time is over.
    let mut silent: Vec<_> = (0..100).map(|_| TcpStream::connect(address).unwrap()).collect();
    silent[0].set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    assert_eq!(silent[0].read(&mut [0]).unwrap_err().kind(), std::io::ErrorKind::ConnectionReset);
    // What the socket has stays there.
    assert!(get("/api/v1/keys").starts_with("HTTP/1.1 404 "));
    node.signal("TERM");
    node.end().expect(0, &[]);
}

#[test]
fn a_node_that_was_killed_is_not_there_and_the_next_one_is() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    // Longer than a socket's path may be.
    let data = "d".repeat(120);
    let mut killed = node(folder, &data);
    run(folder, &["status", "--data", &data]).expect(0, &[]);
    killed.signal("KILL");
    killed.end();
    run(folder, &["status", "--data", &data]).expect(1, &["no running node"]);
    let mut next = node(folder, &data);
    run(folder, &["status", "--data", &data]).expect(0, &[]);
    next.signal("TERM");
    next.end().expect(0, &[]);
}

#[test]
fn the_datastore_of_another_user_is_said_to_be_that() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("d");
    std::fs::create_dir(&data).unwrap();
    // As closed to its owner as a datastore is to others.
    numax_os::owner::set_mode(&data, 0).unwrap();
    let root = std::fs::read_dir(&data).is_ok();
    let user = if root { "setpriv --bounding-set=-all --inh-caps=-all" } else { "" };
    let sh = |line: &str| {
        let args = ["-c", &format!("{user} {line}"), env!("CARGO_BIN_EXE_numax")];
        Ended::from(Command::new("sh").current_dir(folder.path()).args(args).output().unwrap())
    };
    if sh("test ! -r d -a -x \"$0\"").code == Some(0) {
        for command in ["status", "keys", "get a", "reload web", "run --print-gcounter a"] {
            sh(&format!("\"$0\" {command} --data d"))
                .expect(1, &["d belongs to another user", "as that user"]);
        }
    } else {
        numax_testing::skip("root cannot drop its capabilities");
    }
    numax_os::owner::set_mode(&data, 0o700).unwrap();
}

#[test]
fn a_module_of_the_command_line_has_the_guarantee_of_its_entry() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    std::fs::write(folder.join("numax.toml"), "[[module]]\npath = 'web.wasm'\nguarantee_percent = 40")
        .unwrap();
    let policy = "[capabilities]\nnetwork.serve = true\n[quotas]\nshare_percent = 30";
    std::fs::write(folder.join("web.policy.toml"), policy).unwrap();
    let mut node =
        Running::start(folder, "node", &["run", "web.wasm", "--http", "127.0.0.1:0", "--data", "d"]);
    ready(&mut node, folder, "d");
    let facts = Running::start(folder, "facts", &["modules", "--json", "--data", "d"]).end();
    assert!(facts.out.replace(' ', "").contains("\"guaranteed\":300"), "{}", facts.out);
    node.signal("TERM");
    node.end().expect(0, &["guarantee_percent = 40 reserves capacity that the module cannot use"]);
}
