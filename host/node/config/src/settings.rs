//! The table of all settings. [`NodeConfig`], what `numax.toml` may say, the variables, the flags with their help and
//! `numax config` are made from it: a new setting is one row.
//!
//! No row may hold a secret, because each is a flag that `ps` shows: a row names the file that has it. The only secrets here
//! are the credentials of object stores and the variables of modules, which are no rows.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use ipnet::IpNet;
use numax_crdt::NodeId;
use numax_net::{ClusterName, PeerAddr};
use numax_policy::toml_report::Issue;
use numax_snapshots::{AwsVariables, Location};

use crate::values::{
    Address, ByteSize, CongestionControl, CopiesShort, CopyCount, DiscoveryMode, Durability, Engine,
    HeadSize, HeaderCount, LogFormat, LogLevel, Shape, Timeout, Transport,
};
use crate::{ConfigError, ModuleConfig, Setting, Source};

/// One setting, as people write it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Key {
    /// Section of `numax.toml`.
    pub section: &'static str,
    /// Name within the section.
    pub name: &'static str,
    /// Environment variable.
    pub variable: &'static str,
    /// Flag of `numax run`.
    pub flag: &'static str,
    /// What stands for its value in help.
    pub value: &'static str,
    /// What it is for.
    pub help: &'static str,
    /// What it is when nobody says anything, in the same words. Empty: nothing, or what the help says.
    pub default: &'static [&'static str],
    /// Any number of values; variables and flags separate them by commas.
    pub many: bool,
    /// A path counts from the file's folder when it stands in a file and is no URL.
    pub path: bool,
    /// A running node takes a new value of the file over.
    pub live: bool,
}

/// What one layer says of a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Said {
    /// In its words.
    pub words: Vec<String>,
    /// Which layer.
    pub source: Source,
    /// Its place in the file.
    pub(super) span: Option<Range<usize>>,
}

/// What each layer says of each setting: the strongest first, the default last.
pub type Layers = Vec<(&'static Key, Vec<Said>)>;

const fn key<T: Shape>(
    [section, name, variable, flag, value]: [&'static str; 5],
    help: &'static str,
    default: &'static [&'static str],
) -> Key {
    let help = help.trim_ascii();
    Key { section, name, variable, flag, value, help, default, many: T::MANY, path: T::PATH, live: false }
}

/// Reads a setting out of the strongest layer that has it. What is wrong in the file is noted, and the next layer
/// stands in, so that all that is wrong there is found at once.
fn setting<T: Shape>(key: &Key, said: Vec<Said>, issues: &mut Vec<Issue>) -> Result<Setting<T>, ConfigError> {
    let mut said = said.into_iter();
    loop {
        let next = said.next();
        let source = next.as_ref().map_or(Source::Default, |said| said.source.clone());
        let wrong = match T::read(next.as_ref().map(|said| said.words.as_slice())) {
            Ok(value) => return Ok(Setting { value, source }),
            Err(wrong) => wrong,
        };
        let Some(span) = next.and_then(|said| said.span) else {
            return Err(ConfigError::Value { origin: source.to_string(), wrong });
        };
        issues.push(Issue::new(span, format!("`{}.{}`: {wrong}", key.section, key.name)));
    }
}

macro_rules! settings {
    ($($(#[doc = $help:literal])+ $field:ident: $type:ty $(= $default:literal)?, $names:expr $(, $live:ident)?;)+) => {
        /// All settings of a node.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct NodeConfig {
            $($(#[doc = $help])+ pub $field: Setting<$type>,)+
            /// What stands behind the settings.
            pub layers: Layers,
            /// How object stores are reached, and with what credentials.
            pub aws: AwsVariables,
            /// Clients are told why a module failed. No setting: only `numax dev` does that.
            pub show_errors: bool,
            /// Where `numax dev` takes requests for this node. No setting either.
            pub http_front: Option<SocketAddr>,
            /// See [`numax_runtime::EngineConfig::compiler`]. The program names itself.
            pub compiler: Option<PathBuf>,
            /// The node is there for one command, and so needs no pool of instances.
            pub one_command: bool,
            /// The datastore belongs to a cluster, so the node runs in it even if no setting says so. The program finds that out.
            pub is_member: bool,
            /// The node runs until it is stopped, and not only for commands. Its peers miss it when it is down.
            pub is_server: bool,
            /// Those of the modules that are to run, which need not be the file's: see [`ModuleConfig::guarantees`].
            pub guarantees: std::collections::BTreeMap<String, numax_runtime::Guarantee>,
            /// What the file has come to say while the node runs, and is not in force.
            pub pending: Vec<String>,
            /// The file that was read, or would have been if it were there.
            pub file: PathBuf,
            /// Modules of the file.
            pub modules: Vec<ModuleConfig>,
        }

        /// All settings, in the order in which they are shown: section by section.
        pub const KEYS: &[Key] =
            &[$(Key { $($live: true,)? ..key::<$type>($names, concat!($($help),+), &[$($default)?]) }),+];

        impl NodeConfig {
            /// The URL of HTTP modules that are served on this address.
            #[must_use]
            pub fn http_url(&self, address: SocketAddr) -> String {
                let plain = self.http_cert.value.is_none() && self.http_key.value.is_none();
                format!("{}://{address}", if plain { "http" } else { "https" })
            }

            /// The settings alone, out of what the layers have `said` of each.
            pub(super) fn resolve(
                said: impl Fn(&Key) -> Vec<Said>,
                issues: &mut Vec<Issue>,
            ) -> Result<Self, ConfigError> {
                Ok(Self {
                    $($field: {
                        let key = key::<$type>($names, "", &[$($default)?]);
                        setting(&key, said(&key), issues)?
                    },)+
                    layers: KEYS.iter().map(|key| (key, said(key))).collect(),
                    aws: AwsVariables::default(),
                    show_errors: false,
                    http_front: None,
                    compiler: None,
                    one_command: false,
                    is_member: false,
                    is_server: false,
                    guarantees: Default::default(),
                    pending: Vec::new(),
                    file: PathBuf::new(),
                    modules: Vec::new(),
                })
            }

            /// Takes one setting over from another configuration.
            pub(super) fn adopt(&mut self, key: &Key, from: &Self) {
                $(if $names.contains(&key.flag) {
                    self.$field.clone_from(&from.$field);
                })+
                let mut layers = self.layers.iter_mut().zip(&from.layers);
                if let Some((old, new)) = layers.find(|(old, _)| old.0 == key) {
                    old.clone_from(new);
                }
            }
        }
    };
}

settings! {
    /// Address to listen on for peers, over UDP and TCP; if unset, the node only makes outgoing connections
    listen: Option<Address>, ["network", "listen", "NX_LISTEN", "--listen", "ADDR"];
    /// Address that peers use to reach this node; defaults to the listen address
    advertise: Option<PeerAddr>, ["network", "advertise", "NX_ADVERTISE", "--advertise", "HOST:PORT"];
    /// Cluster name, saved in the datastore on first use; peers with a different name are rejected
    cluster: Option<ClusterName>, ["network", "cluster", "NX_CLUSTER", "--cluster", "NAME"];
    /// Transport for peer connections: both, quic, tcp
    transport: Transport = "both", ["network", "transport", "NX_TRANSPORT", "--transport", "WHICH"];
    /// Congestion control for what this node sends over QUIC; cubic is slow with packet loss, and bbr starves other traffic: tolerant, cubic, bbr
    congestion_control: CongestionControl = "tolerant",
        ["network", "congestion_control", "NX_CONGESTION_CONTROL", "--congestion-control", "WHICH"];
    /// Address of a peer to connect to (repeatable)
    peers: Vec<PeerAddr>, ["network", "peers", "NX_PEERS", "--peer", "[NODEID@]ADDR"];
    /// Comma-separated ids of the nodes allowed as peers; if unset, any node with a certificate from the cluster CA
    allowed_peers: Option<Vec<NodeId>>,
        ["network", "allowed_peers", "NX_ALLOWED_PEERS", "--allowed-peers", "IDS"], live;
    /// Maximum number of peers that a write is pushed to; defaults to ceil(log2 N) + 1 for N nodes, at least 3
    fanout: Option<usize>, ["network", "fanout", "NX_FANOUT", "--fanout", "N"];
    /// Throttle modules that write faster than the slowest peer can replicate: true, false
    flow_control: bool = "true", ["network", "flow_control", "NX_FLOW_CONTROL", "--flow-control", "BOOL"];
    /// Name that other nodes show for this node
    node_name: Option<String>, ["network", "node_name", "NX_NODE_NAME", "--node-name", "NAME"];
    /// Name of a node that votes on claims (repeatable); give every node the same list
    voters: Vec<String>, ["network", "voters", "NX_VOTERS", "--voter", "NAME"];

    /// Time between two comparisons of this node's version vector with a peer's, which repair lost writes; defaults to 1s
    anti_entropy_interval: Option<Timeout>,
        ["limits", "anti_entropy_interval", "NX_ANTI_ENTROPY_INTERVAL", "--anti-entropy-interval", "DURATION"];
    /// Seconds of silence after which a peer connection is closed; defaults to 15
    socket_timeout_secs: Option<NonZeroU32>,
        ["limits", "socket_timeout_secs", "NX_SOCKET_TIMEOUT_SECS", "--socket-timeout-secs", "N"];
    /// First delay between attempts to reach a dead or unreached peer, doubled after each; if neither delay is set, 1s to 3s
    reconnect_initial_delay: Option<Timeout>,
        ["limits", "reconnect_initial_delay", "NX_RECONNECT_INITIAL_DELAY", "--reconnect-initial-delay", "DURATION"];
    /// Longest delay between those attempts; defaults to 30s if the first delay is set
    reconnect_max_delay: Option<Timeout>,
        ["limits", "reconnect_max_delay", "NX_RECONNECT_MAX_DELAY", "--reconnect-max-delay", "DURATION"];

    /// Peer discovery mode (repeatable): static, bootstrap, mdns, dns-srv, file
    discovery: Vec<DiscoveryMode> = "static", ["discovery", "mode", "NX_DISCOVERY", "--discovery", "MODE"];
    /// DNS name of the SRV records, for `dns-srv` discovery
    discovery_name: Option<String>, ["discovery", "name", "NX_DISCOVERY_NAME", "--discovery-name", "NAME"];
    /// DNS server for `dns-srv` discovery; defaults to the system resolver
    discovery_server: Option<SocketAddr>,
        ["discovery", "server", "NX_DISCOVERY_SERVER", "--discovery-server", "IP:PORT"];
    /// File with one peer address per line, for `file` discovery; reloaded when it changes
    discovery_file: Option<PathBuf>, ["discovery", "file", "NX_DISCOVERY_FILE", "--discovery-file", "FILE"];

    /// Node certificate for peer connections (PEM); defaults to the one in the datastore
    tls_cert: Option<PathBuf>, ["tls", "cert", "NX_TLS_CERT", "--tls-cert", "FILE"];
    /// Private key of the node certificate (PEM); defaults to the one in the datastore
    tls_key: Option<PathBuf>, ["tls", "key", "NX_TLS_KEY", "--tls-key", "FILE"];
    /// Certificate of the cluster CA (PEM); defaults to the one in the datastore
    tls_ca: Option<PathBuf>, ["tls", "ca", "NX_TLS_CA", "--tls-ca", "FILE"];

    /// Datastore directory
    datastore: PathBuf = ".numax/data", ["storage", "path", "NX_DATASTORE_PATH", "--datastore-path", "DIR"];
    /// Storage engine: redb, fjall, sled; defaults to the datastore's current engine, or redb for a new datastore
    engine: Option<Engine>, ["storage", "engine", "NX_STORAGE", "--storage", "ENGINE"];
    /// How safely a write is stored before its response is sent: fsync (on disk), interval (passed to the operating
    /// system), none (in memory)
    durability: Durability = "fsync", ["storage", "durability", "NX_DURABILITY", "--durability", "HOW"];
    /// How often the write-ahead log is synced to disk with `interval` durability
    interval: Duration = "100ms",
        ["storage", "interval", "NX_STORAGE_INTERVAL", "--storage-interval", "DURATION"];
    /// Number of nodes, including this one, that must store a write before its response is sent; auto is two while
    /// a peer is available, and otherwise one
    copies: CopyCount = "auto", ["storage", "copies", "NX_COPIES", "--copies", "N"];
    /// What to do when `copies` is a number and a write has fewer: refuse (503 or 504), answer (send the response anyway)
    copies_short: CopiesShort = "refuse", ["storage", "copies_short", "NX_COPIES_SHORT", "--copies-short", "WHAT"];
    /// How long a response waits for its copies; at most 2 s with `copies = "auto"`
    copies_wait: Timeout = "5s", ["storage", "copies_wait", "NX_COPIES_WAIT", "--copies-wait", "DURATION"];
    /// Number of rows to cache in memory
    cache_rows: usize = "65536", ["storage", "cache_rows", "NX_CACHE_ROWS", "--cache-rows", "N"];
    /// Size of the log kept for peers to catch up from, capped at an eighth of the disk; peers that are further behind
    /// get a full state transfer
    op_log_budget: ByteSize = "1GiB", ["storage", "op_log_budget", "NX_OP_LOG_BUDGET", "--op-log-budget", "SIZE"];
    /// How long the log and its checkpoint keep deleted values, counted while the node runs; defaults to `history`, and is
    /// unlimited if zero or if both are unset
    op_log_max_age: Option<Duration>,
        ["storage", "op_log_max_age", "NX_OP_LOG_MAX_AGE", "--op-log-max-age", "DURATION"];
    /// Snapshot directory or s3://BUCKET/PREFIX; defaults to `snapshots` in the datastore
    snapshot_dir: Option<Location>, ["storage", "snapshot_dir", "NX_SNAPSHOT_DIR", "--snapshot-dir", "PLACE"];
    /// Time between scheduled snapshots; off if unset (SIGUSR1 creates one immediately)
    snapshot_interval: Option<Duration>,
        ["storage", "snapshot_interval", "NX_SNAPSHOT_INTERVAL", "--snapshot-interval", "DURATION"];
    /// Number of this node's scheduled snapshots to keep
    snapshot_keep: usize = "5", ["storage", "snapshot_keep", "NX_SNAPSHOT_KEEP", "--snapshot-keep", "N"];
    /// How long to keep an archive of the log in the snapshot directory, such as 30d; off if unset or zero
    history: Option<Duration>, ["storage", "history", "NX_HISTORY", "--history", "DURATION"];

    /// Address to serve HTTP modules on; if the default port is in use, a free port is chosen
    http: SocketAddr = "127.0.0.1:8080", ["http", "listen", "NX_HTTP", "--http", "ADDR"];
    /// HTTPS certificate chain (PEM), reloaded when it changes; if unset, the node serves plain HTTP
    http_cert: Option<PathBuf>, ["http", "cert", "NX_HTTP_CERT", "--http-cert", "FILE"];
    /// HTTPS private key (PEM); if unset, it is read from the certificate file
    http_key: Option<PathBuf>, ["http", "key", "NX_HTTP_KEY", "--http-key", "FILE"];

    /// Maximum number of open HTTP connections; defaults to 4096, capped by memory and half the open file limit
    http_max_connections: Option<usize>,
        ["http", "max_connections", "NX_HTTP_MAX_CONNECTIONS", "--http-max-connections", "N"];
    /// Maximum size of a request body
    http_max_body: ByteSize = "16MiB", ["http", "max_body", "NX_HTTP_MAX_BODY", "--http-max-body", "SIZE"];
    /// How much of a request body to buffer before calling the module; use 0B for bidirectional streaming
    http_first_body: ByteSize = "64KiB", ["http", "first_body", "NX_HTTP_FIRST_BODY", "--http-first-body", "SIZE"];
    /// Maximum size of the request line and headers together
    http_max_head: HeadSize = "64KiB", ["http", "max_head", "NX_HTTP_MAX_HEAD", "--http-max-head", "SIZE"];
    /// Maximum number of request headers
    http_max_headers: HeaderCount = "100",
        ["http", "max_headers", "NX_HTTP_MAX_HEADERS", "--http-max-headers", "N"];
    /// Timeout for a client to send a request or read a response; each 4KiB transferred restores one second
    http_slow_timeout: Timeout = "30s",
        ["http", "slow_timeout", "NX_HTTP_SLOW_TIMEOUT", "--http-slow-timeout", "DURATION"];
    /// Timeout for a module to start its response
    http_timeout: Timeout = "2m", ["http", "timeout", "NX_HTTP_TIMEOUT", "--http-timeout", "DURATION"];
    /// How long a connection may stay idle between requests; keep it above the idle timeout of your proxy
    http_keep_alive_timeout: Timeout = "75s",
        ["http", "keep_alive_timeout", "NX_HTTP_KEEP_ALIVE_TIMEOUT", "--http-keep-alive-timeout", "DURATION"];
    /// Addresses or networks of reverse proxies whose X-Forwarded-For, -Host and -Proto headers are trusted
    http_trusted_proxies: Vec<IpNet>,
        ["http", "trusted_proxies", "NX_HTTP_TRUSTED_PROXIES", "--http-trusted-proxies", "NETWORKS"];
    /// Log one line for each request: true, false
    http_access_log: bool = "false", ["http", "access_log", "NX_HTTP_ACCESS_LOG", "--http-access-log", "BOOL"];
    /// Routes that serve Yjs documents without a module, such as /doc/*; --yjs is short for /*
    http_yjs: Vec<String>, ["http", "yjs", "NX_HTTP_YJS", "--http-yjs", "ROUTES"];
    /// URL of the backend that decides who may open those documents, or `anybody`; required beyond loopback
    http_ask: Option<String>, ["http", "ask", "NX_HTTP_ASK", "--http-ask", "URL"];
    /// Other origins whose pages may open those documents, such as `https://app.example.com`, or * for all
    http_origins: Vec<String>, ["http", "origins", "NX_HTTP_ORIGINS", "--http-origins", "ORIGINS"];

    /// Maximum number of instances across all modules; by default, one module can use up to 80% of them
    max_instances: NonZeroU32 = "1000", ["guests", "max_instances", "NX_MAX_INSTANCES", "--max-instances", "N"];
    /// Memory limit for all instances together; defaults to a third of the machine's memory
    max_memory: Option<ByteSize>, ["guests", "max_memory", "NX_MAX_MEMORY", "--max-memory", "SIZE"];
    /// CPU time limit per request or event, unless the policy sets `cpu_ms_per_run`
    call_cpu: Timeout = "5s", ["guests", "call_cpu", "NX_CALL_CPU", "--call-cpu", "DURATION"];
    /// Maximum number of open sockets and files across all modules; defaults to 4096, capped at a quarter of the open
    /// file limit
    max_open: Option<usize>, ["guests", "max_open", "NX_MAX_OPEN", "--max-open", "N"];
    /// Disk space that modules must leave free when writing files; defaults to an eighth of the disk, up to 4GiB, and
    /// more on the datastore's disk
    disk_reserve: Option<ByteSize>, ["guests", "disk_reserve", "NX_DISK_RESERVE", "--disk-reserve", "SIZE"];
    /// Timeout for a module's DNS lookups and outbound connection attempts
    connect_timeout: Timeout = "10s",
        ["guests", "connect_timeout", "NX_CONNECT_TIMEOUT", "--connect-timeout", "DURATION"];
    /// Directory to write a CPU profile of each component to at shutdown, for the Firefox Profiler; off if unset
    profile_guest: Option<PathBuf>, ["guests", "profile", "NX_PROFILE_GUEST", "--profile-guest", "DIR"];

    /// Delay before starting modules, to let peers connect
    wait_before_run: Duration = "0s",
        ["run", "wait_before_run", "NX_WAIT_BEFORE_RUN", "--wait-before-run", "DURATION"];
    /// How long to keep replicating after all command modules have exited
    settle_for: Duration = "0s", ["run", "settle_for", "NX_SETTLE_FOR", "--settle-for", "DURATION"];
    /// Timeout for each of the three steps of a shutdown: modules, audit log, datastore
    shutdown_timeout: Duration = "10s",
        ["run", "shutdown_timeout", "NX_SHUTDOWN_TIMEOUT", "--shutdown-timeout", "DURATION"];

    /// Reject modules without a signed policy: true, false
    require_signature: bool = "false",
        ["policy", "require_signature", "NX_REQUIRE_SIGNATURE", "--require-signature", "BOOL"];
    /// Comma-separated ids of the keys trusted to sign releases and policies; the node's own key counts only for policies
    trusted_keys: Vec<NodeId>, ["policy", "trusted_keys", "NX_TRUSTED_KEYS", "--trusted-keys", "IDS"], live;
    /// File to record allowed and denied host calls in, as JSON lines; off if unset
    audit_log: Option<PathBuf>, ["policy", "audit_log", "NX_AUDIT_LOG", "--audit-log", "FILE"];
    /// Size at which the audit log is rotated; the previous file and some older records are kept
    audit_log_size: ByteSize = "64MiB", ["policy", "audit_log_size", "NX_AUDIT_LOG_SIZE", "--audit-log-size", "SIZE"];

    /// Directory with one file for each variable that modules name, called NAME or MODULE.NAME; a changed file reloads the module
    secrets_dir: Option<PathBuf>, ["secrets", "dir", "NX_SECRETS_DIR", "--secrets-dir", "DIR"];
    /// File with NAME=VALUE lines for the variables that modules name; a changed value reloads the module
    secrets_env_file: Option<PathBuf>, ["secrets", "env_file", "NX_ENV_FILE", "--env-file", "FILE"];

    /// Address to serve /health, /ready and /metrics on; off if unset
    observability_listen: Option<Address>,
        ["observability", "listen", "NX_OBSERVABILITY_LISTEN", "--observability-listen", "ADDR"];
    /// Log level: error, warn, info, debug, trace
    log_level: LogLevel = "info", ["observability", "log_level", "NX_LOG_LEVEL", "--log-level", "LEVEL"], live;
    /// Log format: text, json
    log_format: LogFormat = "text", ["observability", "log_format", "NX_LOG_FORMAT", "--log-format", "FORMAT"];

    /// Address of the management API; the flag alone means 127.0.0.1:9102; it needs an admin token; off if unset
    api_listen: Option<Address>, ["api", "listen", "NX_API_LISTEN", "--api-listen", "ADDR"];
    /// File with the admin token, read again when it changes; NX_API_TOKEN can hold the token instead
    api_token_file: Option<PathBuf>, ["api", "token_file", "NX_API_TOKEN_FILE", "--api-token-file", "FILE"];
    /// File with a read-only token, read again when it changes; NX_API_READ_TOKEN can hold the token instead
    api_read_token_file: Option<PathBuf>,
        ["api", "read_token_file", "NX_API_READ_TOKEN_FILE", "--api-read-token-file", "FILE"];
    /// TLS certificate chain of the API, PEM
    api_tls_cert: Option<PathBuf>, ["api", "tls_cert", "NX_API_TLS_CERT", "--api-tls-cert", "FILE"];
    /// Private key of that certificate, PEM
    api_tls_key: Option<PathBuf>, ["api", "tls_key", "NX_API_TLS_KEY", "--api-tls-key", "FILE"];
    /// Allow plain HTTP beyond loopback, because a proxy terminates TLS: true, false
    api_behind_proxy: bool = "false", ["api", "behind_proxy", "NX_API_BEHIND_PROXY", "--api-behind-proxy", "BOOL"];
    /// Host names that the API accepts in the Host header, separated by commas
    api_hosts: Vec<String>, ["api", "hosts", "NX_API_HOSTS", "--api-hosts", "NAMES"];

    /// Address of the web dashboard; the flag alone means 127.0.0.1:9101; it uses the API's tokens, TLS and hosts; off if unset
    dashboard_listen: Option<Address>, ["dashboard", "listen", "NX_DASHBOARD_LISTEN", "--dashboard-listen", "ADDR"];

    /// Send the report that `numax telemetry show` prints to the endpoint: true, false
    telemetry_enabled: bool = "false", ["telemetry", "enabled", "NX_TELEMETRY_ENABLED", "--telemetry-enabled", "BOOL"];
    /// URL that receives the report; numax has no built-in endpoint
    telemetry_endpoint: Option<String>, ["telemetry", "endpoint", "NX_TELEMETRY_ENDPOINT", "--telemetry-endpoint", "URL"];
    /// Time between reports; the first is sent after one interval
    telemetry_interval: Duration = "24h",
        ["telemetry", "interval", "NX_TELEMETRY_INTERVAL", "--telemetry-interval", "DURATION"];
}
