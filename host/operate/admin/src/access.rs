//! Checks the `Host` header and the token of each API request, and logs each change.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Extension;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::header::{AUTHORIZATION, HOST};
use http::uri::Authority;
use http::{HeaderMap, Method};
use numax_api_types::Problem;

use crate::api::{ApiError, Caller};
use crate::token::Token;

pub(crate) const READ_ONLY: &str = "this token is read-only; a change needs the admin token";

/// What a token allows.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Role {
    Reader,
    Admin,
}

/// Who may use a listener.
pub(crate) struct Access {
    admin: Credential,
    read_only: Option<Credential>,
    hosts: Vec<String>,
}

struct Credential {
    token: Token,
    /// Whether the last read failed, so that a failure is logged once.
    is_broken: AtomicBool,
}

impl Credential {
    fn new(token: Token) -> Self {
        Self { token, is_broken: AtomicBool::new(false) }
    }

    /// A token file that is missing or invalid matches nothing.
    async fn matches(&self, presented: &str) -> bool {
        let token = self.token.clone();
        let Ok(current) = tokio::task::spawn_blocking(move || token.read()).await else { return false };
        if !self.is_broken.swap(current.is_err(), Ordering::Relaxed)
            && let Err(error) = &current
        {
            tracing::warn!("an API token is disabled: {error}");
        }
        // `blake3::Hash` compares in constant time, and hashing hides the token's length.
        current.is_ok_and(|current| blake3::hash(current.as_bytes()) == blake3::hash(presented.as_bytes()))
    }
}

impl Access {
    pub(crate) fn new(admin: Token, read_only: Option<Token>, hosts: Vec<String>) -> Arc<Self> {
        Arc::new(Self { admin: Credential::new(admin), read_only: read_only.map(Credential::new), hosts })
    }

    /// Defends against DNS rebinding, which needs a name that the attacker controls. IP addresses are therefore accepted.
    pub(crate) fn check_host(&self, caller: &Caller, headers: &HeaderMap) -> Result<(), Problem> {
        let Caller::Tcp { certificate, .. } = caller else { return Ok(()) };
        let authority = headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let host = authority.as_ref().map_or("", Authority::host);
        if host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || self
                .hosts
                .iter()
                .map(String::as_str)
                .chain(["localhost"])
                .any(|known| known.eq_ignore_ascii_case(host))
            || certificate.as_ref().is_some_and(|certificate| certificate.covers(host))
        {
            return Ok(());
        }
        Err(Problem {
            status: 421,
            detail: format!("this node does not accept the host {host:?}; add it to `hosts` under [api]"),
        })
    }

    async fn check_token(&self, method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
        let refuse = |status, detail: &str| Err(Problem { status, detail: detail.to_owned() });
        let header = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        let Some((_, presented)) = header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")) else {
            return refuse(401, "the token is missing; send the header `Authorization: Bearer TOKEN`");
        };
        match self.role(presented).await {
            Some(Role::Reader) if !method.is_safe() => refuse(403, READ_ONLY),
            Some(_) => Ok(()),
            None => refuse(
                401,
                "the token is not valid for this node; check the node's token file or NX_API_TOKEN",
            ),
        }
    }

    pub(crate) async fn role(&self, presented: &str) -> Option<Role> {
        // Checked first, so that a token that is in both files has the lesser rights.
        if let Some(read_only) = &self.read_only
            && read_only.matches(presented.trim()).await
        {
            return Some(Role::Reader);
        }
        self.admin.matches(presented.trim()).await.then_some(Role::Admin)
    }
}

pub(crate) async fn guard(
    State(access): State<Arc<Access>>,
    Extension(caller): Extension<Caller>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    access.check_host(&caller, request.headers())?;
    access.check_token(request.method(), request.headers()).await?;
    Ok(run_logged(caller, request, next).await)
}

/// Runs an authorised request, and logs it if it is a change.
pub(crate) async fn run_logged(caller: Caller, request: Request, next: Next) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }
    let client = if let Caller::Tcp { address, .. } = caller { Some(address) } else { None };
    let mut entry =
        ChangeEntry { request: format!("{} {}", request.method(), request.uri()), client, status: None };
    entry.note(next.run(request).await)
}

/// Logs a change when it is dropped, so also when the client disconnects before the response.
struct ChangeEntry {
    request: String,
    client: Option<SocketAddr>,
    status: Option<u16>,
}

impl ChangeEntry {
    fn note(&mut self, response: Response) -> Response {
        self.status = Some(response.status().as_u16());
        response
    }
}

impl Drop for ChangeEntry {
    fn drop(&mut self) {
        let client = self.client.map_or_else(|| "control-socket".to_owned(), |address| address.to_string());
        tracing::info!(target: "numax::api", status = self.status, %client, "API change: {}", self.request.escape_debug());
    }
}
