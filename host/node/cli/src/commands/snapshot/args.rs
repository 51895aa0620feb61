//! What can be written after `numax snapshot`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::target::RemoteArgs;

#[derive(Debug, Args)]
pub(crate) struct SnapshotArgs {
    #[command(subcommand)]
    pub command: SnapshotCommand,
}

/// Which datastore, and where its snapshots are.
#[derive(Debug, Args)]
pub(crate) struct Place {
    /// Directory of the datastore [NX_DATASTORE_PATH; default: .numax/data]
    #[arg(long, visible_alias = "data", value_name = "DIR")]
    datastore_path: Option<String>,
    /// Directory or bucket of its snapshots: a path, or s3://BUCKET/PREFIX [NX_SNAPSHOT_DIR; default: snapshots in the
    /// datastore's directory]
    #[arg(long, visible_alias = "snapshots", value_name = "PLACE")]
    snapshot_dir: Option<String>,
    /// Configuration file [NX_CONFIG; default: ./numax.toml if it exists]
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}

impl Place {
    /// Flags by name, as the configuration takes them.
    pub(crate) fn flags(&self) -> BTreeMap<&'static str, Vec<String>> {
        [("--datastore-path", &self.datastore_path), ("--snapshot-dir", &self.snapshot_dir)]
            .into_iter()
            .filter_map(|(flag, value)| Some((flag, vec![value.clone()?])))
            .collect()
    }

    /// The same flags once more, for a command that is to mean the same place, each with a space before it.
    pub(crate) fn repeated(&self) -> String {
        let config = self.config.as_ref().map(|path| path.display().to_string());
        [("--data", &self.datastore_path), ("--snapshots", &self.snapshot_dir), ("--config", &config)]
            .into_iter()
            .filter_map(|(flag, value)| Some(format!(" {flag} {}", quoted(value.as_ref()?))))
            .collect()
    }
}

/// A word as a shell takes it.
pub(super) fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=@%+,".contains(c);
    match !word.is_empty() && word.chars().all(plain) {
        true => word.to_string(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum SnapshotCommand {
    /// Create a snapshot of a running or stopped node
    ///
    /// Waits until the snapshot is complete and prints its id. Exits with 1 if it fails.
    #[command(after_help = "Examples:\n  \
        numax snapshot create --data ./data\n  \
        numax snapshot create --data ./data --snapshots 's3://backups/node-1?region=eu-central-1'\n  \
        numax snapshot create --node https://shop-1:9102 --token-file api.token")]
    Create {
        #[command(flatten)]
        place: Place,
        #[command(flatten)]
        remote: RemoteArgs,
    },
    /// List snapshots, oldest first
    #[command(
        after_help = "Examples:\n  numax snapshot list --data ./data\n  numax snapshot list --verify --json"
    )]
    List {
        #[command(flatten)]
        place: Place,
        #[command(flatten)]
        remote: RemoteArgs,
        /// Verify the checksum of every file
        #[arg(long)]
        verify: bool,
    },
    /// Replace the data of a stopped node with a snapshot, or with the state at a past time
    ///
    /// The node keeps its identity, and fetches later writes from its peers. If the backup lacks any of the node's data, that data is first
    /// saved in snapshots/replaced in the datastore. An interrupted restore leaves the old data or the new.
    #[command(after_help = "Examples:\n  \
        numax snapshot restore latest --data ./data\n  \
        numax snapshot restore 20261122T2205 --data ./data\n  \
        numax snapshot restore ./peer/snapshots/latest --data ./new\n  \
        numax snapshot restore s3://backups/node-1/latest --data ./new\n  \
        numax snapshot restore --at 2026-11-22T22:05:00Z --snapshots s3://backups/shop --data ./new")]
    Restore {
        /// Snapshot id, a prefix of it, or `latest` for the one with all writes; also DIR/ID or s3://BUCKET/PREFIX/ID
        #[arg(value_name = "ID", required_unless_present = "at")]
        id: Option<String>,
        /// Restore the state at this time from the cluster's log archives: RFC 3339 with a zone, a form such as "10m ago", or `latest`
        #[arg(long, value_name = "TIME", conflicts_with = "id")]
        at: Option<String>,
        /// With --at: use only the archive of the node whose id begins with this (repeatable) [default: all of the cluster]
        #[arg(long, value_name = "NODE", requires = "at", conflicts_with = "id")]
        from: Vec<String>,
        #[command(flatten)]
        place: Place,
        /// Storage engine: redb, fjall, sled [default: the datastore's, or for a new datastore the snapshot's]
        #[arg(long, value_name = "ENGINE")]
        storage: Option<String>,
        /// Allow a backup from another cluster, and take neither its name, members nor voters
        #[arg(long)]
        other_cluster: bool,
    },
    /// Export a snapshot as one compressed file that any storage engine can import
    #[command(after_help = "Example:\n  numax snapshot export latest backup.numaxpak --data ./data")]
    Export {
        /// Snapshot id, a prefix of it, or `latest`; also DIR/ID or s3://BUCKET/PREFIX/ID
        #[arg(value_name = "ID")]
        id: String,
        /// File to create; it must not exist
        #[arg(value_name = "FILE")]
        file: PathBuf,
        #[command(flatten)]
        place: Place,
    },
    /// Import an exported file as a snapshot, which can then be restored
    #[command(after_help = "Example:\n  \
        numax snapshot import backup.numaxpak --data ./new && numax snapshot restore latest --data ./new")]
    Import {
        /// The exported file
        #[arg(value_name = "FILE")]
        file: PathBuf,
        #[command(flatten)]
        place: Place,
        /// Engine to write: redb, fjall, sled [default: the one it was exported from]
        #[arg(long, value_name = "ENGINE")]
        storage: Option<String>,
    },
}
