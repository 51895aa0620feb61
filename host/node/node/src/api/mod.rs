//! Answers operators: the traits of [`numax_api_types`], implemented for [`Modules`](crate::Modules).

pub(crate) mod control;
pub(crate) mod copies;
pub(crate) mod enqueue;
pub(crate) mod import;
pub(crate) mod introspect;
pub(crate) mod jobs;
pub(crate) mod meters;
pub(crate) mod node_facts;
pub(crate) mod release_claim;
pub(crate) mod release_lock;
pub(crate) mod retire;
pub(crate) mod undo;
