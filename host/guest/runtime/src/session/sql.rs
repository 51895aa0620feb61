//! Runs a module's SQL queries on another thread, within the CPU quota of the running call.

use super::{Lost, Quota, Session, SessionError};
use crate::tables::{ModuleTables, Statement};
use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_os::process::thread_time;
use numax_replica::Draft;
use numax_sql::{Answer, Error, MAX_ROWS, View};
use numax_traces::Span;
use std::sync::Arc;
use std::time::Duration;

/// The part of a call's remaining CPU time that one query may use. With the rest, the guest can handle the error.
const QUERY_SHARE: f64 = 0.9;

impl Session {
    /// The module's tables.
    pub(crate) async fn tables(&mut self) -> Result<Arc<ModuleTables>, SessionError> {
        let tables = self.grant.open_tables(&self.node.databases, &*self.backend).await?;
        tables.ok_or_else(|| {
            SessionError::Invalid(
                "the module has no tables; declare one under [tables] in its policy".to_owned(),
            )
        })
    }

    /// Runs a query whose result goes to the guest. A live connection of this request depends on that result.
    pub(crate) async fn select_for_guest(
        &mut self,
        statement: Arc<Statement>,
    ) -> Result<Answer, SessionError> {
        let answer = self.select(statement.clone(), MAX_ROWS).await?;
        self.live.record(|reads| reads.add_query(&statement, &answer, self.grant.policy().tables()));
        Ok(answer)
    }

    /// Runs one SELECT statement on what the node has applied, and on what the turn has written.
    pub(crate) async fn select(
        &mut self,
        statement: Arc<Statement>,
        max_rows: usize,
    ) -> Result<Answer, SessionError> {
        // The span omits the statement, because its literals can be values.
        let mut span = Span::child("query");
        let answer = self.run_select(statement, max_rows).await;
        span.set_text("db.system.name", || "sqlite");
        if let Ok(answer) = &answer {
            span.set("db.response.returned_rows", answer.rows.len());
        }
        span.end(&answer);
        answer
    }

    async fn run_select(
        &mut self,
        statement: Arc<Statement>,
        max_rows: usize,
    ) -> Result<Answer, SessionError> {
        let _arguments = self.hold_bytes(statement.bytes())?;
        self.cpu.check().map_err(|quota| SessionError::Quota(self.out_of_cpu(quota).to_string()))?;
        let tables = self.tables().await?;
        let mark = tables.reader().mark();
        let draft = &mut self.open_turn().await?.draft;
        // This list must be taken before the tables catch up, or a batch that is published in between would be in neither.
        let undecided = draft.undecided();
        let differs = tables.database().differs_in(&View { draft, undecided: &undecided });

        let budget = self.query_budget();
        let caller = Arc::new(());
        let shared = tables.clone();
        let is_awaited = Arc::downgrade(&caller);
        let run = move |view: Option<&mut View<'_>>| {
            let began = thread_time();
            let keep_going =
                move || is_awaited.strong_count() > 0 && thread_time().saturating_sub(began) < budget;
            shared.query(&statement, max_rows, view, keep_going)
        };
        let answer = if differs {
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
        let answer = answer?;
        if matches!(answer, Err(Error::Interrupted)) {
            self.grant.exceeded(Quota::Cpu);
        }
        let answer = answer?;
        self.hold_answer(answer.rows.iter().flatten().map(Statement::value_bytes).sum())?;
        Ok(answer)
    }

    /// Lends the draft to another thread, on which `work` reads the tables as the turn sees them.
    async fn with_view<T: Send + 'static>(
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

    /// The host's own sessions have the node's quota, so a live query is also held to the policy's here.
    fn query_budget(&self) -> Duration {
        let policy = self.grant.policy().quotas().cpu_ms_per_run.map(Duration::from_millis);
        let remaining = self.cpu.remaining().into_iter().chain(policy).min();
        remaining.map_or(Duration::MAX, |remaining| remaining.mul_f64(QUERY_SHARE))
    }
}
