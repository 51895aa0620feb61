//! Where a node's control socket is, and what opens it: a file in the datastore that only its owner reads.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use numax_os::replace::{Access, Temporary, replace_file};
use serde::{Deserialize, Serialize};

use crate::token::random_token;

/// Its name in the datastore's folder.
const FILE: &str = "control.json";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Key {
    /// Where the node has its datastore. A copy of that has this file too, and must not lead to the node.
    datastore: PathBuf,
    /// Beside this file, unless its path is too long for a socket.
    pub socket: PathBuf,
    /// What a request shows, so that it does not hang on the system's treatment of sockets' modes alone.
    pub token: String,
}

impl Key {
    pub(crate) fn new(datastore: PathBuf, socket: PathBuf) -> io::Result<Self> {
        Ok(Self { datastore, socket, token: random_token()? })
    }

    /// What a node has left there; none if there is nothing, or nothing that makes sense.
    pub(crate) fn of(datastore: &Path) -> io::Result<Option<Self>> {
        match fs::read(datastore.join(FILE)) {
            Ok(bytes) => {
                let here = datastore.canonicalize()?;
                Ok(serde_json::from_slice::<Self>(&bytes).ok().filter(|key| key.datastore == here))
            }
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Puts it there, whole.
    pub(crate) fn leave(&self) -> io::Result<()> {
        Ok(replace_file(
            &self.datastore.join(FILE),
            &serde_json::to_vec(self)?,
            Access::Owner,
            Temporary::Fixed,
        )?)
    }

    /// Takes it away with the socket.
    pub(crate) fn remove(&self) {
        // Whoever finds one of them learns that nobody is there.
        let _ = fs::remove_file(self.datastore.join(FILE));
        let _ = fs::remove_file(&self.socket);
    }
}
