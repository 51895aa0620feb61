//! What no guest can see or bring about: what calls cost the host, and the order of two guests' calls.

use super::bindings::host::{common::Range, docs, pn_counters::Host as _};
use super::page::within;
use crate::backend::Backend;
use crate::bus::Bus;
use crate::session::{ModuleGrant, NodeState, Session};
use numax_crdt::{Key, Kind, NodeId};
use numax_limits::{Capacity, CpuMeter, Pools, Role};
use numax_policy::Policy;
use numax_replica::{Draft, Replica, ReplicaConfig};
use numax_store::{MemDisk, MemGenerations};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};

struct Alone(Replica, Bus);

#[async_trait::async_trait]
impl Backend for Alone {
    async fn replica(&self) -> Result<Replica, String> {
        Ok(self.0.clone())
    }

    async fn node_id(&self) -> Result<NodeId, String> {
        Ok(self.0.node())
    }

    fn bus(&self) -> &Bus {
        &self.1
    }
}

fn key(number: usize) -> Key {
    Key::new(format!("{number:04}")).unwrap()
}

/// A session that may read one of 3,000 registers of a kilobyte, none of which is in memory.
async fn session() -> Session {
    let mut config = ReplicaConfig::new("", NodeId([1; 32]));
    config.core.cache_rows = 0;
    let replica =
        Replica::open_on(config, Arc::new(MemDisk::new()), Arc::new(MemGenerations::new())).unwrap();
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    (0..3000).for_each(|number| draft.register_set(&key(number), vec![0; 1000].into()).unwrap());
    replica.commit(draft.take()).await.unwrap();
    replica.view().unwrap();
    let [session] = sessions(replica, "registers = ['2999']");
    session
}

/// Sessions of one module.
fn sessions<const N: usize>(replica: Replica, grants: &str) -> [Session; N] {
    let policy = Policy::parse(&format!("[capabilities]\n{grants}"), "test").unwrap();
    let grant = Arc::new(ModuleGrant::new("test".to_owned(), policy, None));
    let cpu = || Arc::new(CpuMeter::new(None, grant.processors().clone(), Arc::default()));
    let backend = Arc::new(Alone(replica, Bus::default()));
    let node = NodeState::new(Pools::new(Capacity { instances: 1, memory: 1 << 30, open_files: 0 }, &[]));
    std::array::from_fn(|_| Session::new(grant.clone(), backend.clone(), node.clone(), cpu(), Role::Request))
}

fn empty_replica() -> Replica {
    let config = ReplicaConfig::new("", NodeId([1; 32]));
    Replica::open_on(config, Arc::new(MemDisk::new()), Arc::new(MemGenerations::new())).unwrap()
}

#[tokio::test]
async fn a_listing_does_not_walk_over_what_the_module_may_not_read() {
    let all = Range {
        prefix: String::new(),
        after: None,
        before: None,
        backwards: false,
        limit: Default::default(),
    };
    let mut session = session().await;
    let mut read = 0;
    let listed = within(&mut session, &all, Some(Kind::Register.into()), |draft, range, limit| {
        let page = draft.keys(Kind::Register, range, limit)?;
        read += page.items.len();
        Ok(super::page::names(page, |key| key))
    });
    assert_eq!((listed.await.unwrap().0.len(), read), (1, 1));
}

#[tokio::test]
async fn a_turn_does_not_keep_all_that_it_has_read() {
    let mut session = session().await;
    let mut attempts = 0;
    for number in (0..400).chain([0]) {
        attempts = 0;
        let read = session.step(|draft| {
            attempts += 1;
            draft.register_get(&key(number))
        });
        read.await.unwrap().unwrap();
    }
    assert!(attempts > 1, "the first row was still there");
}

/// Two turns move three of five each, unless less than nothing would be left. The bits of `order` say whose call is next.
async fn move_stock(both: &mut [Session; 2], order: u32, lock: bool) -> (i64, i64) {
    let [source, target] = ["source", "target"].map(|name| format!("{name} {order} {lock}"));
    both[0].increment(source.clone(), 5).await.unwrap();
    both[0].commit().await.unwrap();
    let mut done = [0; 2];
    let mut left = [0; 2];
    // Who had to wait makes the rest of its calls afterwards.
    for who in (0..10).map(|bit| (order >> bit & 1) as usize).chain([0, 1].repeat(5)) {
        let session = &mut both[who];
        match done[who] {
            0 if lock => {
                let taken = pin!(session.lock(source.clone())).poll(&mut Context::from_waker(Waker::noop()));
                if taken.map(Result::unwrap).is_pending() {
                    continue;
                }
            }
            1 => session.decrement(source.clone(), 3).await.unwrap(),
            2 => session.increment(target.clone(), 3).await.unwrap(),
            3 => left[who] = session.get(source.clone()).await.unwrap(),
            4 => {
                if left[who] < 0 {
                    session.rollback();
                }
                session.commit().await.unwrap();
            }
            _ => {}
        }
        done[who] += 1;
    }
    assert!(done.iter().all(|calls| *calls >= 5), "{order:010b}: {done:?}");
    (both[0].get(source).await.unwrap(), both[0].get(target).await.unwrap())
}

#[tokio::test]
async fn a_lock_keeps_stock_from_being_moved_twice_in_every_order_of_calls() {
    let mut both = sessions(empty_replica(), "pn-counters = ['*']");
    let mut unlocked = std::collections::BTreeSet::new();
    for order in (0..1_u32 << 10).filter(|order| order.count_ones() == 5) {
        assert_eq!(move_stock(&mut both, order, true).await, (2, 3), "{order:010b}");
        unlocked.insert(move_stock(&mut both, order, false).await);
    }
    assert_eq!(unlocked, [(2, 3), (-1, 6)].into(), "without it: once or twice, but never half");
}

#[tokio::test]
async fn answers_count_as_memory_until_the_next_one_or_the_end_of_the_turn() {
    use crate::api::bindings::host::{lists, local, maps, registers};
    let grants = "registers = ['k']\nmaps = ['k']\nlists = ['k']\ndocs = ['k']\nlocal = ['k']";
    let [mut session] = sessions(empty_replica(), grants);
    let s = &mut session;
    let k = || "k".to_owned();
    let value = || vec![b'x'; 500_000];
    let all = || Range { prefix: String::new(), after: None, before: None, backwards: false, limit: 0 };
    registers::Host::set(s, k(), value()).await.unwrap();
    local::Host::set(s, k(), value()).await.unwrap();
    maps::Host::set(s, k(), k(), value()).await.unwrap();
    let id = lists::Host::insert(s, k(), lists::Place::Last, value()).await.unwrap();
    docs::Host::set(s, k(), "text".to_owned(), "x".repeat(500_000)).await.unwrap();
    s.commit().await.unwrap();
    let grant = s.grant().clone();
    let held = || grant.counters().memory;
    macro_rules! counted {
        ($($call:expr),* $(,)?) => {$(
            $call.await.unwrap();
            let with = held();
            s.hold_answer(0).unwrap();
            assert!(with - held() > 400_000, stringify!($call));
        )*};
    }
    counted!(
        registers::Host::get(s, k()),
        registers::Host::get_many(s, vec![k()]),
        registers::Host::entries(s, all()),
        local::Host::get(s, k()),
        maps::Host::get(s, k(), k()),
        maps::Host::entries(s, k(), all()),
        maps::Host::entries_packed(s, k(), all()),
        lists::Host::get(s, k(), id),
        lists::Host::entries(s, k(), all()),
        docs::Host::get(s, k(), "text".to_owned()),
        docs::Host::json(s, k()),
        docs::Host::diff(s, k(), None),
    );
    registers::Host::get(s, k()).await.unwrap();
    let with = held();
    let error = crate::session::SessionError::Invalid(String::new());
    crate::api::bindings::host::common::Host::convert_error(s, error).unwrap();
    assert!(with - held() > 400_000, "a call that fails has no answer");
    registers::Host::get(s, k()).await.unwrap();
    s.commit().await.unwrap();
    assert_eq!(held(), 0);
}

#[tokio::test]
async fn messages_count_as_memory_until_they_have_left() {
    let [mut session] = sessions(empty_replica(), "messaging.publish = ['t']\npn-counters = ['k']");
    for _ in 0..1000 {
        session.publish("t".to_owned(), vec![0; 1000].into()).await.unwrap();
    }
    // So its commit has to wait.
    session.increment("k".to_owned(), 1).await.unwrap();
    let grant = session.grant().clone();
    let mut commit = pin!(session.commit());
    let waits = std::future::poll_fn(|cx| {
        let poll = commit.as_mut().poll(cx);
        assert_eq!(grant.counters().memory > 1_000_000, poll.is_pending());
        poll
    });
    waits.await.unwrap();
}

#[tokio::test]
async fn the_names_of_held_documents_count_as_memory_until_the_turn_ends() {
    let [mut session] = sessions(empty_replica(), "docs = ['*']");
    let names = || (0..100).map(|number| format!("{number:8000}").replace(' ', "k"));
    for name in names() {
        docs::Host::clear(&mut session, name).await.unwrap();
    }
    assert!(session.grant().counters().memory > 2_000_000);
    session.commit().await.unwrap();
    assert_eq!(session.grant().counters().memory, 0);
}

#[tokio::test]
async fn handlers_read_and_write_although_requests_hold_all_memory() {
    use crate::api::bindings::host::registers;
    let [mut request, mut handlers] = sessions(empty_replica(), "registers = ['k']");
    handlers.grant_handler_allowance();
    let mut all = request.hold();
    let mut bytes = 0;
    while all.resize(bytes).is_ok() {
        bytes += 64 << 10;
    }
    registers::Host::set(&mut handlers, "k".to_owned(), vec![0; 1_000_000]).await.unwrap();
    handlers.commit().await.unwrap();
    registers::Host::get(&mut handlers, "k".to_owned()).await.unwrap();
    registers::Host::get(&mut request, "k".to_owned()).await.unwrap_err();
}

#[tokio::test]
async fn a_call_is_excused_the_load_of_a_document_and_no_other_work_on_it() {
    let [mut session] = sessions(empty_replica(), "docs = ['*']");
    docs::Host::insert(&mut session, "t".to_owned(), "text".to_owned(), 0, "x".to_owned()).await.unwrap();
    let for_load = session.cpu().excused();
    docs::Host::insert(&mut session, "t".to_owned(), "text".to_owned(), 0, "y".to_owned()).await.unwrap();
    assert!(!for_load.is_zero() && session.cpu().excused() == for_load);
}

#[tokio::test]
async fn a_rollback_gives_nothing_back_of_what_a_swap_has_committed() {
    let [mut session] = sessions(empty_replica(), "maps = ['*']\n[quotas]\nbytes_written_per_sec = 100");
    let write = numax_policy::Capability::Write(numax_policy::Values::Of(Kind::Map));
    let charge = |session: &Session| session.authorise(write, "0000", crate::session::Cost::Write(100_000));
    charge(&session).unwrap();
    let swapped =
        session.compare_and_set((Kind::Map, key(0), "field".into()), None, vec![0; 100_000].into(), ()).await;
    assert!(swapped.unwrap().unwrap());
    session.rollback();
    // Time to pay for the head of its batch, and not for the value.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    charge(&session).unwrap_err();
}

#[tokio::test]
async fn after_a_circle_of_documents_their_turns_go_one_at_a_time() {
    async fn clear(session: &mut Session, name: &str) -> bool {
        docs::Host::clear(session, name.to_owned()).await.is_ok()
    }
    async fn finish(session: &mut Session, name: &str) -> bool {
        let cleared = clear(session, name).await;
        session.commit().await.unwrap();
        cleared
    }
    let [mut one, mut other] = sessions(empty_replica(), "docs = ['*']");
    assert!(clear(&mut one, "x").await && clear(&mut other, "y").await);
    let (first, second) = tokio::join!(finish(&mut one, "y"), finish(&mut other, "x"));
    assert_ne!(first, second);
    assert!(clear(&mut one, "x").await);
    let opposite = async { clear(&mut other, "y").await && finish(&mut other, "x").await };
    assert_eq!(tokio::join!(biased; opposite, finish(&mut one, "y")), (true, true));
    assert!(clear(&mut one, "x").await);
    other.lock("lock".to_owned()).await.unwrap();
    let (locked, cleared) = tokio::join!(one.lock("lock".to_owned()), finish(&mut other, "y"));
    assert!(locked.is_ok() && cleared, "they share only that lock");
}

#[tokio::test]
async fn calls_are_counted_by_interface_whether_or_not_their_turn_commits() {
    let [mut session] = sessions(empty_replica(), "messaging.publish = ['t']\npn-counters = ['k']");
    let grant = session.grant().clone();
    let calls = || Vec::from_iter(grant.calls().filter(|(_, count)| *count > 0));
    session.increment("k".to_owned(), 1).await.unwrap();
    session.get("k".to_owned()).await.unwrap();
    session.commit().await.unwrap();
    assert_eq!(calls(), [("pn-counters", 2)]);
    session.publish("t".to_owned(), "x".into()).await.unwrap();
    drop(session);
    assert_eq!(calls(), [("pn-counters", 2), ("messaging", 1)]);
}
