//! `numax check`.

use std::collections::BTreeMap;
use std::path::Path;

use numax_node::config::{ModuleConfig, load};
use numax_node::guarded;
use numax_policy::{Handler, Policy, PolicyError};
use numax_runtime::{Artifact, LoadError, ModuleOptions};
use serde_json::json;

use super::{print, print_json};
use crate::exit::Failure;
use crate::settings;

pub(crate) fn run(module: &Path, as_json: bool) -> Result<(), Failure> {
    if !module.exists() {
        return Err(super::run::modules::absent(module));
    }
    if let Some(warning) = ModuleConfig::file(module).policy_warning() {
        eprintln!("warning: {warning}");
    }
    let policy = match Policy::load_beside(module) {
        Err(missing @ PolicyError::Missing { .. }) => {
            eprintln!("warning: {missing}");
            Policy::default_denied()
        }
        found => found.map_err(Failure::policy)?,
    };
    let config = ModuleConfig::file(module);
    // Only a warning, since it may run on a node with other settings.
    if let Ok(node) = load(&settings::inputs(None, BTreeMap::new()))
        && let Err(refusal) = guarded(&node, &config, &policy).check(&config.name(), &policy)
    {
        eprintln!("warning: {refusal}");
    }
    let module = Artifact::read(module, policy, ModuleOptions::default()).map_err(Failure::failed)?;
    let imports = module.imports();
    let legacy = module.is_legacy();
    let name = |handler: Handler| if legacy { "run or _start" } else { handler.interface() };
    let handlers: Vec<&str> = module.handlers().into_iter().map(name).collect();
    if as_json {
        let imports =
            imports.iter().map(|i| json!({ "name": i.name, "links": i.links(), "text": i.to_string() }));
        print_json(
            &json!({ "legacy": legacy, "handlers": handlers, "imports": imports.collect::<Vec<_>>() }),
        );
    } else {
        if legacy {
            print("is a legacy core module: see docs/guides/legacy.md");
        }
        handlers.iter().for_each(|handler| print(&format!("exports {handler}")));
        imports.iter().for_each(|import| print(&format!("imports {import}")));
    }
    match module.check() {
        // They are listed above.
        Err(LoadError::Imports { .. }) => {
            let missing = imports.iter().filter(|import| !import.links()).count();
            Err(Failure::failed(format!("{missing} of its imports are not offered by this node")))
        }
        verdict => verdict.map_err(Failure::failed),
    }
}
