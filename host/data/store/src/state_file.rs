//! Small JSON files in the datastore folder that record what was changed through the API. All functions block.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use numax_os::replace::{Access, Temporary, replace_file};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Later releases must keep reading this format.
const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    format: u32,
    #[serde(flatten)]
    content: T,
}

/// Returns `None` if the file does not exist. Errors name the file.
pub fn read<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    let parse = || {
        let Versioned { format, content } = serde_json::from_slice(&fs::read(path)?)?;
        if format != FORMAT {
            return Err(io::Error::other(format!("format {format} needs a newer version of numax")));
        }
        Ok(serde_json::from_value(content)?)
    };
    match parse() {
        Ok(content) => Ok(Some(content)),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(io::Error::other(format!("cannot read {}: {error}", path.display()))),
    }
}

/// Replaces the file atomically and durably. Only the owner can read it. Errors name the file.
pub fn write(path: &Path, content: &impl Serialize) -> io::Result<()> {
    let replace = || -> io::Result<()> {
        let json = serde_json::to_vec_pretty(&Versioned { format: FORMAT, content })?;
        Ok(replace_file(path, &json, Access::Owner, Temporary::Fixed)?)
    };
    replace().map_err(|error| io::Error::other(format!("cannot write {}: {error}", path.display())))
}
