//! Spin's SQLite interface. The label `default` names the module's `[database]`.

#[cfg(feature = "wasi-03")]
pub(super) mod spin_async;

use super::keyvalue::resource;
use crate::grant::SessionError;
use crate::instance::Data;
use crate::session::database::Ended;
use crate::tables::Statement;
use numax_sql::Value as SqlValue;
use std::sync::Arc;
use wasmtime::Result;
use wasmtime::component::{ComponentType, Lift, Linker, LinkerInstance, Lower, Resource};

/// All connections of a call share its transaction, so one has no state.
struct Connection;

type Handle = Resource<Connection>;

#[derive(ComponentType, Lift, Lower)]
#[component(variant)]
enum Error {
    #[component(name = "no-such-database")]
    NoSuchDatabase,
    #[component(name = "access-denied")]
    AccessDenied,
    #[component(name = "invalid-connection")]
    InvalidConnection,
    #[component(name = "database-full")]
    DatabaseFull,
    #[component(name = "io")]
    Io(String),
}

#[derive(ComponentType, Lift, Lower)]
#[component(variant)]
enum Value {
    #[component(name = "integer")]
    Integer(i64),
    #[component(name = "real")]
    Real(f64),
    #[component(name = "text")]
    Text(String),
    #[component(name = "blob")]
    Blob(Vec<u8>),
    #[component(name = "null")]
    Null,
}

#[derive(ComponentType, Lift, Lower)]
#[component(record)]
struct Row {
    values: Vec<Value>,
}

#[derive(ComponentType, Lower)]
#[component(record)]
struct Rows {
    columns: Vec<String>,
    rows: Vec<Row>,
}

pub(super) fn add_to_linker(linker: &mut Linker<Data>) -> Result<()> {
    add_connection(&mut linker.instance("fermyon:spin/sqlite@2.0.0")?)?;
    add_version_3(&mut linker.instance("spin:sqlite/sqlite@3.0.0")?)
}

fn add_connection(l: &mut LinkerInstance<'_, Data>) -> Result<()> {
    resource::<Connection>(l, "connection")?;
    l.func_wrap("[static]connection.open", |mut cx, (label,): (String,)| {
        Ok((open(cx.data_mut(), &label)?,))
    })?;
    l.func_wrap_async(
        "[method]connection.execute",
        |mut cx, (_, text, values): (Handle, String, Vec<Value>)| {
            Box::new(async move { Ok((execute(cx.data_mut(), statement(text, values)).await?,)) })
        },
    )
}

fn add_version_3(l: &mut LinkerInstance<'_, Data>) -> Result<()> {
    add_connection(l)?;
    l.func_wrap("[method]connection.last-insert-rowid", |cx, (_,): (Handle,)| {
        Ok((cx.data().session.last_write().0,))
    })?;
    l.func_wrap("[method]connection.changes", |cx, (_,): (Handle,)| Ok((cx.data().session.last_write().1,)))
}

fn open(data: &mut Data, label: &str) -> Result<Result<Handle, Error>> {
    let grant = data.session.grant();
    if label != "default" || grant.policy().database().is_none() {
        grant.warn_once("the module has opened a SQLite database that it lacks; the label `default` names the [database] of its policy");
        return Ok(Err(Error::NoSuchDatabase));
    }
    Ok(Ok(data.table.push(Connection)?))
}

fn statement(text: String, values: Vec<Value>) -> Arc<Statement> {
    let parameter = |value| match value {
        Value::Integer(number) => SqlValue::Integer(number),
        Value::Real(number) => SqlValue::Real(number),
        Value::Text(text) => SqlValue::Text(text),
        Value::Blob(bytes) => SqlValue::Blob(bytes),
        Value::Null => SqlValue::Null,
    };
    Arc::new(Statement { text, parameters: values.into_iter().map(parameter).collect() })
}

/// The outer error stops the guest.
async fn execute(data: &mut Data, statement: Arc<Statement>) -> Result<Result<Rows, Error>> {
    let cell = |value| match value {
        SqlValue::Integer(number) => Value::Integer(number),
        SqlValue::Real(number) => Value::Real(number),
        SqlValue::Text(text) => Value::Text(text),
        SqlValue::Blob(bytes) => Value::Blob(bytes),
        SqlValue::Null => Value::Null,
    };
    let error = match data.session.execute_statement(statement).await {
        Ok(Ended::Done { answer, .. }) => {
            let rows = answer.rows.into_iter().map(|row| Row { values: row.into_iter().map(cell).collect() });
            return Ok(Ok(Rows { columns: answer.columns, rows: rows.collect() }));
        }
        Ok(Ended::Failed { message, .. }) => return Ok(Err(Error::Io(message))),
        Err(error) => error,
    };
    if let Some(fatal) = data.session.take_fatal() {
        return Err(fatal.into());
    }
    data.session.note(&error);
    Ok(Err(match error {
        SessionError::Denied(_) => Error::AccessDenied,
        other => Error::Io(other.to_string()),
    }))
}
