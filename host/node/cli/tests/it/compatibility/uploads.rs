//! Modules that were uploaded to a node of an earlier release.

use serde_json::json;

use super::{RELEASES, unpack};
use crate::api::support::{Site, until};

#[test]
fn an_uploaded_module_starts_and_can_go_back_to_its_previous_version() {
    // The first release had no uploads. Later ones are covered by the releases in `app_data`.
    for release in &RELEASES[1..2] {
        let site = Site::new();
        let folder = unpack(release, &["uploads"]);
        let datastore = folder.path().join("uploads");
        let record = std::fs::read(datastore.join("uploaded-modules/web/module.json")).unwrap();
        let record: serde_json::Value = serde_json::from_slice(&record).unwrap();

        let node = site.serve(datastore.to_str().unwrap(), "");
        until("the module runs", || node.get("modules/web")["state"] == "running");
        assert_eq!(node.get("modules/web")["version"], record["active"]);
        node.page("/").expect(200, "counter 0 größe");
        node.page("/version.txt").expect(200, "version 2");

        let previous = json!({ "version": record["previous"] }).to_string();
        node.call("POST modules/web/activate", previous).expect(200, "");
        node.page("/version.txt").expect(200, "version 1");
    }
}
