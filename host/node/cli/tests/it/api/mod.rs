//! The API, and the commands that use it, against real nodes.

mod access;
mod backups;
mod checks;
mod claims;
mod clocks;
mod copies;
mod curl;
#[cfg(feature = "dashboard")]
mod dashboard;
pub(crate) mod database;
mod database_serial;
mod deploy;
mod extended;
mod failed_log;
mod history;
mod import;
mod job_failures;
mod jobs;
mod keys;
mod locks;
mod members;
mod modules;
mod no_restore;
mod policy_checks;
mod readiness;
mod recovery;
mod releases;
mod retire;
mod short_forms;
pub mod sql;
mod status;
pub mod support;
mod tables;
mod undo;
mod variables;
mod voters;

#[cfg(not(feature = "dashboard"))]
#[test]
fn a_program_without_the_dashboard_says_how_to_get_it() {
    let site = support::Site::new();
    site.write("numax.toml", "[dashboard]\nlisten = '127.0.0.1:0'\n");
    for command in ["serve", "run", "config validate"] {
        site.numax(command).expect(2, &["numax.toml", "--features dashboard"]);
    }
}

#[test]
fn the_openapi_document_matches_the_handlers() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/api/openapi.yaml");
    let generated = numax_admin::openapi_yaml().unwrap();
    if std::env::var_os("UPDATE_OPENAPI").is_some() {
        std::fs::write(path, &generated).unwrap();
    }
    let stored = std::fs::read_to_string(path).unwrap();
    assert!(stored == generated, "docs/api/openapi.yaml is out of date; run this test with UPDATE_OPENAPI=1");
    for reference in generated.lines().filter_map(|line| line.split_once("$ref: '#/components/")) {
        let name = reference.1.trim_end_matches('\'').rsplit('/').next().unwrap();
        assert!(generated.contains(&format!("\n    {name}:\n")), "{name} is not defined");
    }
}
