//! Where the commands that read keys get them: from a running node, or from a datastore that is not in use.

use std::io;

use numax_admin::ClientError;
use numax_api_types::{KeyFacts, KeyQuery};
use numax_store_tools::store::Store;
use numax_store_tools::{DatastoreError, look};

use super::args::LookArgs;
use super::failure;
use super::history::{ask, warn};
use super::interrupt::clean_up_on_signals;
use crate::exit::Failure;
use crate::target::Running;

pub(super) enum Source {
    Node(Box<Running>),
    Datastore(Box<Store>),
}

impl Source {
    pub(super) fn open(args: &LookArgs, at: Option<&str>) -> Result<Self, Failure> {
        if let Some(node) = args.target.connect_if_running()? {
            return Ok(Self::Node(Box::new(node)));
        }
        let dir = args.target.data.dir()?;
        if at.is_some() {
            return Err(Failure::failed(format!(
                "--at needs a running node, and none has {} open; start the node, or use `numax log export --until` and \
                 `numax replay`",
                dir.display()
            )));
        }
        clean_up_on_signals();
        match Store::open(&dir, args.scratch.scratch.as_deref()) {
            Ok(store) => Ok(Self::Datastore(Box::new(store))),
            Err(DatastoreError::NoDatastore { .. }) => Err(Failure::no_datastore(&dir)),
            Err(other) => Err(failure(other)),
        }
    }

    /// Writes the keys page by page, because there may be millions.
    pub(super) fn write_keys(
        &self,
        mut query: KeyQuery,
        mut write: impl FnMut(&KeyFacts) -> io::Result<()>,
    ) -> Result<(), Failure> {
        loop {
            let page = match self {
                Self::Node(node) if query.at.is_some() => ask(node, async |node| node.keys(&query).await)?,
                Self::Node(node) => {
                    node.block_on(async |node| node.keys(&query).await).map_err(page_failure)?
                }
                Self::Datastore(store) => look::keys(store, &query).map_err(failure)?,
            };
            if query.cursor.is_none() {
                warn(&page.notes);
            }
            let written = page.keys.iter().try_for_each(&mut write);
            if written.is_err() || page.next.is_none() {
                return check_output(written);
            }
            query.cursor = page.next;
        }
    }
}

fn page_failure(error: ClientError) -> Failure {
    match error {
        ClientError::Problem(problem) if problem.detail.contains("unknown field `local`") => Failure::failed(
            "that node runs an older numax, which cannot export one moment; upgrade it, or export from another node",
        ),
        error => crate::target::failure(error),
    }
}

/// A closed pipe is no failure, but a full disk is.
pub(super) fn check_output(written: io::Result<()>) -> Result<(), Failure> {
    match written {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Failure::failed(format!("cannot write the output: {error}")))
        }
        _ => Ok(()),
    }
}
