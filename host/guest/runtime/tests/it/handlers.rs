//! Long-lived instances: start and end, ticks, changes, and what happens when they fail.

use crate::guests::Guest;
use crate::node::{Elsewhere, Node, OPEN, engine, engine_with, key, load_with, soon};
use crate::quotas::standing;
use bytes::Bytes;
use numax_runtime::{Engine, Module, ModuleOptions, Quota, Reactive, RunError, Runtime};
use std::future::pending;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// The reactor, told by its environment what to ask for.
fn reactor(name: &str, env: &[(&str, &str)]) -> Module {
    let policy = OPEN.replace("time = true", "time = true\nenv = [\"*\"]");
    reactor_with(name, &policy, env)
}

fn reactor_with(name: &str, policy: &str, env: &[(&str, &str)]) -> Module {
    let env = env.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    load_with(&engine(), Guest::Reactor, name, policy, ModuleOptions { env, ..ModuleOptions::default() })
}

/// A module that is started again whenever it fails.
#[derive(Debug)]
pub struct Kept {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Kept {
    pub async fn shutdown(self) {
        self.stop.cancel();
        self.task.await.unwrap();
    }
}

pub async fn start(node: &Node, module: Module) -> Result<Kept, RunError> {
    start_in(Runtime::new(engine(), node.backend()), module).await
}

pub async fn start_in(runtime: Runtime, module: Module) -> Result<Kept, RunError> {
    let mut reactive = Reactive::new(runtime, Duration::from_secs(600));
    let first = reactive.prepare(&module).await?;
    reactive.turn_to(Some(first)).await;
    let stop = CancellationToken::new();
    let stopped = stop.clone();
    let task = tokio::spawn(async move {
        while reactive.serve(stopped.cancelled()).await.is_err() {
            enter(&mut reactive, &module).await;
        }
        reactive.turn_to(None).await;
    });
    Ok(Kept { stop, task })
}

/// What the module has written down: committed, and at least so much.
pub async fn notes(node: &mut Node, count: usize) -> Vec<String> {
    loop {
        let page = node.draft().map_entries(&key("log"), &numax_crdt::Range::default(), 10_000).unwrap();
        if page.items.len() >= count {
            return page.items.iter().map(|(_, note)| String::from_utf8_lossy(note).into_owned()).collect();
        }
        node.applied().await;
    }
}

/// Adds to a counter from outside of the module.
async fn touch(node: &Node, name: &str) {
    node.write(|draft| draft.counter_increment(&key(name), 1).unwrap()).await;
}

#[tokio::test]
async fn a_module_is_told_of_its_start_and_its_end_once() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-life", &[])).await.unwrap();
    assert_eq!(notes(&mut node, 1).await, ["1 init"]);
    soon("the end", module.shutdown()).await;
    assert_eq!(notes(&mut node, 2).await, ["1 init", "2 shutdown"]);
}

#[tokio::test]
async fn an_init_that_says_no_keeps_the_module_from_running() {
    let node = Node::new();
    let e = start(&node, reactor("handlers-no", &[("FAIL_INIT", "no shelf space")])).await.unwrap_err();
    assert!(matches!(&e, RunError::Init(why) if why == "no shelf space"), "{e}");
}

#[tokio::test]
async fn an_init_that_traps_leaves_nothing() {
    let mut node = Node::new();
    let e = start(&node, reactor("handlers-trap-init", &[("TRAP_INIT", "1")])).await.unwrap_err();
    assert!(matches!(e, RunError::Trap(_)), "{e}");
    assert_eq!(node.batches(0).await, Vec::<Vec<String>>::new());
}

#[tokio::test]
async fn ticks_come_again_and_again_to_one_instance() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-ticks", &[("EVERY", "1")])).await.unwrap();
    let notes = notes(&mut node, 4).await;
    assert_eq!(
        notes[..4],
        ["1 init", "2 tick beat true true", "3 tick beat true true", "4 tick beat true true"]
    );
    soon("the end", module.shutdown()).await;
    assert!(node.counter("ticks") >= 3);
}

#[tokio::test]
async fn an_error_takes_back_what_the_handler_wrote_and_the_timer_goes_on() {
    let mut node = Node::new();
    let module =
        start(&node, reactor("handlers-fail", &[("EVERY", "1"), ("FAIL_TICKS", "1"), ("WATCH", "w:*")]))
            .await;
    let failures =
        || crate::logs::of("handlers-fail").iter().filter(|line| line.contains("as asked")).count();
    let some = async {
        while failures() < 3 {
            tokio::task::yield_now().await
        }
    };
    soon("three failures", some).await;
    touch(&node, "w:last").await;
    // The same instance goes on, and nothing is left of its ticks.
    let notes = notes(&mut node, 2).await;
    assert!(notes[0] == "1 init" && notes[1].ends_with(" counters w:last local"), "{notes:?}");
    assert_eq!(node.counter("ticks"), 0);
    soon("the end", module.unwrap().shutdown()).await;
}

#[tokio::test]
async fn events_need_their_grants() {
    let node = Node::new();
    let without_time = OPEN.replace("time = true", "env = [\"*\"]");
    let e =
        start(&node, reactor_with("handlers-no-time", &without_time, &[("EVERY", "5")])).await.unwrap_err();
    assert!(matches!(&e, RunError::Init(why) if why.contains("time = true")), "{e}");
    let only_log = "version = 1\n[capabilities]\nmaps = [\"log\"]\nenv = [\"*\"]\n";
    let e =
        start(&node, reactor_with("handlers-no-read", only_log, &[("WATCH_SETS", "w:*")])).await.unwrap_err();
    assert!(matches!(&e, RunError::Init(why) if why.contains("sets = { read = [\"w:*\"] }")), "{e}");
}

#[tokio::test]
async fn changes_from_here_and_from_elsewhere_come_in_their_order() {
    let mut node = Node::new();
    let mut other = Elsewhere::new();
    let module = start(&node, reactor("handlers-changes", &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:1").await;
    other.write(&node, |d| d.set_add(&key("w:2"), Bytes::from_static(b"x")).unwrap()).await;
    touch(&node, "unwatched").await;
    other.write(&node, |d| d.set_remove(&key("w:2"), b"x").unwrap()).await;
    node.write(|d| {
        d.register_set(&key("w:3"), Bytes::from_static(b"x")).unwrap();
        d.map_set(&key("w:4"), b"field", Bytes::from_static(b"x")).unwrap();
        d.pn_counter_decrement(&key("w:5"), 1).unwrap();
    })
    .await;
    other.write(&node, |d| d.counter_increment(&key("w:6"), 1).unwrap()).await;
    let notes = loop {
        let notes = notes(&mut node, 7).await;
        if notes.iter().any(|note| note.contains("w:6")) {
            break notes;
        }
        node.applied().await;
    };
    let mut told: Vec<_> = notes.iter().skip(1).map(|note| note.split_once(' ').unwrap().1).collect();
    // Two changes of one value may come as the later of them.
    told.retain(|note| *note != "sets w:2 remote");
    assert_eq!(
        told,
        [
            "counters w:1 local",
            "sets w:2 removed remote",
            "pn-counters w:5 local",
            "registers w:3 local",
            "maps w:4 local",
            "counters w:6 remote",
        ]
    );
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn what_an_instance_writes_itself_it_is_not_told_of() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-own", &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:ping").await;
    notes(&mut node, 2).await;
    touch(&node, "w:last").await;
    let notes = notes(&mut node, 3).await;
    assert_eq!(node.counter("w:pong"), 1);
    assert_eq!(notes, ["1 init", "2 counters w:ping local", "3 counters w:last local"]);
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn what_changes_while_init_runs_is_not_lost() {
    let mut node = Node::new();
    let env = [("WATCH", "w:*"), ("WAIT_IN_INIT", "yes")];
    let meanwhile = async {
        while node.counter("initing") == 0 {
            tokio::task::yield_now().await;
        }
        touch(&node, "w:meanwhile").await;
        touch(&node, "unwatched").await;
        node.write(|d| d.register_set(&key("go"), Bytes::from_static(b"x")).unwrap()).await;
    };
    let (module, ()) = tokio::join!(start(&node, reactor("handlers-init", &env)), meanwhile);
    touch(&node, "w:last").await;
    assert_eq!(
        notes(&mut node, 3).await,
        ["1 init", "2 counters w:meanwhile local", "3 counters w:last local"]
    );
    soon("the end", module.unwrap().shutdown()).await;
}

#[tokio::test]
async fn only_the_family_that_was_asked_for_is_told_of() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-sets", &[("WATCH_SETS", "w:*")])).await.unwrap();
    touch(&node, "w:counter").await;
    node.write(|d| d.set_add(&key("w:set"), Bytes::from_static(b"x")).unwrap()).await;
    assert_eq!(notes(&mut node, 2).await, ["1 init", "2 sets w:set local"]);
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn only_what_the_module_may_read_is_told() {
    let mut node = Node::new();
    let policy = "version = 1\n[capabilities]\nmaps = [\"log\"]\ncounters = [\"w:mine*\"]\nenv = [\"*\"]\n";
    let module = start(&node, reactor_with("handlers-read", policy, &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:secret").await;
    touch(&node, "w:mine").await;
    assert_eq!(notes(&mut node, 2).await, ["1 init", "2 counters w:mine local"]);
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn a_slow_handler_holds_nobody_up_and_loses_nothing() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-slow", &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:slow").await;
    while node.counter("slow") == 0 {
        node.applied().await;
    }
    // It is in the middle of its handler. Others commit, also what it watches.
    for n in 0..50 {
        soon("a commit", touch(&node, &format!("w:{n:02}"))).await;
    }
    assert_eq!(notes(&mut node, 2).await.len(), 2);
    node.write(|d| d.register_set(&key("go"), Bytes::from_static(b"x")).unwrap()).await;
    let notes = notes(&mut node, 52).await;
    for (n, note) in notes.iter().skip(2).enumerate() {
        assert_eq!(*note, format!("{} counters w:{n:02} local", n + 3));
    }
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn a_shutdown_lets_the_running_handler_end() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-end", &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:slow").await;
    while node.counter("slow") == 0 {
        node.applied().await;
    }
    let down = tokio::spawn(module.shutdown());
    node.write(|d| d.register_set(&key("go"), Bytes::from_static(b"x")).unwrap()).await;
    soon("the end", down).await.unwrap();
    assert_eq!(notes(&mut node, 3).await, ["1 init", "2 counters w:slow local", "3 shutdown"]);
}

#[tokio::test]
async fn a_handler_that_does_not_return_is_given_up_and_its_changes_go_to_the_next_instance() {
    let mut node = Node::new();
    let module = reactor("handlers-lingers", &[("WATCH", "w:*")]);
    let mut reactive = Reactive::new(Runtime::new(engine(), node.backend()), Duration::ZERO);
    for calls in 1..=2 {
        enter(&mut reactive, &module).await;
        if calls == 1 {
            touch(&node, "w:slow").await;
        }
        let called = async {
            while node.counter("slow") < calls {
                node.applied().await;
            }
        };
        soon("the end", reactive.serve(called)).await.unwrap();
        assert!(matches!(reactive.serve(async {}).await, Err(RunError::Lingers(_))));
    }
}

#[tokio::test]
async fn a_handler_that_traps_is_started_again_and_told_again() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-trap", &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:trap-once").await;
    let told = "2 counters w:trap-once local";
    assert_eq!(notes(&mut node, 4).await, ["1 init", told, "1 init", told]);
    touch(&node, "w:next").await;
    assert_eq!(notes(&mut node, 5).await[4], "3 counters w:next local");
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn a_change_on_which_every_instance_fails_is_given_up_and_the_next_one_comes() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-poison", &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:trap").await;
    // One init for each attempt; what a failed one wrote is gone.
    let mut inits = notes(&mut node, 4).await;
    touch(&node, "w:next").await;
    inits = notes(&mut node, inits.len() + 1).await;
    assert_eq!(inits, ["1 init", "1 init", "1 init", "1 init", "2 counters w:next local"]);
    let lines = crate::logs::of("handlers-poison");
    assert!(lines.iter().any(|line| line.contains("dropped")), "{lines:?}");
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn a_change_that_a_handler_refuses_comes_three_times_to_the_same_instance() {
    let mut node = Node::new();
    let module = start(&node, reactor("handlers-refuse", &[("WATCH", "w:*")])).await.unwrap();
    touch(&node, "w:fail").await;
    let dropped = async {
        while !crate::logs::of("handlers-refuse").iter().any(|line| line.contains("dropped")) {
            tokio::task::yield_now().await;
        }
    };
    soon("giving up", dropped).await;
    touch(&node, "w:next").await;
    assert_eq!(notes(&mut node, 2).await, ["1 init", "5 counters w:next local"]);
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn a_change_comes_more_often_if_the_node_has_failed_its_handler() {
    let mut node = Node::new();
    let module = start_in(
        Runtime::new(engine(), node.backend_without_id()),
        reactor("handlers-excused", &[("WATCH", "w:*")]),
    )
    .await
    .unwrap();
    touch(&node, "w:unavailable").await;
    assert_eq!(notes(&mut node, 2).await, ["1 init", "6 counters w:unavailable local"]);
    soon("the end", module.shutdown()).await;
}

/// The reactor on an engine of its own, with more in its policy.
async fn watching(node: &Node, engine: Engine, name: &str, more: &str) -> Kept {
    let env = [("WATCH".to_owned(), "w:*".to_owned())].into();
    let options = ModuleOptions { env, ..ModuleOptions::default() };
    let module = load_with(&engine, Guest::Reactor, name, &format!("{OPEN}env = ['*']\n{more}"), options);
    start_in(Runtime::new(engine, node.backend()), module).await.unwrap()
}

#[tokio::test]
async fn a_burst_of_changes_beyond_the_rate_of_writes_loses_none() {
    let mut node = Node::new();
    let _module = watching(&node, engine(), "handlers-rate", "[quotas]\nops_per_sec = 20").await;
    let sets = Vec::from_iter((0..30).map(|n| key(&format!("w:{n}"))));
    node.write(|d| sets.iter().for_each(|set| d.set_add(set, Bytes::new()).unwrap())).await;
    assert_eq!(notes(&mut node, 31).await.len(), 31);
}

#[tokio::test]
async fn a_change_that_wants_more_memory_than_the_node_has_does_not_hold_up_the_others_for_ever() {
    let mut node = Node::new();
    let engine = engine_with(|config| config.max_memory = 32 << 20);
    let _module = watching(&node, engine, "handlers-large", "").await;
    touch(&node, "w:grow").await;
    touch(&node, "w:next").await;
    // Each of its instances notes its `init`.
    for count in 1.. {
        assert!(count < 20);
        if notes(&mut node, count).await.iter().any(|note| note.contains("w:next")) {
            break;
        }
    }
}

#[tokio::test]
async fn a_change_comes_more_often_if_its_handler_found_no_socket() {
    let mut node = Node::new();
    let engine = engine_with(|config| config.max_open = 10);
    let module = watching(&node, engine, "handlers-sockets", "network.tcp = ['127.0.0.1:9']").await;
    touch(&node, "w:sockets").await;
    assert_eq!(notes(&mut node, 2).await, ["1 init", "6 counters w:sockets local"]);
    soon("the end", module.shutdown()).await;
}

/// Changes more values than can wait for a handler. None of them is left in the end.
async fn overflow(node: &Node) {
    for part in 0..3 {
        let sets: Vec<_> = (0..4000).map(|n| key(&format!("w:{part}:{n}"))).collect();
        node.write(|d| sets.iter().for_each(|set| d.set_add(set, "x".into()).unwrap())).await;
        node.write(|d| sets.iter().for_each(|set| d.set_remove(set, b"x").unwrap())).await;
    }
}

/// Gives the place to a new instance.
async fn enter(reactive: &mut Reactive, module: &Module) {
    let next = reactive.prepare(module).await.unwrap();
    reactive.turn_to(Some(next)).await;
}

#[tokio::test]
async fn changes_that_are_to_come_again_outlast_a_full_mailbox() {
    let mut node = Node::new();
    node.write(|d| d.set_add(&key("w:trap-once"), "x".into()).unwrap()).await;
    let module = reactor("handlers-outlast", &[("WATCH", "w:*")]);
    let mut reactive = Reactive::new(Runtime::new(engine(), node.backend()), Duration::ZERO);
    enter(&mut reactive, &module).await;
    node.write(|d| d.set_remove(&key("w:trap-once"), b"x").unwrap()).await;
    soon("the trap", reactive.serve(pending::<()>())).await.unwrap_err();
    overflow(&node).await;
    enter(&mut reactive, &module).await;
    let notes = soon("its notes", reactive.serve(notes(&mut node, 4))).await.unwrap();
    assert_eq!(notes[3], "2 sets w:trap-once removed local");
}

#[tokio::test]
async fn a_new_version_has_attempts_of_its_own() {
    let node = Node::new();
    let [old, new] = [(); 2].map(|()| reactor("handlers-attempts", &[("WATCH", "w:*")]));
    let mut reactive = Reactive::new(Runtime::new(engine(), node.backend()), Duration::ZERO);
    enter(&mut reactive, &old).await;
    touch(&node, "w:trap").await;
    for next in [&old, &new, &new, &new] {
        soon("the trap", reactive.serve(pending::<()>())).await.unwrap_err();
        assert!(!crate::logs::of("handlers-attempts").iter().any(|line| line.contains("dropped")));
        enter(&mut reactive, next).await;
    }
}

#[tokio::test]
async fn a_timer_goes_off_although_no_instance_lives_for_its_period() {
    let node = Node::new();
    let _module = start(&node, reactor("handlers-period", &[("WATCH", "w:*"), ("EVERY", "1000")])).await;
    let trapping = async {
        while node.counter("ticks") == 0 {
            touch(&node, "w:trap").await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    soon("a tick", trapping).await;
}

#[tokio::test]
async fn a_module_that_missed_changes_is_told_of_every_value_in_spite_of_a_bad_one() {
    let mut node = Node::new();
    // What it may read lies in several stretches.
    let granted = "counters = ['slow', 'w:a', 'w:b*', 'w:next', 'w:slow', 'w:trap', 'w:z*']\nenv = ['*']";
    let policy = OPEN.replacen("counters = [\"*\"]", granted, 1);
    let loaded = reactor_with("handlers-missed", &policy, &[("WATCH", "w:*")]);
    let module = start(&node, loaded.clone()).await.unwrap();
    touch(&node, "w:slow").await;
    while node.counter("slow") == 0 {
        node.applied().await;
    }
    overflow(&node).await;
    for name in ["w:a", "w:other", "w:trap", "w:z"] {
        touch(&node, name).await;
    }
    node.write(|d| d.register_set(&key("go"), Bytes::new()).unwrap()).await;
    let told = |notes: &[String], name: &str| notes.iter().any(|note| note.contains(name));
    let mut count = 3;
    loop {
        let notes = soon("its notes", notes(&mut node, count)).await;
        if told(&notes, "w:a") && told(&notes, "w:z") {
            break;
        }
        count = notes.len() + 1;
    }
    touch(&node, "w:next").await;
    loop {
        let notes = soon("its notes", notes(&mut node, count)).await;
        if told(&notes, "w:next") {
            assert!(!told(&notes, "w:other"));
            break;
        }
        count = notes.len() + 1;
    }
    let standing = standing(&loaded, Quota::Changes);
    assert!(standing.exceeded > 0 && standing.limit == Some(10_000), "{standing:?}");
    soon("the end", module.shutdown()).await;
}
