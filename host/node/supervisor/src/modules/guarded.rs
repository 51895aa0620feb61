//! The files of a node and of its modules that no folder may lay open.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use numax_config::{ModuleConfig, NodeConfig};
use numax_policy::Policy;
use numax_runtime::{Guarded, Paths};
use numax_snapshots::Location;

use super::last::Last;

/// How a module has a path: as a folder to read or to write, or as what one of its files is a link to.
const READ: &str = "read ";
const WRITE: &str = "write ";
const LINK: &str = "link ";

/// What is kept from a module, and of it from others. Blocking.
#[must_use]
pub fn guarded(node: &NodeConfig, module: &ModuleConfig, policy: &Policy) -> Guarded {
    let snapshots = match &node.snapshot_dir.value {
        Some(Location::Folder(folder)) => Some(folder),
        _ => None,
    };
    // It has the datastores of all nodes of `numax dev`, and what a project is built with.
    let own = node.datastore.value.parent().filter(|above| above.ends_with(".numax")).map(PathBuf::from);
    let secret = [
        ("the datastore, which has the node's key", Some(&node.datastore.value)),
        ("numax's own folder", own.as_ref()),
        ("the snapshots", snapshots),
        ("the settings, with the variables of all modules", Some(&node.file).filter(|file| file.is_file())),
        ("the variables of all modules", node.secrets_dir.value.as_ref()),
        ("the variables of all modules", node.secrets_env_file.value.as_ref()),
        ("the node's memory", Some(&PathBuf::from(numax_os::process::PROCESSES))),
        ("the node's key", node.tls_key.value.as_ref()),
        ("the API token", node.api_token_file.value.as_ref()),
        ("the read-only API token", node.api_read_token_file.value.as_ref()),
        ("the API's TLS key", node.api_tls_key.value.as_ref().or(node.api_tls_cert.value.as_ref())),
        ("the key for HTTPS", node.http_key.value.as_ref().or(node.http_cert.value.as_ref())),
    ];
    let settings = [
        &node.tls_cert,
        &node.tls_ca,
        &node.http_cert,
        &node.api_tls_cert,
        &node.discovery_file,
        &node.audit_log,
    ];
    let settings =
        settings.into_iter().filter_map(|setting| setting.value.clone()).chain(node.compiler.clone());
    // A link that comes with a module can lead anywhere, and would keep all others from their folders. So a name
    // beside it stands for it, which no file can have.
    let unlinked = |path: PathBuf| if path.is_symlink() { path.with_file_name("\0") } else { path };
    let files = |of: &ModuleConfig| {
        [of.policy_path(), of.path.clone(), of.path.with_extension("public")].map(unlinked)
    };
    // These two count only once they have been loaded, so they are no chance files of a neighbour.
    let targets = [module.policy_path(), module.path.clone()].into_iter().flat_map(std::fs::canonicalize);
    // Paths that it has been given stand against all that was noted before, as of a module that was away then.
    let last = |of: &ModuleConfig| Last::paths(&node.datastore.value, &of.name());
    let wanted = paths(module, policy);
    let given =
        last(module).time().filter(|_| last(module).read() == wanted && wanted.len() >= policy.fs().len());
    let counts = |other: &ModuleConfig| last(other).time() > given;
    Guarded {
        secret: secret.into_iter().filter_map(|(what, path)| Some((what, path?.clone()))).collect(),
        own: files(module).into_iter().chain(targets).collect(),
        established: node
            .modules
            .iter()
            .filter(|other| counts(other))
            .filter_map(|other| established(node, other))
            .collect(),
        // Also of modules that are not loaded yet, so that the writer is refused and not its victim.
        trusted: node.modules.iter().flat_map(files).chain([node.file.clone()]).chain(settings).collect(),
    }
}

/// The paths of a module that do not follow from the node's settings.
fn paths(module: &ModuleConfig, policy: &Policy) -> Vec<String> {
    let folders =
        policy.fs().iter().map(|it| (if it.write { WRITE } else { READ }, std::path::absolute(it.path())));
    let links = [module.policy_path(), module.path.clone()].into_iter().filter(|path| path.is_symlink());
    let all = folders.chain(links.map(|link| (LINK, link.canonicalize())));
    all.filter_map(|(how, path)| line(how, path.ok()?.to_str()?)).collect()
}

/// How a path is noted. It counts only for as long as it leads the same way.
fn line(how: &str, path: &str) -> Option<String> {
    let way = Paths::fingerprint(path.as_ref())?;
    (!path.contains('\n')).then(|| format!("{how}{way} {path}"))
}

/// Notes the paths of a module that has been loaded. Or a neighbour that was refused for them would win by being loaded first, after a restart. Blocking.
pub(super) fn establish(node: &NodeConfig, module: &ModuleConfig, policy: &Policy) {
    let name = module.name();
    if !node.one_command
        && let Err(error) = Last::paths(&node.datastore.value, &name).write(&paths(module, policy))
    {
        tracing::debug!(module = name, %error, "cannot note the module's paths");
    }
}

/// Those of them that it still wants; all, if its policy cannot be read. That policy may be refused, so it adds nothing.
fn established(node: &NodeConfig, module: &ModuleConfig) -> Option<Arc<Paths>> {
    let mut last = Last::paths(&node.datastore.value, &module.name()).read();
    last.first()?;
    if let Ok(wanted) = module.read_policy().map(|policy| paths(module, &policy)) {
        let with_reading = |lines: Vec<String>| {
            let reads = lines.iter().filter_map(|line| Some(format!("{READ}{}", line.strip_prefix(WRITE)?)));
            BTreeSet::from_iter(reads.chain(lines.clone()))
        };
        last = with_reading(last).intersection(&with_reading(wanted)).cloned().collect();
    }
    let had = |how: &'static str| {
        last.iter().filter_map(move |noted| {
            let (_, path) = noted.strip_prefix(how)?.split_once(' ')?;
            (line(how, path)? == *noted).then(|| PathBuf::from(path))
        })
    };
    let folders = [READ, WRITE].into_iter().flat_map(|how| had(how).map(move |path| (path, how == WRITE)));
    Some(Arc::new(Paths::new(&module.name(), folders, had(LINK).collect())))
}

/// The folders in the policy of an uploaded module. That policy was checked at the upload and cannot change. Blocking.
pub(super) fn granted_folders(module: &ModuleConfig) -> Option<Arc<Paths>> {
    let policy = module.read_policy().ok()?;
    let folders = policy.fs().iter().map(|folder| (folder.host.clone(), folder.write));
    Some(Arc::new(Paths::new(&module.name(), folders, Vec::new())))
}
