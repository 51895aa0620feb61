//! What is refused at load, and the policy that `policy init` writes.

use super::{named, path};
use crate::guests::Guest;
use crate::node::{OPEN, engine, engine_with, policy};
use numax_policy::Handler;
use numax_runtime::{Artifact, Deterministic, Module};

/// Why a component with this import is refused, although its policy allows WASI 0.3.
fn refusal(import: &str) -> String {
    let component = wat::parse_str(format!(r#"(component (import "{import}" (instance)))"#)).unwrap();
    Artifact::new(component, policy("wasi = '0.3'"), named("app")).unwrap().check().unwrap_err().to_string()
}

#[test]
fn imports_that_are_not_linked_are_refused_by_name() {
    for (import, advice) in [
        ("wasi:filesystem/types@0.3.0", "this node offers wasi:filesystem/types@0.2.12"),
        ("wasi:sockets/types@0.3.0", "unknown to this node"),
        ("wasi:clocks/timezone@0.3.0", "unknown to this node"),
        ("wasi:http/types@0.3.0-rc-2026-03-15", "a release candidate"),
        ("wasi:http/handler@0.3.0", "compose it with a service"),
    ] {
        let error = refusal(import);
        assert!(error.contains(import) && error.contains(advice), "{error}");
    }
}

#[test]
fn a_component_needs_the_policy_key_which_init_writes() {
    for (guest, handler) in [(Guest::Turns, Handler::Service), (Guest::Command, Handler::Run)] {
        let error = Module::load(&engine(), path(guest), policy(OPEN), named("app")).unwrap_err().to_string();
        assert!(error.contains("@0.3.0") && error.contains("add the line wasi = \"0.3\""), "{error}");
        let artifact = Artifact::without_policy(&path(guest)).unwrap();
        artifact.check().unwrap();
        assert_eq!(artifact.handlers(), [handler]);
        let least = policy(&artifact.least_policy(false));
        assert_eq!(least.stores().is_empty(), guest == Guest::Command);
        Module::load(&engine(), path(guest), least, named("app")).unwrap();
    }
}

#[test]
fn a_deterministic_run_refuses_it() {
    let engine = engine_with(|config| config.deterministic = Some(Deterministic::new(1)));
    let error =
        Module::load(&engine, path(Guest::Command), policy("wasi = '0.3'"), named("app")).unwrap_err();
    assert!(error.to_string().contains("without --deterministic"), "{error}");
}
