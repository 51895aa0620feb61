//! Reads a module's files for an upload: the component, and the policy, signature and static files next to it.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use bytes::Bytes;
use numax_admin::MAX_UPLOAD;
use numax_api_types::Upload;
use numax_node::config::ModuleConfig;

use crate::exit::Failure;

pub(crate) fn read(module: &ModuleConfig) -> Result<Upload, Failure> {
    let policy = module.read_policy().map_err(Failure::policy)?;
    if let Some(warning) = module.policy_warning() {
        eprintln!("warning: {warning}");
    }
    let mut reader = Reader::default();
    if let Some(folder) = policy.files(&module.path) {
        reader.add_folder(&folder, "")?;
    }
    let signature = numax_policy::signature::path_for(&module.policy_path());
    Ok(Upload {
        component: reader.read(&module.path)?,
        policy: policy.signed_text().to_owned().into(),
        signature: signature.exists().then(|| reader.read(&signature)).transpose()?,
        env: module.env.iter().cloned().collect(),
        files: reader.files,
    })
}

#[derive(Default)]
struct Reader {
    files: BTreeMap<String, Bytes>,
    /// The bytes read so far.
    total: usize,
}

impl Reader {
    fn read(&mut self, path: &Path) -> Result<Bytes, Failure> {
        let bytes = numax_os::files::read_regular(path, MAX_UPLOAD as u64).map_err(unreadable(path))?;
        self.total += bytes.len();
        if self.total > MAX_UPLOAD {
            return Err(Failure::failed(format!(
                "the module and its static files exceed the upload limit of {} MiB",
                MAX_UPLOAD >> 20
            )));
        }
        Ok(bytes.into())
    }

    fn add_folder(&mut self, folder: &Path, prefix: &str) -> Result<(), Failure> {
        refuse_link(folder)?;
        for entry in fs::read_dir(folder).map_err(unreadable(folder))? {
            let entry = entry.map_err(unreadable(folder))?;
            let path = entry.path();
            let name = entry.file_name().into_string();
            let name =
                name.map_err(|_| Failure::failed(format!("the name of {path:?} is not UTF-8; rename it")))?;
            if path.is_dir() {
                self.add_folder(&path, &format!("{prefix}{name}/"))?;
            } else {
                refuse_link(&path)?;
                let content = self.read(&path)?;
                self.files.insert(format!("{prefix}{name}"), content);
            }
        }
        Ok(())
    }
}

/// Following a link could publish a file from outside the folder. `numax build` leaves no links there.
fn refuse_link(path: &Path) -> Result<(), Failure> {
    match path.is_symlink() {
        true => Err(Failure::failed(format!(
            "{path:?} is a symbolic link and cannot be uploaded; replace it with a copy"
        ))),
        false => Ok(()),
    }
}

fn unreadable(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::failed(format!("cannot read {}: {error}", path.display()))
}
