//! Plain objects beside the snapshots of a bucket.

use bytes::Bytes;

use super::client::Client;
use crate::{Objects, SnapshotError};

impl Objects for Client {
    fn names(&self) -> Result<Vec<String>, SnapshotError> {
        self.children()
    }

    fn read(&self, name: &str, max_bytes: u64) -> Result<Option<Bytes>, SnapshotError> {
        if_present(self.get(name, max_bytes))
    }

    fn read_start(&self, name: &str, bytes: usize) -> Result<Option<Bytes>, SnapshotError> {
        let start = match self.get_range(name, 0, bytes as u64) {
            // The server's answer for an empty object.
            Err(SnapshotError::Server { detail, .. }) if detail.starts_with("InvalidRange") => None,
            start => if_present(start)?,
        };
        Ok(start.filter(|start| start.len() == bytes))
    }

    fn write(&self, name: &str, content: Vec<u8>) -> Result<(), SnapshotError> {
        self.put_briefly(name, content)
    }

    fn delete(&self, name: &str) -> Result<(), SnapshotError> {
        Client::delete(self, &[name.to_string()])
    }
}

fn if_present(read: Result<Bytes, SnapshotError>) -> Result<Option<Bytes>, SnapshotError> {
    match read {
        Err(SnapshotError::Damaged { detail, .. }) if detail == super::refusal::MISSING => Ok(None),
        read => read.map(Some),
    }
}
