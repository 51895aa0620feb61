//! `numax run` with guests: what one of them does, the others survive.

use super::program::{Running, run};
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

#[path = "../../../../guest/runtime/tests/it/built.rs"]
pub mod built;

/// Puts one that serves HTTP and one that reacts to events into a folder.
pub fn guests(folder: &Path) {
    let policy = "version = 1\n[capabilities]\nnetwork.serve = true\ncrdt.lww_map = [\"*\"]\nenv = [\"*\"]\n";
    for name in ["web", "reactor"] {
        fs::copy(built::built().join(format!("examples/{name}.wasm")), folder.join(format!("{name}.wasm")))
            .unwrap();
        fs::write(folder.join(format!("{name}.policy.toml")), policy).unwrap();
    }
}

/// Asks for something and leaves the connection open.
pub fn ask(node: &mut Running, head: &str) -> (String, TcpStream) {
    try_to_ask(node, head).unwrap()
}

fn try_to_ask(node: &mut Running, head: &str) -> std::io::Result<(String, TcpStream)> {
    let line = node.line("listening on http://");
    let address = line.rsplit("http://").next().unwrap();
    let mut stream = TcpStream::connect(address)?;
    stream.write_all(
        format!("{head} HTTP/1.1\r\nhost: test\r\ntransfer-encoding: chunked\r\n\r\n").as_bytes(),
    )?;
    let mut answer = vec![0; 1000];
    let read = stream.read(&mut answer)?;
    Ok((String::from_utf8_lossy(&answer[..read]).into_owned(), stream))
}

#[test]
fn a_request_that_does_not_end_keeps_no_module_from_its_shutdown() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let args = "run reactor.wasm web.wasm --http 127.0.0.1:0 --http-first-body 0B --shutdown-timeout 2s --print-lww-map log";
    let mut node = Running::start(folder.path(), "node", &args.split(' ').collect::<Vec<_>>());
    let (answer, _open) = ask(&mut node, "POST /hold");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    node.signal("TERM");
    // The guest may see its connection close before it is stopped, and then prints a panic of its own.
    let ended = node.end();
    assert_eq!(ended.code, Some(0), "{}", ended.err);
    assert!(ended.out.contains("2 shutdown"), "{}", ended.out);
}

#[tokio::test]
async fn a_hangup_ends_a_node_in_order() {
    use numax_os::signals::{Listener, Signal};
    // The node would inherit it if the tests run under `nohup`.
    let _heard = Signal::HANGUP.is_ignored().then(|| Listener::new(&[Signal::HANGUP]).unwrap());
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let mut node = Running::start(folder.path(), "node", &["run", "web.wasm", "--http", "127.0.0.1:0"]);
    node.line("http://");
    node.signal("HUP");
    node.end().expect(0, &["shutting down"]);
}

#[test]
fn a_node_has_as_many_files_open_as_the_system_lets_it() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let mut command = Command::new("sh");
    let program = env!("CARGO_BIN_EXE_numax");
    command.current_dir(folder.path()).env("HOME", folder.path());
    command.env("XDG_CACHE_HOME", numax_testing::cache_home());
    command.args(["-c", "ulimit -S -n 256 && exec \"$0\" run web.wasm --http 127.0.0.1:0", program]);
    let mut node = Running::of(folder.path(), "node", command);
    let address = node.line("listening on http://").rsplit("http://").next().unwrap().to_owned();
    let mut open: Vec<_> = (0..300).map(|_| TcpStream::connect(&address).unwrap()).collect();
    for _ in 0..2 {
        for stream in &mut open {
            stream.write_all(b"GET /instance HTTP/1.1\r\nhost: test\r\n\r\n").unwrap();
            let mut answer = String::new();
            let mut part = [0; 1000];
            while answer.split_once("\r\n\r\n").is_none_or(|(_, body)| body.is_empty()) {
                let count = stream.read(&mut part).unwrap();
                assert!(count > 0, "{answer}");
                answer.push_str(&String::from_utf8_lossy(&part[..count]));
            }
            assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        }
    }
    node.signal("TERM");
    node.end().expect(0, &[]);
}

#[test]
fn a_module_that_does_not_start_ends_the_node_only_if_it_is_alone() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let failing = ["--http", "127.0.0.1:0", "--http-first-body", "0B", "--env", "FAIL_INIT=no shelf"];
    run(folder.path(), &[&["run", "reactor.wasm"], &failing[..]].concat())
        .expect(4, &["reactor", "no shelf"]);
    let mut node =
        Running::start(folder.path(), "node", &[&["run", "reactor.wasm", "web.wasm"], &failing[..]].concat());
    node.line("error: reactor: the guest's init failed: no shelf");
    let (answer, _open) = ask(&mut node, "POST /hold");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    node.line("the module failed; restarting it");
    node.signal("TERM");
    node.end().expect(0, &[]);
}

#[test]
fn a_missing_component_keeps_no_other_from_running() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let mut node =
        Running::start(folder.path(), "node", &["run", "gone.wasm", "web.wasm", "--http", "127.0.0.1:0"]);
    node.line("gone.wasm does not exist");
    node.line("listening on http://");
}

/// Opens `count` connections that send `bytes` and then nothing. A request that writes must then succeed at its first attempt.
fn serves_beside_silent_connections(file_limit: u32, count: usize, bytes: &str) {
    numax_os::process::raise_open_files();
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    fs::write(
        folder.path().join("web.policy.toml"),
        "[capabilities]\nnetwork.serve = true\ncounters = ['*']",
    )
    .unwrap();
    let mut command = Command::new("sh");
    command.current_dir(folder.path()).env("HOME", folder.path());
    let line = format!(
        "ulimit -n {file_limit} && exec \"$0\" run web.wasm --http 127.0.0.1:0 --http-slow-timeout 1h"
    );
    command.args(["-c", &line, env!("CARGO_BIN_EXE_numax")]);
    let mut node = Running::of(folder.path(), "node", command);
    let address = node.line("listening on http://").rsplit("http://").next().unwrap().to_owned();
    let send = |bytes: &str| {
        let mut stream = TcpStream::connect(&address).unwrap();
        stream.write_all(bytes.as_bytes()).unwrap();
        stream
    };
    let silent: Vec<_> = (0..count).map(|_| send(bytes)).collect();
    let good = send("POST /visit HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n");
    good.set_read_timeout(Some(std::time::Duration::from_secs(60))).unwrap();
    let response = std::io::read_to_string(good).unwrap();
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    drop(silent);
    node.signal("TERM");
    assert!(!node.end().expect(0, &[]).err.contains("open files"));
}

#[test]
fn silent_connections_leave_files_for_storage_under_a_low_hard_limit() {
    serves_beside_silent_connections(128, 300, "");
}

#[test]
fn a_request_succeeds_at_its_first_attempt_beside_1100_idle_connections() {
    serves_beside_silent_connections(1024, 1100, "");
}

#[test]
fn a_request_succeeds_at_its_first_attempt_beside_1000_posts_without_a_body() {
    serves_beside_silent_connections(
        1024,
        1000,
        "POST /request HTTP/1.1\r\nhost: test\r\ncontent-length: 10\r\n\r\n",
    );
}

#[test]
fn the_help_says_that_nodes_listen_for_udp() {
    let folder = tempfile::tempdir().unwrap();
    let help = run(folder.path(), &["run", "--help"]).expect(0, &[]).out;
    let listen = help.split("\n      --").find(|flag| flag.starts_with("listen ")).unwrap();
    assert!(listen.contains("UDP"), "{listen}");
}

#[test]
fn requests_for_a_module_that_does_not_run_do_not_go_to_its_neighbour() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    fs::write(folder.path().join("shop.wasm"), "damaged").unwrap();
    fs::write(
        folder.path().join("shop.policy.toml"),
        "capabilities.network.srve = true\nhttp.routes = ['/request']",
    )
    .unwrap();
    let args = ["run", "web.wasm", "shop.wasm", "--http", "127.0.0.1:0", "--http-first-body", "0B"];
    let mut node = Running::start(folder.path(), "node", &args);
    for (path, status) in [("/request", 503), ("/instance", 200)] {
        let (answer, _) = ask(&mut node, &format!("POST {path}"));
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
    }
}

#[test]
fn a_module_keeps_the_routes_that_it_ran_with_and_gains_none_when_its_policy_breaks() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    fs::copy(folder.path().join("web.wasm"), folder.path().join("shop.wasm")).unwrap();
    let args = ["run", "web.wasm", "shop.wasm", "--http", "127.0.0.1:0", "--http-first-body", "0B"];
    for (routes, status) in [
        ("http.routes = ['/instance']", 200),
        ("http.routes = 7", 503),
        ("http.routes = ['/none']\n[[[", 503),
    ] {
        let policy = format!("capabilities.network.serve = true\n{routes}");
        fs::write(folder.path().join("shop.policy.toml"), policy).unwrap();
        let mut node = Running::start(folder.path(), &format!("node-{status}"), &args);
        let (answer, _) = ask(&mut node, "POST /instance");
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
        let (answer, _) = ask(&mut node, "GET /none");
        assert!(answer.starts_with("HTTP/1.1 404"), "{answer}");
        node.signal("TERM");
        node.end();
    }
}

#[test]
fn a_route_stays_with_its_module_when_another_one_that_wants_it_is_loaded_first() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let policy = "capabilities.network.serve = true\nhttp.routes = ['/instance']";
    for name in ["thief", "shop"] {
        fs::copy(folder.path().join("web.wasm"), folder.path().join(name).with_extension("wasm")).unwrap();
        fs::write(folder.path().join(name).with_extension("policy.toml"), policy).unwrap();
    }
    for (modules, status) in [(&["shop.wasm"][..], 200), (&["thief.wasm", "shop.wasm"], 503)] {
        let args =
            [&["run", "web.wasm", "--http", "127.0.0.1:0", "--http-first-body", "0B"], modules].concat();
        let mut node = Running::start(folder.path(), &format!("node-{status}"), &args);
        let (answer, _) = ask(&mut node, "POST /instance");
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
        node.signal("TERM");
        node.end();
        // It is not loaded at all the next time.
        fs::write(folder.path().join("shop.policy.toml"), "http.routes = 7").unwrap();
    }
}

#[test]
fn the_log_names_a_route_that_lies_within_another_module_s() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    for (name, route) in [("shop", "/shop/*"), ("till", "/shop/pay")] {
        let policy = format!("capabilities.network.serve = true\nhttp.routes = ['{route}']");
        fs::copy(folder.path().join("web.wasm"), folder.path().join(name).with_extension("wasm")).unwrap();
        fs::write(folder.path().join(name).with_extension("policy.toml"), policy).unwrap();
    }
    let args = ["run", "web.wasm", "shop.wasm", "till.wasm", "--http", "127.0.0.1:0"];
    Running::start(folder.path(), "node", &args)
        .line("till receives the requests for /shop/pay, which is within the route /shop/* of shop");
}

#[test]
fn a_reload_says_that_it_does_not_take_over_a_changed_entry() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let entry = "[[module]]\npath = 'web.wasm'\n";
    guests(at);
    fs::write(at.join("numax.toml"), entry).unwrap();
    let mut node = Running::start(at, "node", &["run", "--http", "127.0.0.1:0"]);
    ask(&mut node, "GET /instance");
    for (more, warns) in
        [("", false), ("policy = 'strict.toml'", true), ("[policy]\nrequire_signature = true", true)]
    {
        fs::write(at.join("numax.toml"), format!("{entry}{more}")).unwrap();
        let said = run(at, &["reload", "web"]).expect(0, &[]).err;
        assert_eq!(said.contains("that needs a restart"), warns, "{said}");
    }
}

#[test]
fn a_log_that_nobody_reads_holds_up_no_request() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let mut command = super::program::numax(folder.path());
    command.args(["run", "web.wasm", "--http", "127.0.0.1:0", "--call-cpu", "100ms"]);
    let mut node = command.stderr(std::process::Stdio::piped()).spawn().unwrap();
    let mut log =
        std::io::BufRead::lines(std::io::BufReader::new(node.stderr.take().unwrap())).map(Result::unwrap);
    let address = log.find_map(|line| Some(line.split_once("listening on http://")?.1.to_owned())).unwrap();
    let status = |path: &str| {
        let mut stream = TcpStream::connect(&address)?;
        stream.set_read_timeout(Some(std::time::Duration::from_secs(60)))?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;
        std::io::read_to_string(stream).map(|answer| answer[9..12].to_owned())
    };
    // It prints several times what a pipe holds.
    let statuses = ["/shout", "/instance"].map(|path| status(path).ok());
    node.kill().and_then(|()| node.wait()).unwrap();
    assert_eq!(statuses, ["500", "200"].map(|status| Some(status.to_owned())));
}

#[test]
fn a_node_leaves_the_profiles_of_its_guests_when_it_ends() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let args = [
        "run",
        "web.wasm",
        "--http",
        "127.0.0.1:0",
        "--http-first-body",
        "0B",
        "--profile-guest",
        "profiles",
    ];
    let mut node = Running::start(folder.path(), "node", &args);
    assert!(ask(&mut node, "GET /instance").0.starts_with("HTTP/1.1 200"));
    node.signal("TERM");
    node.end().expect(0, &[]);
    assert!(fs::read_to_string(folder.path().join("profiles/web.profile.json")).unwrap().contains("threads"));
}

#[test]
fn a_watching_node_says_that_an_edit_of_the_projects_policy_does_not_count_yet() {
    let folder = tempfile::tempdir().unwrap();
    let built = folder.path().join("target");
    let source = folder.path().join("policy.toml");
    fs::create_dir(&built).unwrap();
    guests(&built);
    let copy = built.join("web.policy.toml");
    let text = fs::read_to_string(&copy).unwrap();
    fs::write(&copy, format!("{}\n{text}", numax_policy::BUILT)).unwrap();
    fs::write(&source, &text).unwrap();
    let args = ["run", "target/web.wasm", "--watch", "--http", "127.0.0.1:0"];
    let mut node = Running::start(folder.path(), "node", &args);
    node.line("listening on http://");
    fs::write(&source, format!("{text}time = true\n")).unwrap();
    node.line("differs from the copy");
}

#[test]
fn no_folder_is_given_that_will_have_the_key_or_lets_a_module_change_its_policy() {
    let [folder, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    guests(folder.path());
    for (write, datastore, why) in [
        (false, "data", "would expose the datastore"),
        (true, elsewhere.path().to_str().unwrap(), "could replace web.policy.toml"),
    ] {
        let policy = format!("capabilities.fs = [{{ host = '.', guest = '/a', write = {write} }}]");
        fs::write(folder.path().join("web.policy.toml"), policy).unwrap();
        run(folder.path(), &["run", "web.wasm", "--datastore-path", datastore]).expect(1, &[why]);
    }
    run(folder.path(), &["check", "web.wasm"]).expect(0, &["would expose the datastore", "network.serve"]);
    fs::write(folder.path().join("web.policy.toml"), "capabilities.fs = [{ host = 'no', guest = '/a' }]")
        .unwrap();
    assert!(
        run(folder.path(), &["check", "web.wasm", "--json"]).out.contains("the policy grants the folder")
    );
}

#[test]
fn a_module_keeps_its_folder_over_a_restart_for_as_long_as_it_wants_it() {
    let folder = tempfile::tempdir().unwrap();
    let grant = |module: &str, host: &str| {
        let policy = format!("capabilities.fs = [{{ host = '{host}', guest = '/a', write = true }}]");
        fs::create_dir_all(folder.path().join(host)).unwrap();
        fs::write(folder.path().join(format!("{module}.policy.toml")), policy).unwrap();
    };
    let says = |module: &str, line: &str| {
        let mut node = Running::start(folder.path(), "node", &["run", module, "--http", "127.0.0.1:0"]);
        node.line(line);
    };
    guests(folder.path());
    fs::copy(folder.path().join("web.wasm"), folder.path().join("shop.wasm")).unwrap();
    fs::write(folder.path().join("numax.toml"), "module = [{ path = 'web.wasm' }, { path = 'shop.wasm' }]")
        .unwrap();
    grant("shop", "files/shop");
    says("shop.wasm", "listening on");
    let reads = "capabilities.fs = [{ host = 'files', guest = '/a' }]";
    fs::write(folder.path().join("web.policy.toml"), reads).unwrap();
    says("web.wasm", "listening on");
    grant("web", "files");
    says("web.wasm", "could replace");
    says("shop.wasm", "listening on");
    grant("web", "web");
    says("web.wasm", "listening on");
    fs::remove_dir(folder.path().join("web")).unwrap();
    fs::create_dir(folder.path().join("files/shop/inner")).unwrap();
    numax_os::files::symlink("files/shop/inner", folder.path().join("web")).unwrap();
    says("shop.wasm", "listening on");
    grant("web", "files");
    grant("shop", "shop");
    says("web.wasm", "listening on");
    grant("shop", "files/shop");
    says("shop.wasm", "could replace");
    says("web.wasm", "listening on");
}

#[test]
fn on_the_host_of_a_module_no_other_answers_even_if_that_has_never_run() {
    for (host, policy, status) in
        [("other", "", 200), ("Test", "", 403), ("test", "broken", 503), ("test", "http.routes = []", 404)]
    {
        let folder = tempfile::tempdir().unwrap();
        guests(folder.path());
        fs::copy(folder.path().join("web.wasm"), folder.path().join("shop.wasm")).unwrap();
        fs::write(folder.path().join("shop.policy.toml"), policy).unwrap();
        let modules =
            format!("module = [{{ path = 'shop.wasm', hosts = ['{host}'] }}, {{ path = 'web.wasm' }}]");
        fs::write(folder.path().join("numax.toml"), modules).unwrap();
        let mut node = Running::start(
            folder.path(),
            "node",
            &["run", "./shop.wasm", "web.wasm", "--http", "127.0.0.1:0", "--http-first-body", "0B"],
        );
        let answer = loop {
            let (answer, _) = ask(&mut node, "POST /instance");
            if status == 503 || !answer.contains("is starting") {
                break answer;
            }
        };
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
    }
}

#[test]
fn the_one_that_wants_a_neighbours_files_or_secrets_is_refused_though_it_is_loaded_first() {
    let [folder, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    guests(folder.path());
    fs::create_dir_all(folder.path().join("apps/shop.public")).unwrap();
    let modules = "module = [{ path = 'web.wasm' }, { path = 'apps/shop.wasm' }]";
    fs::write(folder.path().join("numax.toml"), modules).unwrap();
    let long = "apps/../".repeat(130) + "apps";
    let mut wanted = vec![("apps", true), ("apps/shop.public", true), (".", false), (&long, false)];
    wanted.extend(Path::new("/proc/self").exists().then_some(("/proc/self", false)));
    for (host, write) in wanted {
        let policy = format!("capabilities.fs = [{{ host = '{host}', guest = '/a', write = {write} }}]");
        fs::write(folder.path().join("web.policy.toml"), policy).unwrap();
        let args = ["run", "--http", "127.0.0.1:0", "--datastore-path", elsewhere.path().to_str().unwrap()];
        Running::start(folder.path(), "node", &args).line("web cannot be given the folder");
    }
}

#[test]
fn links_among_the_files_of_one_module_keep_no_other_from_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    fs::create_dir(folder.path().join("own")).unwrap();
    fs::create_dir(folder.path().join("own/sub")).unwrap();
    fs::rename(folder.path().join("reactor.wasm"), folder.path().join("real")).unwrap();
    numax_os::files::symlink("own/sub/../../real", folder.path().join("reactor.wasm")).unwrap();
    for link in ["reactor.public", "other.wasm"] {
        numax_os::files::symlink("/", folder.path().join(link)).unwrap();
    }
    let policy = "[capabilities]\nnetwork.serve = true\nfs = [{ host = 'own', guest = '/a', write = true }]";
    fs::write(folder.path().join("web.policy.toml"), policy).unwrap();
    let args = ["run", "reactor.wasm", "other.wasm", "web.wasm", "--http", "127.0.0.1:0"];
    Running::start(folder.path(), "node", &args).line("listening on");
}

#[test]
fn a_failure_that_cannot_be_shown_is_no_panic() {
    let folder = tempfile::tempdir().unwrap();
    let (_, broken) = std::io::pipe().unwrap();
    let ended = crate::program::numax(folder.path()).args(["run", "none.wasm"]).stderr(broken).status();
    assert_eq!(ended.unwrap().code(), Some(1));
}

#[test]
fn a_guest_answers_over_https_and_reaches_no_port_of_its_node() {
    let folder = tempfile::tempdir().unwrap();
    let made = rcgen::generate_simple_self_signed(["app.test".to_owned()]).unwrap();
    let write = |name: &str, text: String| fs::write(folder.path().join(name), text).unwrap();
    write("cert.pem", made.cert.pem());
    write("key.pem", made.signing_key.serialize_pem());
    let policy = |servers: &[String]| {
        format!("[capabilities]\nnetwork.serve = true\ncounters = ['*']\nnetwork.tcp = {servers:?}")
    };
    write("app.policy.toml", policy(&[]));
    fs::copy(built::built().join("examples/outside.wasm"), folder.path().join("app.wasm")).unwrap();
    let args = "run app.wasm --http 127.0.0.1:0 --http-cert cert.pem --http-key key.pem --listen 127.0.0.1:0 --observability-listen 127.0.0.1:0";
    let mut node = Running::start(folder.path(), "node", &Vec::from_iter(args.split(' ')));
    let own = ["listening on https://", "cluster listening on ", "metrics on http://"].map(|words| {
        node.line(words).split_once(words).unwrap().1.split([' ', '/']).next().unwrap().to_owned()
    });
    write("app.policy.toml", policy(&own));
    run(folder.path(), &["reload", "app"]).expect(0, &[]);

    let mut roots = rustls::RootCertStore::empty();
    roots.add(made.cert.der().clone()).unwrap();
    let config = std::sync::Arc::new(
        rustls::ClientConfig::builder().with_root_certificates(roots).with_no_client_auth(),
    );
    for step in own.iter().map(|address| format!("tcp {address}")) {
        let client = rustls::ClientConnection::new(config.clone(), "app.test".try_into().unwrap()).unwrap();
        let mut stream = rustls::StreamOwned::new(client, TcpStream::connect(&own[0]).unwrap());
        write!(
            stream,
            "POST / HTTP/1.1\r\nhost: app.test\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{step}",
            step.len()
        )
        .unwrap();
        let answer = std::io::read_to_string(stream).unwrap();
        assert!(answer.contains("PermissionDenied"), "{step}: {answer}");
    }
    node.line("calls a port of its own node");
}

#[test]
fn a_long_failure_is_not_repeated_whole() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let policy = format!("[capabilities]\nfs = [{{ host = '{}', guest = '/a' }}]", "x".repeat(100_000));
    fs::write(folder.path().join("reactor.policy.toml"), policy).unwrap();
    let mut node =
        Running::start(folder.path(), "node", &["run", "web.wasm", "reactor.wasm", "--http", "127.0.0.1:0"]);
    node.line("has the rest");
    assert!(node.line("the module failed; restarting it").len() < 5000);
}
