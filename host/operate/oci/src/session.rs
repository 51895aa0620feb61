//! Requests to one repository, with a login that is renewed when it expires.

use std::time::{Duration, Instant};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::{Method, StatusCode};
use serde_json::Value;
use url::{Url, form_urlencoded};

use crate::credentials::{Credentials, Finder};
use crate::error::{Reason, printable};
use crate::transport::{Request, Response, Transport};
use crate::{Error, Reference};

/// The lifetime of a token that states none, by the token specification.
const DEFAULT_TOKEN_SECONDS: u64 = 60;

/// How to reach a registry.
#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// Whether to use HTTP without TLS. The default is true for a loopback address only.
    pub plain_http: Option<bool>,
    /// How long the registry may neither send nor take a byte, and how long a credential helper may run.
    pub timeout: Duration,
}

#[derive(Clone, Copy)]
pub(crate) enum Access {
    Pull,
    Push,
}

/// How a registry wants its clients to log in.
#[derive(Clone)]
enum Challenge {
    Basic,
    Bearer { realm: Url, service: Option<String> },
}

pub(crate) struct Session {
    transport: Transport,
    /// The registry's name, as the user wrote it.
    registry: String,
    /// Ends with `/v2/REPOSITORY/`.
    repository: Url,
    scope: String,
    finder: Finder,
    credentials: Credentials,
    /// Why the stored credentials are not used. It is reported only if anonymous access fails.
    problem: Option<String>,
    challenge: Option<Challenge>,
    authorization: Option<String>,
    /// Half of the token's lifetime. Renewing it early saves sending a large body twice.
    renew_at: Option<Instant>,
}

impl Session {
    pub(crate) async fn open(reference: &Reference, access: Access, options: Options) -> Result<Self, Error> {
        let is_plain = options.plain_http.unwrap_or_else(|| reference.is_loopback());
        let scheme = if is_plain { "http" } else { "https" };
        let repository =
            Url::parse(&format!("{scheme}://{}/v2/{}/", reference.api_host(), reference.repository));
        let actions = match access {
            Access::Pull => "pull",
            Access::Push => "pull,push",
        };
        let mut session = Self {
            transport: Transport::new(&reference.registry, options.timeout),
            registry: reference.registry.clone(),
            repository: repository.map_err(|error| Error::Connect(printable(error)))?,
            scope: format!("repository:{}:{actions}", reference.repository),
            finder: Finder::new(&reference.registry, options.timeout),
            credentials: Credentials::Anonymous,
            problem: None,
            challenge: None,
            authorization: None,
            renew_at: None,
        };
        session.read_credentials();
        let version_check = session.request(Method::GET, "/v2/")?;
        session.challenge = challenge(&session.transport.send(version_check).await?.1);
        session.log_in().await?;
        Ok(session)
    }

    /// A request for a path below the repository.
    pub(crate) fn request(&self, method: Method, path: &str) -> Result<Request, Error> {
        Ok(Request::new(
            method,
            self.repository.join(path).map_err(|error| Error::Registry(printable(error)))?,
        ))
    }

    /// Returns a successful response, and the URL that it came from. An expired login is renewed once.
    pub(crate) async fn send(&mut self, request: Request) -> Result<(Url, Response), Error> {
        if self.renew_at.is_some_and(|time| time <= Instant::now()) {
            self.log_in().await?;
        }
        let mut result = self.send_once(request.clone()).await;
        let may_have_expired = match &result {
            Ok((url, response)) if self.is_registry(url) => match response.status() {
                StatusCode::UNAUTHORIZED => {
                    self.challenge = challenge(response).or(self.challenge.take());
                    self.challenge.is_some()
                }
                status => status == StatusCode::FORBIDDEN && self.renew_at.is_some(),
            },
            // A registry that refuses a token may close the connection while the body is still being sent.
            Err(Error::Interrupted(_)) => self.renew_at.is_some() && !request.body.is_empty(),
            _ => false,
        };
        if may_have_expired {
            // A helper's password can expire too.
            self.read_credentials();
            self.log_in().await?;
            result = self.send_once(request).await;
        }
        let (url, response) = result?;
        if response.status().is_success() { Ok((url, response)) } else { Err(self.explain(&response)) }
    }

    async fn send_once(&mut self, mut request: Request) -> Result<(Url, Response), Error> {
        // An upload can be located on another server, which must not get the credentials.
        if let Some(authorization) = self.authorization.as_ref().filter(|_| self.is_registry(&request.url)) {
            request = request.header(AUTHORIZATION, authorization);
        }
        self.transport.send(request).await
    }

    fn is_registry(&self, url: &Url) -> bool {
        url.origin() == self.repository.origin()
    }

    fn read_credentials(&mut self) {
        (self.credentials, self.problem) = match self.finder.find() {
            Ok(credentials) => (credentials, None),
            Err(problem) => (Credentials::Anonymous, Some(problem)),
        };
    }

    async fn log_in(&mut self) -> Result<(), Error> {
        let Some(Challenge::Bearer { realm, service }) = self.challenge.clone() else {
            self.authorization = self.challenge.as_ref().and_then(|_| self.basic());
            return Ok(());
        };
        let mut response = self.ask_for_token(&realm, service.as_deref()).await?;
        let is_refused = matches!(response.status().as_u16(), 400 | 401 | 403 | 404 | 405);
        if is_refused && !matches!(self.credentials, Credentials::Anonymous) {
            // A public repository can still be pulled.
            self.problem = Some(self.refused_credentials());
            self.credentials = Credentials::Anonymous;
            response = self.ask_for_token(&realm, service.as_deref()).await?;
        }
        if !response.status().is_success() {
            return Err(match &self.problem {
                Some(problem) if is_refused => Error::Credentials(problem.clone(), reason(&response)),
                _ => self.explain(&response),
            });
        }
        let grant: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let token = ["token", "access_token"]
            .iter()
            .find_map(|name| grant[name].as_str().filter(|it| !it.is_empty()));
        let token = token.ok_or_else(|| Error::Registry("its token service sent no token".to_owned()))?;
        let lifetime = Duration::from_secs(grant["expires_in"].as_u64().unwrap_or(DEFAULT_TOKEN_SECONDS));
        self.authorization = Some(format!("Bearer {token}"));
        self.renew_at = Instant::now().checked_add(lifetime / 2);
        Ok(())
    }

    async fn ask_for_token(&mut self, realm: &Url, service: Option<&str>) -> Result<Response, Error> {
        let mut fields = vec![("scope", self.scope.as_str())];
        fields.extend(service.map(|service| ("service", service)));
        let mut request = Request::new(Method::GET, realm.clone());
        if let Credentials::IdentityToken(token) = &self.credentials {
            fields.extend([
                ("grant_type", "refresh_token"),
                ("refresh_token", token.as_str()),
                ("client_id", "numax"),
            ]);
            let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
            request.method = Method::POST;
            request = request.body("application/x-www-form-urlencoded", form.into());
        } else {
            request.url.query_pairs_mut().extend_pairs(fields);
            request.headers.extend(self.basic().map(|login| (AUTHORIZATION, login)));
        }
        Ok(self.transport.send(request).await?.1)
    }

    fn basic(&self) -> Option<String> {
        let Credentials::Password { user, password } = &self.credentials else { return None };
        Some(format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))))
    }

    fn refused_credentials(&self) -> String {
        let is_token = matches!(self.credentials, Credentials::IdentityToken(_));
        let kind = if is_token { "identity token" } else { "password" };
        let registry = &self.registry;
        format!(
            "the stored {kind} is not accepted; log in again with your provider's tool, `docker login {registry}` or `oras login {registry}`"
        )
    }

    fn explain(&self, response: &Response) -> Error {
        let reason = reason(response);
        match (response.status().as_u16(), &self.problem, &self.credentials) {
            (401 | 403, Some(problem), _) => Error::Credentials(problem.clone(), reason),
            (401, None, Credentials::IdentityToken(_)) => {
                Error::Credentials(self.refused_credentials(), reason)
            }
            (401 | 403, ..) => Error::Denied(self.registry.clone(), reason),
            (404, ..) => Error::NotFound(self.problem.clone(), reason),
            (429, ..) => Error::RateLimited(reason),
            (status, ..) if reason.0.is_empty() => Error::Registry(format!("status {status}")),
            (status, ..) => Error::Registry(format!("status {status}: {}", reason.0)),
        }
    }
}

/// The message or the code in an error response, or else its text. The markup of a web page is left out.
fn reason(response: &Response) -> Reason {
    let envelope: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let field = |name: &str| envelope["errors"][0][name].as_str().filter(|text| !text.is_empty());
    let text = String::from_utf8_lossy(response.body());
    let plain = Some(text.trim()).filter(|text| !text.to_ascii_lowercase().contains("<html"));
    Reason(printable(field("message").or(field("code")).or(plain).unwrap_or_default()))
}

/// A token is preferred. Any other challenge is answered with the password.
fn challenge(response: &Response) -> Option<Challenge> {
    let headers = response.headers().get_all(WWW_AUTHENTICATE);
    let texts = headers.iter().filter_map(|header| header.to_str().ok());
    let bearer = texts.flat_map(http_auth::parse_challenges).flatten().find_map(|challenge| {
        let parameter = |name: &str| {
            let found = challenge.params.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
            found.map(|(_, value)| value.to_unescaped())
        };
        let realm = parameter("realm").filter(|_| challenge.scheme.eq_ignore_ascii_case("bearer"))?;
        Some(Challenge::Bearer { realm: realm.parse().ok()?, service: parameter("service") })
    });
    bearer.or_else(|| headers.iter().next().map(|_| Challenge::Basic))
}
