//! The data that a span hands to the exporter.

use std::borrow::Cow;
use std::time::SystemTime;

use crate::context::SpanRef;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Internal,
    Server,
    Client,
    /// Continues the work of a span on another node, or runs a job.
    Consumer,
}

#[derive(Debug)]
pub(crate) enum Value {
    Number(i64),
    Text(Cow<'static, str>),
}

/// The data of a sampled span.
#[derive(Debug)]
pub(crate) struct Record {
    pub(crate) span: SpanRef,
    /// Zero for the root of a trace.
    pub(crate) parent: u64,
    /// The span that caused this one.
    pub(crate) link: Option<SpanRef>,
    pub(crate) kind: Kind,
    pub(crate) name: Cow<'static, str>,
    pub(crate) start: SystemTime,
    /// None if the span ends when it is dropped.
    pub(crate) end: Option<SystemTime>,
    pub(crate) attributes: Vec<(&'static str, Value)>,
    pub(crate) error: Option<Cow<'static, str>>,
}
