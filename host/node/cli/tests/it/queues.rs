//! What `numax check` and `numax policy` say about queues.

use super::guests::built::built;
use super::program::run;
use std::fs;

#[test]
fn check_wants_a_handler_for_the_queues_and_a_queue_for_the_handler() {
    let folder = tempfile::tempdir().unwrap();
    let check = |guest: &str, policy: &str| {
        fs::copy(built().join(format!("examples/{guest}.wasm")), folder.path().join("app.wasm")).unwrap();
        fs::write(folder.path().join("app.policy.toml"), policy).unwrap();
        run(folder.path(), &["check", "app.wasm"])
    };
    let fitting = check("worker", "[queues.mail]").expect(0, &[]);
    assert!(fitting.out.contains("exports numax:runtime/job-handler"), "{}", fitting.out);
    check("worker", "").expect(1, &["app has a job handler", "[queues.NAME]"]);
    check("web", "[queues.mail]").expect(1, &["[queues.mail]", "no job handler"]);
}

#[test]
fn validate_lists_the_settings_of_queues_and_points_at_a_wrong_schedule_or_zone() {
    let folder = tempfile::tempdir().unwrap();
    let validate = |schedule: &str, zone: &str| {
        let policy = format!("[queues.report]\nschedule = '{schedule}'\ntimezone = '{zone}'\n");
        fs::write(folder.path().join("policy.toml"), policy).unwrap();
        run(folder.path(), &["policy", "validate", "policy.toml"])
    };
    let valid = validate("0 3 * * *", "Europe/Berlin").expect(0, &[]);
    assert!(
        valid.out.contains("queues.report = { attempts = 15,") && valid.out.contains("Berlin"),
        "{}",
        valid.out
    );
    validate("0 25 * * *", "UTC").expect(1, &["policy.toml:2:", "five fields"]);
    validate("0 3 * * *", "Europe/Bonn").expect(1, &["policy.toml:3:", "is not a time zone"]);
}
