//! The ids that guests and operators see. docs/guides/jobs.md gives the reasons.
//!
//! The rows of a job with a key are named by a hash of its queue and key, which is the same in every module and cluster. So the job
//! also stores a *public id*, which depends on its module and on the cluster's [`Scope`]. Both ids begin with the same 8 bytes, so a
//! short scan leads from the public id to the rows.

use numax_crdt::rows::past;
use numax_crdt::{Key, Kind, Range};
use numax_replica::{Draft, DraftError};

use crate::names::{JOBS, JobId, JobName, QueueName, key};
use crate::rows::{JOB_FIELD, Job};

/// The register that holds the scope: the format's number, then the two fields.
const SCOPE: &str = "__nx/job-scope";
const FORMAT: u8 = 1;

/// The leading bytes that a public id has in common with the id of its rows.
const COMMON_BYTES: usize = 8;

/// The most jobs that a search compares. Even two jobs of a queue with the same first bytes are very unlikely.
const MAX_CANDIDATES: usize = 16;

/// What sets the public ids of one cluster apart from those of others. While none is stored, new jobs get no public id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scope {
    /// The cluster id for which it was stored.
    pub cluster: [u8; 32],
    /// Tells apart clusters that have the same cluster id.
    pub salt: [u8; 32],
}

impl Scope {
    /// The stored scope.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn read(draft: &mut Draft) -> Result<Option<Self>, DraftError> {
        let key = Self::key()?;
        let value = draft.as_system(|draft| draft.register_get(&key))?;
        Ok(value.and_then(|value| Self::decode(&value)))
    }

    /// Makes it the scope of the jobs that are enqueued from now on. Stored jobs keep their ids.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn store(&self, draft: &mut Draft) -> Result<(), DraftError> {
        let key = Self::key()?;
        let value = [&[FORMAT][..], &self.cluster, &self.salt].concat();
        draft.as_system(|draft| draft.register_set(&key, value.into()))
    }

    /// Removes the stored scope.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn remove(draft: &mut Draft) -> Result<(), DraftError> {
        let key = Self::key()?;
        draft.as_system(|draft| draft.register_clear(&key))
    }

    fn key() -> Result<Key, DraftError> {
        key(SCOPE.to_owned())
    }

    fn decode(value: &[u8]) -> Option<Self> {
        let (cluster, rest) = value.strip_prefix(&[FORMAT])?.split_first_chunk()?;
        Some(Self { cluster: *cluster, salt: *rest.first_chunk()? })
    }

    /// Nodes of different releases must give a job the same id, so do not change the hash.
    pub(crate) fn public_id(&self, name: &JobName) -> JobId {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.cluster).update(&self.salt).update(name.to_string().as_bytes());
        let mut id = name.id;
        for (byte, hashed) in id.0.iter_mut().skip(COMMON_BYTES).zip(hasher.finalize().as_bytes()) {
            *byte = *hashed;
        }
        id
    }
}

/// The id of a job that is stored, or that the turn has enqueued.
///
/// # Errors
/// See [`DraftError`].
pub fn id_of(draft: &mut Draft, name: &JobName) -> Result<JobId, DraftError> {
    let key = name.key()?;
    let value = draft.as_system(|draft| draft.map_get(&key, JOB_FIELD))?;
    let job = value.and_then(|value| Job::decode(value).ok());
    Ok(job.and_then(|job| job.public_id).unwrap_or(name.id))
}

/// The name of the committed job with this public id. Any other id is taken for that of a job's rows.
///
/// # Errors
/// See [`DraftError`].
pub fn find(draft: &mut Draft, queue: &QueueName, id: JobId) -> Result<JobName, DraftError> {
    let prefix = format!("{JOBS}{queue}/{:.digits$}", id.to_string(), digits = 2 * COMMON_BYTES);
    let range = Range { to: past(prefix.as_bytes()), from: prefix.into(), back: false };
    let keys = draft.keys_with_reserved(Kind::Map, &range, MAX_CANDIDATES)?.items;
    for name in keys.iter().filter_map(|key| JobName::stored_in(Kind::Map, key)) {
        if id_of(draft, &name)? == id {
            return Ok(name);
        }
    }
    Ok(queue.job(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These bytes are format 1. Every later release must read them, so do not change them.
    #[test]
    fn format_1_is_read() {
        let value = b"\x01CLUSTER.CLUSTER.CLUSTER.CLUSTER.SALT....SALT....SALT....SALT....";
        let scope = Scope {
            cluster: *b"CLUSTER.CLUSTER.CLUSTER.CLUSTER.",
            salt: *b"SALT....SALT....SALT....SALT....",
        };
        assert_eq!(Scope::decode(value), Some(scope));
        assert_eq!(Scope::decode(&value[..64]), None);
    }

    #[test]
    fn an_id_depends_on_the_module_the_cluster_and_the_salt() {
        let scope = Scope { cluster: [1; 32], salt: [2; 32] };
        let job = |module| QueueName::new(module, "mail").job(JobId::of_key("mail", "order:7"));
        let ids = [
            job("shop").id,
            scope.public_id(&job("shop")),
            scope.public_id(&job("blog")),
            Scope { cluster: [3; 32], ..scope }.public_id(&job("shop")),
            Scope { salt: [3; 32], ..scope }.public_id(&job("shop")),
        ];
        assert_eq!(std::collections::BTreeSet::from(ids).len(), ids.len());
    }
}
