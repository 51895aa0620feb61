//! Runs a module's SQL statements within the CPU quota of the running call: quick ones on the guest's thread, and others on another.

use super::{Lost, Session, SessionError};
use crate::tables::{ModuleTables, Statement};
use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_os::process::thread_time;
use numax_replica::Draft;
use numax_sql::{Answer, Environment, Error, View};
use numax_traces::Span;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// The part of a call's remaining CPU time that one query may use. With the rest, the guest can handle the error.
const QUERY_SHARE: f64 = 0.9;

/// The CPU time after which a statement on the guest's thread gives up, and starts again on another.
const MAX_BRIEF_TIME: Duration = Duration::from_millis(2);

/// Runs a statement, with the turn's view if one was asked for.
pub(super) trait Work<T>:
    FnOnce(Option<&mut View<'_>>, Budget) -> Result<T, Error> + Clone + Send + 'static
{
}
impl<T, F: FnOnce(Option<&mut View<'_>>, Budget) -> Result<T, Error> + Clone + Send + 'static> Work<T> for F {}

impl Session {
    /// The module's tables.
    pub(crate) async fn tables(&mut self) -> Result<Arc<ModuleTables>, SessionError> {
        let tables = self.grant.open_tables(&self.node.databases, &*self.backend).await?;
        tables.ok_or_else(|| {
            SessionError::Invalid(
                "the module has no tables; declare a [database] or [tables] in its policy".to_owned(),
            )
        })
    }

    /// Runs a query whose result goes to the guest.
    pub(crate) async fn select_for_guest(
        &mut self,
        statement: Arc<Statement>,
    ) -> Result<Answer, SessionError> {
        self.query_for_guest(&statement).await?.map_err(|error| self.refusal(error))
    }

    /// Runs a query of the host's own, or a live query. Its result depends only on the rows.
    pub(crate) async fn select(
        &mut self,
        statement: Arc<Statement>,
        max_rows: usize,
    ) -> Result<Answer, SessionError> {
        self.traced_select(statement, max_rows, Environment::default()).await?.map_err(|error| match error {
            Error::Ungranted(_) => error.into(),
            error => self.refusal(error),
        })
    }

    pub(super) async fn traced_select(
        &mut self,
        statement: Arc<Statement>,
        max_rows: usize,
        environment: Environment,
    ) -> Result<Result<Answer, Error>, SessionError> {
        // The span omits the statement, because its literals can be values.
        let mut span = Span::child("query");
        let answer = self.run_select(statement, max_rows, environment).await;
        span.set_text("db.system.name", || "sqlite");
        match &answer {
            Ok(Ok(answer)) => span.set("db.response.returned_rows", answer.rows.len()),
            _ => span.fail("failed"),
        }
        answer
    }

    /// Runs one SELECT statement on what the node has applied, and on what the turn has written.
    pub(super) async fn run_select(
        &mut self,
        statement: Arc<Statement>,
        max_rows: usize,
        environment: Environment,
    ) -> Result<Result<Answer, Error>, SessionError> {
        let _arguments = self.hold_bytes(statement.bytes())?;
        let tables = self.tables().await?;
        let mark = tables.reader().mark();
        let has_lock = self.has_database_lock();
        let draft = &mut self.open_turn().await?.draft;
        // This list must be taken before the tables catch up, or a batch that is published in between would be in neither.
        let undecided = draft.undecided();
        let needs_view = has_lock || tables.database().differs_in(&View { draft, undecided: &undecided });

        if needs_view {
            tables.rebuilt().await?;
        } else {
            tables.database().end_lease(self.writer);
            tables.caught_up().await?;
        }
        let is_quick = tables.is_quick(&statement);
        let shared = tables.clone();
        let work = move |view: Option<&mut View<'_>>, budget: Budget| {
            shared.query(
                statement.query(max_rows, environment, budget.may_wait),
                view,
                has_lock,
                budget.start(),
            )
        };
        let answer = self.in_sqlite(&tables, is_quick, needs_view.then_some(undecided), work).await;
        // The tables show batches before they are durable. An error can depend on those too.
        self.gate.reach(tables.reader().seen(mark));
        if let Ok(Ok(answer)) = &answer {
            self.hold_rows(answer)?;
        }
        answer
    }

    /// Counts a result as the module's memory.
    pub(super) fn hold_rows(&mut self, answer: &Answer) -> Result<(), SessionError> {
        self.hold_answer(answer.rows.iter().flatten().map(Statement::value_bytes).sum())
    }

    /// Runs a statement. With a list of `undecided` rows, it gets the tables as the turn sees them.
    pub(super) async fn in_sqlite<T: Send + 'static>(
        &mut self,
        tables: &ModuleTables,
        is_quick: bool,
        undecided: Option<Vec<(Kind, Key, Bytes)>>,
        work: impl Work<T>,
    ) -> Result<Result<T, Error>, SessionError> {
        let undecided = undecided.map(Arc::from);
        let mut is_brief = is_quick && self.cpu.may_run_briefly();
        loop {
            match self.attempt(tables, is_brief, undecided.clone(), work.clone()).await? {
                Err(Error::Busy) if is_brief => is_brief = false,
                result => return Ok(result),
            }
        }
    }

    async fn attempt<T: Send + 'static>(
        &mut self,
        tables: &ModuleTables,
        is_brief: bool,
        undecided: Option<Arc<[(Kind, Key, Bytes)]>>,
        work: impl Work<T>,
    ) -> Result<Result<T, Error>, SessionError> {
        let (_caller, budget) = self.statement_budget(is_brief)?;
        let Some(undecided) = undecided else {
            return self.run_work(is_brief, tables.permit(), move || work(None, budget)).await;
        };
        let writer = self.writer;
        let open = self.open().await?;
        let mut draft = std::mem::replace(&mut open.draft, Draft::new(open.reader.clone(), writer));
        // If the draft does not come back, the turn must not commit without it.
        let lost = self.lost.replace(Lost::Fault);
        let run = move || {
            draft.load_inline(true);
            let result = work(Some(&mut View { draft: &mut draft, undecided: &undecided }), budget);
            draft.load_inline(false);
            (result, draft)
        };
        let (result, draft) = self.run_work(is_brief, tables.turn_permit(writer), run).await?;
        self.open().await?.draft = draft;
        self.lost = lost;
        Ok(result)
    }

    async fn run_work<T: Send + 'static>(
        &mut self,
        is_brief: bool,
        permit: impl Future<Output = Option<OwnedSemaphorePermit>>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, SessionError> {
        // A worker runs one statement at a time, so it needs no permit.
        match is_brief {
            true => self.cpu.run_briefly(work).await.map_err(|error| error.to_string()),
            false => self.cpu.offload_with(permit, work).await.map_err(|error| error.to_string()),
        }
        .map_err(SessionError::Unavailable)
    }

    pub(super) fn check_cpu(&self) -> Result<(), SessionError> {
        self.cpu.check().map_err(|quota| SessionError::Quota(self.out_of_cpu(quota).to_string()))
    }

    /// The budget of the next statement. It also ends when the first value is dropped.
    ///
    /// The host's own sessions have the node's quota, so a live query is also held to the policy's here.
    fn statement_budget(&self, is_brief: bool) -> Result<(Arc<()>, Budget), SessionError> {
        let remaining = self.cpu.remaining();
        if remaining == Some(Duration::ZERO) {
            self.check_cpu()?;
        }
        let policy = self.grant.policy().quotas().cpu_ms_per_run.map(Duration::from_millis);
        let remaining = remaining.into_iter().chain(policy).min();
        let time = remaining.map_or(Duration::MAX, |remaining| remaining.mul_f64(QUERY_SHARE));
        let caller = Arc::new(());
        let time = if is_brief { time.min(MAX_BRIEF_TIME) } else { time };
        let budget = Budget { time, may_wait: !is_brief, caller: Arc::downgrade(&caller) };
        Ok((caller, budget))
    }
}

/// The CPU time of one statement.
pub(super) struct Budget {
    time: Duration,
    pub(super) may_wait: bool,
    caller: Weak<()>,
}

impl Budget {
    /// Call this on the statement's thread. The result says whether the statement may go on.
    pub(super) fn start(self) -> impl Fn() -> bool + Clone + Send + 'static {
        let Budget { time, caller, .. } = self;
        let began = thread_time();
        move || caller.strong_count() > 0 && thread_time().saturating_sub(began) < time
    }
}
