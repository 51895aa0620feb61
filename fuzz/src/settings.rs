//! The TOML files that operators and module authors write.

use bytes::Bytes;
use numax_config::{self as config, Inputs, Show};
use numax_policy::{Diff, Policy};

/// An error can be printed, and a valid policy does not differ from itself.
pub(crate) fn policy(input: Bytes) -> bool {
    let parsed = Policy::parse(&String::from_utf8_lossy(&input), "policy.toml");
    let Ok(policy) = parsed.inspect_err(|error| assert_ne!(error.to_string(), "")) else { return false };
    assert_eq!(Diff::between(&policy, &policy), Diff::default());
    Diff::between(&Policy::default_denied(), &policy).won.iter().for_each(|grant| assert_ne!(grant, ""));
    true
}

pub(crate) fn policy_seeds() -> Vec<Bytes> {
    vec![
        include_str!("../../host/data/policy/tests/good/inventory.policy.toml").into(),
        include_str!("../../bench/guests/hostile/policy.toml").into(),
    ]
}

/// An error can be printed, and so can a valid configuration.
pub(crate) fn config(input: Bytes) -> bool {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, input).unwrap();
    let loaded = config::load(&Inputs { file: Some(file.path().into()), ..Inputs::default() });
    let printed = match &loaded {
        Ok(config) => config.written(Show { defaults: true, secrets: true }),
        Err(error) => error.to_string(),
    };
    assert_ne!(printed, "");
    loaded.is_ok()
}

/// Every setting that has a default, and a file with addresses, lists and a module.
pub(crate) fn config_seeds() -> Vec<Bytes> {
    let line = |key: &config::Key| match key.default {
        [value] if !key.many => Some(format!("{}.{} = {value:?}\n", key.section, key.name)),
        _ => None,
    };
    let cluster = r#"[network]
listen = "127.0.0.1:9000"
cluster = "shop"
peers = ["[::1]:9001", "two.example:9000"]
[http]
trusted_proxies = ["10.0.0.0/8"]
[storage]
snapshot_dir = "s3://bucket/prefix"
[[module]]
path = "app.wasm"
hosts = ["app.example"]
guarantee_percent = 40
env = { NAME = "value" }
"#;
    vec![config::KEYS.iter().filter_map(line).collect::<String>().into(), cluster.into()]
}
