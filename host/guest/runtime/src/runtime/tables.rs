//! The life cycle of a module's SQL tables, and operators' queries on them.

use super::Runtime;
use crate::error::RunError;
use crate::gate::Gate;
use crate::module::Module;
use crate::tables::{ModuleTables, TablesStatus};
use numax_sql::{Answer, Database, Error, Query, Value};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How long an operator's query may take, including its waits.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(10);

/// Why an operator's query has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The module's policy declares no tables.
    #[error("the module has no tables; declare one under [tables] in its policy")]
    NoTables,
    /// The statement is wrong or not allowed, or its result is too large.
    #[error("{0}")]
    Invalid(String),
    /// The query has run for too long.
    #[error("the query did not finish within {OPERATOR_TIMEOUT:?}; narrow it, or add an index")]
    Timeout,
    /// The tables cannot be read at present.
    #[error("{0}")]
    Unavailable(String),
}

impl From<Error> for QueryError {
    fn from(error: Error) -> QueryError {
        match error {
            Error::Invalid(reason) => QueryError::Invalid(reason),
            Error::Interrupted => QueryError::Timeout,
            Error::Unavailable(reason) => QueryError::Unavailable(reason),
        }
    }
}

impl Runtime {
    async fn tables(&self, module: &Module) -> Result<Option<Arc<ModuleTables>>, Error> {
        module.grant().open_tables(&self.inner.node.databases, &**self.backend()).await
    }

    /// Opens a module's tables, and waits until they are built. Without this call, the module's first query opens them.
    ///
    /// # Errors
    /// If there is no datastore, or the tables cannot be built.
    pub async fn prepare_tables(&self, module: &Module) -> Result<(), RunError> {
        let prepare = async {
            match self.tables(module).await? {
                Some(tables) => tables.database().ready().await,
                None => Ok(()),
            }
        };
        prepare.await.map_err(|error| RunError::Unavailable(error.to_string()))
    }

    /// Closes the tables of the module with this name, and deletes their files. A failure is logged.
    pub async fn remove_tables(&self, module: &str) {
        if let Err(error) = self.inner.node.databases.remove(&**self.backend(), module).await {
            tracing::warn!(module, %error, "cannot delete the module's unused SQL tables");
        }
    }

    /// The state of the tables of the module with this name, if they are open.
    pub fn tables_status(&self, module: &str) -> Option<TablesStatus> {
        self.inner.node.databases.status(module)
    }

    /// Runs an operator's query. It has the guards of a guest's query, and a time limit in place of the module's CPU quota.
    /// Dropping the future stops it.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn query(
        &self,
        module: &Module,
        statement: String,
        parameters: Vec<Value>,
    ) -> Result<Answer, QueryError> {
        self.for_operator(module, move |database, caller| {
            database.query(&Query::new(&statement, &parameters), move || caller.strong_count() > 0)
        })
        .await
    }

    /// Like [`Runtime::query`] without parameters, but it stops after `rows` rows.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn first_rows(
        &self,
        module: &Module,
        statement: String,
        rows: usize,
    ) -> Result<Answer, QueryError> {
        self.for_operator(module, move |database, caller| {
            database.query(&Query::first_rows(&statement, rows), move || caller.strong_count() > 0)
        })
        .await
    }

    /// Returns SQLite's plan for a query, as indented lines. The parameters can be left out.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn explain(
        &self,
        module: &Module,
        statement: String,
        parameters: Vec<Value>,
    ) -> Result<Vec<String>, QueryError> {
        self.for_operator(module, move |database, _| database.explain(&Query::new(&statement, &parameters)))
            .await
    }

    /// Runs `work` on another thread, and waits until what it can have read is durable. Its second argument is alive for as long
    /// as the caller waits.
    async fn for_operator<T: Send + 'static>(
        &self,
        module: &Module,
        work: impl FnOnce(&Database, Weak<()>) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, QueryError> {
        let tables = self.tables(module).await?.ok_or(QueryError::NoTables)?;
        let gate = Gate::new();
        let mark = tables.reader().mark();
        gate.follow(self.backend().replica().await.map_err(QueryError::Unavailable)?.durable());
        tables.caught_up().await?;
        let run = async {
            let permit = tables.permit().await;
            let caller = Arc::new(());
            let shared = tables.clone();
            let is_awaited = Arc::downgrade(&caller);
            let done =
                numax_tasks::spawn_blocking(move || (work(shared.database(), is_awaited), permit)).await;
            let result = done.map_err(|error| QueryError::Unavailable(error.to_string()))?.0?;
            let is_durable = gate.wait(tables.reader().seen(mark)).await;
            is_durable.then_some(result).ok_or_else(|| {
                QueryError::Unavailable(
                    "the log failed before the rows were durable; see `numax status`".to_owned(),
                )
            })
        };
        tokio::time::timeout(OPERATOR_TIMEOUT, run).await.unwrap_or(Err(QueryError::Timeout))
    }
}
