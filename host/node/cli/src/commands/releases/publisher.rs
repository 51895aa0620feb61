//! Signs the next record of a module, and sends it to one node. The key stays in this process.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use numax_admin::{Client, ClientError};
use numax_api_types::format::{counted, now_ms, printable, size};
use numax_api_types::text::short_hash;
use numax_api_types::views::{ClusterFacts, KnownMember};
use numax_api_types::{Check, ModuleReleases, Publication, Uploaded};
use numax_net::NodeKey;
use numax_releases::{Action, Hash, MAX_UNVERIFIED_NUMBER, Record, Statement};
use serde_json::{Value, json};

use super::transfer;
use crate::exit::{DENIED, Failure};
use crate::progress::note;
use crate::target::{TargetsArgs, exit_code, failure, reason};

/// Publishes the records of one module through one node.
pub(crate) struct Publisher {
    pub client: Client,
    pub label: String,
    pub module: String,
    pub key: NodeKey,
}

/// What the node knows before a record is signed.
pub(crate) struct Known {
    pub cluster: Hash,
    pub module: ModuleReleases,
    pub members: Vec<KnownMember>,
    /// The reports of the nodes.
    pub reports: ClusterFacts,
}

/// What goes with a record.
#[derive(Default)]
pub(crate) struct Attachments<'a> {
    /// The files that this process has. Only those that the node lacks are sent.
    pub files: BTreeMap<Hash, Bytes>,
    pub checks: &'a [Check],
    pub dry_run: bool,
}

/// A record that the node has accepted.
pub(crate) struct Published {
    pub record: Record,
    pub dry_run: bool,
    /// The nodes that the first node had recorded.
    pub members: Vec<KnownMember>,
    changes: Uploaded,
    sent_files: usize,
    sent_bytes: u64,
}

impl Publisher {
    pub(crate) async fn connect(targets: &TargetsArgs, module: &str, key: &Path) -> Result<Self, Failure> {
        let nodes = targets.nodes()?;
        let [node] = nodes.as_slice() else {
            return Err(Failure::usage("a release goes to one node, which passes it on; give --node once"));
        };
        let key = NodeKey::from_owner_only_file(key).map_err(|error| {
            Failure::usage(format!("cannot use --key: {error}\n`numax policy keygen` makes a signing key"))
        })?;
        let client = targets.auth.client(node).await?;
        Ok(Self { client, label: node.display().to_string(), module: module.to_owned(), key })
    }

    /// Fails if the node does not trust the key, so that no file is sent in vain.
    pub(crate) async fn known(&self) -> Result<Known, Failure> {
        let list = self.client.releases(Some(&self.module)).await.map_err(failure)?;
        let id = self.key.id().to_string();
        if !list.trusted_keys.contains(&id) {
            return Err(Failure::new(
                DENIED,
                format!(
                    "{} does not trust the key {}; add this to numax.toml on every node:\n\n[policy]\ntrusted_keys = [\"{id}\"]",
                    self.label,
                    self.key.path().display()
                ),
            ));
        }
        let first = || ModuleReleases { next_number: 1, ..ModuleReleases::default() };
        let mut module = list.modules.into_iter().find(|it| it.module == self.module).unwrap_or_else(first);
        let reports: ClusterFacts = self.client.fetch(&["cluster"], ()).await.map_err(failure)?;
        module.next_number = module.next_number.max(highest_reported(&reports, &self.module) + 1);
        Ok(Known { cluster: self.parse_hash(&list.cluster)?, module, members: list.members, reports })
    }

    pub(crate) async fn publish(
        &self,
        known: &Known,
        action: Action,
        Attachments { files, checks, dry_run }: Attachments<'_>,
    ) -> Result<Published, Failure> {
        let label = &self.label;
        let doing = match action {
            Action::Removal => "removing",
            _ if dry_run => "compiling",
            _ if checks.is_empty() => "compiling and starting",
            _ => "compiling, starting and checking",
        };
        let record = self.sign(known, action)?;
        let files = self.missing(files).await?;
        let sent_files = files.len();
        let sent_bytes = files.iter().map(|file| file.len() as u64).sum();
        if sent_files > 0 {
            note(&format!(
                "{label}: sending {} ({})",
                counted(sent_files as u64, "file", "files"),
                size(sent_bytes)
            ));
        }
        let publication = Publication { record: record.text().to_owned().into(), files, dry_run };
        let publishing = self.client.publish(&self.module, &publication, checks);
        let activity = format!("{label}: {doing}");
        let changes = tokio::select! {
            changes = publishing => changes,
            never = transfer::show_progress(&self.client, record.id(), &activity) => match never {},
        };
        let changes = changes.map_err(|error| self.failure(&error, dry_run))?;
        for (sign, lines) in [('+', &changes.gained), ('-', &changes.lost), ('~', &changes.changed)] {
            lines.iter().for_each(|line| note(&format!("  {sign} {}", printable(line))));
        }
        if !dry_run {
            checks.iter().for_each(|check| note(&format!("{label}: passed the check {check}")));
            note(&format!("{label}: published release {}", record.statement().number));
        }
        Ok(Published { record, dry_run, members: known.members.clone(), changes, sent_files, sent_bytes })
    }

    fn sign(&self, known: &Known, action: Action) -> Result<Record, Failure> {
        let label = &self.label;
        let module = &self.module;
        let number = known.module.next_number;
        let created_ms = now_ms();
        // The node chooses the number, and could have the last one signed. A limit that grows always leaves a higher number.
        if number > created_ms {
            return Err(Failure::failed(format!(
                "{label} asks for release number {number}, which is too high; nothing was signed\n\
                 if a stolen key has signed a release of {module}, remove that key from `trusted_keys`, and then delete \
                 identity/releases/{module}.json in every node's datastore; otherwise use another node"
            )));
        }
        let statement = Statement {
            cluster: known.cluster,
            module: module.clone(),
            number,
            created_ms,
            supersedes: known
                .module
                .supersedes
                .iter()
                .map(|id| self.parse_hash(id))
                .collect::<Result<_, _>>()?,
            action,
        };
        statement.sign(self.key.public_key(), |message| self.key.sign(message)).map_err(Failure::failed)
    }

    async fn missing(&self, mut files: BTreeMap<Hash, Bytes>) -> Result<Vec<Bytes>, Failure> {
        if files.is_empty() {
            return Ok(Vec::new());
        }
        let hashes = Vec::from_iter(files.keys().map(Hash::to_string));
        let missing = self.client.missing_files(&self.module, &hashes).await;
        let missing = missing.map_err(|error| self.failure(&error, true))?;
        Ok(missing.iter().filter_map(|hash| files.remove(&hash.parse::<Hash>().ok()?)).collect())
    }

    fn parse_hash(&self, text: &str) -> Result<Hash, Failure> {
        text.parse().map_err(|error| Failure::failed(format!("{} sent an invalid id: {error}", self.label)))
    }

    fn failure(&self, error: &ClientError, is_read_only: bool) -> Failure {
        let is_refused = match error {
            ClientError::Problem(problem) => problem.status < 500,
            other => matches!(other, ClientError::Connect(_)),
        };
        let outcome = match is_read_only || is_refused {
            true => "nothing was published",
            false => "check with `numax releases` whether the release was published",
        };
        Failure::new(exit_code(error), format!("{}: {}\n{outcome}", self.label, reason(error)))
    }
}

/// A peer may have accepted a release that the first node has no record of, as after a restore. It would refuse a lower number.
fn highest_reported(reports: &ClusterFacts, module: &str) -> u64 {
    let versions = reports.nodes.iter().filter_map(|node| node.versions.as_ref()?.get(module));
    let numbers = versions.flat_map(|it| [it.release, it.pending.as_ref().map(|pending| pending.release)]);
    numbers.flatten().filter(|number| *number <= MAX_UNVERIFIED_NUMBER).max().unwrap_or(0)
}

impl Published {
    /// Such as `release 4 of shop (5f2a81c0d9e4, a rollback to 2)`.
    pub(crate) fn title(&self) -> String {
        let Statement { module, number, action, .. } = self.record.statement();
        let hash = self.sha256().unwrap_or_default();
        let content = match action {
            Action::Release(_) => short_hash(&hash).to_owned(),
            Action::Rollback { restores, .. } => format!("{}, a rollback to {restores}", short_hash(&hash)),
            Action::Removal => "a removal".to_owned(),
        };
        format!("release {number} of {module} ({content})")
    }

    pub(crate) fn json(&self) -> Value {
        let Statement { module, number, action, .. } = self.record.statement();
        let restores = if let Action::Rollback { restores, .. } = action { Some(restores) } else { None };
        let Uploaded { gained, lost, changed, .. } = &self.changes;
        json!({
            "name": module, "release": number, "id": self.record.id(), "kind": action.name(), "restores": restores,
            "sha256": self.sha256(), "dry_run": self.dry_run, "sent_files": self.sent_files, "sent_bytes": self.sent_bytes,
            "gained": gained, "lost": lost, "changed": changed,
        })
    }

    fn sha256(&self) -> Option<String> {
        self.record.content().map(|content| content.component.to_string())
    }
}
