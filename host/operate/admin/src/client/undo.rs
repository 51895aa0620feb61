//! The request that takes back a period's changes.

use bytes::BytesMut;
use http::Method;
use http_body_util::BodyExt;
use numax_api_types::{Problem, UndoEvent, UndoRequest, UndoSummary};

use super::{Call, Client, Result, parse};

impl Client {
    /// Runs an undo, and passes all events but the last to `show`. Dropping the future ends the undo.
    pub async fn undo(&self, request: &UndoRequest, mut show: impl FnMut(UndoEvent)) -> Result<UndoSummary> {
        let call = Call::new(Method::POST, &["undo"]).json(request)?;
        let mut body = self.send(call).await?;
        let mut buffer = BytesMut::new();
        while let Some(frame) = body.frame().await {
            buffer.extend_from_slice(&frame?.into_data().unwrap_or_default());
            while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
                match parse(&buffer.split_to(end + 1))? {
                    UndoEvent::Finished(summary) => return Ok(summary),
                    UndoEvent::Failed { status, detail } => return Err(Problem { status, detail }.into()),
                    event => show(event),
                }
            }
        }
        Err(Problem::unavailable("the node stopped before the undo had finished").into())
    }
}
