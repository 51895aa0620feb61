//! The client of the API. Each request has its own connection.

mod call;
mod endpoint;
mod error;
mod jobs;
mod releases;
mod undo;

use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{Method, Request};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use numax_api_types::views::Convergence;
use numax_api_types::{
    Activation, CheckResults, ChecksQuery, ClaimPage, ClaimQuery, Command, CommandInput, FoundNode,
    ImportOptions, Imported, KeyPage, KeyQuery, ListedSnapshot, LockKind, LockList, LockQuery, LogRecord,
    Problem, ReleaseQuery, Released, RetireRequest, RetiredNode, SnapshotFacts, SqlQuery, SqlResult, Upload,
    UploadMode, Uploaded, ValueQuery,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::commands::{self, Ended, FRAMES};
use crate::key::Key;
use crate::token::Token;
use call::Call;
use endpoint::Endpoint;
pub use error::ClientError;

/// For connecting, and for requests that a node answers from memory.
const QUICK_TIMEOUT: Duration = Duration::from_secs(20);

/// For switching versions. The node's own limit for a start is 2 minutes.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(300);

/// A URL has at most 64 KiB. This leaves room for the path of a proxy.
const MAX_TARGET: usize = 64_000;

type Result<T> = std::result::Result<T, ClientError>;

/// A client of one node. Every request fails with a [`ClientError`] if the node is unreachable or refuses it.
#[derive(Clone)]
pub struct Client {
    endpoint: Endpoint,
    token: String,
}

impl Client {
    /// The node that has a datastore open; `None` if no node listens on its control socket.
    pub async fn of(datastore: &Path) -> Result<Option<Self>> {
        let found = async {
            let Some(key) = Key::of(datastore)? else { return Ok(None) };
            let endpoint = Endpoint::socket(key.socket);
            endpoint.connect().await.map(|_| Some(Self { endpoint, token: key.token }))
        };
        match found.await {
            Err(source) if source.kind() == io::ErrorKind::PermissionDenied => {
                Err(ClientError::Denied { datastore: datastore.to_path_buf(), source })
            }
            // A node that was killed leaves its socket behind.
            found => Ok(found.unwrap_or_default()),
        }
    }

    /// The node at a URL. This reads the token and the certificates, but does not connect.
    pub fn remote(url: &str, token: &Token, ca_file: Option<&Path>) -> Result<Self> {
        let endpoint = Endpoint::url(url, ca_file).map_err(Problem::usage)?;
        Ok(Self { endpoint, token: token.read().map_err(Problem::usage)? })
    }

    /// Gets `node`, `config`, `modules` or `peers`, as JSON or as text for a terminal.
    pub async fn get(&self, resource: &str, json: bool) -> Result<String> {
        within(QUICK_TIMEOUT, self.text(Call::new(Method::GET, &[resource]).format(json))).await?
    }

    /// Gets and parses the resource at a path below `/api/v1`.
    pub async fn fetch<T: DeserializeOwned>(&self, path: &[&str], query: impl Serialize) -> Result<T> {
        let call = Call::new(Method::GET, path).query(query)?;
        within(QUICK_TIMEOUT, self.parsed(call)).await?
    }

    /// Has the node compare its rows with its peers, and returns the findings.
    pub async fn compare(&self) -> Result<Convergence> {
        self.parsed(Call::new(Method::GET, &["convergence"]).query([("compare", true)])?).await
    }

    /// Finds a node by its name or id.
    pub async fn find_node(&self, name: &str) -> Result<FoundNode> {
        self.fetch(&["nodes", name], ()).await
    }

    /// Removes a node from the cluster permanently.
    pub async fn retire(&self, name: &str, request: &RetireRequest) -> Result<RetiredNode> {
        let call = Call::new(Method::POST, &["nodes", name, "retire"]).json(request)?;
        // The node also needs time to reach the other one, and to hear from it afterwards.
        within(Duration::from_millis(request.timeout_ms) + 3 * QUICK_TIMEOUT, self.parsed(call)).await?
    }

    /// Posts `reload`, `stop` or `start`, and returns the module's status as JSON.
    pub async fn module_action(&self, module: &str, action: &str) -> Result<String> {
        self.text(Call::new(Method::POST, &["modules", module, action])).await
    }

    /// Uploads a version of a module.
    pub async fn upload(&self, module: &str, upload: &Upload, mode: UploadMode) -> Result<Uploaded> {
        let query = match mode {
            UploadMode::DryRun => Some([("dry_run", true)]),
            UploadMode::Stage => Some([("stage", true)]),
            UploadMode::Activate => None,
        };
        self.parsed(Call::new(Method::PUT, &["modules", module]).query(query)?.form(upload)?).await
    }

    /// Switches to a stored version, and returns the module's status.
    pub async fn activate(&self, module: &str, activation: &Activation) -> Result<Value> {
        let call = Call::new(Method::POST, &["modules", module, "activate"]).json(activation)?;
        within(SWITCH_TIMEOUT, self.parsed(call)).await?
    }

    /// Removes an uploaded module.
    pub async fn remove_module(&self, module: &str) -> Result<()> {
        within(SWITCH_TIMEOUT, self.send(Call::new(Method::DELETE, &["modules", module]))).await?.map(drop)
    }

    /// Gets a page of keys.
    pub async fn keys(&self, query: &KeyQuery) -> Result<KeyPage> {
        self.parsed(Call::new(Method::GET, &["keys"]).query(query)?).await
    }

    /// Gets the values of a key, as JSON or as text for a terminal.
    pub async fn values(&self, key: &str, query: &ValueQuery, json: bool) -> Result<String> {
        self.text(Call::new(Method::GET, &["keys", key]).query(query)?.format(json)).await
    }

    /// Gets the latest changes of a key. There is no timeout, because the node may read a long archive.
    pub async fn key_history(
        &self,
        query: &numax_api_types::HistoryQuery,
    ) -> Result<numax_api_types::KeyHistory> {
        self.parsed(Call::new(Method::GET, &["history"]).query(query)?).await
    }

    /// Sets a key.
    pub async fn set_key(&self, key: &str, family: &str, value: Value) -> Result<()> {
        let call =
            Call::new(Method::PUT, &["keys", key]).json(json!({ "family": family, "value": value }))?;
        self.send(call).await.map(drop)
    }

    /// Deletes a key in one family or in all.
    pub async fn delete_key(&self, key: &str, family: Option<&str>) -> Result<()> {
        self.send(Call::new(Method::DELETE, &["keys", key]).query([("family", family)])?).await.map(drop)
    }

    /// Runs a query on a module's tables.
    pub async fn sql(&self, module: &str, query: &SqlQuery) -> Result<SqlResult> {
        let call = Call::new(Method::GET, &["modules", module, "sql"]).query(query)?;
        if call.target.len() > MAX_TARGET {
            let limit = MAX_TARGET / 1000;
            let why = format!("the statement and its parameters exceed {limit} kB in a URL; shorten them");
            return Err(Problem::usage(why).into());
        }
        self.parsed(call).await
    }

    /// Runs the checks of a module's policy. There is no timeout, because the node limits each check.
    pub async fn checks(&self, module: &str, query: ChecksQuery) -> Result<CheckResults> {
        self.parsed(Call::new(Method::GET, &["modules", module, "checks"]).query(query)?).await
    }

    /// Gets a page of claims and unmarked attempts.
    pub async fn claims(&self, query: &ClaimQuery) -> Result<ClaimPage> {
        self.parsed(Call::new(Method::GET, &["claims"]).query(query)?).await
    }

    /// Removes one owner's claim and unmarked attempts.
    pub async fn release_claim(&self, key: &str, query: &ReleaseQuery) -> Result<Released> {
        self.parsed(Call::new(Method::DELETE, &["claims", key]).query(query)?).await
    }

    /// Gets the holds on cluster locks.
    pub async fn locks(&self) -> Result<LockList> {
        self.parsed(Call::new(Method::GET, &["locks"])).await
    }

    /// Ends the holds on a name without their nodes, and returns them.
    pub async fn release_lock(&self, module: &str, name: &str, kind: LockKind) -> Result<LockList> {
        self.parsed(Call::new(Method::DELETE, &["locks", module, name]).query(LockQuery { kind })?).await
    }

    /// Imports JSON lines.
    pub async fn import(&self, body: Bytes, options: ImportOptions) -> Result<Imported> {
        let call = Call::new(Method::POST, &["import"]).query(options)?;
        self.parsed(Call { body, content_type: "text/plain".to_owned(), ..call }).await
    }

    /// Creates a snapshot at the node's own location or, over the control socket, at another.
    pub async fn create_snapshot(&self, location: Option<&str>) -> Result<SnapshotFacts> {
        self.parsed(Call::new(Method::POST, &["snapshot"]).query([("location", location)])?).await
    }

    /// Lists the node's snapshots.
    pub async fn snapshots(&self, verify: bool) -> Result<Vec<ListedSnapshot>> {
        self.parsed(Call::new(Method::GET, &["snapshots"]).query([("verify", verify)])?).await
    }

    /// Gets the recent log records.
    pub async fn logs(&self, module: Option<&str>, level: Option<&str>) -> Result<Vec<LogRecord>> {
        let call = Call::new(Method::GET, &["logs"]).query([("module", module), ("level", level)])?;
        within(QUICK_TIMEOUT, self.parsed(call)).await?
    }

    /// Passes recent and new log records to `show` until it breaks. `missed` receives the size of each gap.
    pub async fn follow_logs(
        &self,
        module: Option<&str>,
        level: Option<&str>,
        mut show: impl FnMut(LogRecord) -> ControlFlow<()>,
        missed: impl Fn(u64),
    ) -> Result<()> {
        let call =
            Call::new(Method::GET, &["logs", "stream"]).query([("module", module), ("level", level)])?;
        let mut body = self.send(call).await?;
        let mut buffer = BytesMut::new();
        while let Some(frame) = body.frame().await {
            buffer.extend_from_slice(&frame?.into_data().unwrap_or_default());
            while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
                let line = buffer.split_to(end + 1);
                let Some(data) = line.strip_prefix(b"data:") else { continue };
                if let Ok(count) = parse(data) {
                    missed(count);
                } else if show(parse(data)?).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Runs a command whose files are on the node, and returns its exit code. `print` receives stdout as 1 and stderr as 2;
    /// its first call means that compilation has ended. Dropping the future ends the command.
    pub async fn run(&self, command: &Command, print: impl FnMut(u8, &[u8])) -> Result<i32> {
        self.stream_command(Call::new(Method::POST, &["commands"]).json(command)?, print).await
    }

    /// Like [`Client::run`], but uploads the command.
    pub async fn run_upload(
        &self,
        name: &str,
        upload: &Upload,
        input: &CommandInput,
        print: impl FnMut(u8, &[u8]),
    ) -> Result<i32> {
        self.stream_command(
            Call::new(Method::POST, &["modules", name, "run"]).command_form(upload, input)?,
            print,
        )
        .await
    }

    async fn stream_command(&self, call: Call, mut print: impl FnMut(u8, &[u8])) -> Result<i32> {
        let mut body = self.send(Call { accept: FRAMES, ..call }).await?;
        let mut buffer = BytesMut::new();
        while let Some(Ok(frame)) = body.frame().await {
            buffer.extend_from_slice(&frame.into_data().unwrap_or_default());
            match commands::read(&mut buffer, &mut print) {
                Some(Ended::Code(code)) => return Ok(code),
                Some(Ended::Problem(problem)) => return Err(problem.into()),
                None => {}
            }
        }
        Err(ClientError::Lost)
    }

    async fn parsed<T: DeserializeOwned>(&self, call: Call) -> Result<T> {
        parse(self.text(call).await?.as_bytes())
    }

    async fn text(&self, call: Call) -> Result<String> {
        let body = self.send(call).await?.collect().await?.to_bytes();
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// Returns the body of a successful response.
    async fn send(&self, call: Call) -> Result<Incoming> {
        let request = Request::builder()
            .method(call.method)
            .uri(format!("{}/api/v1{}", self.endpoint.prefix, call.target))
            .header(HOST, &self.endpoint.authority)
            .header(ACCEPT, call.accept)
            .header(CONTENT_TYPE, call.content_type)
            .header(AUTHORIZATION, format!("Bearer {}", self.token))
            .body(Full::new(call.body))
            .map_err(|error| Problem::usage(error.to_string()))?;
        let connected = within(QUICK_TIMEOUT, self.endpoint.connect()).await?;
        let mut sender = connected.map_err(|error| ClientError::Connect(error.to_string()))?;
        let (head, body) = sender.send_request(request).await?.into_parts();
        if head.status.is_success() {
            return Ok(body);
        }
        let problem = parse(&body.collect().await?.to_bytes()).unwrap_or_else(|_| {
            Problem::unavailable(format!(
                "got {} from a server that is not the API; check the URL and any proxy",
                head.status
            ))
        });
        Err(problem.into())
    }
}

fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T> {
    serde_json::from_slice(json)
        .map_err(|error| Problem::unavailable(format!("the node's response is not valid: {error}")).into())
}

async fn within<T>(limit: Duration, work: impl Future<Output = T>) -> Result<T> {
    tokio::time::timeout(limit, work).await.map_err(|_| ClientError::Timeout(limit))
}
