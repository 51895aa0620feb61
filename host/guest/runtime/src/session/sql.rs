//! Runs a module's SQL queries on another thread, within the CPU quota of the running call.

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

/// The part of a call's remaining CPU time that one query may use. With the rest, the guest can handle the error.
const QUERY_SHARE: f64 = 0.9;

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
        let (_caller, keep_going) = self.statement_budget()?;
        let tables = self.tables().await?;
        let mark = tables.reader().mark();
        let has_lock = self.has_database_lock();
        let draft = &mut self.open_turn().await?.draft;
        // This list must be taken before the tables catch up, or a batch that is published in between would be in neither.
        let undecided = draft.undecided();
        let needs_view = has_lock || tables.database().differs_in(&View { draft, undecided: &undecided });

        let shared = tables.clone();
        let run = move |view: Option<&mut View<'_>>| {
            shared.query(statement.query(max_rows, environment), view, has_lock, keep_going.start())
        };
        let answer = if needs_view {
            tables.rebuilt().await?;
            self.with_view(&tables, undecided, move |view| run(Some(view))).await
        } else {
            tables.database().end_lease(self.writer);
            tables.caught_up().await?;
            let answer = self.cpu.offload_with(tables.permit(), move || run(None)).await;
            answer.map_err(|error| SessionError::Unavailable(error.to_string()))
        };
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

    /// Lends the draft to another thread, on which `work` reads the tables as the turn sees them.
    pub(super) async fn with_view<T: Send + 'static>(
        &mut self,
        tables: &ModuleTables,
        undecided: Vec<(Kind, Key, Bytes)>,
        work: impl FnOnce(&mut View<'_>) -> T + Send + 'static,
    ) -> Result<T, SessionError> {
        let writer = self.writer;
        let open = self.open().await?;
        let mut draft = std::mem::replace(&mut open.draft, Draft::new(open.reader.clone(), writer));
        // If the draft does not come back, the turn must not commit without it.
        let lost = self.lost.replace(Lost::Fault);
        let run = move || {
            draft.load_inline(true);
            let result = work(&mut View { draft: &mut draft, undecided: &undecided });
            draft.load_inline(false);
            (result, draft)
        };
        let done = self.cpu.offload_with(tables.turn_permit(writer), run).await;
        let (result, draft) = done.map_err(|error| SessionError::Unavailable(error.to_string()))?;
        self.open().await?.draft = draft;
        self.lost = lost;
        Ok(result)
    }

    pub(super) fn check_cpu(&self) -> Result<(), SessionError> {
        self.cpu.check().map_err(|quota| SessionError::Quota(self.out_of_cpu(quota).to_string()))
    }

    /// The budget of the next statement. It also ends when the first value is dropped.
    ///
    /// The host's own sessions have the node's quota, so a live query is also held to the policy's here.
    pub(super) fn statement_budget(&self) -> Result<(Arc<()>, Budget), SessionError> {
        self.check_cpu()?;
        let policy = self.grant.policy().quotas().cpu_ms_per_run.map(Duration::from_millis);
        let remaining = self.cpu.remaining().into_iter().chain(policy).min();
        let time = remaining.map_or(Duration::MAX, |remaining| remaining.mul_f64(QUERY_SHARE));
        let caller = Arc::new(());
        let budget = Budget { time, caller: Arc::downgrade(&caller) };
        Ok((caller, budget))
    }
}

/// The CPU time of one statement.
pub(super) struct Budget {
    time: Duration,
    caller: Weak<()>,
}

impl Budget {
    /// Call this on the statement's thread. The result says whether the statement may go on.
    pub(super) fn start(self) -> impl Fn() -> bool + Clone + Send + 'static {
        let Budget { time, caller } = self;
        let began = thread_time();
        move || caller.strong_count() > 0 && thread_time().saturating_sub(began) < time
    }
}
