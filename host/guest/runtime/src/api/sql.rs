//! `numax:runtime/sql`.

use super::bindings::host::sql::{Host, PackedRows, Rows, Value};
use super::{Answer, packed};
use crate::session::Session;
use crate::session::followed_query::FollowedQuery;
use crate::tables::Statement;
use numax_sql::Value as SqlValue;
use std::sync::Arc;

impl Host for Session {
    async fn query(&mut self, statement: String, parameters: Vec<Value>) -> Answer<Rows> {
        self.select_for_guest(new_statement(statement, parameters)).await.map(to_rows)
    }

    async fn query_packed(&mut self, statement: String, parameters: Vec<Value>) -> Answer<PackedRows> {
        let answer = self.select_for_guest(new_statement(statement, parameters)).await?;
        match packed::rows(&answer) {
            Some(json) => self.give(json).map(PackedRows::Json),
            None => Ok(PackedRows::Rows(to_rows(answer))),
        }
    }

    async fn follow(&mut self, statement: String, parameters: Vec<Value>) -> Answer<()> {
        self.follow_query(FollowedQuery { statement: new_statement(statement, parameters), key: None }).await
    }

    async fn follow_keyed(&mut self, statement: String, parameters: Vec<Value>, key: String) -> Answer<()> {
        let statement = new_statement(statement, parameters);
        self.follow_query(FollowedQuery { statement, key: Some(key.into()) }).await
    }
}

impl Session {
    async fn follow_query(&mut self, query: FollowedQuery) -> Answer<()> {
        // The query runs once here, so that the guest gets its errors and no connection opens.
        self.live.check(|plan| plan.queries.push(query.clone()))?;
        let answer = self.select(query.statement.clone(), query.max_rows()).await?;
        self.hold_answer(0)?;
        query.key_column(&answer)?;
        self.live.add(|plan| plan.queries.push(query))
    }
}

pub(super) fn new_statement(text: String, parameters: Vec<Value>) -> Arc<Statement> {
    Arc::new(Statement { text, parameters: parameters.into_iter().map(from_guest).collect() })
}

fn to_rows(answer: numax_sql::Answer) -> Rows {
    Rows { columns: answer.columns, rows: to_guest_rows(answer.rows) }
}

pub(super) fn to_guest_rows(rows: Vec<Vec<SqlValue>>) -> Vec<Vec<Value>> {
    rows.into_iter().map(|row| row.into_iter().map(to_guest).collect()).collect()
}

fn from_guest(value: Value) -> SqlValue {
    match value {
        Value::Null => SqlValue::Null,
        Value::Integer(number) => SqlValue::Integer(number),
        Value::Real(number) => SqlValue::Real(number),
        Value::Text(text) => SqlValue::Text(text),
        Value::Blob(bytes) => SqlValue::Blob(bytes),
    }
}

fn to_guest(value: SqlValue) -> Value {
    match value {
        SqlValue::Null => Value::Null,
        SqlValue::Integer(number) => Value::Integer(number),
        SqlValue::Real(number) => Value::Real(number),
        SqlValue::Text(text) => Value::Text(text),
        SqlValue::Blob(bytes) => Value::Blob(bytes),
    }
}
