//! The life cycle of a module's SQL tables, and operators' queries on them.

use super::Runtime;
use crate::error::RunError;
use crate::gate::Gate;
use crate::grant::ModuleGrant;
use crate::module::Module;
use crate::tables::{ModuleTables, TablesStatus};
use numax_limits::metered;
use numax_policy::Policy;
use numax_sql::{Answer, Database, Environment, Error, Layout, Plan, Query, SetAside, Value};
use std::sync::{Arc, Weak};
use std::time::{Duration, UNIX_EPOCH};
use tempfile::TempDir;

/// How long an operator's query may take, including its waits.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause between two attempts to get a slot for ids.
const SLOT_RETRY: Duration = Duration::from_secs(1);

/// Why an operator's query has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The module's policy declares no tables.
    #[error("the module has no tables; declare a [database] or [tables] in its policy")]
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
            Error::Busy => QueryError::Unavailable(error.to_string()),
            Error::Failed { .. } | Error::Ungranted(_) | Error::Full => {
                QueryError::Invalid(error.to_string())
            }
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
            let Some(tables) = self.tables(module).await? else { return Ok(()) };
            if tables.database().layout().needs_slot() && self.engine().config().deterministic.is_none() {
                numax_tasks::spawn(self.clone().take_id_slot(Arc::downgrade(module.grant())));
            }
            tables.database().ready().await
        };
        prepare.await.map_err(|error| RunError::Unavailable(error.to_string()))
    }

    /// Gets the node its slot for ids now, so that it can insert into tables that merge once it is cut off. It tries until the module
    /// is dropped or the node stops.
    async fn take_id_slot(self, grant: Weak<ModuleGrant>) {
        while let Some(grant) = grant.upgrade() {
            let (mut session, meter) = self.host_session(grant);
            let take = async move { session.id_slot().await.is_ok() && session.commit().await.is_ok() };
            if metered(&meter, Box::pin(take)).await {
                return;
            }
            tokio::time::sleep(SLOT_RETRY).await;
        }
    }

    /// Checks that the database of the policy `new` can replace that of `old`. It reads all rows if the schema has changed.
    ///
    /// # Errors
    /// [`QueryError::Invalid`] if the new schema does not compile, or would hide or alter stored rows.
    pub async fn check_schema(&self, old: Option<&Policy>, new: &Policy) -> Result<(), QueryError> {
        if new.database().is_none() {
            return Ok(());
        }
        let reader = self.backend().replica().await.map_err(QueryError::Unavailable)?.reader();
        let root = self.inner.node.databases.root(&**self.backend()).await?;
        let policies = (old.cloned(), new.clone());
        let check = move || {
            let new = Layout::of(&policies.1)?;
            let Some(old) = policies.0.and_then(|old| Layout::of(&old).ok()) else { return Ok(()) };
            let folder =
                std::fs::create_dir_all(&root).and_then(|()| TempDir::with_prefix_in("trial-", &root));
            let folder =
                folder.map_err(|error| Error::Unavailable(format!("cannot try the new schema: {error}")))?;
            old.check_change(&new, &reader, folder.path())
        };
        Ok(numax_tasks::spawn_blocking(check)
            .await
            .map_err(|error| QueryError::Unavailable(error.to_string()))??)
    }

    /// The first rows of the module's database that are set aside, because they break a rule.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn set_aside(&self, module: &Module, limit: u32) -> Result<Vec<SetAside>, QueryError> {
        self.for_operator(module, move |database, _| database.set_aside(limit)).await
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
        let environment = self.operator_environment();
        self.for_operator(module, move |database, caller| {
            database.query(&Query { environment, ..Query::new(&statement, &parameters) }, move || {
                caller.strong_count() > 0
            })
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
        let environment = self.operator_environment();
        self.for_operator(module, move |database, caller| {
            database.query(&Query { environment, ..Query::first_rows(&statement, rows) }, move || {
                caller.strong_count() > 0
            })
        })
        .await
    }

    /// Returns SQLite's plan for a query, as indented lines. The parameters can be left out. For a statement that writes, it says
    /// whether that needs a majority.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn explain(
        &self,
        module: &Module,
        statement: String,
        parameters: Vec<Value>,
    ) -> Result<Vec<String>, QueryError> {
        self.for_operator(module, move |database, _| match database.plan(&statement).as_deref() {
            Ok(Plan::Write(write)) => Ok(vec![write.to_string()]),
            Err(error) if database.layout().has_database() => Err(error.clone()),
            _ => database.explain(&Query::new(&statement, &parameters)),
        })
        .await
    }

    fn operator_environment(&self) -> Environment {
        let now = self.backend().now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Environment {
            now_ms: now.as_millis().try_into().ok(),
            seed: Some(rand::random()),
            ..Environment::default()
        }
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
