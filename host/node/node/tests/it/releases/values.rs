//! The values of variables that an upload or a release replaces are deleted from disk.

use numax_api_types::{RuntimeControl, Upload, UploadMode};

use super::site::{App, Site};

#[tokio::test(flavor = "multi_thread")]
async fn replaced_values_leave_the_disk() {
    let site = Site::new();
    let app = App::of("web", "one", &["TOKEN"]);
    let a = site.start("a", &[]).await;
    let stored = || {
        let versions = std::fs::read_dir(site.world.path("a/uploaded-modules/app")).unwrap();
        String::from_iter(
            versions.flat_map(|it| std::fs::read_to_string(it.unwrap().path().join("version.json"))),
        )
    };
    for value in ["first-secret", "second-secret"] {
        let upload = Upload { env: [("TOKEN".to_owned(), value.to_owned())].into(), ..app.upload() };
        a.modules.upload_module("app".to_owned(), upload, UploadMode::Activate).await.unwrap();
    }
    assert!(stored().contains("second-secret") && !stored().contains("first-secret"));
    site.set_secret("a", "TOKEN");
    site.deploy(&a, &app).await;
    assert!(stored().contains("TOKEN") && !stored().contains("secret"), "{}", stored());
    a.stop().await;
}
