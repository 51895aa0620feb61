//! Stores again what the replica has lost: the record of the current release, or the files of any listed release.
//!
//! One node can delete an old file while another publishes a release that needs it. A member can also delete or overwrite any row.
//! Each node that runs or has just run a release has its files on disk, and puts them back. In the same way, it stores them whole for a peer
//! that cannot read pieces.

use std::collections::{BTreeMap, BTreeSet};

use numax_api_types::Problem;
use numax_api_types::problem::{blocking, unavailable};
use numax_releases::{Catalog, Content, Files, Hash, Layout, Ranking, Release};

use super::Releases;
use super::known::reference;
use super::send::not_stored;
use crate::deployments::{pin_versions, read_files, stored_versions};

/// Keeps the versions on this node's disk while they are listed, once it sees concurrent releases. The deletions of the other side
/// can arrive several switches later.
pub(super) async fn pin_concurrent_releases(releases: &Releases, name: &str, ranking: &Ranking) {
    let datastore = releases.host().datastore().to_owned();
    let module = name.to_owned();
    let listed = Vec::from_iter(ranking.all().iter().map(|release| release.id().to_string()));
    let are_concurrent = ranking.heads().count() > 1;
    if let Err(error) = blocking(move || pin_versions(&datastore, &module, &listed, are_concurrent)).await {
        tracing::warn!(module = name, %error, "cannot keep the files of concurrent releases");
    }
}

/// The listed releases other than `current` whose files are on this node's disk.
async fn others_on_disk(
    releases: &Releases,
    catalog: &Catalog,
    current: &Release,
) -> Result<Vec<Release>, Problem> {
    let datastore = releases.host().datastore().to_owned();
    let module = current.statement().module.clone();
    let mut others = catalog.ranking(&module).all().to_vec();
    let on_disk = blocking(move || stored_versions(&datastore, &module)).await?;
    others.retain(|other| other.id() != current.id() && on_disk.contains(&other.id().to_string()));
    Ok(others)
}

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
    let mut sources = others_on_disk(releases, earlier, release).await?;
    let mut of_others =
        BTreeSet::from_iter(sources.iter().filter_map(|it| it.content()).flat_map(Content::hashes));
    of_others.retain(|hash| !needed.contains(hash));
    let rows = Files::of(&replica, name);
    let mut missing = rows.missing(needed, layout).await.map_err(unavailable)?;
    missing.extend(rows.missing(of_others, Layout::Pieces).await.map_err(unavailable)?);
    // Read after the files: a release that later ones have pruned must stay deleted.
    let ranking = releases.read_catalog(Some(earlier)).await?.ranking(name);
    let stored = ranking.current().map(|it| it.rank());
    let is_listed = stored == Some(release.rank());
    if stored > Some(release.rank()) || is_listed && missing.is_empty() {
        return Ok(());
    }
    let is_record_intact = is_listed && !missing.contains(&record_file);
    let datastore = releases.host().datastore().to_owned();
    sources.retain(|other| ranking.all().contains(other));
    sources.push(release.clone());
    let read = move || {
        let files = sources.iter().flat_map(|source| {
            let statics =
                Vec::from_iter(source.content().into_iter().flat_map(|content| content.files.keys()));
            read_files(&datastore, &source.statement().module, &source.id().to_string(), &statics)
        });
        let files = files.map(|bytes| (Hash::of(&bytes), bytes));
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
