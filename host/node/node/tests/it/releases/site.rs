//! Nodes that trust one key, and releases of the module `app` for them.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use numax_api_types::{
    NodeState, Problem, Publication, ReleaseControl, ReleaseProgress, RuntimeIntrospection, Upload, Uploaded,
};
use numax_harness::PATIENCE;
use numax_harness::nonblocking::{request, retry};
use numax_net::NodeKey;
use numax_net::ca::{self, IssueOptions};
use numax_node::Modules;
use numax_node::config::ModuleConfig;
use numax_releases::{Action, Content, Hash, Layout, Record, Statement};

use crate::built::built;
use crate::world::{Running, World};

pub const POLICY: &str = "version = 1\n[capabilities]\nnetwork.serve = true\ntime = true\nenv = [\"*\"]\n\
    local = [\"*\"]\nmaps = [\"*\"]\ncounters = [\"*\"]\nregisters = [\"*\"]\n[http]\nfiles = \"public\"\n";

pub struct Site {
    pub world: World,
    pub key: NodeKey,
}

pub struct Member {
    pub running: Running,
    pub modules: Modules,
}

/// A version of `app` that serves its label as /version.txt.
pub struct App {
    pub content: Content,
    pub files: BTreeMap<Hash, Bytes>,
}

impl App {
    pub fn new(label: &str) -> Self {
        Self::of("web", label, &[])
    }

    pub fn of(guest: &str, label: &str, variables: &[&str]) -> Self {
        let component = std::fs::read(built().join(format!("examples/{guest}.wasm"))).unwrap();
        let files = [Bytes::from(component), Bytes::from(POLICY), Bytes::from(label.to_owned())];
        let content = Content {
            component: Hash::of(&files[0]),
            policy: Hash::of(&files[1]),
            policy_signature: None,
            files: [("version.txt".to_owned(), Hash::of(&files[2]))].into(),
            variables: variables.iter().map(ToString::to_string).collect(),
        };
        Self { content, files: files.map(|bytes| (Hash::of(&bytes), bytes)).into() }
    }

    pub fn action(&self) -> Action {
        Action::Release(self.content.clone())
    }

    /// The same version for a deploy to one node.
    pub fn upload(&self) -> Upload {
        let file = |hash: &Hash| self.files[hash].clone();
        Upload {
            component: file(&self.content.component),
            policy: file(&self.content.policy),
            signature: None,
            env: BTreeMap::new(),
            files: self.content.files.iter().map(|(path, hash)| (path.clone(), file(hash))).collect(),
        }
    }
}

pub fn sign(key: &NodeKey, statement: Statement) -> Record {
    statement.sign(key.public_key(), |message| key.sign(message)).unwrap()
}

impl Site {
    pub fn new() -> Self {
        let world = World::new();
        Self { key: NodeKey::load_or_create(&world.path("signer")).unwrap(), world }
    }

    /// Starts a node, or starts it again. It has other peers only if they are given or connect to it.
    pub async fn start(&self, name: &str, peers: &[&Member]) -> Member {
        self.start_with(name, peers, None).await
    }

    pub async fn start_with(
        &self,
        name: &str,
        peers: &[&Member],
        configured: Option<ModuleConfig>,
    ) -> Member {
        let datastore = self.world.path(name);
        let secrets = self.world.path(&format!("{name}-secrets"));
        std::fs::create_dir_all(&secrets).unwrap();
        ca::issue(&self.world.path("ca"), &datastore, &IssueOptions::default(), None).unwrap();
        let key = self.key.id().to_string();
        let secrets = secrets.display().to_string();
        let flags = [("--http", "127.0.0.1:0"), ("--trusted-keys", &key), ("--secrets-dir", &secrets)];
        let peers = Vec::from_iter(peers.iter().map(|peer| &peer.running));
        let running = Running::start(&datastore, &peers, &flags).await.unwrap();
        let modules = Modules::new(&running.node, &running.config, Some(numax_testing::code_cache()));
        if let Some(config) = configured {
            modules.start(config).await.unwrap();
        }
        modules.begin_startup();
        modules.start_uploaded().await;
        Member { running, modules }
    }

    pub fn set_secret(&self, node: &str, name: &str) {
        std::fs::write(self.world.path(&format!("{node}-secrets")).join(name), "value").unwrap();
    }

    /// Publishes the next release of `app` through a node.
    pub async fn deploy(&self, node: &Member, app: &App) -> Record {
        let record = sign(&self.key, node.next(app.action()).await);
        node.publish(&record, app, &[]).await.unwrap();
        record
    }
}

impl Member {
    /// The statement of the next release of `app`, as far as this node knows.
    pub async fn next(&self, action: Action) -> Statement {
        let list = self.modules.releases().list(Some("app".to_owned())).await.unwrap();
        let known = list.modules.first();
        Statement {
            cluster: list.cluster.parse().unwrap(),
            module: "app".to_owned(),
            number: known.map_or(1, |known| known.next_number),
            created_ms: numax_api_types::format::now_ms(),
            supersedes: known.iter().flat_map(|it| &it.supersedes).map(|id| id.parse().unwrap()).collect(),
            action,
        }
    }

    /// Sends a record with the files that the node lacks.
    pub async fn publish(&self, record: &Record, app: &App, checks: &[&str]) -> Result<Uploaded, Problem> {
        let files = self.missing(app).await.iter().map(|hash| app.files[hash].clone()).collect();
        let publication = Publication { record: record.text().to_owned().into(), files, dry_run: false };
        let checks = checks.iter().map(|check| check.parse().unwrap()).collect();
        self.modules.releases().publish("app".to_owned(), publication, checks).await
    }

    pub async fn missing(&self, app: &App) -> Vec<Hash> {
        let hashes = app.files.keys().map(ToString::to_string).collect();
        let missing = self.modules.releases().missing_files("app".to_owned(), hashes).await.unwrap();
        missing.iter().map(|hash| hash.parse().unwrap()).collect()
    }

    /// Writes a record to the replica without any check, as any member can.
    pub async fn write_rows(&self, record: &Record, files: BTreeMap<Hash, Bytes>) {
        numax_releases::publish(&self.running.replica, record, &files, Layout::Pieces).await.unwrap();
    }

    pub async fn numbers(&self) -> Vec<u64> {
        let list = self.modules.releases().list(None).await.unwrap();
        list.modules.iter().flat_map(|module| &module.releases).map(|release| release.number).collect()
    }

    pub fn progress(&self) -> ReleaseProgress {
        self.modules.releases().progress().remove("app").unwrap_or_default()
    }

    pub fn state(&self) -> NodeState {
        RuntimeIntrospection::node(&self.modules).state
    }

    pub fn troubles(&self) -> String {
        RuntimeIntrospection::node(&self.modules).troubles.iter().map(|it| it.what.clone() + "\n").collect()
    }

    /// The label of the version that serves requests.
    pub async fn label(&self) -> String {
        request(self.modules.listening().await.unwrap(), "GET /version.txt", "").await.body
    }

    pub async fn until(&self, what: &str, is_true: impl AsyncFn(&Self) -> bool) {
        let waited = retry(PATIENCE, async || is_true(self).await.then_some(()).ok_or(what)).await;
        assert!(waited.is_ok(), "never {what}: {:?}\n{}", self.progress(), self.troubles());
    }

    pub async fn follows(&self, record: &Record) {
        let is_done = |it: ReleaseProgress| it.is_done && it.wanted.id == record.id().to_string();
        self.until("followed the release", async |node| is_done(node.progress())).await;
    }

    pub async fn reports(&self, text: &str) {
        self.until(text, async |node| node.troubles().contains(text)).await;
    }

    pub async fn stop(self) {
        self.modules.shutdown(Duration::from_secs(10)).await;
        self.running.stop().await;
    }
}
