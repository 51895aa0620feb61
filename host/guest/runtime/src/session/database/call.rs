//! What a session remembers of one call's statements: its queries, its transaction, and how to take its writes back.

use crate::error::Restart;
use crate::tables::Statement;
use numax_replica::{Draft, SavedMap};
use numax_sql::{Answer, Control, Environment};
use std::sync::Arc;

/// The queries that are kept for a later check, and the bytes of their statements. With more, the check fails.
const MAX_QUERIES: usize = 1000;
const MAX_QUERY_BYTES: usize = 1 << 20;

/// The savepoints of one transaction.
const MAX_SAVEPOINTS: usize = 1000;

#[derive(Default)]
pub(in crate::session) struct Call {
    /// The queries on which a later write can depend, oldest first.
    pub(super) queries: Vec<Query>,
    query_bytes: usize,
    pub(super) has_lost_queries: bool,
    /// What the draft had before each change of a row, oldest first. Rolling back to a savepoint is a change too.
    pub(super) history: Vec<SavedMap>,
    history_bytes: usize,
    /// The open transaction and its savepoints, outermost first.
    savepoints: Vec<Savepoint>,
    /// The index of the transaction's first query.
    pub(super) first_query: usize,
    transaction_has_written: bool,
    pub(super) last_id: i64,
    pub(super) changes: u64,
    /// Whether the call has committed, claimed or sent anything, so that it cannot start again.
    pub(super) has_output: bool,
    /// Whether the call is a job, or a request with a method such as POST.
    pub(super) expects_writes: bool,
    /// How many HTTP requests a WASI 0.3 guest had started at its last statement.
    pub(super) requests: u64,
    /// The locks that the call has taken by name.
    pub(super) named: Restart,
    /// If set, each turn takes these locks and then the database's before its first statement.
    pub(super) ahead: Option<Restart>,
}

pub(super) struct Query {
    pub(super) statement: Arc<Statement>,
    pub(super) environment: Environment,
    pub(super) digest: u64,
    pub(super) tables: Vec<usize>,
    pub(super) version: u64,
    /// The length of the history when it ran.
    pub(super) position: usize,
}

struct Savepoint {
    /// None for `BEGIN`.
    name: Option<String>,
    position: usize,
}

impl Call {
    pub(in crate::session) fn memory(&self) -> usize {
        self.query_bytes + self.history_bytes
    }

    pub(super) fn is_in_transaction(&self) -> bool {
        !self.savepoints.is_empty()
    }

    pub(super) fn has_open_writes(&self) -> bool {
        self.transaction_has_written
    }

    pub(super) fn add_query(
        &mut self,
        statement: &Arc<Statement>,
        environment: Environment,
        answer: &Answer,
    ) {
        if self.queries.len() == MAX_QUERIES || self.query_bytes + statement.bytes() > MAX_QUERY_BYTES {
            self.has_lost_queries = true;
            return;
        }
        self.query_bytes += statement.bytes();
        self.queries.push(Query {
            statement: statement.clone(),
            environment,
            digest: Statement::hash_rows(answer),
            tables: answer.tables.clone(),
            version: answer.version,
            position: self.history.len(),
        });
    }

    /// Notes a statement's writes. A turn that has the database's lock checks no query again before it ends.
    pub(super) fn add_writes(&mut self, before: Vec<SavedMap>, has_lock: bool) {
        self.transaction_has_written |= self.is_in_transaction() && !before.is_empty();
        if self.is_in_transaction() || !(has_lock || self.queries.is_empty()) {
            self.history_bytes += before.iter().map(SavedMap::memory).sum::<usize>();
            self.history.extend(before);
        }
    }

    /// Runs a statement that controls the transaction. The error is SQLite's message.
    pub(super) fn control(&mut self, control: &Control, draft: &mut Draft) -> Result<(), String> {
        let find = |name: &String| {
            let found = self.savepoints.iter().rposition(|savepoint| savepoint.name.as_ref() == Some(name));
            found.ok_or_else(|| format!("no such savepoint: {name}"))
        };
        let is_open = self.is_in_transaction();
        match control {
            Control::Begin { .. } if is_open => {
                return Err("cannot start a transaction within a transaction".to_owned());
            }
            Control::Commit if !is_open => return Err("cannot commit - no transaction is active".to_owned()),
            Control::Rollback if !is_open => {
                return Err("cannot rollback - no transaction is active".to_owned());
            }
            Control::Savepoint(_) if self.savepoints.len() == MAX_SAVEPOINTS => {
                return Err(format!("a transaction can have at most {MAX_SAVEPOINTS} savepoints"));
            }
            Control::Begin { .. } => self.open(None),
            Control::Savepoint(name) => self.open(Some(name.clone())),
            Control::Commit => self.release(0),
            Control::Release(name) => self.release(find(name)?),
            Control::Rollback => {
                self.roll_back_to(0, draft);
                self.release(0);
            }
            Control::RollbackTo(name) => self.roll_back_to(find(name)?, draft),
        }
        Ok(())
    }

    fn open(&mut self, name: Option<String>) {
        if self.savepoints.is_empty() {
            self.first_query = self.queries.len();
        }
        self.savepoints.push(Savepoint { name, position: self.history.len() });
    }

    fn release(&mut self, savepoint: usize) {
        self.savepoints.truncate(savepoint);
        self.transaction_has_written &= savepoint > 0;
    }

    /// The history only grows, so that each query can be run again on what it saw.
    fn roll_back_to(&mut self, savepoint: usize, draft: &mut Draft) {
        self.savepoints.truncate(savepoint + 1);
        let start = self.savepoints[savepoint].position;
        for saved in SavedMap::earliest(&self.history[start..]) {
            let undone = draft.swap_map(saved);
            self.history_bytes += undone.memory();
            self.history.push(undone);
        }
        self.savepoints[savepoint].position = self.history.len();
    }

    /// The draft has been emptied.
    pub(in crate::session) fn roll_back_turn(&mut self) {
        self.release(0);
        self.clear_history();
    }

    /// The draft is being committed.
    pub(in crate::session) fn end_turn(&mut self, has_output: bool) {
        self.clear_history();
        if has_output {
            self.note_output();
        }
    }

    fn clear_history(&mut self) {
        if !self.history.is_empty() {
            self.history = Vec::new();
            self.history_bytes = 0;
            self.queries.iter_mut().for_each(|query| query.position = 0);
            self.savepoints.iter_mut().for_each(|savepoint| savepoint.position = 0);
        }
    }

    /// As on one SQLite file, a write after this depends only on later queries, and on those of an open transaction.
    pub(super) fn note_output(&mut self) {
        self.has_output = true;
        // Later turns may take other names, which must come before the database's lock.
        self.ahead.take_if(|_| !self.named.locks.is_empty());
        self.forget_queries(if self.is_in_transaction() { self.first_query } else { usize::MAX });
    }

    /// Forgets the oldest queries.
    pub(super) fn forget_queries(&mut self, count: usize) {
        self.has_lost_queries &= count < usize::MAX;
        self.first_query = 0;
        for query in self.queries.drain(..count.min(self.queries.len())) {
            self.query_bytes -= query.statement.bytes();
        }
    }
}
