//! What a request says of itself.

use super::body::part;
use super::{HttpError, Request, Result};
use std::fmt::Display;
use std::io;
use std::str::FromStr;

/// Shorter ways to what most handlers ask a request for.
pub trait RequestExt {
    /// The method and the decoded segments of the path, for a `match`: `["PUT", "languages", "go"]`. HEAD is a GET.
    fn route(&self) -> Vec<&str>;

    /// A parameter of the query.
    ///
    /// # Errors
    /// 400 when it is no `T`.
    fn query<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>>;

    /// A header as text; `None` also when it is none.
    fn header(&self, name: &str) -> Option<&str>;

    /// A cookie.
    fn cookie(&self, name: &str) -> Option<&str>;

    /// The body, read from JSON.
    ///
    /// # Errors
    /// 400 when it is no JSON of a `T`, 413 beyond 1 MiB.
    #[cfg(feature = "json")]
    fn json<T: serde::de::DeserializeOwned>(&self) -> Result<T>;

    /// The body, part by part, however large it is. To wait for a part ends the turn.
    fn chunks(&self) -> impl Iterator<Item = io::Result<Vec<u8>>>;
}

impl RequestExt for Request {
    fn route(&self) -> Vec<&str> {
        let path = self
            .body()
            .route
            .get_or_init(|| self.uri().path().split('/').filter(|s| !s.is_empty()).map(decoded).collect());
        let method = if self.method() == "HEAD" { "GET" } else { self.method().as_str() };
        std::iter::once(method).chain(path.iter().map(String::as_str)).collect()
    }

    fn query<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>> {
        let pairs = self.uri().query().unwrap_or_default().split('&');
        let found =
            pairs.map(|pair| pair.split_once('=').unwrap_or((pair, ""))).find(|(n, _)| form(n) == name);
        let Some((_, text)) = found else { return Ok(None) };
        Ok(Some(form(text).parse().map_err(|e: T::Err| HttpError(400, format!("{name}: {e}")))?))
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.headers().get(name)?.to_str().ok()
    }

    fn cookie(&self, name: &str) -> Option<&str> {
        let mut cookies = self
            .headers()
            .get_all("cookie")
            .iter()
            .filter_map(|c| c.to_str().ok())
            .flat_map(|c| c.split(';'));
        cookies.find_map(|cookie| cookie.trim().strip_prefix(name)?.strip_prefix('='))
    }

    #[cfg(feature = "json")]
    fn json<T: serde::de::DeserializeOwned>(&self) -> Result<T> {
        if self.body().rest.is_some() {
            Err(HttpError(413, "the body is larger than 1 MiB"))?;
        }
        Ok(serde_json::from_slice(self.body().bytes())
            .map_err(|e| HttpError(400, format!("the body: {e}")))?)
    }

    fn chunks(&self) -> impl Iterator<Item = io::Result<Vec<u8>>> {
        let body = self.body();
        let first = (!body.bytes.is_empty()).then(|| Ok(body.bytes.clone()));
        first.into_iter().chain(std::iter::from_fn(|| part(&mut *body.rest.as_ref()?.borrow_mut())))
    }
}

/// A name or value of a query, where a `+` is a space.
fn form(text: &str) -> String {
    decoded(&text.replace('+', " "))
}

/// Undoes percent-encoding. What is no valid escape stays as it is; bytes that are not UTF-8 become U+FFFD.
fn decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut out = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let digit = |at: usize| char::from(*part.as_bytes().get(at)?).to_digit(16);
        // Two hexadecimal digits fit a byte.
        let (byte, length) =
            digit(0).zip(digit(1)).map_or((b'%', 0), |(high, low)| ((high * 16 + low) as u8, 2));
        out.push(byte);
        out.extend(&part.as_bytes()[length..]);
    }
    String::from_utf8_lossy(&out).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn get(target: &str) -> Request {
        let cookies = "a=1; session=x=y";
        ::http::Request::get(target).header("cookie", cookies).body("".into()).unwrap()
    }

    #[test]
    fn routes_are_decoded_after_they_are_split() {
        assert_eq!(get("/a%2Fb//%C3%A4%zz?c/d").route(), ["GET", "a/b", "ä%zz"]);
        let mut head = get("/");
        *head.method_mut() = ::http::Method::HEAD;
        assert_eq!(head.route(), ["GET"]);
    }

    #[test]
    fn parameters_are_typed() {
        let request = get("/?by=3&who=a+b%2Bc&flag");
        assert_eq!(request.query("by").unwrap(), Some(3_u64));
        assert_eq!(request.query::<String>("who").unwrap().as_deref(), Some("a b+c"));
        assert_eq!(request.query::<String>("flag").unwrap().as_deref(), Some(""));
        assert_eq!(request.query::<u8>("none").unwrap(), None);
        assert!(request.query::<u8>("who").unwrap_err().to_string().starts_with("who: "));
    }

    #[test]
    fn cookies_are_found_by_their_whole_name() {
        assert_eq!(get("/").cookie("session"), Some("x=y"));
        assert_eq!(get("/").cookie("sess"), None);
    }
}
