//! The way through a node's control socket.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::header::{ACCEPT, AUTHORIZATION, HOST};
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use numax_introspect::{Command, KeyPage, KeyQuery, Problem, ValueQuery};
use numax_os::local_socket::Stream;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

use crate::commands::{self, Ended};
use crate::key::Key;

/// How long a node may take to say what it has in memory.
const PATIENCE: Duration = Duration::from_secs(20);

/// A connection to a running node.
#[derive(Debug)]
pub struct Client {
    sender: SendRequest<Full<Bytes>>,
    token: String,
}

/// Why a running node does not answer.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// Its socket is not for this user.
    #[error(
        "{datastore} belongs to another user: {source}; run this as that user, or name another with --data"
    )]
    Denied {
        /// The datastore.
        datastore: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// It ended meanwhile.
    #[error("the node ended before it answered: {0}")]
    Ended(#[from] hyper::Error),
    /// It ended before a command did.
    #[error("the node ended before the command did; what that had not committed is gone")]
    Lost,
    /// It says nothing.
    #[error(
        "the node did not answer within {PATIENCE:?}; its process may be suspended, or its machine overloaded"
    )]
    Silent,
    /// It says no.
    #[error(transparent)]
    Problem(#[from] Problem),
}

impl Client {
    /// The node that has a datastore open; none if none has, or none that can be talked to yet.
    ///
    /// # Errors
    /// If it is another user's.
    pub async fn of(datastore: &Path) -> Result<Option<Self>, ClientError> {
        let connected = async {
            let Some(key) = Key::of(datastore)? else { return Ok(None) };
            Ok(Some((Stream::connect(&key.socket).await?, key.token)))
        };
        let (stream, token) = match connected.await {
            Ok(Some(connected)) => connected,
            Ok(None) => return Ok(None),
            Err(source) if io::Error::kind(&source) == io::ErrorKind::PermissionDenied => {
                return Err(ClientError::Denied { datastore: datastore.to_path_buf(), source });
            }
            // A node that was killed has left its socket.
            Err(_) => return Ok(None),
        };
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        // How it ends, the requests learn.
        tokio::spawn(connection);
        Ok(Some(Self { sender, token }))
    }

    /// Asks for a path below `/api/v1/`, and gives the whole answer: as text for people, or as JSON.
    ///
    /// # Errors
    /// The node's answer if it is none, and if the node ends.
    pub async fn get(&mut self, path: &str, json: bool) -> Result<String, ClientError> {
        tokio::time::timeout(PATIENCE, self.ask(Method::GET, path, json))
            .await
            .map_err(|_| ClientError::Silent)?
    }

    /// Puts what is in a module's files now in the place of what runs, and gives the facts about it as JSON.
    ///
    /// # Errors
    /// Why the old version goes on.
    pub async fn reload(&mut self, module: &str) -> Result<String, ClientError> {
        let module = utf8_percent_encode(module, NON_ALPHANUMERIC);
        self.ask(Method::POST, &format!("modules/{module}/reload"), true).await
    }

    async fn ask(&mut self, method: Method, path: &str, json: bool) -> Result<String, ClientError> {
        let accept = if json { "application/json" } else { "text/plain" };
        let body = self.send(method, path, accept, Bytes::new()).await?.into_body().collect().await?;
        Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned())
    }

    /// A page of keys.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub async fn keys(&mut self, query: &KeyQuery) -> Result<KeyPage, ClientError> {
        let page = self.ask(Method::GET, &format!("keys?{}", written(query)?), true).await?;
        serde_json::from_str(&page).map_err(|error| Problem::unavailable(error.to_string()).into())
    }

    /// What stands under a key.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub async fn values(&mut self, key: &str, query: &ValueQuery, json: bool) -> Result<String, ClientError> {
        let key = utf8_percent_encode(key, NON_ALPHANUMERIC);
        self.ask(Method::GET, &format!("keys/{key}?{}", written(query)?), json).await
    }

    /// Runs a command on the node, tells `print` of what it writes, with 1 for standard output and 2 for error, and answers
    /// its exit code. When this future is dropped the command is ended.
    ///
    /// # Errors
    /// If it does not come to its end.
    pub async fn run(
        &mut self,
        command: &Command,
        mut print: impl FnMut(u8, &[u8]),
    ) -> Result<i32, ClientError> {
        let command = serde_json::to_vec(command).map_err(|error| Problem::usage(error.to_string()))?;
        let mut body = self.send(Method::POST, "commands", "*/*", command.into()).await?.into_body();
        let mut come = BytesMut::new();
        while let Some(Ok(frame)) = body.frame().await {
            come.extend_from_slice(frame.data_ref().map_or(&[], |data| data));
            match commands::read(&mut come, &mut print) {
                Some(Ended::Code(code)) => return Ok(code),
                Some(Ended::Problem(problem)) => return Err(problem.into()),
                None => {}
            }
        }
        Err(ClientError::Lost)
    }

    async fn send(
        &mut self,
        method: Method,
        path: &str,
        accept: &str,
        body: Bytes,
    ) -> Result<Response<Incoming>, ClientError> {
        let request = Request::builder()
            .method(method)
            .uri(format!("/api/v1/{path}"))
            .header(HOST, "localhost")
            .header(ACCEPT, accept)
            .header(AUTHORIZATION, format!("Bearer {}", self.token))
            .body(Full::new(body))
            .map_err(|error| Problem::usage(error.to_string()))?;
        let response = self.sender.send_request(request).await?;
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        let problem = serde_json::from_slice(&body);
        Err(problem
            .unwrap_or_else(|_| Problem { status: status.as_u16(), detail: status.to_string() })
            .into())
    }
}

fn written(query: &impl Serialize) -> Result<String, Problem> {
    serde_urlencoded::to_string(query).map_err(|error| Problem::usage(error.to_string()))
}
