//! Takes the database's lock, and checks that the call's earlier queries still hold.

use crate::error::{Restart, RunError};
use crate::grant::deadlocks::Exclusive;
use crate::session::holding::MAX_LOCKS;
use crate::session::{Lost, Session, SessionError};
use crate::tables::Statement;
use numax_limits::Role;
use numax_policy::database::Database;
use numax_sql::{Error, MAX_ROWS};

impl Session {
    pub(in crate::session) fn has_database_lock(&self) -> bool {
        self.grant
            .policy()
            .database()
            .is_some_and(|database| self.has_share(Exclusive::database(&database.name)))
    }

    /// Notes a lock that the call takes by name, so that a restart can take it before the database's.
    pub(in crate::session) fn note_named_lock(&mut self, name: &str, is_cluster_lock: bool) {
        let named = &mut self.database.named.locks;
        if self.grant.policy().database().is_some()
            && named.len() < MAX_LOCKS
            && !named.iter().any(|(other, kind)| other == name && *kind == is_cluster_lock)
        {
            named.push((name.to_owned(), is_cluster_lock));
        }
    }

    /// Called before each query. A call that is likely to write and cannot start again takes the lock now.
    pub(super) async fn prepare_query(&mut self) -> Result<(), SessionError> {
        self.note_requests();
        let call = &mut self.database;
        if call.has_output && call.named.locks.is_empty() && std::mem::take(&mut call.expects_writes) {
            call.ahead.get_or_insert_default();
        }
        self.prepare_statement().await
    }

    fn note_requests(&mut self) {
        if std::mem::replace(&mut self.database.requests, self.gate.requests()) != self.gate.requests() {
            self.note_output();
        }
    }

    /// Called before each statement that reads or writes rows.
    pub(super) async fn prepare_statement(&mut self) -> Result<(), SessionError> {
        self.note_requests();
        let Some(ahead) = self.database.ahead.clone().filter(|_| !self.has_database_lock()) else {
            return Ok(());
        };
        // The call may not need the lock after all, so it goes on without a majority.
        if Box::pin(self.take_ahead(ahead)).await.is_err() {
            self.database.ahead = None;
        }
        if self.has_database_lock() { self.check_queries(0).await } else { Ok(()) }
    }

    async fn take_ahead(&mut self, Restart { locks }: Restart) -> Result<(), SessionError> {
        for (name, is_cluster_lock) in locks {
            if is_cluster_lock {
                self.lock_ahead(name).await?;
            } else {
                let section = self.locked_section.take();
                let locked = self.lock(name).await;
                self.locked_section = section;
                locked?;
            }
        }
        self.lock_own_database().await
    }

    async fn lock_own_database(&mut self) -> Result<(), SessionError> {
        let grant = self.grant.clone();
        self.lock_database(grant.policy().database().ok_or_else(Error::no_database)?).await
    }

    /// Takes the lock if the turn does not have it, and then checks all queries.
    pub(super) async fn lock_for_write(&mut self) -> Result<(), SessionError> {
        if self.has_database_lock() {
            return Ok(());
        }
        let locked = Box::pin(self.lock_own_database()).await;
        // A failed call can keep the lock, and the next write would then skip the check.
        if self.has_database_lock() {
            self.check_queries(0).await?;
        }
        // The call's next turn is likely to write too, and cannot start again.
        if self.database.named.locks.is_empty() && locked.is_ok() {
            self.database.ahead.get_or_insert_default();
        }
        locked
    }

    /// Stops the guest unless the queries from this one on would give the same results now.
    pub(super) async fn check_queries(&mut self, first: usize) -> Result<(), SessionError> {
        if !self.database.has_lost_queries && self.database.queries.len() <= first {
            return Ok(());
        }
        if !self.database.has_lost_queries && Box::pin(self.have_same_results(first)).await {
            return Ok(());
        }
        // A long-lived instance would lose its timers and its memory. Its handler can run the queries again.
        if self.memory.role() == Role::LongLived {
            self.database.forget_queries(usize::MAX);
            return Err(SessionError::Unavailable(
                "a query's result has changed since it ran, so the statement did not run; run the query again".to_owned(),
            ));
        }
        let restart = (!self.database.has_output).then(|| self.database.named.clone());
        self.rollback();
        Err(self.stop_with(RunError::Conflict(restart)))
    }

    /// Each query runs on the writes that the turn had made before it. One that cannot run counts as different.
    async fn have_same_results(&mut self, first: usize) -> bool {
        let Ok(tables) = self.tables().await else { return false };
        let Ok(has_undecided) = self.open_turn().await.map(|open| !open.draft.undecided().is_empty()) else {
            return false;
        };
        // If this future is dropped, the turn must not commit without its later writes.
        let lost = self.lost.replace(Lost::Fault);
        let mut undone = Vec::new();
        let mut is_same = true;
        for index in (first..self.database.queries.len()).rev() {
            let query = &self.database.queries[index];
            if !has_undecided && tables.database().is_unchanged(&query.tables, query.version) {
                continue;
            }
            let (statement, environment, digest) = (query.statement.clone(), query.environment, query.digest);
            let later = self.database.history.split_off(query.position.min(self.database.history.len()));
            if let Some(open) = &mut self.open {
                undone.extend(later.into_iter().rev().map(|saved| open.draft.swap_map(saved)));
            }
            let answer = self.run_select(statement, MAX_ROWS, environment).await;
            is_same = matches!(answer, Ok(Ok(answer)) if Statement::hash_rows(&answer) == digest);
            if !is_same {
                break;
            }
        }
        if let Some(open) = &mut self.open {
            self.database.history.extend(undone.into_iter().rev().map(|saved| open.draft.swap_map(saved)));
        }
        self.lost = lost;
        is_same
    }

    /// The node's slot for ids in tables that merge. Taking one needs the database's lock, once for each node.
    pub(crate) async fn id_slot(&mut self) -> Result<u8, SessionError> {
        if let Some(ordinal) = self.backend.ordinal() {
            return Ok(ordinal % numax_sql::SLOTS);
        }
        let grant = self.grant.clone();
        let database: &Database = grant.policy().database().ok_or_else(Error::no_database)?;
        let node = self.open().await?.replica.node();
        if let Some(slot) = self.step(|draft| numax_sql::find_slot(draft, database, node)).await? {
            return Ok(slot);
        }
        self.lock_for_write().await?;
        let members: Vec<_> = self.backend.peers().iter().map(|peer| peer.id).collect();
        self.step(|draft| numax_sql::take_slot(draft, database, node, &members)).await
    }
}
