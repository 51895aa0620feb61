//! Describes the releases of a module for a client that wants to publish one.

use std::collections::BTreeSet;

use numax_api_types::{ModuleReleases, ReleaseFacts};
use numax_crdt::NodeId;
use numax_releases::{Action, Ignored, KEPT, Record, Release};

use super::Releases;
use super::known::Known;

impl Releases {
    pub(super) fn module_releases(&self, known: &Known, module: String) -> ModuleReleases {
        let lost = BTreeSet::from_iter(known.lost().map(|release| release.id()));
        // Other nodes may follow an ignored release. They would report it as lost if the next release did not name it.
        let ignored_heads = known.ignored.iter().filter(|it| !known.is_superseded(it)).map(|it| it.id());
        let heads = known.ranking.heads().map(|release| release.id()).chain(ignored_heads);
        let verified = |it: &Release| facts(it, it.key(), lost.contains(&it.id()));
        let ignored =
            |it: &Ignored| facts(it, it.key, known.newest_ignored() != Some(it) && !known.is_superseded(it));
        ModuleReleases {
            next_number: known.next_number(),
            supersedes: heads.map(|id| id.to_string()).collect(),
            releases: known.ranking.all().iter().map(verified).collect(),
            ignored: known.ignored.iter().take(KEPT).map(ignored).collect(),
            running: self.running_release(&module),
            progress: self.progress().remove(&module),
            module,
        }
    }
}

fn facts(release: &Record, signer: NodeId, lost: bool) -> ReleaseFacts {
    let statement = release.statement();
    let content = release.content();
    ReleaseFacts {
        number: statement.number,
        id: release.id().to_string(),
        kind: statement.action.name().to_owned(),
        restores: match statement.action {
            Action::Rollback { restores, .. } => Some(restores),
            _ => None,
        },
        created_ms: statement.created_ms,
        signer: signer.to_string(),
        sha256: content.map(|content| content.component.to_string()),
        variables: content.iter().flat_map(|content| content.variables.iter().cloned()).collect(),
        lost,
        record: release.text().to_owned(),
    }
}
