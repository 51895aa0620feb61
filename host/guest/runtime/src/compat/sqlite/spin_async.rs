//! Spin's SQLite interface 3.1.0, which adds asynchronous functions. They run as jobs, so they do not end the turn.

use super::{Error, Handle, Row, Rows, Value, add_version_3, execute, open, statement};
use crate::compat::stream::Items;
use crate::instance::Data;
use crate::instance::concurrent::with_data;
use wasmtime::Result;
use wasmtime::component::{Accessor, FutureReader, Linker, StreamReader};

type Streamed = (Vec<String>, StreamReader<Row>, FutureReader<Result<(), Error>>);

pub(in crate::compat) fn add_to_linker(linker: &mut Linker<Data>) -> Result<()> {
    let mut l = linker.instance("spin:sqlite/sqlite@3.1.0")?;
    add_version_3(&mut l)?;
    l.func_wrap_concurrent("[static]connection.open-async", |accessor, (label,): (String,)| {
        Box::pin(async move { Ok((accessor.with(|mut store| open(store.data_mut(), &label))?,)) })
    })?;
    l.func_wrap_concurrent(
        "[method]connection.execute-async",
        |accessor, (_, text, values): (Handle, String, Vec<Value>)| {
            Box::pin(async move { Ok((stream_rows(accessor, text, values).await?,)) })
        },
    )?;
    l.func_wrap_concurrent("[method]connection.last-insert-rowid-async", |accessor, (_,): (Handle,)| {
        Box::pin(async move { Ok((accessor.with(|mut store| store.data_mut().session.last_write().0),)) })
    })?;
    l.func_wrap_concurrent("[method]connection.changes-async", |accessor, (_,): (Handle,)| {
        Box::pin(async move { Ok((accessor.with(|mut store| store.data_mut().session.last_write().1),)) })
    })
}

/// Runs the statement to its end first, so its errors come from the call, and never from the future.
async fn stream_rows(
    accessor: &Accessor<Data>,
    text: String,
    values: Vec<Value>,
) -> Result<Result<Streamed, Error>> {
    let statement = statement(text, values);
    let executed = with_data(accessor, statement.bytes(), move |data| Box::pin(execute(data, statement)));
    let Rows { columns, rows } = match executed.await? {
        Ok(rows) => rows,
        Err(error) => return Ok(Err(error)),
    };
    accessor.with(|mut store| {
        let bytes = rows.iter().flat_map(|row| &row.values).map(memory_of).sum::<usize>();
        let rows = Items::new(rows, store.data_mut().session.memory.reserve(bytes as u64)?);
        let outcome = std::future::ready(wasmtime::error::Ok(Ok(())));
        Ok(Ok((columns, StreamReader::new(&mut store, rows)?, FutureReader::new(&mut store, outcome)?)))
    })
}

fn memory_of(value: &Value) -> usize {
    let length = match value {
        Value::Text(text) => text.len(),
        Value::Blob(bytes) => bytes.len(),
        _ => 0,
    };
    size_of::<Value>() + length
}
