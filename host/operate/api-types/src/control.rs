//! The operations that change a running node.

use std::path::PathBuf;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::Sender;
use utoipa::ToSchema;

use crate::{
    Activation, CommandInput, ImportOptions, Imported, KeyWrite, ModuleFacts, Problem, ReleaseQuery,
    Released, RuntimeIntrospection, SnapshotFacts, Upload, UploadMode, Uploaded,
};

/// A command whose files are on the node's machine.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Command {
    /// The path of the component.
    #[schema(value_type = String)]
    pub path: PathBuf,
    /// The path of the policy. The default is the file next to the component.
    #[schema(value_type = Option<String>)]
    pub policy: Option<PathBuf>,
    /// The module name. The default is the component's file name without the extension.
    pub name: Option<String>,
    /// Environment variables, as pairs of name and value.
    #[schema(value_type = Vec<Vec<String>>)]
    pub env: Vec<(String, String)>,
    /// Arguments and standard input.
    #[serde(default)]
    pub input: CommandInput,
}

/// Changes a running node. Unless a method says otherwise, a change completes even if its future is dropped.
#[async_trait::async_trait]
pub trait RuntimeControl: RuntimeIntrospection {
    /// The releases that the node follows.
    fn releases(&self) -> &dyn crate::ReleaseControl;

    /// Runs a command and returns its exit code. `output` receives stdout and stderr; an empty first chunk on stdout
    /// signals that compilation has ended. Dropping the future ends the command.
    async fn run(&self, command: Command, output: [Sender<Bytes>; 2]) -> Result<i32, Problem>;

    /// Like [`run`](Self::run), for an uploaded command. The node does not keep the upload.
    async fn run_upload(
        &self,
        name: String,
        upload: Upload,
        input: CommandInput,
        output: [Sender<Bytes>; 2],
    ) -> Result<i32, Problem>;

    /// Reads a module's files again and switches to them. The old version keeps running if this fails or the future is dropped.
    /// `module` is its name, or the file name or canonical path of its component.
    async fn reload(&self, module: String) -> Result<ModuleFacts, Problem>;

    /// Adds a module, or a new version of an uploaded module.
    async fn upload_module(
        &self,
        name: String,
        upload: Upload,
        mode: UploadMode,
    ) -> Result<Uploaded, Problem>;

    /// Switches an uploaded module to one of its stored versions.
    async fn activate_module(&self, name: String, activation: Activation) -> Result<ModuleFacts, Problem>;

    /// Stops a module. It stays in the list of modules.
    async fn stop_module(&self, name: String) -> Result<ModuleFacts, Problem>;

    /// Starts a stopped module.
    async fn start_module(&self, name: String) -> Result<ModuleFacts, Problem>;

    /// Stops an uploaded module and deletes its files. Its keys stay.
    async fn remove_module(&self, name: String) -> Result<(), Problem>;

    /// Dials an address from now on, also after a restart. Returns the address in its normal form.
    async fn add_peer(&self, address: String) -> Result<String, Problem>;

    /// Finds this node, a member or a former member; see [`FoundNode::find`](crate::FoundNode::find).
    async fn find_node(&self, name: &str) -> Result<crate::FoundNode, Problem>;

    /// Removes a node from the cluster permanently. If it is running, it first hands its writes to a peer.
    async fn retire_node(
        &self,
        name: String,
        request: crate::RetireRequest,
    ) -> Result<crate::RetiredNode, Problem>;

    /// Forgets an added address.
    async fn remove_peer(&self, address: String) -> Result<(), Problem>;

    /// Replaces the value of a key.
    async fn set_key(&self, write: KeyWrite) -> Result<(), Problem>;

    /// Validates all JSON lines and then, unless the options say otherwise, applies them in order.
    async fn import(&self, text: Bytes, options: ImportOptions) -> Result<Imported, Problem>;

    /// Deletes a key in one family, or in all families that have it.
    async fn delete_key(&self, key: String, family: Option<String>) -> Result<(), Problem>;

    /// Checks the request, and starts to take back a period's changes. Dropping the receiver ends the undo.
    async fn undo(
        &self,
        request: crate::UndoRequest,
    ) -> Result<tokio::sync::mpsc::Receiver<crate::UndoEvent>, Problem>;

    /// Removes one owner's claim and unmarked attempts under a key.
    async fn release_claim(&self, key: String, query: ReleaseQuery) -> Result<Released, Problem>;

    /// Ends the holds on a name without their nodes, and returns them. `name` is escaped as in the list of locks.
    async fn release_lock(
        &self,
        module: String,
        name: String,
        kind: crate::LockKind,
    ) -> Result<crate::LockList, Problem>;

    /// Enqueues a job that is due now, in a queue of a module that runs here. `payload` is JSON. Without it, the job gets the
    /// time of the queue's latest occurrence, or `null` if the queue has no schedule.
    async fn enqueue_job(
        &self,
        module: String,
        queue: String,
        payload: Option<String>,
    ) -> Result<crate::JobDetail, Problem>;

    /// Retries or cancels jobs, whichever node runs them. Fails if that changes no job.
    async fn change_jobs(
        &self,
        module: String,
        queue: String,
        action: crate::JobAction,
        selection: crate::JobSelection,
    ) -> Result<crate::JobsChanged, Problem>;

    /// Pauses or resumes a queue on all nodes. Fails if the queue is in that state already.
    async fn set_queue_paused(
        &self,
        module: String,
        queue: String,
        paused: bool,
    ) -> Result<crate::QueueFacts, Problem>;

    /// Lets a restored node run jobs. Fails on any other node.
    async fn resume_jobs_after_restore(&self) -> Result<crate::QueueList, Problem>;

    /// Creates a snapshot in the node's own folder or bucket, or at another location.
    async fn create_snapshot(&self, location: Option<String>) -> Result<SnapshotFacts, Problem>;
}
