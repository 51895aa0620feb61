//! Turns a release into an upload.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_api_types::problem::unavailable;
use numax_api_types::{Problem, Upload};
use numax_releases::{Content, Files, Hash, Release};
use numax_replica::Replica;

use crate::deployments::FromRelease;

/// A release with the contents of all its files.
pub(super) struct Fetched {
    pub upload: Upload,
    pub source: FromRelease,
    pub files: BTreeMap<Hash, Bytes>,
}

/// Takes each file from `given`, or else from the replica. Every file is identified by the hash of its bytes.
pub(super) async fn fetch(
    replica: &Replica,
    release: &Release,
    content: &Content,
    given: Vec<Bytes>,
) -> Result<Fetched, Problem> {
    let hash_all = move || BTreeMap::from_iter(given.into_iter().map(|bytes| (Hash::of(&bytes), bytes)));
    let mut files = numax_tasks::spawn_blocking(hash_all).await.map_err(unavailable)?;
    let statement = release.statement();
    let mut rest = content.hashes();
    files.retain(|hash, _| rest.remove(hash));
    files.extend(Files::of(replica, &statement.module).read(rest).await.map_err(unavailable)?);
    let file = |hash: Hash| {
        files.get(&hash).cloned().ok_or_else(|| {
            Problem::invalid(format!(
                "{} ({hash:.8}) is missing, incomplete or altered; deploy the module's files again",
                content.describe(hash)
            ))
        })
    };
    let statics = content.files.iter().map(|(path, hash)| Ok((path.clone(), file(*hash)?)));
    let upload = Upload {
        component: file(content.component)?,
        policy: file(content.policy)?,
        signature: content.policy_signature.map(file).transpose()?,
        env: BTreeMap::new(),
        files: statics.collect::<Result<_, Problem>>()?,
    };
    let variables = content.variables.iter().cloned().collect();
    let source = FromRelease { id: release.id().to_string(), number: statement.number, variables };
    Ok(Fetched { upload, source, files })
}
