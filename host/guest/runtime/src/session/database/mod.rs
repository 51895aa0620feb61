//! Runs a guest's statements on its `[database]`. docs/guides/database.md explains the rules.
//!
//! Queries take no lock. The first write that does not merge takes the database's cluster lock, and then runs the call's earlier queries
//! again. If a result differs, the call starts again, and this time takes the lock before its first statement.

mod call;
mod locking;

pub(super) use call::Call;

use super::sql::Budget;
use super::{Cost, Lost, Session, SessionError};
use crate::error::{Restart, RunError};
use crate::tables::{ModuleTables, Statement};
use numax_policy::Capability;
use numax_sql::{Answer, Control, Environment, Error, IdSource, MAX_ROWS, Plan, Query, View, Write};
use numax_traces::Span;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// SQLite's code for an error in a statement.
const SQLITE_ERROR: u32 = 1;

/// How a statement has ended.
pub(crate) enum Ended {
    Done { answer: Answer, changes: u64, last_id: Option<i64> },
    Failed { code: u32, message: String },
}

impl From<Answer> for Ended {
    fn from(answer: Answer) -> Ended {
        Ended::Done { answer, changes: 0, last_id: None }
    }
}

impl Session {
    /// Forgets the previous call. With a `restart`, this one takes its locks before its first statement.
    pub fn begin_database_call(&mut self, restart: Option<Restart>) {
        if self.grant.policy().database().is_some() {
            self.gate.set_unavailable(false);
            self.database = Call::default();
            self.database.requests = self.gate.requests();
            self.database.ahead = restart;
        }
    }

    /// Notes that the call is likely to write to the database, if there is one.
    pub(crate) fn expect_writes(&mut self) {
        self.database.expects_writes = self.grant.policy().database().is_some();
    }

    /// Notes that the call has done something that cannot be taken back.
    pub fn note_output(&mut self) {
        self.database.note_output();
    }

    /// Whether the guest has begun a transaction on its database, and not ended it.
    pub fn is_in_transaction(&self) -> bool {
        self.database.is_in_transaction()
    }

    /// The last id that the call has inserted, and how many rows its last write has changed.
    pub(crate) fn last_write(&self) -> (i64, u64) {
        (self.database.last_id, self.database.changes)
    }

    /// Called before each commit. A commit inside a transaction would store a part of it.
    pub(super) fn forbid_open_transaction(&mut self) -> Result<(), RunError> {
        if !self.database.has_open_writes() {
            return Ok(());
        }
        self.rollback();
        self.lost = Some(Lost::Transaction);
        self.cluster_locks = None;
        self.locks.clear();
        Err(RunError::OpenTransaction)
    }

    /// See `database.execute`.
    pub(crate) async fn execute_statement(
        &mut self,
        statement: Arc<Statement>,
    ) -> Result<Ended, SessionError> {
        let ended = match self.run_statement(&statement).await {
            Ok(Ok(ended)) => Ok(ended),
            Ok(Err(Error::Failed { code, message, ends_transaction })) => {
                if ends_transaction {
                    // Outside a transaction there is nothing more to roll back.
                    self.control(&Control::Rollback).await?;
                }
                Ok(Ended::Failed { code, message })
            }
            Ok(Err(error)) => Err(self.refusal(error)),
            Err(error) => Err(error),
        };
        if matches!(ended, Err(SessionError::Unavailable(_))) {
            self.gate.set_unavailable(true);
        }
        ended
    }

    async fn run_statement(
        &mut self,
        statement: &Arc<Statement>,
    ) -> Result<Result<Ended, Error>, SessionError> {
        if self.grant.policy().database().is_none() {
            return Err(Error::no_database().into());
        }
        let tables = self.tables().await?;
        let plan = match tables.database().cached_plan(&statement.text) {
            Some(plan) => Ok(plan),
            None => {
                self.on_planner(&tables, statement, |database, query| database.plan(query.statement)).await?
            }
        };
        Ok(match plan.as_deref() {
            Err(error) => Err(error.clone()),
            Ok(Plan::Query) => self.query_for_guest(statement).await?.map(Ended::from),
            Ok(Plan::Describe) => {
                self.on_planner(&tables, statement, numax_sql::Database::describe).await?.map(Ended::from)
            }
            Ok(Plan::Ignore) => Ok(Answer::default().into()),
            Ok(Plan::Control(control)) => Ok(self.control(control).await?),
            Ok(Plan::Write(write)) => {
                let mut span = Span::child("execute");
                span.set_text("db.system.name", || "sqlite");
                let ended = self.run_write(&tables, statement, write.clone()).await;
                span.end(&ended);
                ended?
            }
        })
    }

    async fn on_planner<T: Send + 'static>(
        &mut self,
        tables: &Arc<ModuleTables>,
        statement: &Arc<Statement>,
        work: fn(&numax_sql::Database, &Query<'_>) -> T,
    ) -> Result<T, SessionError> {
        let _arguments = self.hold_bytes(statement.bytes())?;
        self.check_cpu()?;
        let database = tables.database().clone();
        let statement = statement.clone();
        let run = move || work(&database, &Query::new(&statement.text, &statement.parameters));
        self.cpu
            .offload_with(tables.permit(), run)
            .await
            .map_err(|error| SessionError::Unavailable(error.to_string()))
    }

    async fn control(&mut self, control: &Control) -> Result<Ended, SessionError> {
        if *control == (Control::Begin { locks: true }) && !self.database.is_in_transaction() {
            self.prepare_statement().await?;
            self.lock_for_write().await?;
        }
        self.open().await?;
        let done = self.open.as_mut().map_or(Ok(()), |open| self.database.control(control, &mut open.draft));
        Ok(done.map_or_else(
            |message| Ended::Failed { code: SQLITE_ERROR, message },
            |()| Answer::default().into(),
        ))
    }

    /// Runs a query whose result goes to the guest. A later write, or a live connection of this request, depends on that result.
    pub(super) async fn query_for_guest(
        &mut self,
        statement: &Arc<Statement>,
    ) -> Result<Result<Answer, Error>, SessionError> {
        let tables = self.tables().await?;
        self.prepare_query().await?;
        let environment = self.environment().await?;
        let result = self.traced_select(statement.clone(), MAX_ROWS, environment).await?;
        let Ok(answer) = &result else { return Ok(result) };
        let layout = tables.database().layout();
        self.live.record(|reads| reads.add_query(statement, answer, layout.tables()));
        if answer.tables.iter().any(|table| layout.is_stored(*table)) {
            // The queries of a transaction see one state. Under the lock, only what merges can change.
            if self.database.is_in_transaction() && !self.has_database_lock() {
                self.check_queries(self.database.first_query).await?;
                self.hold_rows(answer)?;
            }
            self.database.add_query(statement, environment, answer);
        }
        Ok(result)
    }

    async fn run_write(
        &mut self,
        tables: &Arc<ModuleTables>,
        statement: &Arc<Statement>,
        plan: Write,
    ) -> Result<Result<Ended, Error>, SessionError> {
        let _arguments = self.hold_bytes(statement.bytes())?;
        self.prepare_statement().await?;
        // The lock must not be held through a rebuild.
        tables.rebuilt().await?;
        if !plan.unlisted.is_empty() {
            if self.grant.policy().database().is_some_and(|database| !database.merge.is_empty()) {
                tables.log_unlisted(&statement.text, &plan);
            }
            self.lock_for_write().await?;
        }
        let slot = if plan.needs_slot { Some(self.id_slot().await?) } else { None };
        let now_ms = self.now_ms().await?;
        let environment = self.environment().await?;
        self.charge_statement(statement)?;
        let mark = self.begin_step().await?;
        let stored = self.open().await?.draft.stored();
        // A statement that only deletes is allowed when the storage is full.
        let room = self.may_add_to(stored).await;
        let draft = &mut self.open_turn().await?.draft;
        draft.set_full(room.is_err());
        let undecided = draft.undecided();

        let is_quick = tables.is_quick(statement);
        let shared = tables.clone();
        let node = self.node.clone();
        let statement = statement.clone();
        let work = move |view: Option<&mut View<'_>>, budget: Budget| {
            let ids = IdSource { clock: &node.id_clock, slot, now_ms };
            let query = statement.query(MAX_ROWS, environment, budget.may_wait);
            shared.execute(view.ok_or_else(Error::catching_up)?, &plan, query, ids, budget.start())
        };
        let executed = self.in_sqlite(tables, is_quick, Some(undecided), work).await;
        let executed = match self.end_step(mark, executed)? {
            Ok(executed) => executed,
            Err(Error::Full) => return room.map(|()| Err(Error::Full)),
            Err(error) => return Ok(Err(error)),
        };
        if let Err(error) = self.hold_rows(&executed.answer) {
            let draft = &mut self.open().await?.draft;
            executed.before.into_iter().rev().for_each(|saved| drop(draft.swap_map(saved)));
            return Err(error);
        }
        self.database.add_writes(executed.before, self.has_database_lock());
        self.database.changes = executed.changes;
        self.database.last_id = executed.last_id.unwrap_or(self.database.last_id);
        Ok(Ok(Ended::Done { answer: executed.answer, changes: executed.changes, last_id: executed.last_id }))
    }

    /// A statement counts as one write. The commit charges the bytes that its rows have beyond its parameters.
    fn charge_statement(&mut self, statement: &Statement) -> Result<(), SessionError> {
        let bytes = statement.parameters.iter().map(Statement::value_bytes).sum();
        self.grant.charge(bytes)?;
        self.charged.fetch_add(bytes, Ordering::Relaxed);
        self.writes.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    async fn now_ms(&mut self) -> Result<u64, SessionError> {
        Ok(self.backend.cluster_time().await.map_err(SessionError::Unavailable)?.now_ms)
    }

    /// What the next statement can read besides rows.
    async fn environment(&mut self) -> Result<Environment, SessionError> {
        let policy = self.grant.policy();
        if policy.database().is_none() {
            return Ok(Environment::default());
        }
        let seed = policy.allows(Capability::Random, "").then(|| self.grant.random());
        let now_ms = if policy.time() { Some(self.now_ms().await?) } else { None };
        Ok(Environment { now_ms, seed, last_id: self.database.last_id, changes: self.database.changes })
    }

    /// The error for the guest. A missing grant is denied like any other.
    pub(super) fn refusal(&self, error: Error) -> SessionError {
        match error {
            Error::Ungranted(grant) => {
                self.authorise(grant, "", Cost::Free).err().unwrap_or_else(|| error.into())
            }
            Error::Interrupted => {
                self.grant.exceeded(super::Quota::Cpu);
                error.into()
            }
            error => error.into(),
        }
    }
}
