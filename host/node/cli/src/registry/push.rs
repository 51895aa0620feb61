//! `numax push`.

use numax_node::config::ModuleConfig;
use numax_oci::{Package, Reference};
use numax_policy::signature::{Signed, Statement};

use super::args::PushArgs;
use super::fetch::options;
use crate::commands::print;
use crate::commands::run::modules::absent;
use crate::exit::Failure;
use crate::progress::with_ticks;
use crate::target::runtime;

pub(crate) fn push(args: &PushArgs) -> Result<(), Failure> {
    let reference: Reference = args.reference.parse().map_err(Failure::usage)?;
    if !args.module.exists() {
        return Err(absent(&args.module));
    }
    let upload = crate::upload::read(&ModuleConfig {
        policy: args.policy.clone(),
        ..ModuleConfig::file(&args.module)
    })?;
    let policy = String::from_utf8_lossy(&upload.policy).into_owned();
    let signature = upload.signature.as_deref().map(|bytes| numax_text::decode(bytes).lossy());
    if let Some(signature) = &signature {
        check_signature(signature, reference.name(), &upload.component, &policy)?;
    }
    let package =
        Package { component: upload.component, policy: Some(policy), signature, files: upload.files };
    let activity = format!("pushing {reference}");
    let pushed = runtime()?
        .block_on(with_ticks(&activity, numax_oci::push(&reference, &package, options(args.connect))));
    let pinned = pushed.map_err(|error| Failure::failed(format!("cannot push {reference}: {error}")))?;
    print(&pinned.to_string());
    Ok(())
}

/// Refuses a signature that no node would accept for the pulled module.
fn check_signature(signature: &str, name: &str, component: &[u8], policy: &str) -> Result<(), Failure> {
    let stated = Signed::parse(signature, "the policy's signature").map_err(Failure::failed)?.statement;
    if stated == Statement::about(name, stated.serial, component, policy) {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "the signature is not for these files under the name {name}, which the module gets from the repository; \
         sign them again with `numax policy sign --name {name}`"
    )))
}
