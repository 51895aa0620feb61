//! Finds the running node that a command is about: by its datastore, or by the URL of its API.

use std::path::{Path, PathBuf};

use clap::Args;
use numax_admin::{Client, ClientError, Token};
use numax_node::config::{API_READ_TOKEN_VARIABLE, API_TOKEN_VARIABLE};
use tokio::runtime::Runtime;

use crate::exit::{DENIED, FAILED, Failure, GUEST, USAGE};
use crate::settings::DataArgs;

#[derive(Debug, Args)]
pub(crate) struct AuthArgs {
    /// File with the API token for a --node URL [default: the token in NX_API_TOKEN or NX_API_READ_TOKEN]
    #[arg(long, value_name = "FILE", requires = "node")]
    token_file: Option<PathBuf>,
    /// PEM certificates to trust for an https:// node [default: those of the system]
    #[arg(long, value_name = "FILE", requires = "node")]
    ca_file: Option<PathBuf>,
}

impl AuthArgs {
    /// A client for the value of `--node`.
    pub(crate) async fn client(&self, node: &Path) -> Result<Client, Failure> {
        let Some(url) = as_url(node) else { return local_client(node).await };
        let from_variable =
            || [API_TOKEN_VARIABLE, API_READ_TOKEN_VARIABLE].into_iter().find_map(Token::from_variable);
        let token = self.token_file.clone().map(Token::File).or_else(from_variable);
        let token = token.ok_or_else(|| {
            Failure::usage(format!("{url} needs a token; pass --token-file or set {API_TOKEN_VARIABLE}"))
        })?;
        Client::remote(url, &token, self.ca_file.as_deref()).map_err(failure)
    }

    pub(crate) fn connect(&self, node: &Path) -> Result<Running, Failure> {
        let runtime = runtime()?;
        Ok(Running { client: runtime.block_on(self.client(node))?, runtime })
    }
}

#[derive(Debug, Args)]
pub(crate) struct RemoteArgs {
    /// A running node: the URL of its API, such as https://HOST:9102, or its datastore directory
    #[arg(long, value_name = "URL|DIR", conflicts_with = "datastore_path")]
    node: Option<PathBuf>,
    #[command(flatten)]
    auth: AuthArgs,
}

impl RemoteArgs {
    /// The node that `--node` names, if that flag is present.
    pub(crate) fn connect(&self) -> Result<Option<Running>, Failure> {
        self.node.as_deref().map(|node| self.auth.connect(node)).transpose()
    }
}

/// One node.
#[derive(Debug, Args)]
pub(crate) struct TargetArgs {
    #[command(flatten)]
    pub data: DataArgs,
    #[command(flatten)]
    remote: RemoteArgs,
}

impl TargetArgs {
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        match &self.remote.node {
            Some(node) => self.remote.auth.client(node).await,
            None => local_client(&self.data.dir()?).await,
        }
    }

    pub(crate) fn connect(&self) -> Result<Running, Failure> {
        self.remote.connect()?.map_or_else(|| Running::at(&self.data.dir()?), Ok)
    }

    /// Returns `None` for a datastore that no node has open.
    pub(crate) fn connect_if_running(&self) -> Result<Option<Running>, Failure> {
        self.remote.connect()?.map_or_else(|| Running::of(&self.data.dir()?), |node| Ok(Some(node)))
    }
}

/// One or more nodes.
#[derive(Debug, Args)]
pub(crate) struct TargetsArgs {
    #[command(flatten)]
    data: DataArgs,
    /// A running node: the URL of its API, such as https://HOST:9102, or its datastore directory (repeatable)
    #[arg(long, value_name = "URL|DIR", conflicts_with = "datastore_path")]
    node: Vec<PathBuf>,
    #[command(flatten)]
    pub auth: AuthArgs,
}

impl TargetsArgs {
    pub(crate) fn nodes(&self) -> Result<Vec<PathBuf>, Failure> {
        Ok(if self.node.is_empty() { vec![self.data.dir()?] } else { self.node.clone() })
    }
}

/// A running node, for synchronous commands.
pub(crate) struct Running {
    runtime: Runtime,
    client: Client,
}

impl Running {
    /// The node that has a datastore open, if there is one.
    pub(crate) fn of(datastore: &Path) -> Result<Option<Self>, Failure> {
        let runtime = runtime()?;
        let client = runtime.block_on(Client::of(datastore)).map_err(failure)?;
        Ok(client.map(|client| Self { runtime, client }))
    }

    /// Like [`Running::of`], but fails if there is none.
    pub(crate) fn at(datastore: &Path) -> Result<Self, Failure> {
        Self::of(datastore)?.ok_or_else(|| not_running(datastore))
    }

    pub(crate) fn call<T>(
        &self,
        request: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
    ) -> Result<T, Failure> {
        self.block_on(request).map_err(failure)
    }

    pub(crate) fn block_on<T>(&self, work: impl AsyncFnOnce(&Client) -> T) -> T {
        self.runtime.block_on(work(&self.client))
    }
}

pub(crate) fn runtime() -> Result<Runtime, Failure> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(Failure::failed)
}

pub(crate) fn as_url(node: &Path) -> Option<&str> {
    node.to_str().filter(|text| text.contains("://"))
}

async fn local_client(datastore: &Path) -> Result<Client, Failure> {
    Client::of(datastore).await.map_err(failure)?.ok_or_else(|| not_running(datastore))
}

fn not_running(datastore: &Path) -> Failure {
    Failure::failed(format!(
        "no running node has {} open; name a node's datastore with --data, or its API with --node https://HOST:9102",
        datastore.display()
    ))
}

pub(crate) fn failure(error: ClientError) -> Failure {
    Failure::new(exit_code(&error), reason(&error))
}

/// The text of an error. Policy errors arrive with a prefix that `Failure` would repeat.
pub(crate) fn reason(error: &ClientError) -> String {
    error.to_string().trim_start_matches("error: ").to_owned()
}

pub(crate) fn exit_code(error: &ClientError) -> u8 {
    match error {
        ClientError::Problem(problem) if problem.status == 400 => USAGE,
        ClientError::Problem(problem) if problem.status == 403 => DENIED,
        _ => FAILED,
    }
}

/// For requests that run guest code, where 409 and 422 mean that the guest failed.
pub(crate) fn guest_exit_code(error: &ClientError) -> u8 {
    match error {
        ClientError::Problem(problem) if matches!(problem.status, 409 | 422) => GUEST,
        _ => exit_code(error),
    }
}
