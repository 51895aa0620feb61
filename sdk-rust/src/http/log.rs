//! Logs the errors of a request.

use super::{Method, Request, Uri};
use std::cell::RefCell;
use std::error::Error;

thread_local!(static REQUEST: RefCell<Option<(Method, Uri)>> = const { RefCell::new(None) });

/// Names this request in the following lines. An error has no stack that would show where it arose.
pub(super) fn begin(request: &Request) {
    REQUEST.set(Some((request.method().clone(), request.uri().clone())));
}

pub(crate) fn error(error: &dyn Error) {
    message(&with_causes(error));
}

/// The query is left out, because it can contain secrets.
pub(crate) fn message(text: &str) {
    REQUEST.with_borrow(|request| match request {
        Some((method, uri)) => eprintln!("{method} {}: {text}", uri.path()),
        None => eprintln!("{text}"),
    });
}

pub(super) fn with_causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        // Some errors quote their cause themselves.
        let said = cause.to_string();
        if !text.contains(&said) {
            text = format!("{text}: {said}");
        }
        source = cause.source();
    }
    text
}
