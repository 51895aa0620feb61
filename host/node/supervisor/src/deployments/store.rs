//! The files of uploaded modules. All functions block.
//!
//! ```text
//! uploaded-modules/NAME/module.json            which version is active
//! uploaded-modules/NAME/VERSION/version.json   hash, environment and release number
//! uploaded-modules/NAME/VERSION/pinned         if present, the version stays although module.json does not name it
//! uploaded-modules/NAME/VERSION/NAME.wasm      and its policy, signature and static files, as `numax build` lays them out
//! ```
//!
//! The files of a version never change after they are written. Replacing `module.json` is the one step that switches versions on disk.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{MAIN_SEPARATOR, Path, PathBuf};

use bytes::Bytes;
use numax_api_types::{Problem, ReleaseRef, Upload};
use numax_config::ModuleConfig;
use numax_os::owner::create_private_dir;
use numax_store::state_file;
use serde::{Deserialize, Serialize};

use crate::modules::{ModuleError, problems, sha256};

const ROOT: &str = "uploaded-modules";
const RECORD: &str = "module.json";
const MANIFEST: &str = "version.json";
const PIN: &str = "pinned";

/// Holds uploaded commands while they load. No module can have this name.
const COMMANDS: &str = ".commands";

/// The versions of one module.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Record {
    pub active: Option<String>,
    pub previous: Option<String>,
    pub staged: Option<String>,
    pub stopped: bool,
}

impl Record {
    pub(super) fn versions(&self) -> impl Iterator<Item = &str> {
        [&self.active, &self.previous, &self.staged].into_iter().flatten().map(String::as_str)
    }
}

#[derive(Serialize, Deserialize)]
struct Manifest {
    id: String,
    sha256: String,
    env: BTreeMap<String, String>,
    /// The variables whose values the node supplies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    variables: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    release: Option<u64>,
}

/// What a release adds to an upload.
#[derive(Clone)]
pub(crate) struct FromRelease {
    /// The id of the record. It is also the id of the version.
    pub id: String,
    pub number: u64,
    pub variables: Vec<String>,
}

/// A stored version.
#[derive(Clone)]
pub(super) struct Version {
    pub id: String,
    pub sha256: String,
    pub config: ModuleConfig,
}

impl Version {
    /// Converts an error, and leaves out the storage folder, which means nothing to the client.
    pub(super) fn problem(&self, error: ModuleError) -> Problem {
        let Problem { status, detail } = problems::of_upload(error);
        let folder = self.config.path.parent().unwrap_or(&self.config.path).display();
        Problem { status, detail: detail.replace(&format!("{folder}{MAIN_SEPARATOR}"), "") }
    }
}

/// The folder of one module.
#[derive(Clone)]
pub(super) struct ModuleStore {
    pub name: String,
    folder: PathBuf,
}

/// Whether modules were uploaded to the node of this datastore. Blocking.
#[must_use]
pub fn has_uploads(datastore: &Path) -> bool {
    ModuleStore::all(datastore).is_ok_and(|all| !all.is_empty())
}

/// The release of the version that starts with the node, if that version came from one.
pub(crate) fn installed_release(datastore: &Path, name: &str) -> Option<ReleaseRef> {
    let store = ModuleStore::new(datastore, name);
    let Manifest { id, release, .. } = store.manifest(&store.record().ok()?.active?).ok()?;
    Some(ReleaseRef { number: release?, id })
}

/// The contents of a stored version's component, policy, signature and the named static files. It skips what it cannot read.
pub(crate) fn read_files(datastore: &Path, name: &str, id: &str, static_files: &[&String]) -> Vec<Bytes> {
    let Ok(Version { config, .. }) = ModuleStore::new(datastore, name).version(id) else { return Vec::new() };
    let policy = config.policy_path();
    let public = config.path.with_extension("public");
    let main = [numax_policy::signature::path_for(&policy), policy, config.path];
    let paths = main.into_iter().chain(static_files.iter().map(|path| public.join(path)));
    paths.filter_map(|path| Some(fs::read(path).ok()?.into())).collect()
}

/// The ids of the versions of a module that are on the disk.
pub(crate) fn stored_versions(datastore: &Path, name: &str) -> io::Result<Vec<String>> {
    let store = ModuleStore::new(datastore, name);
    Ok(entries(&store.folder)?.into_iter().filter(|id| store.manifest(id).is_ok()).collect())
}

/// Unpins the versions that are not `listed`, so that the next change deletes them. With `pins_listed`, it pins the others.
pub(crate) fn pin_versions(
    datastore: &Path,
    name: &str,
    listed: &[String],
    pins_listed: bool,
) -> io::Result<()> {
    let store = ModuleStore::new(datastore, name);
    for id in stored_versions(datastore, name)? {
        let pin = store.folder.join(&id).join(PIN);
        match (listed.contains(&id), pin.exists()) {
            (true, false) if pins_listed => fs::write(pin, "")?,
            (false, true) => fs::remove_file(pin)?,
            _ => {}
        }
    }
    Ok(())
}

impl ModuleStore {
    /// The name must have been validated before any file is accessed.
    pub(super) fn new(datastore: &Path, name: &str) -> Self {
        Self { name: name.to_owned(), folder: datastore.join(ROOT).join(name) }
    }

    pub(super) fn for_command(datastore: &Path, name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::new(datastore, COMMANDS) }
    }

    pub(super) fn all(datastore: &Path) -> io::Result<Vec<Self>> {
        Ok(entries(&datastore.join(ROOT))?.iter().map(|name| Self::new(datastore, name)).collect())
    }

    pub(super) fn record(&self) -> io::Result<Record> {
        Ok(state_file::read(&self.folder.join(RECORD))?.unwrap_or_default())
    }

    pub(super) fn save(&self, record: &Record) -> io::Result<()> {
        if record.versions().next().is_some() {
            return state_file::write(&self.folder.join(RECORD), record);
        }
        fs::remove_file(self.folder.join(RECORD))?;
        numax_os::files::sync_dir(&self.folder)
    }

    fn manifest(&self, id: &str) -> io::Result<Manifest> {
        let folder = self.folder.join(id);
        let manifest = state_file::read::<Manifest>(&folder.join(MANIFEST))?.filter(|it| it.id == id);
        let missing =
            || io::Error::other(format!("{} is incomplete; upload the module again", folder.display()));
        manifest.ok_or_else(missing)
    }

    pub(super) fn version(&self, id: &str) -> io::Result<Version> {
        let folder = self.folder.join(id);
        let Manifest { id, sha256, env, variables, release } = self.manifest(id)?;
        let config = ModuleConfig {
            name: Some(self.name.clone()),
            env: env.into_iter().collect(),
            variables,
            release,
            version: Some(id.clone()),
            ..ModuleConfig::file(folder.join(format!("{}.wasm", self.name)))
        };
        Ok(Version { id, sha256, config })
    }

    /// Writes a new version durably.
    pub(super) fn add(&self, upload: &Upload, release: Option<FromRelease>) -> io::Result<Version> {
        let (id, variables, release) = match release {
            Some(FromRelease { id, number, variables }) => (id, variables, Some(number)),
            None => (format!("{:016x}", rand::random::<u64>()), Vec::new(), None),
        };
        // An earlier attempt may have left files of this release.
        self.discard(&id);
        let sha256 = sha256(&upload.component);
        let env = upload.env.clone();
        self.write(&Manifest { id: id.clone(), sha256, env, variables, release }, upload).map_err(|error| {
            self.discard(&id);
            io::Error::other(format!("cannot store the upload in {}: {error}", self.folder.display()))
        })
    }

    fn write(&self, manifest: &Manifest, upload: &Upload) -> io::Result<Version> {
        let folder = self.folder.join(&manifest.id);
        create_private_dir(&folder)?;
        // The manifest comes first: it proves that numax wrote the folder and may delete it.
        state_file::write(&folder.join(MANIFEST), manifest)?;
        let version = self.version(&manifest.id)?;
        let component = &version.config.path;
        let policy = version.config.policy_path();
        // A policy that serves static files needs the folder, even if it is empty.
        create_private_dir(&component.with_extension("public"))?;
        let mut files = vec![(component.clone(), &upload.component), (policy.clone(), &upload.policy)];
        files
            .extend(upload.signature.iter().map(|bytes| (numax_policy::signature::path_for(&policy), bytes)));
        files.extend(
            upload.files.iter().map(|(path, bytes)| (component.with_extension("public").join(path), bytes)),
        );
        // Each folder up to the datastore may have a new entry.
        let mut folders = BTreeSet::from_iter(self.folder.ancestors().take(3));
        for (path, bytes) in &files {
            path.parent().map_or(Ok(()), create_private_dir)?;
            let mut file = File::create_new(path)?;
            file.write_all(bytes)?;
            file.sync_all()?;
            folders.extend(path.ancestors().skip(1).take_while(|above| above.starts_with(&folder)));
        }
        folders.into_iter().try_for_each(numax_os::files::sync_dir)?;
        Ok(version)
    }

    /// Deletes the values that the active version has replaced from the previous one. That version then has the active values.
    /// The node supplies a variable that the active version has no value for.
    pub(super) fn delete_replaced_values(&self) -> io::Result<()> {
        let Record { active: Some(active), previous: Some(previous), .. } = self.record()? else {
            return Ok(());
        };
        // A damaged version cannot be rewritten, and the next change deletes it.
        let Ok(mut manifest) = self.manifest(&previous) else { return Ok(()) };
        let old = std::mem::take(&mut manifest.env);
        let new = self.manifest(&active)?.env;
        for name in old.keys() {
            match new.get(name) {
                Some(value) => manifest.env.extend([(name.clone(), value.clone())]),
                None => manifest.variables.push(name.clone()),
            }
        }
        if manifest.env == old {
            return Ok(());
        }
        state_file::write(&self.folder.join(previous).join(MANIFEST), &manifest)
    }

    /// Deletes a version. A folder without a matching manifest is not ours, and stays.
    pub(super) fn discard(&self, id: &str) {
        if self.version(id).is_ok()
            && let Err(error) = fs::remove_dir_all(self.folder.join(id))
        {
            tracing::warn!(module = self.name, version = id, %error, "cannot delete an unused version");
        }
    }

    /// Deletes the versions that the stored record does not name, unless they are pinned.
    pub(super) fn prune(&self) {
        let (Ok(record), Ok(ids)) = (self.record(), entries(&self.folder)) else { return };
        let unused = ids.iter().filter(|id| record.versions().all(|kept| kept != *id));
        unused.filter(|id| !self.folder.join(id).join(PIN).exists()).for_each(|id| self.discard(id));
        // This fails, as intended, unless the folder is empty.
        let _ = fs::remove_dir(&self.folder);
    }
}

fn entries(folder: &Path) -> io::Result<Vec<String>> {
    match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
    }
}
