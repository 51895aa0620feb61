//! Rules 3 to 5, through the public API. The tests of `host/guest/runtime` run them with real guests.

#![cfg(test)]

use numax_limits::*;
use std::iter::from_fn;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};

/// Pools in which one module gets 80 instances and 800 bytes.
fn pools() -> Arc<Pools> {
    Arc::new(Pools::new(Capacity { instances: 100, memory: 1000, open_files: 0 }, &[]))
}

fn module() -> Arc<Account> {
    Account::new(None, Guarantee::NONE)
}

struct Instance {
    memory: InstanceMemory,
    _permit: InstancePermit,
}

/// Starts an instance of `bytes` for a request.
fn start(pools: &Arc<Pools>, account: &Arc<Account>, bytes: u64) -> Option<Instance> {
    let permit = InstancePermit::for_request(pools, account)?;
    let mut memory = InstanceMemory::new(pools.clone(), account.clone(), Role::Starting);
    let fits = memory.grow_to(bytes);
    memory.started();
    fits.then_some(Instance { memory, _permit: permit })
}

fn fill(pools: &Arc<Pools>, account: &Arc<Account>, bytes: u64) -> Vec<Instance> {
    from_fn(|| start(pools, account, bytes)).collect()
}

/// Starts an instance through the queue.
async fn request(pools: &Arc<Pools>, account: &Arc<Account>) -> Option<Instance> {
    admit(pools, account, || async { start(pools, account, 1) }, Option::is_none).await?
}

/// Grows an instance as a guest does, and then ends it.
async fn grow(mut instance: Instance, total: u64, holds_lock: bool) -> bool {
    let mut wait = MemoryWait::default();
    let more = total - instance.memory.bytes();
    while !instance.memory.grow_to(total) {
        if !instance.memory.wait(&mut wait, more, holds_lock).await {
            return false;
        }
    }
    true
}

fn is_pending(future: Pin<&mut impl Future>) -> bool {
    future.poll(&mut Context::from_waker(Waker::noop())).is_pending()
}

/// Instances of one module that are registered as idle or as stalled.
struct Evictable(Arc<Account>, Mutex<Vec<Instance>>);

impl IdleInstances for Evictable {
    fn account(&self) -> &Account {
        &self.0
    }

    fn evict_idle_instance(&self) -> bool {
        self.1.lock().unwrap().pop().is_some()
    }
}

impl EvictRequest for Evictable {
    fn evict_request(&self, module: usize) -> bool {
        module == self.0.id() && self.evict_idle_instance()
    }
}

#[test]
fn admission_stops_above_three_quarters_of_the_memory_and_growth_does_not() {
    let pools = pools();
    let account = module();
    let mut running = fill(&pools, &account, 10);
    assert_eq!(account.usage().memory, 610);
    assert!(running[0].memory.grow_to(170));
    drop(running);
    assert_eq!(account.usage(), Usage::default());
}

#[test]
fn above_three_quarters_one_request_is_admitted_if_none_runs() {
    let pools = pools();
    let account = module();
    let mut buffers = Reservation::new(pools.clone(), account.clone());
    assert!(buffers.resize(700));
    assert_eq!(fill(&pools, &account, 10).len(), 1);
}

#[test]
fn guests_that_a_neighbour_has_put_beyond_their_share_can_still_respond() {
    let pools = pools();
    let busy = module();
    let mut running = start(&pools, &busy, 620).unwrap();
    let mut neighbour = Reservation::new(pools.clone(), module());
    assert!(neighbour.resize(304));
    for _ in 0..2 {
        let mut response = Reservation::new(pools.clone(), busy.clone());
        assert_eq!((1..).take_while(|bytes| response.resize(*bytes)).count(), 19);
    }
    assert!(!running.memory.grow_to(621));
}

#[test]
fn idle_instances_of_a_neighbour_are_evicted_only_if_that_helps() {
    let pools = pools();
    let neighbour = module();
    let idle = Arc::new(Evictable(neighbour.clone(), fill(&pools, &neighbour, 10).into()));
    pools.register_idle(Arc::<Evictable>::downgrade(&idle));
    assert_eq!(fill(&pools, &Account::new(Some(10), Guarantee::NONE), 1).len(), 10);
    assert_eq!(fill(&pools, &Account::new(Some(10), Guarantee::NONE), 20).len(), 4);
    assert_eq!(neighbour.usage().instances, 61);
    assert!(start(&pools, &module(), 700).is_some());
}

#[test]
fn full_neighbours_leave_a_module_the_sockets_of_its_guarantee() {
    let guarantees = Guarantee::of_all(&[Some(5); 8]);
    let pools = Arc::new(Pools::new(
        Capacity { instances: 1, memory: 1000 * FILE_BUFFERS, open_files: 4000 },
        &guarantees,
    ));
    let accounts = Vec::from_iter(guarantees.iter().map(|it| Account::new(None, *it)));
    let open = Vec::from_iter(
        accounts.iter().map(|it| Vec::from_iter(from_fn(|| FilePermit::acquire(&pools, it, 0)))),
    );
    assert_eq!((open[7].len(), pools.open_file_bounds(&accounts[7]).guaranteed), (50, 50));
    drop(open);
    assert!(accounts.iter().all(|it| it.usage() == Usage::default()));
}

#[test]
fn requests_of_the_old_version_count_after_a_reload() {
    let pool = RequestPool::new(100, &[]);
    let old = Account::new(Some(10), Guarantee::NONE);
    let held =
        [old.clone(), old.next_version(Some(15))].map(|it| Vec::from_iter(from_fn(|| pool.try_acquire(&it))));
    assert_eq!(held.each_ref().map(Vec::len), [10, 5]);
}

#[tokio::test]
async fn requests_are_admitted_in_order_of_arrival_or_time_out() {
    let pools = pools();
    let account = module();
    let mut running = fill(&pools, &account, 1);
    let mut first = pin!(request(&pools, &account));
    assert!(is_pending(first.as_mut()));
    running.pop();
    let (second, first) = tokio::join!(biased; request(&pools, &account), first);
    assert!(first.is_some() && second.is_none());
}

#[tokio::test]
async fn a_stalled_request_is_evicted_for_its_own_module_only() {
    let pools = pools();
    let full = module();
    let neighbour = module();
    let stalled = Arc::new(Evictable(full.clone(), fill(&pools, &full, 1).into()));
    pools.set_evictor(Arc::<Evictable>::downgrade(&stalled));
    let _admitted = request(&pools, &full).await.unwrap();
    let _running = fill(&pools, &neighbour, 1);
    assert!(request(&pools, &neighbour).await.is_none());
    assert_eq!(stalled.1.lock().unwrap().len(), 79);
}

#[tokio::test]
async fn a_growing_guest_goes_before_new_requests() {
    let pools = pools();
    let account = module();
    let [guest, other] = [100; 2].map(|bytes| start(&pools, &account, bytes).unwrap());
    let mut growing = pin!(grow(guest, 700, false));
    assert!(is_pending(growing.as_mut()));
    drop(other);
    assert!(start(&pools, &account, 100).is_none());
    assert!(growing.await);
    assert_eq!(fill(&pools, &account, 100).len(), 7);
}

#[tokio::test]
async fn of_guests_that_wait_for_each_others_memory_only_the_last_fails() {
    let pools = pools();
    let account = module();
    let [a, b, c] = [200; 3].map(|bytes| grow(start(&pools, &account, bytes).unwrap(), 500, false));
    assert_eq!(tokio::join!(biased; a, b, c), (true, true, false));
}

#[tokio::test]
async fn a_lock_holder_gets_the_memory_of_the_newest_lock_waiter() {
    let pools = pools();
    let account = module();
    let [holder, older, newer] = [200; 3].map(|bytes| start(&pools, &account, bytes).unwrap());
    let wait_for_lock = async |_instance: Instance| account.lock_wait_cancelled().await;
    let mut older = pin!(wait_for_lock(older));
    assert!(is_pending(older.as_mut()));
    assert!(tokio::join!(biased; wait_for_lock(newer), grow(holder, 500, true)).1);
    assert!(is_pending(older));
}

#[tokio::test]
async fn a_waiting_handler_does_not_make_a_request_look_deadlocked() {
    let pools = pools();
    let account = module();
    let [running, guest] = [300; 2].map(|bytes| start(&pools, &account, bytes).unwrap());
    let handlers = Instance {
        _permit: InstancePermit::for_handlers(&pools, &account).unwrap(),
        memory: InstanceMemory::new(pools.clone(), account.clone(), Role::LongLived),
    };
    let grown =
        tokio::join!(biased; grow(handlers, 200, false), grow(guest, 500, false), async { drop(running) });
    assert_eq!(grown, (true, true, ()));
}
