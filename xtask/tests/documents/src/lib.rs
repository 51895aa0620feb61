//! The guest of `cargo xtask upgrade` for documents. The previous release builds it.

use numax::Doc;
use numax::http::{Request, Result};

numax::on!(http => handle);

/// `/update` applies a Yjs update, and `/PART` prepends to a text. Responds with the document, which the query can name.
fn handle(request: Request) -> Result<String> {
    let doc = Doc(request.uri().query().unwrap_or("paper"));
    let body = request.body().bytes();
    match request.uri().path().trim_start_matches('/') {
        "" => {}
        "update" => doc.apply_update(body)?,
        part => doc.part(part).insert(0, String::from_utf8_lossy(body))?,
    }
    Ok(doc.json()?)
}
