//! The SQL tables of the node's modules, for operators.

use numax_api_types::Problem;
use numax_api_types::format::printable;
use numax_policy::Policy;
use numax_runtime::{Module, QueryError, Runtime, SetAside, SqlAnswer, SqlValue, TablesStatus};

use super::Supervisor;

impl Supervisor {
    /// The state of a module's tables. It includes the rebuild for a version that is still starting.
    #[must_use]
    pub fn tables(&self, name: &str) -> Option<TablesStatus> {
        self.0.loader.existing_runtime()?.tables_status(name)
    }

    /// See [`Runtime::query`].
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn query(
        &self,
        module: &Module,
        statement: String,
        parameters: Vec<SqlValue>,
    ) -> Result<SqlAnswer, QueryError> {
        self.runtime_for_query().await?.query(module, statement, parameters).await
    }

    /// See [`Runtime::first_rows`].
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn first_rows(
        &self,
        module: &Module,
        statement: String,
        rows: usize,
    ) -> Result<SqlAnswer, QueryError> {
        self.runtime_for_query().await?.first_rows(module, statement, rows).await
    }

    /// See [`Runtime::explain`].
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn explain(
        &self,
        module: &Module,
        statement: String,
        parameters: Vec<SqlValue>,
    ) -> Result<Vec<String>, QueryError> {
        self.runtime_for_query().await?.explain(module, statement, parameters).await
    }

    /// See [`Runtime::set_aside`].
    ///
    /// # Errors
    /// See [`QueryError`].
    pub async fn set_aside(&self, module: &Module, limit: u32) -> Result<Vec<SetAside>, QueryError> {
        self.runtime_for_query().await?.set_aside(module, limit).await
    }

    /// Refuses a new policy for a module if its schema does not compile, or would hide or alter the rows that the module has now.
    pub(crate) async fn check_schema(&self, name: &str, new: &Policy) -> Result<(), Problem> {
        if new.database().is_none() {
            return Ok(());
        }
        let current = self.all().remove(name).and_then(|status| status.module);
        let old = current.as_ref().map(|module| module.grant().policy());
        let checked = async { self.runtime_for_query().await?.check_schema(old, new).await };
        checked.await.map_err(|error| match error {
            QueryError::Invalid(reason) => Problem::invalid(printable(&reason)),
            error => Problem::unavailable(printable(&error.to_string())),
        })
    }

    async fn runtime_for_query(&self) -> Result<&Runtime, QueryError> {
        self.0.loader.runtime().await.map_err(|error| QueryError::Unavailable(error.to_string()))
    }

    /// Deletes the tables of a module that has been removed.
    pub(crate) async fn remove_tables(&self, name: &str) {
        match self.0.loader.runtime().await {
            Ok(runtime) => runtime.remove_tables(name).await,
            Err(error) => {
                tracing::warn!(module = name, %error, "cannot delete the module's unused SQL tables")
            }
        }
    }
}
