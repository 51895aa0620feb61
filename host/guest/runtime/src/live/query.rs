//! Runs a live query again when its tables change. All connections with the same statement and parameters share one.

use super::close::Close;
use super::context::Context;
use super::feed::MIN_INTERVAL;
use super::rows::integer;
use crate::session::live::MAX_QUERY_ROWS;
use crate::session::{SessionError, fits};
use crate::tables::{ModuleTables, Statement};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use numax_sql::{Answer, Value};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

/// The pause after a failure. The connections close meanwhile, which usually ends the query.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Bytes of an event. Each row repeats the column names, so the limit on the result does not bound the event.
const MAX_EVENT: usize = 8 << 20;

/// How the shared event starts. Most connections have one query, and send that event without a copy.
const FIRST_QUERY: &str = r#"{"query":0"#;

/// The event with the latest result, or why the query has failed. `None` before the first run.
pub(super) type Latest = Option<Result<Bytes, Close>>;

pub(super) struct LiveQuery {
    latest: watch::Receiver<Latest>,
    _task: AbortOnDropHandle<()>,
}

/// What a result was computed from.
struct Basis {
    tables: Arc<ModuleTables>,
    read: Vec<usize>,
    version: u64,
}

impl LiveQuery {
    /// Starts the query. It runs until it is dropped.
    pub(super) fn start(context: Arc<Context>, statement: Arc<Statement>) -> LiveQuery {
        let (sender, latest) = watch::channel(None);
        let task = numax_tasks::spawn(async move { follow(&context, &statement, &sender).await });
        LiveQuery { latest, _task: AbortOnDropHandle::new(task) }
    }

    /// A receiver that has not seen the latest result yet.
    pub(super) fn subscribe(&self) -> watch::Receiver<Latest> {
        self.latest.clone()
    }
}

async fn follow(context: &Context, statement: &Arc<Statement>, latest: &watch::Sender<Latest>) {
    let mut reloads = context.reloads.subscribe();
    let mut was_reloaded = false;
    loop {
        was_reloaded |= reloads.has_changed().unwrap_or(false);
        reloads.mark_unchanged();
        let close = match run(context, statement).await {
            Ok((event, basis)) => {
                latest.send_if_modified(|latest| {
                    let differs = !matches!(latest, Some(Ok(previous)) if *previous == event);
                    differs.then(|| *latest = Some(Ok(event))).is_some()
                });
                sleep(MIN_INTERVAL).await;
                // If the database has closed, the next run reports that.
                was_reloaded = tokio::select! {
                    _ = basis.tables.database().changed(&basis.read, basis.version) => false,
                    _ = reloads.changed() => true,
                };
                continue;
            }
            // The new version of the module probably has another query for its new tables.
            Err(SessionError::Invalid(_)) if was_reloaded => {
                Close::new(Close::RESTART, "the module's tables have changed; reconnect")
            }
            Err(SessionError::Invalid(error)) => refuse(context, error),
            Err(error) => error.into(),
        };
        latest.send_replace(Some(Err(close)));
        sleep(RETRY_INTERVAL).await;
    }
}

/// Logs why a query has failed. The client is not told, because the reason can quote the query.
fn refuse(context: &Context, error: String) -> Close {
    let grant = context.grant.load();
    if grant.may_log(&[&error]) {
        tracing::warn!(module = grant.name(), error, "a live query failed");
    }
    match Close::from(SessionError::Invalid(error)).code {
        Close::TOO_LARGE => Close::new(Close::TOO_LARGE, "the result of a live query is too large"),
        code => Close::new(code, "a live query failed; the node's log has the reason"),
    }
}

async fn run(context: &Context, statement: &Arc<Statement>) -> Result<(Bytes, Basis), SessionError> {
    context
        .read(|mut session| async move {
            let _permit = context.live_queries.acquire().await;
            let tables = session.tables().await?;
            let answer = session.select(statement.clone(), MAX_QUERY_ROWS).await?;
            let event = context.counted(event(&answer)?)?;
            Ok((event, Basis { tables, read: answer.tables, version: answer.version }))
        })
        .await
}

/// The event for the first query of a connection. It is written as text, so that the columns keep their order.
fn event(answer: &Answer) -> Result<String, SessionError> {
    let names = Vec::from_iter(answer.columns.iter().map(|name| json!(name).to_string()));
    let mut event = format!(r#"{FIRST_QUERY},"result":["#);
    for (index, row) in answer.rows.iter().enumerate() {
        let cells = names.iter().zip(row).map(|(name, value)| format!("{name}:{}", cell(value)));
        event.extend([if index == 0 { "{" } else { ",{" }, &Vec::from_iter(cells).join(","), "}"]);
        fits("event", event.len(), MAX_EVENT)?;
    }
    Ok(event + "]}")
}

fn cell(value: &Value) -> serde_json::Value {
    match value {
        Value::Null => json!(null),
        Value::Integer(number) => integer(i128::from(*number)),
        // JSON has no such numbers. JavaScript's `Number` reads these strings.
        Value::Real(f64::INFINITY) => json!("Infinity"),
        Value::Real(f64::NEG_INFINITY) => json!("-Infinity"),
        Value::Real(number) => json!(number),
        Value::Text(text) => json!(text),
        Value::Blob(bytes) => json!({ "base64": BASE64_STANDARD.encode(bytes) }),
    }
}

/// The shared event, for a connection on which the query has this number.
pub(super) fn numbered(context: &Context, event: Bytes, number: usize) -> Result<Bytes, SessionError> {
    match number {
        0 => Ok(event),
        _ => context
            .counted([format!(r#"{{"query":{number}"#).as_bytes(), &event[FIRST_QUERY.len()..]].concat()),
    }
}
