//! `numax:runtime/database`.

use super::bindings::host::database::{Cells, Changed, Failure, Host, Outcome};
use super::bindings::host::sql::Value;
use super::sql::{new_statement, to_guest_rows};
use super::{Answer, packed};
use crate::session::Session;
use crate::session::database::Ended;

impl Host for Session {
    async fn execute(&mut self, statement: String, parameters: Vec<Value>) -> Answer<Outcome> {
        let ended = self.execute_statement(new_statement(statement, parameters)).await?;
        Ok(to_outcome(ended, None))
    }

    async fn execute_packed(&mut self, statement: String, parameters: Vec<Value>) -> Answer<Outcome> {
        let ended = self.execute_statement(new_statement(statement, parameters)).await?;
        let json = match &ended {
            Ended::Done { answer, .. } => packed::arrays(answer),
            Ended::Failed { .. } => None,
        };
        // The statement has taken effect, so a lack of memory for the JSON must not fail the call.
        let json = json.and_then(|json| self.give(json).ok());
        Ok(to_outcome(ended, json))
    }
}

fn to_outcome(ended: Ended, json: Option<String>) -> Outcome {
    match ended {
        Ended::Done { answer, changes, last_id } => {
            let rows = json.map_or_else(|| Cells::Values(to_guest_rows(answer.rows)), Cells::Json);
            Outcome::Done(Changed { columns: answer.columns, types: answer.types, rows, changes, last_id })
        }
        Ended::Failed { code, message } => Outcome::Failed(Failure { code, message }),
    }
}
