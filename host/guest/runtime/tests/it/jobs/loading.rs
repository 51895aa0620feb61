//! A policy's queues and a component's job handler belong together.

use super::*;
use numax_runtime::{Artifact, ModuleKind, ModuleOptions};

fn artifact(guest: Guest, policy: &str) -> Artifact {
    Artifact::read(&guest.path(), crate::node::policy(policy), ModuleOptions::default()).unwrap()
}

#[test]
fn a_queue_without_a_handler_is_refused() {
    let error = artifact(Guest::Web, "[queues.mail]").load(&engine()).unwrap_err().to_string();
    assert!(error.contains("declares [queues.mail], but the component has no job handler"), "{error}");
}

#[tokio::test]
async fn a_handler_without_a_queue_fails_the_check_and_is_loaded_with_a_warning() {
    let error = artifact(Guest::Jobs, "").check_queues().unwrap_err().to_string();
    assert!(error.contains("add a section [queues.NAME]"), "{error}");
    assert_eq!(
        load(Guest::Jobs, "jobs-no-queue", OPEN).kind(),
        ModuleKind { http: true, ..ModuleKind::default() }
    );
    logged("jobs-no-queue", "its policy declares no queue", 1).await;
}

#[test]
fn a_module_may_have_only_jobs() {
    let worker = artifact(Guest::Worker, "[queues.mail]");
    worker.check_queues().unwrap();
    assert!(worker.least_policy(false).contains("\n# [queues.mail]\n"));
    assert_eq!(worker.load(&engine()).unwrap().kind(), ModuleKind { job: true, ..ModuleKind::default() });
}
