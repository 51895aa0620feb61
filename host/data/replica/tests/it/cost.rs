//! What an operation costs depends neither on how much the value holds nor on how many processes have written: rows asked of
//! the engine and written to it, without any cache, and bytes of memory. `examples/value_cost.rs` has times.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

use allocation_counter::measure;
use bytes::Bytes;
use numax_crdt::{Batch, Hlc, Kind, NodeId, Op, Origin, Position, Put, Range, RowName};
use numax_replica::{Ask, Core, CoreConfig, Draft, DraftError, Durability, Place, Request};
use numax_store::{
    Between, Generations, KvBackend, KvError, KvRead, MemDisk, Table, WriteBatch, mem::MemBackend,
};

use crate::common::{NOW, config, key};

/// An engine that counts the rows that it gives and takes.
#[derive(Default)]
struct Counting {
    engine: MemBackend,
    read: AtomicUsize,
    written: AtomicUsize,
}

impl Counting {
    fn count(&self, rows: Vec<(Bytes, Bytes)>) -> Vec<(Bytes, Bytes)> {
        self.read.fetch_add(rows.len() + 1, SeqCst);
        rows
    }
}

impl KvRead for Counting {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.read.fetch_add(1, SeqCst);
        self.engine.get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        let mut rows = self.engine.scan(table, keys, back, limit)?;
        // Engines on disks stop at large rows.
        let enough = (1..rows.len()).find(|count| numax_store::scan_goes_on(&rows[..*count], limit));
        rows.truncate(enough.unwrap_or(usize::MAX));
        Ok(self.count(rows))
    }
}

impl KvBackend for Counting {
    fn commit(&self, batch: WriteBatch) -> Result<(), KvError> {
        self.written.fetch_add(batch.len(), SeqCst);
        self.engine.commit(batch)
    }

    fn sync(&self) -> Result<(), KvError> {
        self.engine.sync()
    }

    fn view(&self) -> Result<Arc<dyn KvRead>, KvError> {
        self.engine.view()
    }

    fn disk_bytes(&self) -> u64 {
        self.engine.disk_bytes()
    }
}

/// Nothing replaces the rows here.
struct One(Arc<Counting>);

impl Generations for One {
    fn current(&self) -> Arc<dyn KvBackend> {
        self.0.clone()
    }

    fn next(&self) -> Result<Option<Arc<dyn KvBackend>>, KvError> {
        Ok(None)
    }

    fn begin(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        Err(KvError::Closed)
    }

    fn switch(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        Err(KvError::Closed)
    }

    fn discard(&self) -> Result<(), KvError> {
        Ok(())
    }

    fn saved(&self) -> Result<Option<Arc<dyn KvRead>>, KvError> {
        Ok(None)
    }

    fn save(&self, _: &dyn KvRead) -> Result<(), KvError> {
        Err(KvError::Closed)
    }
}

struct World {
    core: Core,
    engine: Arc<Counting>,
    ids: Vec<Position>,
}

fn entry(n: usize) -> Bytes {
    format!("{n:08}").into()
}

impl World {
    /// A set, a map and a list of so many entries each.
    fn new(size: usize) -> Self {
        let engine = Arc::new(Counting::default());
        let config = CoreConfig { cache_rows: 0, ..config(1, Durability::Fsync) };
        let core = Core::open(config, Arc::new(MemDisk::new()), Arc::new(One(engine.clone())), NOW).unwrap();
        let mut world = Self { core, engine, ids: Vec::new() };
        let mut ids = Vec::new();
        for from in (0..size).step_by(3000) {
            world.run(&mut |draft| {
                for n in from..size.min(from + 3000) {
                    draft.set_add(&key("s"), entry(n)).unwrap();
                    draft.map_set(&key("m"), &entry(n), entry(n)).unwrap();
                    ids.push(draft.list_insert(&key("l"), &Place::Last, entry(n)).unwrap());
                }
            });
        }
        world.ids = ids;
        world
    }

    /// A turn, its commit, and its rows in the engine.
    fn run(&mut self, turn: &mut dyn FnMut(&mut Draft)) {
        let mut draft = Draft::new(self.core.reader(), 1);
        draft.load_inline(true);
        turn(&mut draft);
        let outcome = self.core.run_group(vec![Request::Commit(draft.take())], NOW);
        assert!(outcome.results[0].is_ok(), "{outcome:?}");
        self.core.flush(true).unwrap();
    }

    /// Rows read and written by a turn.
    fn cost(&mut self, turn: &mut dyn FnMut(&mut Draft)) -> (usize, usize) {
        self.engine.read.store(0, SeqCst);
        self.engine.written.store(0, SeqCst);
        self.run(turn);
        (self.engine.read.load(SeqCst), self.engine.written.load(SeqCst))
    }
}

/// What a turn is called, and what it does.
type Turn = (&'static str, Box<dyn FnMut(&mut Draft)>);

/// Turns of one operation each, in the middle of the value where there is one.
fn turns(size: usize, ids: &[Position]) -> Vec<Turn> {
    let s = || key("s");
    let m = || key("m");
    let l = || key("l");
    let new = move || Bytes::from(format!("{:08}x", size / 2));
    let old = move || entry(size / 2 - 1);
    let at = ids[size / 2].clone();
    let gone = ids[size / 2 - 1].clone();
    let a = at.clone();
    let b = at.clone();
    let c = at.clone();
    let d = at.clone();
    let e = at;
    vec![
        ("set: add", Box::new(move |d| d.set_add(&s(), new()).unwrap())),
        ("set: contains", Box::new(move |d| assert!(d.set_contains(&s(), &old()).unwrap()))),
        ("set: remove", Box::new(move |d| d.set_remove(&s(), &old()).unwrap())),
        ("set: size", Box::new(move |d| _ = d.set_size(&s()).unwrap())),
        ("set: page", Box::new(move |d| _ = d.set_elements(&s(), &Range::default(), 4).unwrap())),
        ("map: set", Box::new(move |d| d.map_set(&m(), &new(), Bytes::new()).unwrap())),
        ("map: get", Box::new(move |d| assert!(d.map_get(&m(), &old()).unwrap().is_some()))),
        ("map: remove", Box::new(move |d| d.map_remove(&m(), &old()).unwrap())),
        ("map: page", Box::new(move |d| _ = d.map_entries(&m(), &Range::default(), 4).unwrap())),
        ("list: last", Box::new(move |d| _ = d.list_insert(&l(), &Place::Last, Bytes::new()).unwrap())),
        ("list: first", Box::new(move |d| _ = d.list_insert(&l(), &Place::First, Bytes::new()).unwrap())),
        (
            "list: insert",
            Box::new(move |d| _ = d.list_insert(&l(), &Place::Behind(a.clone()), Bytes::new()).unwrap()),
        ),
        ("list: get", Box::new(move |d| assert!(d.list_get(&l(), &b).unwrap().is_some()))),
        ("list: set", Box::new(move |draft| draft.list_set(&l(), &c, Bytes::new()).unwrap())),
        ("list: remove", Box::new(move |d| d.list_remove(&l(), &gone).unwrap())),
        ("list: size", Box::new(move |d| _ = d.list_size(&l()).unwrap())),
        ("list: page", Box::new(move |draft| _ = draft.list_entries(&l(), Some(&d), None, true, 4).unwrap())),
        ("list: move", Box::new(move |draft| draft.list_move(&l(), &e, &Place::First).unwrap())),
    ]
}

/// The cost of each turn.
fn costs(size: usize) -> Vec<(&'static str, (usize, usize))> {
    let mut world = World::new(size);
    let ids = world.ids.clone();
    turns(size, &ids).into_iter().map(|(name, mut turn)| (name, world.cost(&mut *turn))).collect()
}

#[test]
fn the_cost_of_an_operation_does_not_grow_with_the_value() {
    println!("rows read and written with 10 entries, and with 30,000");
    for ((name, few), (_, many)) in costs(10).into_iter().zip(costs(30_000)) {
        println!("{name:14} {few:?} {many:?}");
        // Neighbours and pages are read in steps; a small value is read whole.
        let step = if name.starts_with("list") || name.ends_with("page") { 300 } else { 0 };
        assert!(many.0 <= few.0 + step && many.1 <= few.1, "{name}: {few:?} and {many:?}");
    }
}

/// Batches of so many processes, each of which had seen the one before.
fn processes(count: usize) -> Vec<Bytes> {
    let mut heads = Vec::new();
    let mut all = Vec::new();
    for start in 1..=count as u64 {
        let hlc = Hlc::from_parts(NOW, 0);
        let row = RowName::Named(Bytes::new());
        let put = Some(Put { hlc, value: entry(1) });
        let ops = vec![Op { kind: Kind::Register, key: key("r"), row, takes: heads.clone(), put }];
        let batch = Batch { origin: Origin { node: NodeId([9; 32]), start }, seq: 1, hlc, heads, ops };
        heads = vec![batch.dot()];
        all.push(batch.encode());
    }
    all
}

/// The least that a commit, a batch of a peer and a flush cost after so many processes: bytes of memory that are asked for, and
/// rows read and written. The least, because what grows now and then grows by much.
fn costs_after(origins: usize) -> [u64; 5] {
    const ROUNDS: usize = 20;
    let mut world = World::new(10);
    let mut known = processes(origins + ROUNDS);
    let news = known.split_off(origins);
    for some in known.chunks(1000) {
        assert!(
            world.core.run_group(vec![Request::Peer(Ask::Ingest(some.to_vec()))], NOW).results[0].is_ok()
        );
    }
    let mut least = [u64::MAX; 5];
    for batch in news {
        let mut draft = Draft::new(world.core.reader(), 1);
        draft.load_inline(true);
        draft.counter_increment(&key("n"), 1).unwrap();
        let requests = [Request::Commit(draft.take()), Request::Peer(Ask::Ingest(vec![batch]))];
        world.engine.read.store(0, SeqCst);
        world.engine.written.store(0, SeqCst);
        let [commit, ingest] = requests.map(|request| {
            measure(|| assert!(world.core.run_group(vec![request], NOW).results[0].is_ok())).bytes_total
        });
        let flush = measure(|| world.core.flush(true).unwrap()).bytes_total;
        let rows = [&world.engine.read, &world.engine.written].map(|rows| rows.load(SeqCst) as u64);
        for (least, now) in least.iter_mut().zip([commit, ingest, flush, rows[0], rows[1]]) {
            *least = now.min(*least);
        }
    }
    least
}

#[test]
fn the_cost_of_commits_and_flushes_does_not_grow_with_the_processes_that_have_written() {
    let few = costs_after(5);
    let many = costs_after(400);
    println!("{few:?} {many:?}");
    // A vector of 400 has more than 20,000 bytes.
    assert!(few.iter().zip(many).all(|(few, many)| many <= few + few / 10), "{few:?} and {many:?}");
}

#[test]
fn a_page_of_large_entries_loads_few_more_than_it_has() {
    let mut world = World::new(0);
    let large = Bytes::from(vec![0; 900_000]);
    for n in 0..100 {
        world.run(&mut |draft| {
            draft.map_set(&key("m"), &entry(n), large.clone()).unwrap();
            draft.kv_set(&entry(n), large.clone()).unwrap();
            draft.list_insert(&key("l"), &Place::Last, large.clone()).unwrap();
            draft.register_set(&key(&format!("r{n}")), large.clone()).unwrap();
        });
    }
    type Listing = fn(&mut Draft) -> Result<usize, DraftError>;
    let pages: [Listing; 4] = [
        |draft| Ok(draft.keys(Kind::Register, &Range::default(), 1000)?.items.len() / 100),
        |draft| Ok(draft.map_entries(&key("m"), &Range::default(), 1000)?.items.len()),
        |draft| Ok(draft.kv_scan(&Range::default(), 1000)?.items.len()),
        |draft| Ok(draft.list_entries(&key("l"), None, None, false, 1000)?.items.len()),
    ];
    for page in pages {
        let mut draft = Draft::new(world.core.reader(), 1);
        while let Err(DraftError::Miss(miss)) = page(&mut draft) {
            draft.supply(miss.load().unwrap());
        }
        assert_eq!(page(&mut draft).unwrap(), 1);
        assert!(draft.memory() < 25 << 20, "{} bytes", draft.memory());
    }
}

#[test]
fn a_draft_knows_the_memory_that_it_takes() {
    fn moved(draft: &mut Draft, key: &numax_crdt::Key) -> Result<Position, DraftError> {
        let id = draft.list_insert(key, &Place::Last, Bytes::new())?;
        draft.list_move(key, &id, &Place::First).map(|()| id)
    }
    type Write = fn(&mut Draft, &numax_crdt::Key) -> Result<(), DraftError>;
    let writes: [Write; 7] = [
        |draft, key| draft.register_set(key, Bytes::new()),
        |draft, key| draft.counter_increment(key, 1),
        |draft, key| draft.kv_set(key.as_bytes(), Bytes::new()),
        |draft, name| draft.map_set(&key("m"), name.as_bytes(), Bytes::new()),
        |draft, _| draft.list_insert(&key("l"), &Place::Last, Bytes::new()).map(drop),
        |draft, key| moved(draft, key).map(drop),
        |draft, key| moved(draft, key).and_then(|id| draft.list_remove(key, &id)),
    ];
    let world = World::new(0);
    for (number, write) in writes.into_iter().enumerate() {
        let mut draft = Draft::new(world.core.reader(), 1);
        draft.load_inline(true);
        let taken = measure(|| (0..2000).for_each(|n| write(&mut draft, &key(&n.to_string())).unwrap()));
        let taken = taken.bytes_current as usize;
        let known = draft.memory();
        assert!(
            taken <= known + 10_000 && known <= 4 * taken,
            "write {number}: takes {taken}, knows {known}"
        );
    }
}
