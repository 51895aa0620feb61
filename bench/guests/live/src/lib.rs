//! `/doc/NAME` is a document, `/feed` follows a todo list, and any other path adds an item to that list.

use numax::http::{Request, Result};
use numax::{Doc, Map, live};

numax::on!(http => handle);

fn handle(request: Request) -> Result<&'static str> {
    match request.uri().path() {
        path if path.starts_with("/doc/") => live::edit(Doc(path), true, "")?,
        "/feed" => live::follow(Map("todo"))?,
        path => Map("todo").set(path, "milk")?,
    }
    Ok("ok")
}
