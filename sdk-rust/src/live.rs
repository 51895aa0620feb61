//! What shall become of the connection of the GET request that is being served, once it has been answered with success: the
//! host keeps it, and the instance is free.

use crate::{Doc, Named, Result, host};

/// Streams these values, to an `EventSource` or over a WebSocket: all of them first, then what changes.
///
/// # Errors
/// `Invalid` where no request is being served.
pub fn follow(values: impl Named) -> Result {
    follow_in(&values, false)
}

/// Streams only what changes from now on.
///
/// # Errors
/// As [`follow`].
pub fn news(values: impl Named) -> Result {
    follow_in(&values, true)
}

fn follow_in<V: Named>(values: &V, news: bool) -> Result {
    Ok(host::live::follow(V::FAMILY, &values.keys(), news)?)
}

/// Makes the WebSocket an editor of this document, under this name. Without `write` it may read.
///
/// # Errors
/// As [`follow`].
pub fn edit(doc: Doc<'_>, write: bool, name: impl AsRef<str>) -> Result {
    Ok(host::live::edit(doc.0, write, name.as_ref())?)
}

/// Passes on what modules publish on these topics. With `send`, what the browser sends becomes a POST to the same address,
/// and the answer goes back to it.
///
/// # Errors
/// As [`follow`].
pub fn listen(topics: impl AsRef<str>, send: bool) -> Result {
    Ok(host::live::listen(topics.as_ref(), send)?)
}

/// Has the guest asked again at once when this value changes, or this entry of it: the rights of a user, for example.
///
/// # Errors
/// As [`follow`].
pub fn recheck<V: Named>(value: V, entry: Option<&str>) -> Result {
    Ok(host::live::recheck(V::FAMILY, &value.keys(), entry)?)
}
