//! A node with a replica and its tables.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use numax_crdt::{NodeId, TransferState};
use numax_harness::until;
use numax_policy::Policy;
use numax_replica::{Ask, Draft, DraftError, PageRequest, Read, Replica, ReplicaConfig, Told};
use numax_sql::{Answer, Database, Error, Layout, Query, Value};
use numax_store::{MemDisk, MemGenerations, Survives};
use tempfile::TempDir;

pub use numax_fixture::{key, run as wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// One table of each source. As indexes: articles 0, comments 1, follows 2, users 3, views 4, votes 5.
pub const TABLES: &str = "
[tables.articles]
maps = 'article:*'
columns = { title = 'text', created = 'integer', tags = 'json', score = 'real', cover = 'blob' }
indexes = [['created'], ['score', 'created']]
each = ['tags']
search = ['title']
[tables.comments]
fields = 'comments:*'
columns = { body = 'text', order = 'integer', tags = 'json' }
each = ['tags']
search = ['body']
[tables.follows]
sets = 'follows:*'
indexes = [['element']]
[tables.users]
registers = 'user:*'
columns = { name = 'text', score = 'real', extra = 'json' }
[tables.views]
counters = 'views:*'
[tables.votes]
pn-counters = 'votes:*'
";

pub fn tables(declaration: &str) -> Layout {
    let grants = "capabilities = { maps = ['*'], sets = ['*'], registers = ['*'], counters = ['*'], pn-counters = ['*'] }";
    Layout::of(&Policy::parse(&format!("{grants}\n{declaration}"), "policy.toml").unwrap()).unwrap()
}

pub fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

pub fn query(database: &Database, sql: &str, parameters: &[Value]) -> Result<Answer, Error> {
    wait(database.caught_up())?;
    let began = Instant::now();
    database.query(&Query::new(sql, parameters), move || began.elapsed() < TIMEOUT)
}

/// A result as text, with `|` between cells and a space between rows. Text is quoted.
pub fn show(answer: &Answer) -> String {
    let cell = |value: &Value| match value {
        Value::Null => "null".to_string(),
        Value::Integer(number) => number.to_string(),
        Value::Real(number) => format!("{number:?}"),
        Value::Text(text) => format!("'{text}'"),
        Value::Blob(bytes) => format!("{bytes:?}"),
    };
    Vec::from_iter(answer.rows.iter().map(|row| Vec::from_iter(row.iter().map(cell)).join("|"))).join(" ")
}

pub fn select(database: &Database, sql: &str) -> String {
    show(&query(database, sql, &[]).unwrap_or_else(|error| panic!("{sql}: {error}")))
}

pub fn commit(replica: &Replica, write: impl FnOnce(&mut Draft) -> Result<(), DraftError>) {
    numax_fixture::commit(replica, |draft| write(draft).unwrap());
}

/// Gives `to` the batches that it lacks. Returns false if the log of `from` does not have them.
pub fn send_batches(from: &Replica, to: &Replica) -> bool {
    let vector = to.vector();
    let mut cursor = None;
    loop {
        let Ok(page) = from.batches_after(&vector, cursor, 1 << 16) else { return false };
        assert_eq!(wait(to.ingest(page.batches)).unwrap().rejected, 0);
        cursor = page.next;
        if cursor.is_none() {
            return true;
        }
    }
}

/// Merges the rows of `from` into `to` by a state transfer. `from` must have a batch that `to` lacks.
pub fn send_state(from: &Replica, to: &Replica) {
    let TransferState { from: start, knows, needs, .. } = to
        .transfer_state()
        .unwrap_or_else(|| TransferState { knows: to.vector(), ..TransferState::default() });
    let request = PageRequest { from: start, knows, needs, abridged: false, max_bytes: 16 << 20 };
    // This moves all rows to the engine, from which pages are read.
    from.view().unwrap();
    let Told::State(page) = from.read(Read::State(request)).unwrap() else { panic!("no page") };
    wait(to.ask(Ask::TakePage(page))).unwrap();
    until("the state transfer ends", || {
        matches!(wait(to.ask(Ask::FinishTransfer)).unwrap(), Told::Progress { transfer: None, .. })
    });
}

/// The database files in a folder, without SQLite's other files.
pub fn database_files(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "sqlite")).collect()
}

/// A replica on a simulated disk, with its tables in a real folder.
pub struct Node {
    pub database: Database,
    pub replica: Replica,
    pub folder: TempDir,
    config: ReplicaConfig,
    disk: MemDisk,
    rows: MemGenerations,
}

impl Node {
    pub fn new() -> Self {
        Self::with(1, |_| ())
    }

    pub fn with(number: u8, configure: impl FnOnce(&mut ReplicaConfig)) -> Self {
        let mut config = ReplicaConfig::new("unused", NodeId([number; 32]));
        config.core.flush_interval = Duration::from_millis(10);
        configure(&mut config);
        let node = Self::open(config, MemDisk::new(), MemGenerations::new(), TempDir::new().unwrap());
        wait(node.database.ready()).unwrap();
        node
    }

    fn open(config: ReplicaConfig, disk: MemDisk, rows: MemGenerations, folder: TempDir) -> Self {
        let replica =
            Replica::open_on(config.clone(), Arc::new(disk.clone()), Arc::new(rows.clone())).unwrap();
        let database = Database::open(&replica, folder.path(), tables(TABLES)).unwrap();
        Self { database, replica, folder, config, disk, rows }
    }

    /// Breaks this node's disk, and starts a node from what is left. The follower can be anywhere in its work.
    pub fn after_crash(&self, survives: Survives) -> Self {
        // The log must not be older than the rows.
        let rows = self.rows.crash(survives);
        self.open_with_copied_tables(self.disk.crash(survives), rows)
    }

    /// Starts a node from what a kill would leave now. This one keeps running.
    pub fn copy(&self) -> Self {
        let rows = self.rows.snapshot();
        self.open_with_copied_tables(self.disk.snapshot(), rows)
    }

    fn open_with_copied_tables(&self, disk: MemDisk, rows: MemGenerations) -> Self {
        let folder = TempDir::new().unwrap();
        let names =
            Vec::from_iter(fs::read_dir(&self.folder).unwrap().map(|entry| entry.unwrap().file_name()));
        for name in names {
            // The follower may have removed the file meanwhile.
            let _ = fs::copy(self.folder.path().join(&name), folder.path().join(&name));
        }
        Self::open(self.config.clone(), disk, rows, folder)
    }

    /// Closes the database, calls `meanwhile`, and opens it again.
    pub fn reopen(&mut self, meanwhile: impl FnOnce(&Self)) {
        wait(self.database.close());
        // Drop the read connections too, as the end of a process would.
        let elsewhere = TempDir::new().unwrap();
        self.database = Database::open(&self.replica, elsewhere.path(), Layout::of_tables(&[])).unwrap();
        wait(self.database.close());
        meanwhile(self);
        self.database = Database::open(&self.replica, self.folder.path(), tables(TABLES)).unwrap();
    }

    pub fn commit(&self, write: impl FnOnce(&mut Draft) -> Result<(), DraftError>) {
        commit(&self.replica, write);
    }

    pub fn set(&self, map: &str, field: &str, value: &str) {
        self.commit(|draft| draft.map_set(&key(map), field.as_bytes(), bytes(value)));
    }

    /// Writes articles whose `id` and `created` are these numbers, in one batch.
    pub fn add_articles(&self, numbers: std::ops::Range<u32>) {
        self.commit(|draft| {
            numbers.into_iter().try_for_each(|number| {
                draft.map_set(&key(&format!("article:{number}")), b"created", bytes(&number.to_string()))
            })
        });
    }

    pub fn select(&self, sql: &str) -> String {
        select(&self.database, sql)
    }
}

impl Drop for Node {
    /// Otherwise the follower could create files while the folder is being removed.
    fn drop(&mut self) {
        wait(self.database.close());
    }
}
