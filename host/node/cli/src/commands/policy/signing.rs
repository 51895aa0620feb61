//! `numax policy sign`, `verify` and `unsign`.

use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use clap::{Args, value_parser};
use numax_net::{IdentityError, NodeKey};
use numax_node::config::{ModuleConfig, NodeConfig, load};
use numax_node::signing::{Subject, Verifier};
use numax_os::files::with_real_parent;
use numax_os::replace::{Access, Step, Temporary, replace_file};
use numax_policy::signature::{MAX_SERIAL, path_for};

use crate::commands::print;
use crate::commands::run::modules::absent;
use crate::exit::{DENIED, Failure};
use crate::settings;

/// A module, and the node that is to run it.
#[derive(Debug, Args)]
pub(crate) struct SubjectArgs {
    /// Component file
    #[arg(value_name = "APP.wasm")]
    module: PathBuf,
    /// Policy file [default: from the configuration, or the file next to the component]
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Module name [default: from the configuration, or the component's file name]
    #[arg(long)]
    name: Option<String>,
    /// Configuration file [NX_CONFIG; default: ./numax.toml, if it exists]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Datastore directory [NX_DATASTORE_PATH; default: from the configuration]
    #[arg(long, visible_alias = "data", value_name = "DIR")]
    datastore_path: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SignArgs {
    #[command(flatten)]
    subject: SubjectArgs,
    /// Signing key, ECDSA P-256 in PKCS#8 PEM format [default: the node's key]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Serial number, higher than in the module's earlier signatures [default: Unix time in milliseconds]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(..=MAX_SERIAL))]
    serial: Option<u64>,
}

impl SubjectArgs {
    fn node(&self) -> Result<NodeConfig, Failure> {
        let flags = self.datastore_path.iter().map(|dir| ("--datastore-path", vec![dir.clone()])).collect();
        load(&settings::inputs(self.config.clone(), flags)).map_err(settings::failure)
    }

    /// The module as that node runs it, unless the flags say otherwise.
    fn config_on(&self, node: &NodeConfig) -> Result<ModuleConfig, Failure> {
        // A link in the module's place must not choose the name that is signed.
        let file = with_real_parent(&self.module)
            .filter(|file| file.exists())
            .ok_or_else(|| absent(&self.module))?;
        let mut entries = node.modules.iter().filter(|entry| {
            with_real_parent(&entry.path).is_some_and(|path| path == file)
                && self.name.as_ref().is_none_or(|name| *name == entry.name())
        });
        let entry = match (entries.next(), entries.next()) {
            (Some(one), Some(other)) => {
                let file = self.module.display();
                let one = one.name();
                let other = other.name();
                return Err(Failure::usage(format!(
                    "{file} is configured as both {one} and {other}; choose one with --name"
                )));
            }
            (entry, _) => entry.cloned().unwrap_or_else(|| ModuleConfig::file(&self.module)),
        };
        Ok(ModuleConfig {
            policy: self.policy.clone().or(entry.policy),
            name: self.name.clone().or(entry.name),
            ..entry
        })
    }

    /// Reads the files as a node does, and hands them to `then`.
    fn read(
        &self,
        then: impl FnOnce(&NodeConfig, Subject<'_>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let node = self.node()?;
        let config = self.config_on(&node)?;
        let module = fs::read(&self.module)
            .map_err(|error| Failure::failed(format!("cannot read {}: {error}", self.module.display())))?;
        let policy = config.read_policy().map_err(Failure::policy)?;
        if let Some(warning) = config.policy_warning() {
            eprintln!("warning: {warning}");
        }
        let name = &config.name();
        let policy_path = &config.policy_path();
        then(&node, Subject { name, module: &module, policy: &policy, policy_path })
    }
}

pub(super) fn sign(args: &SignArgs) -> Result<(), Failure> {
    args.subject.read(|node, subject| {
        let key = match args.key.as_ref().or(node.tls_key.value.as_ref()) {
            Some(file) if args.key.is_some() => NodeKey::from_owner_only_file(file),
            Some(file) => NodeKey::from_file(file),
            None => {
                if !node.datastore.value.exists() {
                    eprintln!("{} is not a datastore yet; creating a new key for it", node.datastore.value.display());
                }
                NodeKey::load_or_create(&node.datastore.value)
            }
        };
        let key = key.map_err(|error| match error {
            IdentityError::BadKey { path, detail } if args.key.is_some() => Failure::failed(format!(
                "{} holds no ECDSA P-256 key in PKCS#8 PEM ({detail}); make one with `openssl genpkey -algorithm EC -pkeyopt \
                 ec_paramgen_curve:P-256`",
                path.display()
            )),
            error => Failure::failed(error),
        })?;
        // Not the old file's serial plus one: whoever can write that file could make the signer use up all serials.
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let serial = args.serial.map_or_else(|| u64::try_from(now), Ok).map_err(Failure::failed)?;
        let signed = subject.sign(&key, serial).map_err(Failure::failed)?;
        if let Some(accepted) = Verifier::new(node).superseded_by(&signed) {
            return Err(Failure::failed(format!(
                "nothing was signed: the node of {} has accepted serial {accepted} for {}, and would refuse \
                 {serial}; pass a higher --serial",
                node.datastore.value.display(),
                subject.name
            )));
        }
        let path = path_for(subject.policy_path);
        if let Err(error) = replace_file(&path, signed.to_string().as_bytes(), Access::Umask, Temporary::Random) {
            if error.step != Step::SyncFolder {
                return Err(Failure::failed(format!("cannot write {}: {}", path.display(), error.source)));
            }
            eprintln!("warning: cannot sync the folder {}: {}; a power loss could restore the previous signature", error.path.display(), error.source);
        }
        eprintln!("signed {} with serial {serial} and key {}", subject.name, key.id());
        print(&path.display().to_string());
        Ok(())
    })
}

pub(super) fn verify(args: &SubjectArgs) -> Result<(), Failure> {
    args.read(|node, subject| {
        let mut verifier = Verifier::new(node);
        verifier.required = true;
        if let Some(verified) = verifier.verify(subject).map_err(|error| Failure::new(DENIED, error))? {
            let serial = verified.signed.statement.serial;
            print(&format!("{}: valid, with serial {serial} and key {}", subject.name, verified.signer));
        }
        Ok(())
    })
}

/// Deletes a module's signature, and the node's record of it. A deployed module has no files here, so its name is enough.
pub(super) fn unsign(args: &SubjectArgs) -> Result<(), Failure> {
    let node = args.node()?;
    let datastore = node.datastore.value.display();
    if node.require_signature.value {
        let source = &node.require_signature.source;
        return Err(Failure::failed(format!("{source} requires signatures; turn that setting off first")));
    }
    let mut name = args.name.clone().unwrap_or_else(|| args.module.display().to_string());
    let mut module = node.modules.iter().find(|module| module.name() == name).cloned();
    if args.module.is_file() {
        module = Some(args.config_on(&node)?);
    }
    let mut signature = None;
    if let Some(module) = module {
        name = module.name();
        signature = Some(path_for(&module.policy_path())).filter(|file| file.exists());
    }
    let was_recorded = Verifier::new(&node)
        .forget(&name)
        .map_err(|error| Failure::failed(format!("cannot change the datastore {datastore}: {error}")))?;
    if let Some(file) = &signature {
        fs::remove_file(file)
            .map_err(|error| Failure::failed(format!("cannot delete {}: {error}", file.display())))?;
        print(&format!("deleted {}", file.display()));
    }
    if was_recorded {
        print(&format!("the node of {datastore} now runs {name} without a signature"));
    } else if signature.is_none() {
        return Err(Failure::failed(format!(
            "the node of {datastore} has accepted no signature for {name}; check the name and --data"
        )));
    }
    Ok(())
}
