//! Stores the current release again if the replica has lost its record or its files.
//!
//! One node can delete an old file while another publishes a release that needs it. A member can also delete or overwrite any row.
//! Each node that runs the release has its files on disk, and puts them back. In the same way, it stores them whole for a peer
//! that cannot read pieces.

use std::collections::BTreeMap;

use numax_api_types::Problem;
use numax_api_types::problem::unavailable;
use numax_releases::{Catalog, Content, Files, Hash, Layout, Release};

use super::Releases;
use super::known::reference;
use super::send::not_stored;
use crate::deployments::read_files;

pub(super) async fn repair(releases: &Releases, earlier: &Catalog, release: &Release) -> Result<(), Problem> {
    if !releases.has_current_data() {
        return Ok(());
    }
    let name = &release.statement().module;
    let replica = releases.release_replica().await?;
    let record_file = Hash::of(release.text().as_bytes());
    let mut needed = release.content().map(Content::hashes).unwrap_or_default();
    needed.insert(record_file);
    let layout = releases.layout();
    let missing = Files::of(&replica, name).missing(needed, layout).await.map_err(unavailable)?;
    // Read after the files: a release that later ones have pruned must stay deleted.
    let stored = releases.read_catalog(Some(earlier)).await?.ranking(name).current().map(|it| it.rank());
    let is_listed = stored == Some(release.rank());
    if stored > Some(release.rank()) || is_listed && missing.is_empty() {
        return Ok(());
    }
    let is_record_intact = is_listed && !missing.contains(&record_file);
    let datastore = releases.host().datastore().to_owned();
    let owned = release.clone();
    let read = move || {
        let statics = Vec::from_iter(owned.content().iter().flat_map(|content| content.files.keys()));
        let files = read_files(&datastore, &owned.statement().module, &owned.id().to_string(), &statics);
        let files = files.into_iter().map(|bytes| (Hash::of(&bytes), bytes));
        BTreeMap::from_iter(files.filter(|(hash, _)| missing.contains(hash)))
    };
    let files = numax_tasks::spawn_blocking(read).await.map_err(unavailable)?;
    if is_record_intact && files.is_empty() {
        return Ok(());
    }
    if let Err(problem) = releases.send_files(&replica, release, &files, layout).await {
        releases.abandon(&replica, release).await;
        return Err(problem);
    }
    numax_releases::publish(&replica, release, &files, layout).await.map_err(not_stored)?;
    let files = files.len();
    match layout {
        Layout::Pieces => {
            tracing::warn!(module = name, release = %reference(release), files, "stored lost parts of a release again");
        }
        Layout::Whole => {
            tracing::info!(module = name, release = %reference(release), files, "stored a release whole, for a peer with an older numax");
        }
    }
    Ok(())
}
