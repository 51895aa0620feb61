//! The interfaces of other hosts, through a guest whose bindings are generated from `wit/compat/`.

use crate::node::{Node, engine, engine_with, key, policy};
use crate::{built, handlers, logs};
use numax_harness::nonblocking::until;
use numax_runtime::import_table::COMPAT;
use numax_runtime::{Module, ModuleOptions, Runtime};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use tokio::task::JoinSet;
use wit_bindgen_core::wit_parser::{PackageId, Resolve};
use wit_bindgen_core::{Files, WorldGenerator};

const POLICY: &str = "[capabilities]\nkeyvalue = ['default', 'other']\nenv = ['shop']\n";

static GUEST: LazyLock<PathBuf> = LazyLock::new(|| {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut resolve = Resolve::default();
    let mut files =
        Vec::from_iter(fs::read_dir(here.join("../../../wit/compat")).unwrap().map(|e| e.unwrap().path()));
    files.sort();
    for file in files.iter().filter(|file| file.extension() == Some("wit".as_ref())) {
        resolve.push_file(file).unwrap();
    }
    let imports: String = COMPAT.iter().map(|interface| format!("import {};", interface.import())).collect();
    let world =
        format!("package test:compat; world all {{ {imports} export wasi:keyvalue/watcher@0.2.0-draft2; }}");
    let package = resolve.push_source("all.wit", &world).unwrap();
    guest("compat", resolve, package)
});

/// Builds the guest in a folder of `tests/` with bindings for the world of a package.
pub fn guest(name: &str, resolve: Resolve, package: PackageId) -> PathBuf {
    built::build(&built::sources().with_file_name(name), &[("BINDINGS", &bindings(name, resolve, package))])
        .join(format!("{name}.wasm"))
}

/// Writes the Rust bindings of a package's only world, and returns their file.
pub fn bindings(name: &str, mut resolve: Resolve, package: PackageId) -> PathBuf {
    let world = resolve.select_world(&[package], None).unwrap();
    let mut files = Files::default();
    let options = wit_bindgen_rust::Opts { generate_all: true, ..Default::default() };
    options.build().generate(&mut resolve, world, &mut files).unwrap();

    let bindings = built::cache().join(format!("{name}-bindings.rs"));
    let code = files.iter().next().unwrap().1;
    if fs::read(&bindings).ok().as_deref() != Some(code) {
        fs::create_dir_all(built::cache()).unwrap();
        fs::write(&bindings, code).unwrap();
    }
    bindings
}

fn load(name: &str, policy_text: &str, steps: &str) -> Module {
    let env = [("shop", "north"), ("secret", "1234")].map(|(name, value)| (name.into(), value.into())).into();
    let args = steps.split(", ").map(str::to_owned).collect();
    let options = ModuleOptions { name: name.to_owned(), env, args, ..ModuleOptions::default() };
    Module::load(&engine(), &*GUEST, policy(policy_text), options).unwrap()
}

async fn succeeds(node: &Node, module: Module) -> bool {
    Runtime::new(engine(), node.backend()).run_command(&module).await.is_ok_and(|code| code == 0)
}

async fn run(node: &Node, steps: &str) {
    assert!(succeeds(node, load("compat-steps", POLICY, steps)).await, "{steps}");
}

/// Brings what one node has written to another.
pub async fn send(from: &mut Node, to: &Node) {
    from.write(|draft| draft.counter_increment(&key("sent"), 1).unwrap()).await;
    loop {
        let applied = from.applied().await;
        if !applied.remote {
            to.replica.ingest(vec![applied.bytes.clone()]).await.unwrap();
            if applied.changes.iter().any(|change| change.key == key("sent")) {
                return;
            }
        }
    }
}

#[tokio::test]
async fn every_draft_shows_the_same_store() {
    run(&Node::new(), "drafts, fill 2500, count 2501").await;
    run(&Node::with(|config| config.core.cache_rows = 0), "drafts, limits").await;
}

#[tokio::test]
async fn an_answer_counts_as_memory_while_it_is_gathered() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 16 << 20);
    let options = ModuleOptions { args: vec!["much".to_owned()], ..ModuleOptions::default() };
    let module = Module::load(&engine, &*GUEST, policy(POLICY), options).unwrap();
    assert_eq!(Runtime::new(engine, node.backend()).run_command(&module).await.unwrap(), 0);
}

#[tokio::test]
async fn grants_quotas_settings_and_the_log() {
    let node = Node::new();
    let policy = format!("{POLICY}maps = ['*']\n[quotas]\nbytes_written_per_sec = 1");
    assert!(succeeds(&node, load("compat-denied", &policy, "denied, settings, over-quota")).await);
    let log = logs::of("compat-denied").join("\n");
    for words in [
        "keyvalue = [\"three\"]",
        "env = [\"secret\"]",
        "WARN message=second",
        "WARN message=third",
        "ERROR message=€",
    ] {
        assert!(log.contains(words), "{words} is not in {log}");
    }
    assert!(log.len() < 20_000 && !log.contains("default/x"));
    let maps = node.draft().keys(numax_crdt::Kind::Map, &Default::default(), 9).unwrap();
    assert!(maps.items.is_empty(), "a store shows among the maps");
}

#[tokio::test]
async fn atomic_calls_are_commit_points() {
    let node = Node::new();
    assert!(!succeeds(&node, load("compat-steps", POLICY, "set a 1, add n 1, set b 1, trap")).await);
    assert!(!succeeds(&node, load("compat-steps", POLICY, "set c 1, swap-ticket, trap")).await);
    run(&node, "is a 1, is b nothing, is c 1, is n 2, count 3").await;
}

#[tokio::test]
async fn atomic_calls_take_a_cluster_lock_that_all_modules_share() {
    let (node, cluster) = Node::clustered();
    for (module, step) in [("compat-adds", "add n 1"), ("compat-swaps", "swap-ticket")] {
        assert!(succeeds(&node, load(module, POLICY, step)).await);
        assert_eq!(cluster.take(), ["share default/n", "finish+batch default/n"]);
    }
    assert_eq!(cluster.get(|state| state.keys.clone()), ["__nx/locks/wasi:keyvalue/default/n"; 2]);

    assert!(!succeeds(&node, load("compat-adds", POLICY, "set text a, add text 1")).await);
    assert_eq!(cluster.take(), ["share default/text", "finish default/text"]);

    cluster.set(|state| state.refused = Some("default/n"));
    for step in ["add n 1", "swap-ticket"] {
        assert!(!succeeds(&node, load("compat-adds", POLICY, step)).await);
    }
    run(&node, "is n 2").await;

    cluster.set(|state| state.refused = None);
    cluster.set(|state| state.fails_confirmations = true);
    for step in ["add n 1", "swap-ticket"] {
        assert!(!succeeds(&node, load("compat-adds", POLICY, step)).await, "{step} was not confirmed");
    }
}

#[tokio::test]
async fn increments_of_all_nodes_add_up() {
    let mut a = Node::new();
    let mut b = Node::elsewhere();
    for (on_a, on_b, then) in [
        ("add n 1, add n 2", "add n 10", "is n 13"),
        ("add n -3", "add n 10", "is n 20"),
        ("delete n", "is n 20", "is n nothing"),
        ("add n 1", "add n 2", "is n 3"),
        ("set n 100", "add n 5", "is n 100"),
        ("add n 1", "add n 2", "is n 103"),
        ("set n 100", "is n 103", "is n 100"),
        ("set m text", "add m 1", "is m text"),
    ] {
        run(&a, on_a).await;
        run(&b, on_b).await;
        send(&mut a, &b).await;
        send(&mut b, &a).await;
        run(&a, then).await;
        run(&b, then).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn modules_that_race_never_get_the_same_number() {
    let node = Node::new();
    let mut racing = JoinSet::new();
    let modules = ["ticket", "swap-ticket"].map(|step| load(step, POLICY, &[step; 25].join(", ")));
    for module in modules.into_iter().cycle().take(8) {
        let runtime = Runtime::new(engine(), node.backend());
        racing.spawn(async move { runtime.run_command(&module).await.unwrap() });
    }
    assert_eq!(racing.join_all().await, [0; 8]);
    run(&node, "is n 200, count 201").await;
}

#[tokio::test]
async fn the_watcher_of_the_first_draft_is_called_too() {
    // The drafts differ in the name alone. A length in two bytes keeps that of the section.
    let mut bytes = fs::read(&*GUEST).unwrap();
    let name = b"\x22wasi:keyvalue/watcher@0.2.0-draft2";
    let places = Vec::from_iter((0..bytes.len()).filter(|at| bytes[*at..].starts_with(name)));
    assert!(!places.is_empty());
    for at in places {
        bytes[at..at + name.len()].copy_from_slice(b"\xa1\0wasi:keyvalue/watcher@0.2.0-draft");
    }
    let options = ModuleOptions { name: "compat-draft".to_owned(), ..ModuleOptions::default() };
    let module =
        numax_runtime::Artifact::new(bytes, policy(POLICY), options).unwrap().load(&engine()).unwrap();
    let node = Node::new();
    let _watcher = handlers::start(&node, module).await.unwrap();
    run(&node, "set z/1 1").await;
    until("the watcher", || logs::of("compat-draft").concat().contains("heard z/1=1;")).await;
}

#[tokio::test]
async fn a_watcher_hears_of_local_and_remote_changes() {
    let here = Node::new();
    let mut there = Node::elsewhere();
    let _watcher = handlers::start(&here, load("compat-watcher", POLICY, "")).await.unwrap();
    let stranger = load("compat-stranger", "[capabilities]\nkeyvalue = ['other']\nmaps = ['*']", "");
    let _stranger = handlers::start(&here, stranger).await.unwrap();
    let hears = |what: &'static str| until(what, move || logs::of("compat-watcher").concat().contains(what));

    run(&here, "set poison 1, set z/1 1").await;
    hears("heard z/1=1;").await;
    run(&here, "add z/1 2").await;
    hears("heard z/1=3;").await;
    for (steps, heard) in
        [("add n 5", "heard n=5;"), ("add n 1", "heard n=6;"), ("delete n", "heard n deleted;")]
    {
        run(&there, steps).await;
        send(&mut there, &here).await;
        hears(heard).await;
    }
    // More keys than a change can name. The watcher deletes each of them.
    run(&here, "delete poison, fill 1500").await;
    let size = || here.draft().as_system(|draft| draft.map_size(&key("__nx/kv/default/"))).unwrap();
    until("the last deletion", || size() == 1).await;
    assert!(!logs::of("compat-stranger").concat().contains("heard"));
}

#[tokio::test]
async fn the_default_sqlite_database_of_spin_is_that_of_the_policy() {
    let database = "[database]\nname = 'app'\nschema = 'schema.sql'\n\
                    [inlined]\nschema = 'CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT UNIQUE)'";
    assert!(succeeds(&Node::new(), load("compat-sqlite", &format!("{POLICY}{database}"), "sqlite")).await);
}
