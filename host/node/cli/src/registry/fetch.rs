//! Pulls a module into the cache, and decides whether its policy may be used.

use std::collections::BTreeMap;
use std::time::Duration;

use numax_node::config::{ModuleConfig, NodeConfig, load};
use numax_node::signing::{Subject, Verifier};
use numax_oci::{Options, Pulled, Reference};
use numax_policy::{Diff, Policy};

use super::args::{ConnectArgs, RegistryArgs, Use};
use crate::exit::{DENIED, Failure};
use crate::progress::{note, with_ticks};
use crate::settings;
use crate::target::runtime;

const TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn options(args: ConnectArgs) -> Options {
    Options { plain_http: args.plain_http, timeout: TIMEOUT }
}

pub(super) fn fetch(text: &str, args: ConnectArgs) -> Result<Pulled, Failure> {
    let reference: Reference = text.parse().map_err(Failure::usage)?;
    let cache = numax_builder::cache::of_user()
        .ok_or_else(|| {
            Failure::failed("there is no directory for pulled modules; set XDG_CACHE_HOME or HOME")
        })?
        .join("oci");
    let activity = format!("pulling {reference}");
    let pulled =
        runtime()?.block_on(with_ticks(&activity, numax_oci::pull(&reference, &cache, options(args))));
    let pulled = pulled.map_err(|error| Failure::failed(format!("cannot pull {reference}: {error}")))?;
    note(&format!("using {}", pulled.pinned));
    Ok(pulled)
}

/// The configuration of the current directory and environment, for its trusted keys.
pub(super) fn local_config() -> Result<NodeConfig, Failure> {
    load(&settings::inputs(None, BTreeMap::new())).map_err(settings::failure)
}

/// Returns nothing if the module has no policy.
pub(super) fn policy_of(pulled: &Pulled) -> Result<Option<Policy>, Failure> {
    let Some(text) = &pulled.package.policy else { return Ok(None) };
    let policy = Policy::parse(text, &format!("the pulled policy of {}", pulled.pinned.name()));
    policy.map(Some).map_err(Failure::failed)
}

/// Returns why the policy is not trusted, or nothing if a key that the node trusts has signed it.
pub(super) fn distrust(pulled: &Pulled, name: &str, policy: &Policy, node: &NodeConfig) -> Option<String> {
    let Some(policy_path) = &pulled.paths.signed_policy else { return Some("it is not signed".to_owned()) };
    match Verifier::new(node).verify(Subject { name, module: &pulled.package.component, policy, policy_path })
    {
        Ok(Some(_)) => None,
        Ok(None) => Some("its signature is missing from the cache".to_owned()),
        Err(error) => Some(format!("its signature is refused: {}", error.reason())),
    }
}

/// What the policy grants, and each setting that differs from its default, one on each line.
/// A setting such as `wasi` needs trust too.
pub(super) fn grants(policy: &Policy) -> String {
    let Diff { won, changed, .. } = Diff::between(&Policy::default_denied(), policy);
    let line = |sign: char, text: &str| format!("\n  {sign} {}", text.replace(char::is_control, " "));
    won.iter().map(|grant| line('+', grant)).chain(changed.iter().map(|setting| line('~', setting))).collect()
}

/// Replaces the `oci://` path of a module with files in the cache. A policy that the module already names is kept.
pub(crate) fn resolve(
    module: &mut ModuleConfig,
    args: &RegistryArgs,
    purpose: Use<'_>,
) -> Result<(), Failure> {
    let text = module.path.to_string_lossy().into_owned();
    let pulled = fetch(&text, args.connect)?;
    let name = module.name.get_or_insert_with(|| pulled.pinned.name().to_owned()).clone();
    module.path.clone_from(&pulled.paths.component);
    if module.policy.is_some() {
        return Ok(());
    }
    let Some(policy) = policy_of(&pulled)? else {
        let advice = format!(
            "{text} has no policy; write one with `numax pull {text}` and `numax policy init {}.wasm`, and name it with --policy",
            pulled.pinned.name()
        );
        return match purpose {
            Use::Check => {
                eprintln!("warning: {advice}");
                Ok(())
            }
            _ => Err(Failure::new(DENIED, advice)),
        };
    };
    // Such a folder would be in the cache.
    if let Some(folder) = policy.fs().iter().find(|folder| folder.host.is_relative()) {
        return Err(Failure::failed(format!(
            "the policy of {text} grants the relative folder {:?}; run it from the files of `numax pull`, or name another policy with --policy",
            folder.host
        )));
    }
    let distrust = match purpose {
        Use::Run(node) => distrust(&pulled, &name, &policy, node),
        Use::Deploy | Use::Check => distrust(&pulled, &name, &policy, &local_config()?),
    };
    let signed = pulled.paths.signed_policy;
    let unsigned = pulled.paths.policy;
    module.policy = match (distrust, purpose) {
        (None, _) => signed,
        (Some(reason), Use::Check) => {
            eprintln!("warning: the policy needs --accept-policy to take effect, because {reason}");
            unsigned
        }
        (Some(reason), _) if !args.accept_policy => {
            return Err(Failure::new(
                DENIED,
                format!(
                    "the policy of {text} is not trusted, because {reason}\nit would grant:{}\n\
                     accept it with --accept-policy, or name your own with --policy",
                    grants(&policy)
                ),
            ));
        }
        (Some(_), Use::Deploy) => signed.or(unsigned),
        (Some(_), Use::Run(_)) => unsigned,
    };
    Ok(())
}
