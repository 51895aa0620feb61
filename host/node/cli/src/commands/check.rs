//! `numax check`.

use std::collections::BTreeMap;
use std::path::Path;

use numax_node::config::{ModuleConfig, load};
use numax_node::guarded;
use numax_policy::{Capability, Handler, PolicyError, TRAP_IMPORTS};
use numax_runtime::{Artifact, LoadError, ModuleOptions};
use serde_json::json;

use super::{print, print_json};
use crate::exit::Failure;
use crate::registry::{self, ConnectArgs, RegistryArgs, Use};
use crate::settings;

pub(crate) fn run(module: &Path, as_json: bool, connect: ConnectArgs) -> Result<(), Failure> {
    let mut config = ModuleConfig::file(module);
    if registry::is_reference(module) {
        registry::resolve(&mut config, &RegistryArgs { connect, accept_policy: false }, Use::Check)?;
    }
    let module = config.path.as_path();
    if !module.exists() {
        return Err(super::run::modules::absent(module));
    }
    let mut warnings = Vec::from_iter(config.policy_warning());
    let policy = match config.read_policy() {
        Err(missing @ PolicyError::Missing { .. }) => {
            warnings.push(missing.to_string());
            Artifact::without_policy(module).map_err(Failure::failed)?.policy().clone()
        }
        found => found.map_err(Failure::policy)?,
    };
    let module = Artifact::read(module, policy, ModuleOptions::default()).map_err(Failure::failed)?;
    warnings.extend(obstacles(&config, &module));
    warnings.extend(module.security_warning().map(str::to_owned));
    warnings.extend(module.policy().warnings().iter().map(ToString::to_string));
    let imports = module.imports();
    let legacy = module.is_legacy();
    let name = |handler: Handler| if legacy { "run or _start" } else { handler.interface() };
    let handlers: Vec<&str> = module.handlers().into_iter().map(name).collect();
    if as_json {
        let imports = imports.iter().map(
            |i| json!({ "name": i.name, "links": i.links(), "traps": i.traps(), "text": i.to_string() }),
        );
        print_json(
            &json!({ "legacy": legacy, "handlers": handlers, "imports": imports.collect::<Vec<_>>(), "warnings": warnings }),
        );
    } else {
        if legacy {
            print("is a legacy core module: see docs/guides/legacy.md");
        }
        handlers.iter().for_each(|handler| print(&format!("exports {handler}")));
        if module.surface().has_stub_main() {
            print("exports wasi:cli/run, which is not called in an HTTP server for other hosts");
        }
        imports.iter().for_each(|import| print(&format!("imports {import}")));
    }
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    match module.check().and_then(|()| module.check_memory()).and_then(|()| module.check_queues()) {
        // They are listed above.
        Err(LoadError::Imports { can_trap, .. }) => {
            let missing = imports.iter().filter(|import| !import.links()).count();
            let advice = format!("; if it never calls them, add {TRAP_IMPORTS} at the top of its policy");
            let advice = if can_trap { &advice } else { "" };
            Err(Failure::failed(format!("this node does not provide {missing} of its imports{advice}")))
        }
        verdict => verdict.map_err(Failure::failed),
    }
}

/// What would keep it from working here. They are no errors, since it may be meant for another machine or policy.
fn obstacles(config: &ModuleConfig, module: &Artifact) -> Vec<String> {
    let policy = module.policy();
    let absent = policy.fs().iter().map(|folder| folder.path()).filter(|folder| !folder.is_dir());
    let mut all =
        Vec::from_iter(absent.map(|folder| {
            format!("the policy grants the folder {}, which does not exist", folder.display())
        }));
    if let Ok(node) = load(&settings::inputs(None, BTreeMap::new()))
        && let Err(refusal) = guarded(&node, config, policy).check(&config.name(), policy)
    {
        all.push(refusal.to_string());
    }
    let serves = module.handlers().iter().any(|handler| matches!(handler, Handler::Http | Handler::Service));
    if serves && !policy.allows(Capability::Serve, "") {
        all.push("every request will get 403: its policy lacks network.serve = true".to_owned());
    }
    all
}
