//! What shall become of the connection of the GET request that is being served, once it has been answered with success: the
//! host keeps it, and the instance is free.

use crate::{Doc, Error, Named, Result, host};

/// Streams these values, to an `EventSource` or over a WebSocket: all of them first, then what changes.
///
/// # Errors
/// `Invalid` where no request is being served, and for a key that ends in `*`.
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
    let keys = values.keys();
    // The host takes a pattern, and a key may contain a user's input.
    if V::IS_SINGLE && keys.ends_with('*') {
        let reason = "the key ends in *, so it would select other keys too; to follow a prefix, use Maps(prefix) or the like";
        return Err(Error::Invalid(reason.to_owned()));
    }
    Ok(host::live::follow(V::FAMILY, &keys, news)?)
}

/// Makes the WebSocket an editor of this document, under this name. Without `write` it may read.
///
/// # Errors
/// As [`follow`].
pub fn edit(doc: Doc<'_>, write: bool, name: impl AsRef<str>) -> Result {
    Ok(host::live::edit(doc.0, write, name.as_ref())?)
}

/// Passes on what modules publish on one topic. With `send`, what the browser sends becomes a POST to the same address,
/// and the answer goes back to it.
///
/// # Errors
/// `Invalid` where no request is being served, and for a topic that contains `*` or `>`.
pub fn listen(topic: impl AsRef<str>, send: bool) -> Result {
    // The host takes a pattern, and a topic may contain a user's input.
    if topic.as_ref().contains(['*', '>']) {
        let reason = "a topic cannot contain * or >; to listen to a pattern, use live::listen_pattern";
        return Err(Error::Invalid(reason.to_owned()));
    }
    listen_pattern(topic, send)
}

/// The same for a pattern: `*` stands for one segment, and a last `>` for the rest. Do not build the pattern from user input.
///
/// # Errors
/// `Invalid` where no request is being served, and for a malformed pattern.
pub fn listen_pattern(topics: impl AsRef<str>, send: bool) -> Result {
    Ok(host::live::listen(topics.as_ref(), send)?)
}

/// Counts this value, or this entry of it, as read. The node repeats the request when anything that the handler has read changes.
/// An [`expiring::Key`](crate::expiring::Key) also counts as changed when its value expires.
///
/// # Errors
/// As [`follow`].
pub fn recheck<V: Named>(value: V, entry: Option<&str>) -> Result {
    Ok(host::live::recheck(V::FAMILY, &value.keys(), entry)?)
}
