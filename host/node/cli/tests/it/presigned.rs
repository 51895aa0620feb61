//! The presigned URLs of `docs/guides/blobs.md`, against an S3 server that checks signatures.

use std::process::Command;

use numax_testing::{S3Server, has_tool};

use crate::api::support::{Site, fetch, send};
use crate::new::numax;
use crate::program::Running;

const GUIDE: &str = include_str!("../../../../../docs/guides/blobs.md");

fn between(start: &str, end: &str) -> &'static str {
    let section = GUIDE.split_once("## Large files in an object store").unwrap().1;
    section.split_once(start).unwrap().1.split_once(end).unwrap().0
}

#[test]
fn the_guides_urls_upload_and_download_and_allow_nothing_else() {
    if !has_tool("node") || !has_tool("curl") {
        return;
    }
    let Some(server) = S3Server::start() else { return };
    let site = Site::new();
    let app = site.path().join("app");
    let run = |program: &str, arguments: &[&str]| {
        let output = Command::new(program).args(arguments).current_dir(&app).output().unwrap();
        assert!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    numax(site.path(), "new app --lang js").expect(0, &[]);
    site.write("app/main.js", between("```js\n", "```"));
    site.write("app/policy.toml", between("```toml\n", "```"));
    run("npm", &["install", between("`npm install ", "`")]);
    numax(&app, "build --quiet").expect(0, &[]);
    let line = format!(
        "run dist/app.wasm --http 127.0.0.1:0 --env BUCKET_URL={}/{} --env BUCKET_REGION=us-east-1 \
         --env BUCKET_KEY_ID={} --env BUCKET_SECRET={}",
        server.endpoint(),
        S3Server::BUCKET,
        S3Server::ACCESS_KEY,
        S3Server::SECRET_KEY
    );
    let mut node = Running::start(&app, "node", &Vec::from_iter(line.split(' ')));
    let listening = node.line("listening on http://");
    let address = listening.rsplit("http://").next().unwrap();

    let created = send(address, "POST /files?name=talk.mp4 HTTP/1.0\r\nhost: test\r\n\r\n", &[]);
    let created = created.expect(200, "upload").json();
    let id = created["id"].as_str().unwrap();
    let upload = created["upload"].as_str().unwrap();
    let content = "a large file\n".repeat(500_000);
    site.write("app/talk.mp4", &content);
    let curl = |arguments: &[&str]| run("curl", &[&["-sS", "--noproxy", "*"][..], arguments].concat());
    for changed in [upload.replace(id, "other"), upload.replace("Expires=900", "Expires=901")] {
        assert!(curl(&["-X", "PUT", "-d", "x", &changed]).contains("SignatureDoesNotMatch"), "{changed}");
    }
    assert!(curl(&[upload]).contains("SignatureDoesNotMatch"));

    curl(&["--fail", "-T", "talk.mp4", upload]);
    assert!(std::fs::read_to_string(server.objects().join(id)).unwrap() == content);
    assert!(curl(&["--fail", "-L", &format!("http://{address}/files/{id}")]) == content);
    fetch(address, "/files/other").expect(404, "no such file");
}
