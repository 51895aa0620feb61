//! Access control for browsers: Basic authentication with an API token, and a defence against forged requests.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{AUTHORIZATION, HOST, ORIGIN, WWW_AUTHENTICATE};
use http::{HeaderMap, StatusCode};

use crate::access::{Access, READ_ONLY, Role, run_logged};
use crate::api::Caller;

/// The authenticated sender of a browser's request. Handlers receive it as a request extension.
#[derive(Clone)]
pub struct Viewer {
    access: Arc<Access>,
    token: String,
    role: Role,
}

impl Viewer {
    /// Whether the viewer presented the admin token.
    #[must_use]
    pub fn is_admin(&self) -> bool {
        self.role == Role::Admin
    }

    /// Checks the token again, so that a stream can end when its token is replaced.
    pub async fn is_still_valid(&self) -> bool {
        self.access.role(&self.token).await == Some(self.role)
    }
}

pub(crate) async fn guard(
    State(access): State<Arc<Access>>,
    Extension(caller): Extension<Caller>,
    mut request: Request,
    next: Next,
) -> Response {
    if let Err(problem) = access.check_host(&caller, request.headers()) {
        return (StatusCode::MISDIRECTED_REQUEST, problem.detail).into_response();
    }
    let token = password(request.headers()).unwrap_or_default();
    let Some(role) = access.role(&token).await else {
        let challenge = [(WWW_AUTHENTICATE, r#"Basic realm="numax", charset="UTF-8""#)];
        let text = "Sign in with any user name, and one of this node's API tokens as the password.\n";
        return (StatusCode::UNAUTHORIZED, challenge, text).into_response();
    };
    if !request.method().is_safe() {
        if !is_from_own_page(request.headers()) {
            let text =
                "only the dashboard's own pages can make changes; scripts should use the management API";
            return (StatusCode::FORBIDDEN, text).into_response();
        }
        if role != Role::Admin {
            return (StatusCode::FORBIDDEN, READ_ONLY).into_response();
        }
    }
    request.extensions_mut().insert(Viewer { access, token, role });
    run_logged(caller, request, next).await
}

fn password(headers: &HeaderMap) -> Option<String> {
    let header = headers.get(AUTHORIZATION)?.to_str().ok()?;
    let (_, encoded) = header.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    let decoded = STANDARD.decode(encoded.trim()).ok()?;
    Some(String::from_utf8_lossy(&decoded).split_once(':')?.1.to_owned())
}

/// Browsers attach Basic credentials to requests that other sites start, too. Those sites cannot add htmx's header
/// without a CORS preflight, which always fails here. `Sec-Fetch-Site` has priority over `Origin`, because it stays
/// correct behind a proxy that rewrites `Host`.
fn is_from_own_page(headers: &HeaderMap) -> bool {
    let origin = || Some(headers.get(ORIGIN)?.to_str().ok()?.split_once("://")?.1);
    let is_same_origin = match headers.get("sec-fetch-site") {
        Some(site) => site == "same-origin",
        None => headers.get(HOST).zip(origin()).is_some_and(|(host, origin)| host == origin),
    };
    is_same_origin && headers.contains_key("hx-request")
}
