//! Notes in a key-value store. This is a Spin app on WASI 0.3, with no numax code in it.

use spin_sdk::http::body::IncomingBodyExt;
use spin_sdk::http::{IntoResponse, Method, Request, StatusCode};
use spin_sdk::key_value::Store;
use spin_sdk::{http_service, variables};

#[http_service]
async fn handle(request: Request) -> anyhow::Result<impl IntoResponse> {
    let store = Store::open_default().await?;
    let name = request.uri().path().trim_start_matches('/').to_owned();
    Ok(match (request.method().clone(), name.as_str()) {
        (Method::GET, "") => {
            let title = variables::get("title").await.unwrap_or_else(|_| "Notes".to_owned());
            let names = store.get_keys().await.collect().await?;
            (StatusCode::OK, format!("{title}: {}\n", names.join(", ")))
        }
        (Method::GET, name) => match store.get(name).await? {
            Some(text) => (StatusCode::OK, String::from_utf8_lossy(&text).into_owned()),
            None => (StatusCode::NOT_FOUND, "no such note\n".to_owned()),
        },
        (Method::PUT | Method::POST, name) if !name.is_empty() => {
            store.set(name, request.into_body().bytes().await?).await?;
            (StatusCode::OK, "saved\n".to_owned())
        }
        (Method::DELETE, name) => {
            store.delete(name).await?;
            (StatusCode::OK, "deleted\n".to_owned())
        }
        _ => (StatusCode::METHOD_NOT_ALLOWED, "use GET /, or GET, PUT or DELETE /NAME\n".to_owned()),
    })
}
