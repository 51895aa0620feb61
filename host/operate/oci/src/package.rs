//! A module with the files that travel with it.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::Error;

/// A module with the files that travel with it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Package {
    /// The WebAssembly component.
    pub component: Bytes,
    /// The text of the policy. Artifacts of other tools have none.
    pub policy: Option<String>,
    /// The text of the policy's signature file.
    pub signature: Option<String>,
    /// Static files, by their relative path with `/` as the separator.
    pub files: BTreeMap<String, Bytes>,
}

impl Package {
    /// Checks that every static file can be written below one folder.
    pub(crate) fn check_paths(&self) -> Result<(), Error> {
        for path in self.files.keys() {
            let mut folders = path.match_indices('/').filter_map(|(at, _)| path.get(..at));
            if path.contains(|letter: char| letter.is_control() || matches!(letter, '\\' | ':'))
                || path.split('/').any(|part| matches!(part, "" | "." | ".."))
                || folders.any(|folder| self.files.contains_key(folder))
            {
                return Err(Error::Path(path.clone()));
            }
        }
        Ok(())
    }
}
