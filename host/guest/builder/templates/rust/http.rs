//! A shopping list that every node of the cluster shares. Its page is `public/index.html`.
use numax::Set;
use numax::http::{HttpError, Json, Request, RequestExt as _, Result};

const ITEMS: Set = Set("my-app:items");

numax::on!(http => handle);

fn handle(request: Request) -> Result<Json<Vec<String>>> {
    match request.route()[..] {
        // The node keeps this connection and streams each change.
        ["GET", "feed"] => numax::follow(ITEMS)?,
        ["GET", "items"] => {}
        ["PUT", "items", item] => ITEMS.add(item.to_lowercase())?,
        ["DELETE", "items", item] => ITEMS.remove(item.to_lowercase())?,
        _ => Err(HttpError(404, "no such thing here"))?,
    }
    Ok(Json(ITEMS.all()?))
}

#[test]
fn what_is_added_is_on_the_list() {
    let answer = numax::test::http(handle, "PUT", "/items/tea", "");
    assert_eq!(answer, (200, r#"["tea"]"#.into()));
}
