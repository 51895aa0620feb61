//! The exporter of a build without the feature `export`. Tracing is never on, so only [`start`] is ever called.

use crate::context::TraceId;
use crate::record::Record;
use crate::settings::{Settings, StartError};

pub(crate) fn start(variables: &dyn Fn(&str) -> Option<String>, _: Option<&str>) -> Result<bool, StartError> {
    match Settings::read(variables) {
        Ok(None) => Ok(false),
        _ => Err(StartError("this numax was built without the Cargo feature `traces`".to_owned())),
    }
}

pub(crate) fn stop() {}

pub(crate) fn samples(_: TraceId, _: Option<bool>) -> bool {
    false
}

pub(crate) fn new_trace_id() -> u128 {
    0
}

pub(crate) fn new_span_id() -> u64 {
    0
}

pub(crate) fn export(_: Record, _: Option<&http::HeaderValue>) {}
