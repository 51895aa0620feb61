//! Stores the body of a POST as a row, and responds with all rows.

use spin_sdk::http::{Method, Request, Response};
use spin_sdk::sqlite::{Connection, Value};

#[spin_sdk::http_component]
fn handle(request: Request) -> anyhow::Result<Response> {
    let connection = Connection::open_default()?;
    if *request.method() == Method::Post {
        let text = String::from_utf8(request.into_body())?;
        connection.execute("INSERT INTO notes (text) VALUES (?)", &[Value::Text(text)])?;
    }
    let found = connection.execute("SELECT text FROM notes ORDER BY id", &[])?;
    let texts: String = found.rows.iter().filter_map(|row| row.get::<&str>(0)).collect();
    Ok(Response::new(200, texts))
}
