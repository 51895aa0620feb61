//! Flag over variable over file over default, for every setting, with the source of each.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use numax_node::config::{
    ConfigError, Durability, Inputs, KEYS, Key, NodeConfig, Show, Source, load, template,
};
use numax_snapshots::Location;

const ALL: &str = r#"
[network]
listen        = "127.0.0.1:9000"
peers         = ["10.0.0.1:9000", "10.0.0.2:9000"]
fanout        = 4
flow_control  = false
allowed_peers = []
node_name     = "one"
voters        = ["one", "two", "three"]
advertise = "a.example:9000"
cluster = "shop"
transport = "tcp"
congestion_control = "bbr"
[tls]
cert = "node.pem"
key  = "/abs/key.pem"
ca   = "ca.pem"
[storage]
path       = "data"
engine     = "sled"
durability = "fsync"
interval   = "50ms"
copies = 2
copies_short = "answer"
copies_wait = "1s"
cache_rows = 10
op_log_budget = "64MiB"
op_log_max_age = "7d"
snapshot_dir = "snapshots"
snapshot_interval = "1h"
snapshot_keep = 3
history = "30d"
[discovery]
mode = ["mdns", "file"]
name = "_numax._udp.example"
server = "10.0.0.1:53"
file = "peers"
[http]
listen = "127.0.0.1:8081"
cert = "site.pem"
key = "site.key"
max_connections = 100
max_body = "1MiB"
first_body = "0B"
max_head = "16KiB"
max_headers = 50
slow_timeout = "5s"
timeout = "10s"
keep_alive_timeout = "2m"
trusted_proxies = ["127.0.0.1", "10.0.0.0/8"]
access_log = true
yjs = ["/doc/*"]
ask = "anybody"
origins = ["https://app.example.com"]
[limits]
anti_entropy_interval = "5s"
socket_timeout_secs = 30
reconnect_initial_delay = "500ms"
reconnect_max_delay = "10s"
[guests]
max_instances = 100
max_memory = "1GiB"
call_cpu = "1s"
max_open = 100
disk_reserve = "1GiB"
profile = "profiles"
connect_timeout = "1s"
[run]
wait_before_run  = "1s"
settle_for       = "2s"
shutdown_timeout = "3s"
[policy]
require_signature = true
trusted_keys = []
audit_log = "audit.jsonl"
audit_log_size = "1MiB"
[secrets]
dir = "secrets"
env_file = "modules.env"
[observability]
listen     = "127.0.0.1:9100"
log_level  = "debug"
log_format = "json"
[api]
listen = "127.0.0.1:9102"
token_file = "admin.token"
read_token_file = "read.token"
tls_cert = "api.pem"
tls_key = "api.key"
behind_proxy = false
hosts = ["a.example"]
[dashboard]
listen = "127.0.0.1:9101"
[telemetry]
interval = "12h"
enabled = false
endpoint = "https://collector.example/"

[[module]]
path = "shop.wasm"
env  = { SHOP_COLOR = "red" }
[[module]]
path   = "/abs/other.wasm"
policy = "strict.toml"
name   = "other"
build  = "other"
"#;

fn from_file(text: &str) -> Result<NodeConfig, ConfigError> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("numax.toml");
    std::fs::write(&file, text).unwrap();
    load(&Inputs { file: Some(file), ..Inputs::default() })
}

fn inputs(flags: &[(&'static str, &str)], variables: &[(&str, &str)], file: Option<PathBuf>) -> Inputs {
    Inputs {
        file,
        flags: flags.iter().map(|(name, value)| (*name, vec![(*value).to_owned()])).collect(),
        variables: variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        ..Inputs::default()
    }
}

#[test]
fn the_file_knows_every_setting() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("numax.toml");
    std::fs::write(&file, ALL).unwrap();
    let config = load(&Inputs { file: Some(file.clone()), ..Inputs::default() }).unwrap();
    assert_eq!(config.tls_cert.value, Some(folder.path().join("node.pem")));
    assert_eq!(config.tls_key.value, Some(PathBuf::from("/abs/key.pem")));
    assert_eq!(config.datastore.value, folder.path().join("data"));
    assert_eq!(config.datastore.source, Source::File { path: file, line: 19 });
    assert_eq!(config.durability.value, Durability::Fsync);
    assert_eq!(config.snapshot_dir.value, Some(Location::Folder(folder.path().join("snapshots"))));
    assert_eq!(config.allowed_peers.value, Some(Vec::new()));
    assert_eq!(config.peers.value.len(), 2);
    assert_eq!(config.modules[0].path, folder.path().join("shop.wasm"));
    assert_eq!(config.modules[0].env, [("SHOP_COLOR".to_owned(), "red".to_owned())]);
    assert_eq!(config.modules[1].policy, Some(folder.path().join("strict.toml")));
    assert_eq!(config.modules[1].build, Some(folder.path().join("other")));
    for section in KEYS.iter().map(|key| (key.section, key.name)) {
        assert!(ALL.contains(section.1), "{section:?} is not in the test's file");
    }
}

/// Three values that a setting may have.
fn samples(key: &Key) -> [&'static str; 3] {
    match key.value {
        "NAME" => ["a", "b", "c"],
        "NETWORKS" => ["127.0.0.1", "10.0.0.0/8", "fd00::/8"],
        "WHICH" if key.name == "congestion_control" => ["bbr", "cubic", "bbr"],
        "WHICH" => ["quic", "tcp", "both"],
        "MODE" => ["mdns", "file", "bootstrap"],
        "ADDR" | "[NODEID@]ADDR" | "HOST:PORT" | "IP:PORT" => ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"],
        "DURATION" => ["1s", "2s", "3s"],
        "SIZE" => ["1MiB", "2MiB", "3MiB"],
        "N" => ["1", "2", "3"],
        "BOOL" => ["true", "false", "true"],
        "IDS" => ["1", "2", "3"].map(|digit| &*digit.repeat(64).leak()),
        "ENGINE" => ["sled", "redb", "fjall"],
        "HOW" => ["fsync", "none", "interval"],
        "WHAT" => ["answer", "refuse", "answer"],
        "LEVEL" => ["error", "warn", "debug"],
        "FORMAT" => ["json", "text", "json"],
        _ => ["/a", "/b", "/c"],
    }
}

#[test]
fn flag_over_variable_over_file_over_default_for_every_setting() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("numax.toml");
    for key in KEYS {
        let [in_file, in_variable, in_flag] = samples(key);
        let written = if key.many { format!("[\"{in_file}\"]") } else { format!("\"{in_file}\"") };
        std::fs::write(&file, format!("[{}]\n{} = {written}\n", key.section, key.name)).unwrap();
        let strongest = |inputs: &Inputs| {
            let config = load(inputs).unwrap_or_else(|error| panic!("{}: {error}", key.name));
            let (_, said) = config.layers.into_iter().find(|(other, _)| other.flag == key.flag).unwrap();
            said.into_iter().next().map(|said| (said.words, said.source.to_string()))
        };
        let wanted = |word: &str, source: &str| Some((vec![word.to_owned()], source.to_owned()));
        let variable = [(key.variable, in_variable)];
        let flag = [(key.flag, in_flag)];
        let at = Some(file.clone());
        assert_eq!(strongest(&inputs(&flag, &variable, at.clone())), wanted(in_flag, key.flag));
        assert_eq!(strongest(&inputs(&[], &variable, at.clone())), wanted(in_variable, key.variable));
        assert_eq!(strongest(&inputs(&[], &[], at)), wanted(in_file, &format!("{}:2", file.display())));
        std::fs::write(&file, "").unwrap();
        let default = key.default.first().and_then(|word| wanted(word, "default"));
        assert_eq!(strongest(&inputs(&[], &[], Some(file.clone()))), default);
    }
    std::fs::write(&file, "[run]\nsettle_for = \"1s\"\n").unwrap();
    let by_variable = load(&inputs(&[], &[("NX_CONFIG", file.to_str().unwrap())], None)).unwrap();
    assert_eq!(by_variable.settle_for.value, Duration::from_secs(1));
}

#[test]
fn what_is_in_force_is_a_file_that_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("numax.toml");
    std::fs::write(&file, ALL).unwrap();
    let inputs = inputs(&[], &[("NX_DURABILITY", "none")], Some(file.clone()));
    let shown = load(&inputs).unwrap().written(Show::default());
    assert!(shown.contains("SHOP_COLOR") && !shown.contains("\"red\""), "{shown}");
    let at = 1 + ALL.lines().position(|line| line.starts_with("durability")).unwrap();
    let line = format!("durability = \"none\"  # NX_DURABILITY; {}:{at} says \"fsync\"\n", file.display());
    assert!(shown.contains(&line) && shown.contains("cache_rows = 10  #"), "{shown}");

    let values = |config: NodeConfig| (config.peers.value, config.cache_rows.value, config.modules);
    let before = values(load(&inputs).unwrap());
    std::fs::write(&file, load(&inputs).unwrap().written(Show { defaults: true, secrets: true })).unwrap();
    assert_eq!(values(load(&inputs).unwrap()), before);
}

#[test]
fn a_new_file_names_every_setting_and_changes_nothing() {
    let new = template();
    from_file(&new).unwrap();
    // Each default is written so that it can be taken out of its comment.
    for key in KEYS.iter().filter(|key| !key.default.is_empty()) {
        let section = new.split_once(&format!("[{}]\n", key.section)).unwrap().1;
        let (_, rest) = section.split_once(&format!("\n# {} = ", key.name)).unwrap();
        let default = rest.lines().next().unwrap();
        from_file(&format!("[{}]\n{} = {default}\n", key.section, key.name)).unwrap();
    }
    assert!(KEYS.iter().all(|key| new.contains(key.variable)), "{new}");
}

#[test]
fn lists_come_repeated_or_with_commas() {
    let mut flags = BTreeMap::new();
    flags.insert("--peer", vec!["a:1".to_owned(), "b:2, c:3".to_owned()]);
    let config = load(&Inputs { flags, ..Inputs::default() }).unwrap();
    assert_eq!(
        config.peers.value,
        ["a:1", "b:2", "c:3"].map(|peer| peer.parse::<numax_net::PeerAddr>().unwrap())
    );
}

#[test]
fn snapshots_may_go_to_a_bucket_and_its_secrets_are_not_shown() {
    let config = from_file("[storage]\nsnapshot_dir = \"s3://backups/a?region=eu-1\"\n").unwrap();
    let Some(Location::Bucket(url)) = &config.snapshot_dir.value else { panic!("{:?}", config.snapshot_dir) };
    assert_eq!((url.to_string().as_str(), url.region.as_deref()), ("s3://backups/a", Some("eu-1")));
    let wrong = from_file("[storage]\nsnapshot_dir = \"gs://backups\"\n").unwrap_err().to_string();
    assert!(
        wrong.contains("`storage.snapshot_dir`: gs:// is not supported") && wrong.contains(":2:16"),
        "{wrong}"
    );
    let aws = [("AWS_SECRET_ACCESS_KEY", "hush")].into_iter().collect();
    let inputs = Inputs { aws, ..inputs(&[], &[], None) };
    assert!(!format!("{inputs:?} {:?}", load(&inputs).unwrap()).contains("hush"));
}

#[test]
fn no_name_is_used_twice() {
    for (index, key) in KEYS.iter().enumerate() {
        for other in &KEYS[index + 1..] {
            assert_ne!(key.variable, other.variable);
            assert_ne!(key.flag, other.flag);
            assert_ne!((key.section, key.name), (other.section, other.name));
        }
        assert!(key.variable.starts_with("NX_") && key.flag.starts_with("--"));
        let lists = [
            "peers",
            "allowed_peers",
            "voters",
            "mode",
            "trusted_keys",
            "trusted_proxies",
            "hosts",
            "yjs",
            "origins",
        ];
        assert_eq!(key.many, lists.contains(&key.name));
    }
}

#[test]
fn wrong_flags_and_variables_say_which() {
    let error = load(&inputs(&[("--durability", "fsinc")], &[], None)).unwrap_err();
    assert_eq!(error.to_string(), "--durability: `fsinc` is not known; did you mean `fsync`?");
    let error = load(&inputs(&[], &[("NX_LISTEN", "here")], None)).unwrap_err();
    assert!(error.to_string().starts_with("NX_LISTEN: `here` is not an address"), "{error}");
    let error = load(&inputs(&[], &[], Some("does-not-exist.toml".into()))).unwrap_err();
    assert!(matches!(error, ConfigError::Read { .. }));
}

#[test]
fn wrong_files_say_where() {
    let table = [
        ("[netwrk]\n", "unknown key `netwrk`", "did you mean `network`?"),
        (
            "[network]\nlisten_to = \"x\"\n",
            "unknown key `network.listen_to`",
            "did you mean `network.listen`",
        ),
        ("[storage]\ndurability = \"fsinc\"\n", "`storage.durability`: `fsinc` is not known", ":2:14"),
        (
            "[http]\nmax_head = \"1KiB\"\n",
            "`http.max_head`: `1KiB`: the limit on request headers must be from 8KiB",
            ":2:12",
        ),
        ("[storage]\ncache_rows = \"many\"\n", "`many` is not a whole number", ":2:14"),
        ("[network]\npeers = 1\n", "`network.peers` must be a list of strings", "this is a"),
        (
            "[discovery]\nmode = \"zookeeper\"\n",
            "`discovery.mode`",
            "one of: static, bootstrap, mdns, dns-srv, file",
        ),
        ("[network]\ncluster = \"a b\"\n", "`network.cluster`", "1 to 63 letters"),
        ("[[module]]\nname = \"x\"\n", "missing key `module[0].path`", "the component"),
        ("[[module]]\npath = \"a\"\nenv = { A = 1 }\n", "`module[0].env.A` must be a string", ":3:13"),
        (
            "module = [{ path = \"a\", guarantee_percent = 50 }, { path = \"b\", guarantee_percent = 41 }]",
            "guarantees to 91 percent",
            "at most 90",
        ),
        ("[network]\npeers = [\"nowhere\"]\n", "`network.peers`", "the port is missing"),
        ("[network]\nallowed_peers = [\"abc\"]\n", "`network.allowed_peers`", "numax ca show"),
        ("[run\n", "not valid TOML", ":1:"),
    ];
    for (text, message, detail) in table {
        let error = from_file(text).unwrap_err().to_string();
        assert!(error.contains(message) && error.contains(detail), "{text}\n{error}");
    }
}
