//! `/api/v1`: paths and answers.

use std::sync::Arc;

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use numax_introspect::{NodeState, Problem, RuntimeControl, RuntimeIntrospection, prometheus, text};
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::commands::Running;
use crate::recent::Recent;
use crate::serve::Body;

/// Answers whoever shows the token.
pub(crate) async fn with_token(
    node: Arc<dyn RuntimeControl>,
    token: String,
    request: Request<Incoming>,
) -> Response<Body> {
    let shown = request.headers().get(AUTHORIZATION).is_some_and(|shown| *shown == *token);
    let answer = match shown {
        true => answer(node, request).await,
        false => Err(Problem { status: 401, detail: "the token is missing, or another node's".to_owned() }),
    };
    answer.unwrap_or_else(|problem| refusal(&problem))
}

/// Answers anybody whether the node is well, and its metrics.
pub(crate) async fn observed(
    node: Arc<dyn RuntimeIntrospection>,
    recent: Arc<Recent>,
    request: Request<Incoming>,
) -> Response<Body> {
    let path = request.uri().path();
    match path.trim_start_matches('/') {
        "metrics" => metrics(recent.get(|| prometheus(&*node))),
        name => health(&*node, name, &Answer::to(&request))
            .unwrap_or_else(|| Err(absent(path)))
            .unwrap_or_else(|problem| refusal(&problem)),
    }
}

fn metrics(text: impl Into<Bytes>) -> Response<Body> {
    response(StatusCode::OK, "text/plain; version=0.0.4; charset=utf-8", text)
}

fn absent(path: &str) -> Problem {
    Problem::absent(format!("there is nothing at {path}"))
}

/// What both doors have.
fn health(
    node: &dyn RuntimeIntrospection,
    name: &str,
    answer: &Answer,
) -> Option<Result<Response<Body>, Problem>> {
    let well = match name {
        // Only a new start helps there.
        "health" => |state| state != NodeState::ReadOnly,
        "ready" => |state| state == NodeState::Ready,
        _ => return None,
    };
    // Not its troubles: anybody may ask, and they quote paths, addresses and the errors of guests.
    let state = node.node().state;
    Some(answer.with(&json!({ "state": state }), |_| format!("{state}\n")).map(|mut answer| {
        if !well(state) {
            *answer.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
        }
        answer
    }))
}

async fn answer(
    node: Arc<dyn RuntimeControl>,
    request: Request<Incoming>,
) -> Result<Response<Body>, Problem> {
    let (answer, uri) = (Answer::to(&request), request.uri().clone());
    let (path, query) = (uri.path(), uri.query().unwrap_or_default());
    let parts = path.strip_prefix("/api/v1/").ok_or_else(|| absent(path))?.split('/');
    let parts: Vec<_> = parts.map(|part| percent_decode_str(part).decode_utf8_lossy()).collect();
    let parts: Vec<&str> = parts.iter().map(AsRef::as_ref).collect();
    match (request.method(), parts.as_slice()) {
        (&Method::POST, ["commands"]) => {
            let body = request.into_body().collect().await;
            let body = body.map_err(|error| Problem::usage(error.to_string()))?.to_bytes();
            let command = serde_json::from_slice(&body).map_err(|error| Problem::usage(error.to_string()))?;
            Ok(Response::new(Running::start(node, command).boxed_unsync()))
        }
        (&Method::GET, ["node"]) => answer.with(&node.node(), ToString::to_string),
        (&Method::GET, ["config"]) => answer.with(&node.settings(), |settings| text::settings(settings)),
        (&Method::GET, ["peers"]) => {
            let PeerQuery { state } = read(query)?;
            let mut members = node.members();
            members.retain(|member| state.as_deref().is_none_or(|state| state == member.state));
            answer.with(&members, |members| text::members(members))
        }
        (&Method::GET, ["peers", peer]) => {
            let found = node.members().into_iter().find(|member| member.id == *peer || member.name == *peer);
            let found = found.ok_or_else(|| Problem::absent(format!("no peer is called {peer}")))?;
            answer.with(&found, |found| text::members(std::slice::from_ref(found)))
        }
        (&Method::GET, ["modules"]) => answer.with(&node.modules(), |modules| text::modules(modules)),
        (&Method::GET, ["modules", module]) => {
            let found = node.modules().into_iter().find(|found| found.name == *module);
            let found = found.ok_or_else(|| Problem::absent(format!("no module is called {module}")))?;
            answer.with(&found, |found| text::modules(std::slice::from_ref(found)))
        }
        (&Method::POST, ["modules", module, "reload"]) => {
            let facts = node.reload((*module).to_owned()).await?;
            answer.with(&facts, |facts| text::modules(std::slice::from_ref(facts)))
        }
        (&Method::GET, ["keys"]) => answer.with(&node.keys(read(query)?).await?, |page| {
            page.keys.iter().map(|found| format!("{} {}\n", found.family, found.key)).collect()
        }),
        (&Method::GET, ["keys", key]) => {
            let found = node.values((*key).to_owned(), read(query)?).await?;
            Ok(if answer.text {
                plain(found.text)
            } else {
                response(StatusCode::OK, "application/json", found.json)
            })
        }
        (
            method,
            ["commands" | "node" | "config" | "peers" | "modules" | "keys"]
            | ["peers" | "modules" | "keys", _]
            | ["modules", _, "reload"],
        ) => Err(Problem { status: 405, detail: format!("{path} takes no {method}") }),
        (&Method::GET, ["metrics"]) => Ok(metrics(prometheus(&*node))),
        (&Method::GET, [name]) => health(&*node, name, &answer).unwrap_or_else(|| Err(absent(path))),
        _ => Err(absent(path)),
    }
}

#[derive(Deserialize)]
struct PeerQuery {
    state: Option<String>,
}

fn read<T: DeserializeOwned>(query: &str) -> Result<T, Problem> {
    serde_urlencoded::from_str(query).map_err(|error| Problem::usage(format!("?{query}: {error}")))
}

/// Data for programs, text for people who ask for that.
struct Answer {
    text: bool,
}

impl Answer {
    fn to(request: &Request<Incoming>) -> Self {
        Self { text: request.headers().get(ACCEPT).is_some_and(|accept| accept == "text/plain") }
    }

    fn with<T: Serialize>(
        &self,
        facts: &T,
        text: impl FnOnce(&T) -> String,
    ) -> Result<Response<Body>, Problem> {
        if self.text {
            return Ok(plain(text(facts)));
        }
        let json =
            serde_json::to_string_pretty(facts).map_err(|error| Problem::unavailable(error.to_string()))?;
        Ok(response(StatusCode::OK, "application/json", json + "\n"))
    }
}

fn plain(text: String) -> Response<Body> {
    response(StatusCode::OK, "text/plain; charset=utf-8", text)
}

fn refusal(problem: &Problem) -> Response<Body> {
    let status = StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let body =
        json!({ "title": status.canonical_reason(), "status": problem.status, "detail": problem.detail });
    response(status, "application/problem+json", body.to_string())
}

fn response(status: StatusCode, kind: &'static str, text: impl Into<Bytes>) -> Response<Body> {
    let mut response = Response::new(Full::new(text.into()).boxed_unsync());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}
