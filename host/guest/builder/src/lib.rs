//! Guest projects: how a folder of Rust, Go, JavaScript or Python becomes one component.
//!
//! [`build`] finds the language of a project, runs that language's own tools, turns what they made into a component
//! and puts a policy file beside it. The WIT package and the preview-1 adapter are inside this crate, so nothing is fetched
//! but the language's own packages.
//!
//! Who does what:
//! - [`new`]: a new project, out of `templates/`;
//! - [`wit`]: the WIT package in the binary, as files and as parsed worlds;
//! - [`lang`]: one [`lang::Toolchain`] per language;
//! - [`cache`]: components by the content of everything that went into them;
//! - [`component`]: core module → component;
//! - [`sdk`]: the SDKs themselves, for projects anywhere;
//! - [`policy`]: the policy file beside the output, [`grant`]: what is added to it;
//! - [`files`]: what the node serves beside the module;
//! - `output`: replaces files without losing those that numax did not write;
//! - [`tools`]: the programs that all this needs;
//! - [`watch`]: whether a project's files have changed.
//!
//! What generates the SDKs' committed bindings is the example `generate`.

mod build;
pub mod cache;
pub mod component;
mod context;
mod digest;
mod error;
mod exec;
pub mod files;
pub mod grant;
pub mod lang;
pub mod new;
mod output;
pub mod policy;
mod project;
pub mod sdk;
mod snapshot;
pub mod tools;
mod uses;
pub mod watch;
pub mod wit;

pub use build::{BuildOutput, build};
pub use context::{BuildCtx, BuildOptions, Progress};
pub use error::BuildError;
pub use exec::stop;
pub use lang::{Language, detect};
pub use project::Project;
