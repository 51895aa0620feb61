//! The policy of one module.

use std::path::{Path, PathBuf};
use std::time::Duration;

use numax_crdt::CopyCount;

use crate::capability::{Access, Capability, FsGrant, Subject, Values};
use crate::checks::Check;
use crate::database::Database;
use crate::network::{Endpoint, Host, Outbound};
use crate::pattern::{KeyPattern, KeyPatterns, MAX_TOPIC, TopicPattern, segments};
use crate::queues::Queue;
use crate::surface::Surface;
use crate::tables::Table;
use crate::wasi_version::WasiVersion;

/// How a policy begins that `numax build` has put beside a component.
pub const BUILT: &str = "# Written by `numax build`";

/// The line with which a policy links unsupported imports to functions that trap.
pub const TRAP_IMPORTS: &str = "unsupported_imports = \"trap\"";

/// The folders of a project that it builds into.
pub const OUTPUT: [&str; 2] = ["target", "dist"];

/// The highest value of `copies`. Only peers with a direct link count, and a large cluster keeps few links for each node.
pub const MAX_COPIES: usize = 7;

/// What a module may do. Made by [`Policy::parse`]; what is not listed is denied.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    pub(crate) text: String,
    /// The content of a UTF-8 file, if decoding has changed it.
    pub(crate) saved_text: Option<String>,
    pub(crate) wasi: WasiVersion,
    pub(crate) traps_imports: bool,
    /// In the order of [`Values::ALL`].
    pub(crate) access: [Access; Values::ALL.len()],
    pub(crate) stores: Vec<String>,
    pub(crate) cluster: bool,
    pub(crate) locks: bool,
    pub(crate) publish: Vec<TopicPattern>,
    pub(crate) subscribe: Vec<TopicPattern>,
    pub(crate) serve: bool,
    pub(crate) outbound: Vec<Outbound>,
    pub(crate) tcp: Vec<Endpoint>,
    pub(crate) udp: Vec<Endpoint>,
    pub(crate) resolve: Vec<Host>,
    pub(crate) random: bool,
    pub(crate) time: bool,
    pub(crate) env: KeyPatterns,
    pub(crate) args: bool,
    pub(crate) stdin: bool,
    pub(crate) fs: Vec<FsGrant>,
    pub(crate) http: Http,
    pub(crate) quotas: Quotas,
    pub(crate) copies: Option<CopyCount>,
    pub(crate) tables: Vec<Table>,
    pub(crate) database: Option<Database>,
    pub(crate) checks: Vec<Check>,
    pub(crate) queues: Vec<Queue>,
    pub(crate) warnings: Vec<String>,
}

/// `[http]`: which requests reach the module, and how its instances are used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Http {
    /// Paths, by the same patterns as keys. Without the section: every path.
    pub routes: Vec<KeyPattern>,
    /// Whether an instance serves more than one request.
    pub reuse: Reuse,
    /// Folder of the module's project with files that the node serves by itself. `numax build` copies it to where
    /// [`Policy::files`] says.
    pub files: Option<PathBuf>,
    /// Paths of documents, such as `/doc/*`. The node accepts the sockets of hocuspocus providers at `/doc`.
    pub yjs: Vec<KeyPattern>,
    /// Paths with a limit of their own on request bodies, in bytes.
    pub max_body: Vec<(KeyPattern, u64)>,
}

impl Http {
    /// The limit that replaces the node's `http.max_body` for this path, in bytes. The most specific pattern applies.
    #[must_use]
    pub fn body_limit(&self, path: &str) -> Option<u64> {
        let matching = self.max_body.iter().filter(|(paths, _)| paths.matches(path.as_bytes()));
        matching.max_by_key(|(paths, _)| (paths.start().len(), !paths.is_prefix())).map(|(_, bytes)| *bytes)
    }
}

impl Default for Http {
    fn default() -> Self {
        Self {
            routes: vec![KeyPattern::parse("/*").unwrap_or_else(|_| KeyPattern::any())],
            reuse: Reuse::default(),
            files: None,
            yjs: Vec::new(),
            max_body: Vec::new(),
        }
    }
}

/// `http.reuse`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reuse {
    /// Requests per instance. 1, the default: a fresh instance for every request.
    pub max: u64,
    /// How long an instance waits for its next request. Default 1 s.
    pub idle: Duration,
}

impl Default for Reuse {
    fn default() -> Self {
        Self { max: 1, idle: Duration::from_secs(1) }
    }
}

/// `[quotas]`: what is not set is not limited by the policy; the node has limits of its own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Quotas {
    /// CPU milliseconds a call may burn at once; it gets as much again each second that it waits.
    pub cpu_ms_per_run: Option<u64>,
    /// Linear memory of one instance, in MiB.
    pub memory_max_mb: Option<u64>,
    /// Writes a second, over all instances of the module on this node.
    pub ops_per_sec: Option<u64>,
    /// Bytes of written keys and values a second, over all instances of the module on this node.
    pub bytes_written_per_sec: Option<u64>,
    /// Bytes a second that its requests and sockets send. Without it, what a few connections get of the line.
    pub bytes_sent_per_sec: Option<u64>,
    /// MiB under the keys that the module may write, whoever has written them. Without it, up to a tenth of the datastore's disk.
    pub storage_max_mb: Option<u64>,
    /// Its part of the node's instances, guests' memory, sockets and files, connections, and its folders' disks. Without it, its guarantee and four fifths of what others leave.
    pub share_percent: Option<u64>,
}

impl Policy {
    /// The policy that grants nothing.
    #[must_use]
    pub fn default_denied() -> Self {
        Self::default()
    }

    /// The policy that grants nothing, with the version of WASI that this component needs.
    #[must_use]
    pub fn denied_for(component: &Surface) -> Self {
        let wasi = if component.wasi_0_3().next().is_some() { WasiVersion::P3 } else { WasiVersion::P2 };
        Self { wasi, ..Self::default() }
    }

    /// The text that a signature covers, and that an upload sends. For a UTF-8 file, these are its exact bytes.
    #[must_use]
    pub fn signed_text(&self) -> &str {
        self.saved_text.as_deref().unwrap_or(&self.text)
    }

    /// The text that it was read from.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Which WASI the module may use.
    #[must_use]
    pub fn wasi(&self) -> WasiVersion {
        self.wasi
    }

    /// Whether imports that the node does not support are linked to functions that trap. Otherwise the module is refused.
    #[must_use]
    pub fn traps_imports(&self) -> bool {
        self.traps_imports
    }

    /// The same policy as if it had the line [`TRAP_IMPORTS`]. Its text does not change.
    #[must_use]
    pub fn trapping_imports(self) -> Self {
        Self { traps_imports: true, ..self }
    }

    /// Whether a command may be given arguments.
    #[must_use]
    pub fn args(&self) -> bool {
        self.args
    }

    /// Whether a command may read standard input.
    #[must_use]
    pub fn stdin(&self) -> bool {
        self.stdin
    }

    /// Which keys of these values may be read and written.
    #[must_use]
    pub fn access(&self, values: impl Into<Values>) -> &Access {
        let values = values.into();
        let index = Values::ALL.iter().position(|known| *known == values);
        index.and_then(|index| self.access.get(index)).unwrap_or(Access::NONE)
    }

    /// Whether this is granted, on this subject.
    #[must_use]
    pub fn allows<'a>(&self, capability: Capability, subject: impl Into<Subject<'a>>) -> bool {
        let subject = subject.into();
        let name = || subject.text();
        let listed = |list: &[Endpoint]| {
            Endpoint::parse(&name()).is_ok_and(|one| list.iter().any(|granted| granted.covers(&one)))
        };
        match capability {
            Capability::Read(values) => match subject {
                Subject::One(key) => self.access(values).can_read(key),
                Subject::Keys(keys) => self.access(values).can_read_some(keys),
            },
            Capability::Write(values) => match subject {
                Subject::One(key) => self.access(values).can_write(key),
                Subject::Keys(keys) => self.access(values).can_write_all(keys),
            },
            Capability::KeyValue => self.stores.contains(&name().into_owned()),
            Capability::Cluster => self.cluster,
            Capability::Locks => self.locks,
            Capability::Queue => self.queue(&name()).is_some(),
            Capability::Publish => {
                // A guest's topic may have any length here. It is read once, and no further than a grant can look.
                let name = name();
                let topic: Vec<_> = segments(&name).take(MAX_TOPIC).collect();
                self.publish.iter().any(|granted| granted.matches_segments(topic.iter().copied()))
            }
            Capability::Subscribe => TopicPattern::parse(&name())
                .is_ok_and(|wanted| self.subscribe.iter().any(|granted| granted.contains(&wanted))),
            Capability::Serve => self.serve,
            Capability::Outbound => Outbound::parse(&name())
                .is_ok_and(|one| self.outbound.iter().any(|granted| granted.covers(&one))),
            Capability::Tcp => listed(&self.tcp),
            Capability::Udp => listed(&self.udp),
            Capability::Resolve => {
                Host::parse(&name()).is_ok_and(|one| self.resolvable().any(|granted| granted.covers(&one)))
            }
            Capability::Random => self.random,
            Capability::Time => self.time,
            Capability::Env => self.env.matches(name().as_bytes()),
        }
    }

    /// What may be looked up. A socket cannot be connected to a name without that.
    pub(crate) fn resolvable(&self) -> impl Iterator<Item = &Host> {
        self.resolve.iter().chain(self.tcp.iter().chain(&self.udp).map(|endpoint| &endpoint.host))
    }

    /// True if some key of some store may be read or written: the module cannot do without a datastore.
    #[must_use]
    pub fn reaches_data(&self) -> bool {
        !self.access.iter().all(Access::is_empty) || self.writes_replicated()
    }

    /// True if the module may write data that other nodes receive.
    #[must_use]
    pub fn writes_replicated(&self) -> bool {
        let may_write = |values: &Values| *values != Values::Local && !self.access(*values).write.is_empty();
        Values::ALL.iter().any(may_write)
            || !self.stores.is_empty()
            || !self.queues.is_empty()
            || self.database.is_some()
    }

    /// `storage.copies`, which replaces the node's setting for this module.
    #[must_use]
    pub fn copies(&self) -> Option<CopyCount> {
        self.copies
    }

    /// `[tables]`, sorted by name.
    #[must_use]
    pub fn tables(&self) -> &[Table] {
        &self.tables
    }

    /// `[database]`.
    #[must_use]
    pub fn database(&self) -> Option<&Database> {
        self.database.as_ref()
    }

    /// Whether the module has anything to query: `[tables]` or a `[database]`.
    #[must_use]
    pub fn has_sql(&self) -> bool {
        !self.tables.is_empty() || self.database.is_some()
    }

    /// Whether the module can take cluster locks, by name or by writing to its database.
    #[must_use]
    pub fn takes_locks(&self) -> bool {
        self.locks || self.database.is_some()
    }

    /// `[checks]` in the order of the file, followed by `[checks.settled]`.
    #[must_use]
    pub fn checks(&self) -> &[Check] {
        &self.checks
    }

    /// `[queues]`, sorted by name.
    #[must_use]
    pub fn queues(&self) -> &[Queue] {
        &self.queues
    }

    /// The queue of this name, if the policy declares it.
    #[must_use]
    pub fn queue(&self, name: &str) -> Option<&Queue> {
        self.queues.iter().find(|queue| queue.name == name)
    }

    /// The key-value stores that the module may use.
    #[must_use]
    pub fn stores(&self) -> &[String] {
        &self.stores
    }

    /// The topics that the module may subscribe to.
    #[must_use]
    pub fn subscribe(&self) -> &[TopicPattern] {
        &self.subscribe
    }

    /// Whether it may publish or subscribe to any topic.
    #[must_use]
    pub fn has_topics(&self) -> bool {
        !self.publish.is_empty() || !self.subscribe.is_empty()
    }

    /// Where the module may call out to over HTTP.
    #[must_use]
    pub fn outbound(&self) -> &[Outbound] {
        &self.outbound
    }

    /// Where the module may connect to over TCP.
    #[must_use]
    pub fn tcp(&self) -> &[Endpoint] {
        &self.tcp
    }

    /// With whom the module may exchange datagrams.
    #[must_use]
    pub fn udp(&self) -> &[Endpoint] {
        &self.udp
    }

    /// True if clocks may be read and ticks asked for.
    #[must_use]
    pub fn time(&self) -> bool {
        self.time
    }

    /// True if an environment variable of this name may be seen.
    #[must_use]
    pub fn env_allowed(&self, name: &str) -> bool {
        self.env.matches(name.as_bytes())
    }

    /// Folders of the host that are shown to the guest.
    #[must_use]
    pub fn fs(&self) -> &[FsGrant] {
        &self.fs
    }

    /// `[http]`.
    #[must_use]
    pub fn http(&self) -> &Http {
        &self.http
    }

    /// The same with each route [on these hosts](KeyPattern::on_hosts). No policy names hosts itself: it could take those of its neighbours.
    #[must_use]
    pub fn on_hosts(mut self, hosts: &[String]) -> Self {
        self.http.routes = KeyPattern::on_hosts(self.http.routes, hosts);
        self
    }

    /// Where the files are that the node serves for a module, if it has any: `<stem>.public` beside it.
    #[must_use]
    pub fn files(&self, module: &Path) -> Option<PathBuf> {
        self.http.files.as_ref().map(|_| module.with_extension("public"))
    }

    /// A message for each key that is accepted, but is probably a mistake.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// `[quotas]`.
    #[must_use]
    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }
}
