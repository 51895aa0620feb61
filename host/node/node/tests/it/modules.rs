//! Modules on a node: each fails for itself, and one takes the other's place.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use numax_api_types::RuntimeIntrospection;
use numax_harness::nonblocking::request;
use numax_node::config::ModuleConfig;
use numax_node::{ModuleError, Modules, State};
use numax_replica::Draft;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use crate::built::built;
use crate::world::Running;

/// A node with its modules, and a folder for their policies.
struct Site {
    folder: tempfile::TempDir,
    node: Running,
    modules: Modules,
}

const GRANTS: &str = "network.serve = true\ntime = true\nenv = [\"*\"]\nlocal = [\"*\"]\nmaps = [\"*\"]\n\
    counters = [\"*\"]\nregisters = [\"*\"]\n";

/// A component that imports what no node has.
const STRANGER: &[u8] = b"\0asm\x0d\0\x01\0\x07\x03\x01\x42\0\x0a\x0e\x01\0\x09acme:x/yz\x05\0";

impl Site {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        // Guests are asked before the bodies of their requests are there.
        let flags = [("--http", "127.0.0.1:0"), ("--http-first-body", "0B")];
        let node = Running::start(&folder.path().join("data"), &[], &flags).await.unwrap();
        let modules = Modules::new(&node.node, &node.config, Some(numax_testing::code_cache()));
        Self { folder, node, modules }
    }

    /// A guest under a name, with one route.
    fn module(&self, guest: &str, name: &str, route: &str) -> ModuleConfig {
        let policy = self.folder.path().join(format!("{name}.toml"));
        let text = format!("version = 1\n[capabilities]\n{GRANTS}[http]\nroutes = [{route:?}]\n");
        std::fs::write(&policy, text).unwrap();
        let path: PathBuf = built().join(format!("examples/{guest}.wasm"));
        ModuleConfig { policy: Some(policy), name: Some(name.to_owned()), ..ModuleConfig::file(path) }
    }

    /// The same in a file of its own, which may change.
    fn own(&self, guest: &str, name: &str, route: &str) -> ModuleConfig {
        let module = self.module(guest, name, route);
        let path = self.folder.path().join(format!("{name}.wasm"));
        std::fs::copy(&module.path, &path).unwrap();
        ModuleConfig { path, ..module }
    }

    /// What the reactors have written down.
    async fn notes(&self) -> Vec<String> {
        let reader = self.node.replica.reader();
        let read = tokio::task::spawn_blocking(move || {
            let mut draft = Draft::new(reader, 1);
            draft.load_inline(true);
            let key = numax_crdt::Key::new("log").unwrap();
            draft.map_entries(&key, &numax_crdt::Range::default(), 1000).unwrap().items
        });
        read.await.unwrap().iter().map(|(_, note)| String::from_utf8_lossy(note).into_owned()).collect()
    }

    fn state(&self, name: &str) -> Option<State> {
        self.modules.status(name).map(|status| status.state)
    }

    async fn end(self) {
        self.modules.shutdown(Duration::from_secs(10)).await;
        self.node.stop().await;
    }
}

async fn get(address: SocketAddr, path: &str) -> String {
    request(address, &format!("GET {path}"), "").await.to_string()
}

fn env(name: &str, value: &str) -> Vec<(String, String)> {
    vec![(name.to_owned(), value.to_owned())]
}

#[tokio::test]
async fn one_that_crashes_again_and_again_leaves_nine_alone() {
    let site = Site::new().await;
    let crashing = ModuleConfig { env: env("TRAP_INIT", "1"), ..site.module("reactor", "bad", "/bad") };
    let failed = site.modules.start(crashing);
    let nine: Vec<_> = (0..9)
        .map(|n| site.modules.start(site.module("web", &format!("web-{n}"), &format!("/{n}/*"))))
        .collect();
    assert!(matches!(failed.await, Err(ModuleError::Run { .. })));
    for started in nine {
        started.await.unwrap();
    }
    let address = site.modules.listening().await.unwrap();
    for _ in 0..3 {
        for n in 0..9 {
            let answer = get(address, &format!("/{n}/x")).await;
            assert!(answer.contains("the guest has no such path"), "{answer}");
        }
    }
    let states: Vec<_> = site.modules.list().into_iter().map(|(name, status)| (name, status.state)).collect();
    assert_eq!(states[0], ("bad".to_owned(), State::Failing));
    assert!(
        states.len() == 10 && states[1..].iter().all(|(_, state)| *state == State::Running),
        "{states:?}"
    );
    site.modules.stop("web-4").await.unwrap();
    assert!(get(address, "/4/x").await.contains("no module has this path"));
    site.end().await;
}

#[tokio::test]
async fn a_handler_gets_past_many_values_that_trap_it() {
    let site = Site::new().await;
    let module = ModuleConfig { env: env("WATCH", "w:*"), ..site.module("reactor", "picky", "/") };
    site.modules.start(module).await.unwrap();
    // Pauses that went on doubling would take minutes.
    for n in 0..8 {
        site.node.increment(&format!("w:trap{n}"), 1).await;
    }
    site.node.increment("w:ping", 1).await;
    site.node.reaches("w:pong", 1).await;
    assert!(site.modules.status("picky").unwrap().restarts >= 3 * 8);
    site.end().await;
}

#[tokio::test]
async fn a_name_and_a_route_belong_to_one_module() {
    let site = Site::new().await;
    site.modules.start(site.module("web", "one", "/*")).await.unwrap();
    let error = site.modules.start(site.module("web", "one", "/other")).await.unwrap_err();
    assert!(error.to_string().contains("called one is already running"), "{error}");
    let error = site.modules.start(site.module("web", "two", "/*")).await.unwrap_err();
    assert!(error.to_string().contains("one and two both have the route"), "{error}");
    // What it lacks comes free.
    site.modules.stop("one").await.unwrap();
    while site.state("two") != Some(State::Running) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(get(site.modules.listening().await.unwrap(), "/x").await.contains("no such path"));
    site.end().await;
}

#[tokio::test]
async fn what_runs_goes_on_until_the_next_one_has_started() {
    let site = Site::new().await;
    let reactor = site.module("reactor", "reactor", "/none");
    site.modules.start(reactor.clone()).await.unwrap();
    let broken = ModuleConfig { env: env("FAIL_INIT", "no shelf"), ..reactor.clone() };
    let error = site.modules.replace(broken).await.unwrap_err();
    assert!(error.to_string().contains("no shelf"), "{error}");
    assert_eq!(site.state("reactor"), Some(State::Running));
    site.modules.replace(reactor).await.unwrap();
    assert_eq!(site.notes().await, ["1 init", "1 init", "2 shutdown"]);

    site.modules.start(site.module("web", "web", "/old")).await.unwrap();
    let address = site.modules.listening().await.unwrap();
    site.modules.replace(site.module("web", "web", "/new")).await.unwrap();
    assert!(get(address, "/old").await.contains("no module has this path"));
    assert!(get(address, "/new").await.contains("the guest has no such path"));
    assert!(matches!(
        site.modules.replace(site.module("web", "nobody", "/")).await,
        Err(ModuleError::Unknown { .. })
    ));
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_request_fails_while_a_module_is_reloaded_again_and_again() {
    let site = Site::new().await;
    site.modules.start(site.own("web", "web", "/*")).await.unwrap();
    let address = site.modules.listening().await.unwrap();
    let stop = CancellationToken::new();
    let clients: Vec<_> = (0..4)
        .map(|_| {
            let stop = stop.clone();
            tokio::spawn(async move {
                let mut answers = 0;
                while !stop.is_cancelled() {
                    let answer = get(address, "/visit").await;
                    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
                    answers += 1;
                }
                answers
            })
        })
        .collect();
    for _ in 0..20 {
        // Two at once, of which each takes over.
        let (one, other) = tokio::join!(site.modules.reload("web"), site.modules.reload("web"));
        one.and(other).unwrap();
    }
    stop.cancel();
    let mut answers = 0;
    for client in clients {
        answers += client.await.unwrap();
    }
    assert!(answers > 0);
    assert_eq!(site.node.value("visits").await, answers);
    let facts = RuntimeIntrospection::modules(&site.modules);
    assert_eq!((facts[0].reloads, facts[0].answers[1]), (40, answers), "{facts:?}");
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_under_way_end_on_the_version_that_began_them() {
    let site = Site::new().await;
    let web = site.own("web", "web", "/*");
    site.modules.start(web.clone()).await.unwrap();
    let address = site.modules.listening().await.unwrap();
    let mut open = Vec::new();
    for _ in 0..100 {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let head =
            "POST /hold HTTP/1.1\r\nhost: test\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n";
        stream.write_all(head.as_bytes()).await.unwrap();
        let mut answer = vec![0; 1000];
        let read = stream.read(&mut answer).await.unwrap();
        assert!(answer[..read].starts_with(b"HTTP/1.1 200"), "{}", String::from_utf8_lossy(&answer[..read]));
        open.push(stream);
    }
    site.modules.reload("web").await.unwrap();
    std::fs::write(&web.path, STRANGER).unwrap();
    let error = site.modules.reload("web").await.unwrap_err();
    assert!(error.to_string().contains("acme:x/yz: unknown to this node"), "{error}");
    assert!(get(address, "/visit").await.starts_with("HTTP/1.1 200"));
    for mut stream in open {
        stream.write_all(b"0\r\n\r\n").await.unwrap();
        let mut rest = String::new();
        stream.read_to_string(&mut rest).await.unwrap();
        assert!(rest.ends_with("0\r\n\r\n"), "it was cut off: {rest:?}");
    }
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_changes_without_its_module_and_a_typo_changes_nothing() {
    let site = Site::new().await;
    let web = site.own("web", "web", "/*");
    site.modules.start(web.clone()).await.unwrap();
    let address = site.modules.listening().await.unwrap();
    let policy = web.policy.unwrap();
    let text = std::fs::read_to_string(&policy).unwrap();
    std::fs::write(&policy, text.replace("counters", "countres")).unwrap();
    let error = site.modules.reload("web").await.unwrap_err();
    assert!(error.to_string().contains("countres"), "{error}");
    assert!(get(address, "/visit").await.starts_with("HTTP/1.1 200"));
    std::fs::write(&policy, text.replace("/*", "/new/*")).unwrap();
    site.modules.reload("web").await.unwrap();
    assert!(get(address, "/visit").await.contains("no module has this path"));
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_instance_gets_the_mail_that_the_old_one_had_not_read() {
    let site = Site::new().await;
    let reactor = ModuleConfig { env: env("WATCH", "w:*"), ..site.module("reactor", "reactor", "/none") };
    site.modules.start(reactor).await.unwrap();
    site.node.increment("w:slow", 1).await;
    site.node.reaches("slow", 1).await;
    // The old one is in the middle of a call, and ends it first.
    let modules = site.modules.clone();
    let reload = tokio::spawn(async move { modules.reload("reactor").await });
    for n in 0..10 {
        site.node.increment(&format!("w:{n}"), 1).await;
    }
    site.node.set("go", "on").await;
    reload.await.unwrap().unwrap();
    site.node.increment("w:last", 1).await;
    let notes = loop {
        let notes = site.notes().await;
        if notes.iter().any(|note| note.contains("w:last")) {
            break notes;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    };
    let count = |what: &str| notes.iter().filter(|note| note.contains(what)).count();
    assert_eq!((count("init"), count("shutdown"), count("w:slow")), (2, 1, 1), "{notes:#?}");
    assert!((0..10).all(|n| count(&format!("w:{n} ")) == 1), "{notes:#?}");
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_gives_up_waiting_for_an_init_leaves_the_old_instance_running() {
    let site = Site::new().await;
    let mut reactor = site.module("reactor", "reactor", "/none");
    reactor.env = env("WATCH", "w:*");
    site.modules.start(reactor.clone()).await.unwrap();
    reactor.env.extend(env("WAIT_IN_INIT", "yes"));
    tokio::select! {
        _ = site.modules.replace(reactor) => panic!("its init does not end"),
        () = site.node.reaches("initing", 1) => {}
    }
    site.node.increment("w:after", 1).await;
    while !site.notes().await.contains(&"2 counters w:after local".to_owned()) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    site.end().await;
}

#[tokio::test]
async fn a_module_whose_route_is_taken_runs_no_init() {
    let site = Site::new().await;
    let [one, two] = ["one", "two"].map(|name| {
        // With files it answers requests, too.
        let module = site.own("reactor", name, "/*");
        let policy = std::fs::read_to_string(module.policy_path()).unwrap();
        std::fs::write(module.policy_path(), policy + "files = \"public\"\n").unwrap();
        std::fs::create_dir(module.path.with_extension("public")).unwrap();
        site.modules.start(module)
    });
    let (one, two) = tokio::join!(one, two);
    let error = one.and(two).unwrap_err();
    assert!(error.to_string().contains("both have the route"), "{error}");
    assert_eq!(site.notes().await, ["1 init"]);
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_init_that_never_ends_gives_way_to_the_next_version() {
    let site = Site::new().await;
    let reactor = site.module("reactor", "reactor", "/none");
    let first = site.modules.start(ModuleConfig { env: env("WAIT_IN_INIT", "yes"), ..reactor.clone() });
    site.node.reaches("initing", 1).await;
    let replaced = tokio::time::timeout(Duration::from_secs(120), site.modules.replace(reactor)).await;
    replaced.expect("it waits for the first").unwrap();
    first.await.unwrap();
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_whose_init_never_ends_gives_way_to_the_next() {
    let site = Site::new().await;
    let reactor = site.module("reactor", "reactor", "/none");
    site.modules.start(reactor.clone()).await.unwrap();
    let stuck = site.modules.replace(ModuleConfig { env: env("WAIT_IN_INIT", "yes"), ..reactor.clone() });
    let mended = async {
        site.node.reaches("initing", 1).await;
        site.modules.replace(reactor).await
    };
    let both = tokio::time::timeout(Duration::from_secs(120), async { tokio::join!(stuck, mended) }).await;
    let (stuck, mended) = both.expect("the second waits for the first");
    assert!(stuck.unwrap_err().to_string().contains("a later version"));
    mended.unwrap();
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_that_stays_because_other_code_has_failed_is_told() {
    let site = Site::new().await;
    let reactor = site.own("reactor", "reactor", "/none");
    site.modules.start(reactor.clone()).await.unwrap();
    let policy = std::fs::read_to_string(reactor.policy_path()).unwrap();
    std::fs::write(reactor.policy_path(), policy.replace("network.serve = true", "")).unwrap();
    // A custom section.
    let other = [&std::fs::read(&reactor.path).unwrap()[..], b"\0\x02\x01x"].concat();
    std::fs::write(&reactor.path, other).unwrap();
    let failing = ModuleConfig { env: env("TRAP_INIT", "1"), ..reactor };
    let error = site.modules.replace(failing).await.unwrap_err().to_string();
    assert!(error.contains("the old version keeps the grants"), "{error}");
    assert_eq!(site.modules.status("reactor").unwrap().refused, Some(error));
    site.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_does_not_keep_a_grant_by_failing_without_it() {
    let site = Site::new().await;
    let reactor = site.own("reactor", "reactor", "/own/*");
    let policy = std::fs::read_to_string(reactor.policy_path()).unwrap() + "files = \"public\"\n";
    std::fs::write(reactor.policy_path(), &policy).unwrap();
    std::fs::create_dir(reactor.path.with_extension("public")).unwrap();
    site.modules.start(reactor.clone()).await.unwrap();
    site.modules.start(site.module("web", "web", "/*")).await.unwrap();
    let address = site.modules.listening().await.unwrap();
    let failing = ModuleConfig { env: env("TRAP_INIT", "1"), ..reactor.clone() };
    site.modules.replace(failing.clone()).await.unwrap_err();
    assert_eq!(site.state("reactor"), Some(State::Running), "nothing was taken away");

    std::fs::write(reactor.policy_path(), policy.replace("time = true", "")).unwrap();
    let error = site.modules.replace(failing).await.unwrap_err();
    assert!(matches!(error, ModuleError::Revoked { .. }), "{error}");
    assert_eq!(site.state("reactor"), Some(State::Restarting));
    assert!(site.notes().await.contains(&"2 shutdown".to_owned()));
    assert!(get(address, "/own/x").await.starts_with("HTTP/1.1 503"), "its paths are no neighbour's");
    std::fs::write(reactor.policy_path(), policy.replace("time = true", "") + "[quotas]\nops_per_sec = 99")
        .unwrap();
    let error = site.modules.reload("reactor").await.unwrap_err();
    assert!(matches!(error, ModuleError::Revoked { .. }), "also while it does not run: {error}");
    site.modules.replace(reactor).await.unwrap();
    assert_eq!(site.state("reactor"), Some(State::Running));
    site.end().await;
}
