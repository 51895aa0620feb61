//! Runs a live query again when its tables change. All connections with the same statement and parameters share one.

use super::channel::{Channel, MAX_AGE};
use super::close::Close;
use super::context::Context;
use super::feed::MIN_INTERVAL;
use super::result::QueryResult;
use crate::session::SessionError;
use crate::session::followed_query::{BAD_KEY, FollowedQuery};
use crate::tables::ModuleTables;
use bytes::Bytes;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

/// The pause after a failure. The connections close meanwhile, which usually ends the query.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The latest result, or why the query has failed. `None` before the first run.
pub(super) type Latest = Option<Result<Published, Close>>;

#[derive(Clone)]
pub(super) struct Published {
    /// The event with all rows.
    pub(super) whole: Bytes,
    /// The position after the difference that leads to this result.
    pub(super) position: u64,
}

pub(super) struct LiveQuery {
    output: Arc<Output>,
    _task: AbortOnDropHandle<()>,
}

#[derive(Default)]
struct Output {
    latest: watch::Sender<Latest>,
    /// The differences between recent results, so that a client on a slow link catches up without another whole result.
    differences: Channel,
    /// Of the last run that succeeded. It is set after `latest`, also if the result is the same.
    basis: watch::Sender<Basis>,
}

/// What a result was computed from.
#[derive(Clone, Default)]
struct Basis {
    tables: Weak<ModuleTables>,
    read: Vec<usize>,
    version: u64,
}

struct Run {
    result: QueryResult,
    tables: Arc<ModuleTables>,
    basis: Basis,
}

impl LiveQuery {
    /// Starts the query. It runs until it is dropped.
    pub(super) fn start(context: Arc<Context>, query: FollowedQuery) -> LiveQuery {
        let output = Arc::<Output>::default();
        let shared = output.clone();
        let task = numax_tasks::spawn(async move { follow(&context, &query, &shared).await });
        LiveQuery { output, _task: AbortOnDropHandle::new(task) }
    }

    /// A receiver that has not seen the latest result yet.
    pub(super) fn subscribe(&self) -> watch::Receiver<Latest> {
        let mut latest = self.output.latest.subscribe();
        latest.mark_changed();
        latest
    }

    pub(super) fn differences(&self) -> &Channel {
        &self.output.differences
    }

    /// Waits until the latest result includes every batch that the node has applied by now. It causes no run of the query.
    pub(super) async fn catch_up(&self) {
        let mut bases = self.output.basis.subscribe();
        loop {
            let basis = bases.borrow_and_update().clone();
            let Some(version) = basis.current_version().await else {
                // The query has not run yet, or its tables are being rebuilt or replaced.
                let _ = timeout(RETRY_INTERVAL, bases.changed()).await;
                continue;
            };
            let is_same = |later: &Basis| later.tables.ptr_eq(&basis.tables);
            let later = bases.wait_for(|later| !is_same(later) || later.version >= version).await;
            if later.is_ok_and(|later| is_same(&later)) {
                return;
            }
        }
    }
}

impl Basis {
    /// The version of its tables when they have every batch that the node has applied by now.
    async fn current_version(&self) -> Option<u64> {
        let tables = self.tables.upgrade()?;
        tables.caught_up().await.ok()?;
        Some(tables.database().version(&self.read))
    }
}

impl Output {
    fn publish(&self, context: &Context, result: &QueryResult, previous: Option<&QueryResult>) {
        let difference = previous.and_then(|previous| result.difference_from(previous));
        self.differences.expire();
        self.differences.push(difference.and_then(|event| context.counted(event).ok()), None);
        let published = Published { whole: result.whole.clone(), position: self.differences.end() };
        self.latest.send_replace(Some(Ok(published)));
    }

    /// Frees the differences of a query that stays unchanged. It never returns.
    async fn expire(&self) -> bool {
        sleep(MAX_AGE).await;
        self.differences.expire();
        std::future::pending().await
    }
}

async fn follow(context: &Context, query: &FollowedQuery, output: &Output) {
    let mut reloads = context.reloads.subscribe();
    let mut was_reloaded = false;
    let mut previous: Option<QueryResult> = None;
    loop {
        was_reloaded |= reloads.has_changed().unwrap_or(false);
        reloads.mark_unchanged();
        let close = match run(context, query).await {
            Ok(Run { result, tables, basis }) => {
                if previous.as_ref().is_none_or(|previous| previous.whole != result.whole) {
                    output.publish(context, &result, previous.as_ref());
                    previous = Some(result);
                } else {
                    drop(result);
                }
                output.basis.send_replace(basis.clone());
                sleep(MIN_INTERVAL).await;
                // If the database has closed, the next run reports that.
                was_reloaded = tokio::select! {
                    _ = tables.database().changed(&basis.read, basis.version) => false,
                    _ = reloads.changed() => true,
                    never = output.expire() => never,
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
        previous = None;
        output.latest.send_replace(Some(Err(close)));
        sleep(RETRY_INTERVAL).await;
    }
}

/// Logs why a query has failed. The client is not told, because the reason can quote the query.
fn refuse(context: &Context, error: String) -> Close {
    let grant = context.grant.load();
    if grant.may_log(&[&error]) {
        tracing::warn!(module = grant.name(), error, "a live query failed");
    }
    if error.starts_with(BAD_KEY) {
        return Close::new(Close::INVALID, error);
    }
    match Close::from(SessionError::Invalid(error)).code {
        Close::TOO_LARGE => Close::new(Close::TOO_LARGE, "the result of a live query is too large"),
        code => Close::new(code, "a live query failed; the node's log has the reason"),
    }
}

async fn run(context: &Context, query: &FollowedQuery) -> Result<Run, SessionError> {
    context
        .read(|mut session| async move {
            let _permit = context.live_queries.acquire().await;
            let tables = session.tables().await?;
            let answer = session.select(query.statement.clone(), query.max_rows()).await?;
            let result = QueryResult::new(context, &answer, query.key_column(&answer)?)?;
            let basis =
                Basis { tables: Arc::downgrade(&tables), read: answer.tables, version: answer.version };
            Ok(Run { result, tables, basis })
        })
        .await
}
