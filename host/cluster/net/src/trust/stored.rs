//! The revocations that a datastore keeps, as a backup reads and restores them. All functions block.

use std::{collections::BTreeMap, fs, path::Path, path::PathBuf};

use numax_crdt::NodeId;

use super::{REVOKED_FILE, Revocations};
use crate::{Credentials, IdentityError, files, identity::FOLDER};

const PREFIX: &str = "revoked-by-";

/// The signatures of one list, by the revoked id.
type List = BTreeMap<String, String>;

fn parse(text: &str) -> List {
    let entries = files::lines(text).filter_map(|(_, line)| line.split_once(' '));
    entries.map(|(node, signature)| (node.to_owned(), signature.to_owned())).collect()
}

/// The file of every revocation that a node has heard of under one authority. Operators overwrite [`REVOKED_FILE`] when they like.
pub(super) fn known_file(datastore: &Path, authority: &str) -> PathBuf {
    datastore.join(FOLDER).join(format!("{PREFIX}{authority}.txt"))
}

fn is_short_fingerprint(text: &str) -> bool {
    text.len() == NodeId::default().short().len() && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The lists of a datastore, by the short fingerprint of their authority. With `credentials`, that includes the valid lines of the
/// operator's [`REVOKED_FILE`].
///
/// # Errors
/// A file cannot be read.
pub fn stored_revocations(
    datastore: &Path,
    credentials: Option<&Credentials>,
) -> Result<BTreeMap<String, List>, IdentityError> {
    let folder = datastore.join(FOLDER);
    let mut lists = BTreeMap::new();
    for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let authority = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.strip_suffix(".txt"));
        if let Some(authority) = authority.filter(|it| is_short_fingerprint(it)) {
            lists.insert(authority.to_owned(), parse(&files::read(&entry.path())?.unwrap_or_default()));
        }
    }
    if let Some(credentials) = credentials
        && let Some(text) = files::read(&folder.join(REVOKED_FILE))?
    {
        let known = lists.entry(NodeId(credentials.authority_id()).short()).or_default();
        // Verifying is slow, and a running node has usually copied every line already.
        if !parse(&text).keys().all(|node| known.contains_key(node)) {
            let (valid, _) = Revocations::default().news_in(&text, credentials.authority_key());
            known.extend(parse(&valid.to_string()));
        }
    }
    Ok(lists)
}

/// Adds lists as [`stored_revocations`] returns them to a stopped datastore. A node verifies its authority's list when it starts.
///
/// # Errors
/// A file cannot be read or written.
pub fn store_revocations(datastore: &Path, lists: &BTreeMap<String, List>) -> Result<(), IdentityError> {
    for (authority, list) in lists.iter().filter(|(authority, _)| is_short_fingerprint(authority)) {
        add(datastore, authority, list.clone())?;
    }
    Ok(())
}

impl Revocations {
    /// Adds these to the revocations that a datastore keeps under an authority.
    pub(crate) fn store_in(&self, datastore: &Path, authority: [u8; 32]) -> Result<(), IdentityError> {
        add(datastore, &NodeId(authority).short(), parse(&self.to_string()))
    }
}

fn add(datastore: &Path, authority: &str, mut list: List) -> Result<(), IdentityError> {
    if list.is_empty() {
        return Ok(());
    }
    let _lock = files::lock(&datastore.join(FOLDER))?;
    let path = known_file(datastore, authority);
    list.extend(parse(&files::read(&path)?.unwrap_or_default()));
    let text: String = list.iter().flat_map(|(node, signature)| [node, " ", signature, "\n"]).collect();
    files::write(&path, text.as_bytes(), false)
}
