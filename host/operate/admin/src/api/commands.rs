//! Commands: modules that run once.

use axum::Extension;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::HeaderMap;
use http::header::{ACCEPT, CONTENT_TYPE};
use numax_api_types::Command;
use serde::Serialize;
use tokio::sync::mpsc::{Receiver, channel};
use utoipa::ToSchema;

use super::error::ApiResult;
use super::extract::{Caller, NoParams, Node, Segment, json, parse_json, read_body};
use super::form::ModuleForm;
use crate::commands::{FRAMES, Running};

/// Bytes of stdout, and of stderr, in a JSON response.
const MAX_OUTPUT: usize = 1 << 20;

/// Bytes of a request to run a local command. There is room for 16 MiB of standard input in Base64.
const MAX_COMMAND: usize = 32 << 20;

/// The result of a command.
#[derive(Serialize, ToSchema)]
struct CommandResult {
    /// The command's exit code.
    exit_code: i32,
    /// The first MiB of standard output.
    stdout: String,
    /// The first MiB of standard error.
    stderr: String,
    /// Whether the command printed more than that.
    truncated: bool,
}

/// Upload a command and run it once
///
/// The command ends if the client disconnects. With `Accept: application/vnd.numax.frames` the output is streamed
/// in the format of `POST /api/v1/commands`.
#[utoipa::path(post, path = "/api/v1/modules/{name}/run", tag = "modules", params(("name" = String, Path)),
    request_body(content = ModuleForm, content_type = "multipart/form-data"),
    responses((status = 200, description = "The command has exited", body = CommandResult)))]
pub(super) async fn run_uploaded_command(
    node: Node,
    Segment(name): Segment,
    _: NoParams,
    headers: HeaderMap,
    mut form: ModuleForm,
) -> ApiResult {
    let input = form.take_input();
    let upload = form.into_upload(&name)?;
    if headers.get(ACCEPT).is_some_and(|accept| accept == FRAMES) {
        return Ok(stream(Running::start(|output| async move {
            node.run_upload(name, upload, input, output).await
        })));
    }
    let (out, stdout) = channel(1);
    let (err, stderr) = channel(1);
    let (exit_code, (stdout, more_out), (stderr, more_err)) =
        tokio::join!(node.run_upload(name, upload, input, [out, err]), collect(stdout), collect(stderr));
    json(&CommandResult { exit_code: exit_code?, stdout, stderr, truncated: more_out || more_err })
}

/// Run a command whose files are on the node
///
/// Only on the control socket. The response is a sequence of frames: a type byte, a big-endian 32-bit length, and the payload.
/// Type 1 is stdout and type 2 is stderr. Type 0 comes last and holds a JSON object with `code` or `problem`.
#[utoipa::path(post, path = "/api/v1/commands", tag = "modules", request_body = Command,
    responses((status = 200, description = "The command's output", content_type = "application/vnd.numax.frames")))]
pub(super) async fn run_local_command(node: Node, caller: Extension<Caller>, body: Body) -> ApiResult {
    caller.require_local("upload the command to /api/v1/modules/NAME/run")?;
    let command: Command = parse_json(&read_body(body, MAX_COMMAND).await?)?;
    Ok(stream(Running::start(|output| async move { node.run(command, output).await })))
}

fn stream(running: Running) -> Response {
    ([(CONTENT_TYPE, FRAMES)], Body::new(running)).into_response()
}

/// Returns the output, and whether it was truncated.
async fn collect(mut output: Receiver<Bytes>) -> (String, bool) {
    let mut kept = Vec::new();
    let mut truncated = false;
    while let Some(bytes) = output.recv().await {
        kept.extend_from_slice(&bytes);
        truncated |= kept.len() > MAX_OUTPUT;
        kept.truncate(MAX_OUTPUT);
    }
    (String::from_utf8_lossy(&kept).into_owned(), truncated)
}
