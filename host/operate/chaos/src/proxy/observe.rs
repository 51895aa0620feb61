//! What a node's response says about the module: whether the module handled the request, and whether it may have thrown.

use std::path::Path;

use http::{Method, Request, Response, StatusCode};
use percent_encoding::percent_decode_str;

use super::faults::buffer;
use super::{Body, Proxy, whole};

/// The header in which a node names the log line of a 500.
const ERROR_ID: &str = "numax-error-id";
/// The longest body that is compared with the default error pages, in bytes.
const MAX_ERROR_PAGE: usize = 4096;

/// A 500 with a body that an SDK or a router sends for an uncaught exception.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DefaultError {
    pub node: usize,
    /// The id of the log line. It is missing if the module has exceeded its log quota.
    pub id: Option<String>,
}

impl Proxy {
    /// Records a response if it is a [`DefaultError`], and returns it unchanged.
    pub(super) async fn record_default_error(&self, node: usize, response: Response<Body>) -> Response<Body> {
        if response.status() != StatusCode::INTERNAL_SERVER_ERROR {
            return response;
        }
        let (head, body) = response.into_parts();
        let page = match buffer(Request::new(body), MAX_ERROR_PAGE).await {
            Ok(buffered) => buffered.into_body(),
            Err(streamed) => return Response::from_parts(head, streamed.into_body()),
        };
        if is_default_error_page(&String::from_utf8_lossy(&page)) {
            let id = head.headers.get(ERROR_ID).and_then(|id| id.to_str().ok()).map(str::to_owned);
            self.0.lock().default_errors.insert(DefaultError { node, id });
        }
        Response::from_parts(head, whole(page))
    }

    /// The default errors of a node that have not been dismissed.
    pub(crate) fn default_errors(&self, node: usize) -> Vec<DefaultError> {
        self.0.lock().default_errors.iter().filter(|error| error.node == node).cloned().collect()
    }

    /// Forgets a response that the module has sent on purpose.
    pub(crate) fn dismiss(&self, error: &DefaultError) {
        self.0.lock().default_errors.remove(error);
    }
}

/// The SDKs send the first text. Go's recovery from a panic, Hono and Starlette send the second. The pages are Flask's and Django's.
fn is_default_error_page(page: &str) -> bool {
    matches!(page.trim(), "internal error" | "Internal Server Error")
        || page.contains("<title>500 Internal Server Error</title>")
        || page.contains("<title>Server Error (500)</title>")
}

/// Whether a node responds to this request with a file from `folder`, and so does not call the module.
pub(super) fn is_static(folder: &Path, method: &Method, path: &str) -> bool {
    if method != Method::GET && method != Method::HEAD {
        return false;
    }
    let file = folder.join(percent_decode_str(path).decode_utf8_lossy().trim_start_matches('/'));
    file.is_file() || file.join("index.html").is_file()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_read_of_an_existing_file_is_static() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["index.html", "a b.css"] {
            std::fs::write(folder.path().join(name), "").unwrap();
        }
        let read = |path| is_static(folder.path(), &Method::GET, path);
        assert_eq!(["/", "/a%20b.css", "/items"].map(read), [true, true, false]);
        assert!(!is_static(folder.path(), &Method::POST, "/"));
    }
}
