//! Changes the service's status 200 to 202. With the query `fail`, it changes it to 500, after the service has written its data.

use spin_sdk::http::{IntoResponse, Request, StatusCode, next};
use spin_sdk::http_service;

#[http_service]
async fn handle(request: Request) -> anyhow::Result<impl IntoResponse> {
    let fail = request.uri().query() == Some("fail");
    let mut response = next(request).await?;
    if response.status() == StatusCode::OK {
        *response.status_mut() = if fail { StatusCode::INTERNAL_SERVER_ERROR } else { StatusCode::ACCEPTED };
    }
    Ok(response)
}
