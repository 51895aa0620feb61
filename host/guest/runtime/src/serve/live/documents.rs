//! Responds for a module without a guest, as a guest that calls `live.edit` would.

use crate::module::{DocumentAccess, Permission};
use crate::serve::reply::plain;
use crate::session::Session;
use crate::session::live::{Edit, Plan};
use http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, ALLOW, ORIGIN};
use http::request::Parts;
use http::{HeaderValue, Method, Response, StatusCode};
use numax_http::Client;
use wasmtime_wasi_http::WasiBody;

pub(in crate::serve) async fn respond(
    access: &dyn DocumentAccess,
    request: Parts,
    client: Client,
) -> Response<WasiBody> {
    if request.method != Method::GET {
        let mut response = plain(StatusCode::METHOD_NOT_ALLOWED, "documents are edited over a WebSocket");
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET"));
        return response;
    }
    let Permission { key, write, name, trusts_origin } =
        match access.decide(&request, client.address.ip()).await {
            Ok(permission) => permission,
            Err((status, reason)) => return plain(status, &reason),
        };
    let Ok(key) = Session::key(&key) else {
        return plain(StatusCode::BAD_REQUEST, "the document's name is too long");
    };
    let mut response = Response::new(WasiBody::default());
    if let Some(origin) = request.headers.get(ORIGIN).filter(|_| trusts_origin) {
        response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    }
    if !super::origin::is_allowed(&request, response.headers(), true) {
        return plain(
            StatusCode::FORBIDDEN,
            "the page has another origin; to allow it, add it to the setting http.origins",
        );
    }
    response.extensions_mut().insert(Plan { edit: Some(Edit { key, write, name }), ..Plan::default() });
    response
}
