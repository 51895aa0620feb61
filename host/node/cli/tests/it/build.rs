//! `numax build`: what it leaves alone, and how the components that it makes behave on a node.

use super::new::{home, numax, there};
use super::program::Running;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;

const POLICY: &str = "version = 1\n[capabilities]\nnetwork.serve = true\nrandom = true\n";

fn write(project: &Path, file: &str, content: impl AsRef<[u8]>) {
    let path = project.join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// Runs the project's component. Returns the node and its address.
fn serve(project: &Path, flags: &[&str]) -> (Running, String) {
    let mut run = super::program::numax(project);
    run.args(["run", "dist/app.wasm", "--http", "127.0.0.1:0"]).args(flags).envs(home());
    let mut node = Running::of(project, "node", run);
    let address = node.line("listening on http://").rsplit("http://").next().unwrap().to_owned();
    (node, address)
}

/// Posts a form, and returns the status and the body. HTTP/1.0, so that the response is not chunked.
fn post(address: &str, path: &str, body: &[u8]) -> (u16, Vec<u8>) {
    let mut stream = TcpStream::connect(address).unwrap();
    let headers = "host: test\r\ncontent-type: multipart/form-data; boundary=xyz";
    write!(stream, "POST {path} HTTP/1.0\r\n{headers}\r\ncontent-length: {}\r\n\r\n", body.len()).unwrap();
    stream.write_all(body).unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    let body = response.split_off(response.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4);
    (String::from_utf8_lossy(&response[9..12]).parse().unwrap(), body)
}

/// A form with a text field and these files, and what the app `uploads` responds to it.
fn form(files: &[&[u8]]) -> (Vec<u8>, Vec<u8>) {
    let part = "--xyz\r\nContent-Disposition: form-data; name=";
    let mut body = format!("{part}\"tea\"\r\n\r\ngrün\r\n").into_bytes();
    let mut listed = Vec::from("tea\ngrün");
    for (i, file) in files.iter().enumerate() {
        let headers = format!("{part}\"f\"; filename=\"茶{i}\"\r\nContent-Type: image/png\r\n\r\n");
        body.extend([headers.as_bytes(), file, b"\r\n"].concat());
        listed.extend([format!("f 茶{i} image/png\n").as_bytes(), file].concat());
    }
    body.extend(b"--xyz--\r\n");
    (body, listed)
}

#[test]
fn javascript_uploads_arrive_intact() {
    if !there("node") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let project = &folder.path().join("app");
    write(project, "main.js", include_str!("../apps/uploads/main.js"));
    write(project, "policy.toml", POLICY);
    numax(project, "build").expect(0, &[]);
    let (node, address) = serve(project, &[]);

    let every_byte: Vec<u8> = (0..=255).rev().collect();
    let small = form(&[b"abc", b"", &every_byte, b"\r\n--xy\r\n\r\n"]);
    let large = form(&[&every_byte.repeat(12_000_000 / 256), &vec![0xff; 200_000]]);
    for (body, listed) in [&small, &large] {
        for path in ["/direct", "/response", "/encoded-response", "/encoded-request"] {
            let (status, got) = post(&address, path, body);
            let start = String::from_utf8_lossy(&got[..got.len().min(200)]);
            assert!(status == 200 && got == *listed, "{path}, {} bytes: {status} {start:?}", body.len());
        }
    }
    let (status, error) = post(&address, "/direct", &small.0[..300]);
    assert!(status == 400 && error.ends_with(b"ends before its closing boundary"), "{status}");

    // Only encoding a form needs the grant for random numbers.
    drop(node);
    write(project, "dist/app.policy.toml", POLICY.replace("random = true\n", ""));
    let (_node, address) = serve(project, &[]);
    assert_eq!(post(&address, "/direct", &small.0), (200, small.1));
}

#[test]
fn python_has_no_secret_from_the_build() {
    if !there("python3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let project = &folder.path().join("app");
    write(project, "app.py", include_str!("../apps/frozen/app.py"));
    write(project, "pyproject.toml", "[project]\ndependencies = ['flask==3.1.2']\n");
    let grants = "time = true\nenv = ['SECRET_KEY', 'FLASK_TEA', 'REGION']\n";
    write(project, "policy.toml", [POLICY, grants].concat());
    numax(project, "build").expect(0, &["app.py:9 reads SECRET_KEY", "ends with KeyError('REGION')"]);
    let flags = ["--env", "SECRET_KEY=hunter2", "--env", "FLASK_TEA=green", "--env", "REGION=north"];
    let (node, address) = serve(project, &flags);
    assert_eq!(post(&address, "/settings", b""), (200, b"hunter2 green north".into()));
    let [first, second] = [(); 2].map(|()| post(&address, "/token", b""));
    assert!(first.0 == 200 && second.0 == 200 && first != second, "{first:?} {second:?}");
    drop(node);

    // A top level that fails in an instance fails its request.
    let (mut node, address) = serve(project, &[]);
    assert_eq!(post(&address, "/settings", b"").0, 500);
    node.line("KeyError");
    drop(node);

    write(project, "server.key", "secret");
    write(project, "app.py", "import os\nopen('/app/server.key')\nKEY = os.urandom(8)\ndef run(): pass\n");
    numax(project, "build")
        .expect(1, &["app.py:3 draws other random bytes", "the top level reads server.key"]);
    write(project, "app.py", "import os\nKEY = os.environ['KEY']\nimport absent\ndef run(): pass\n");
    numax(project, "build").expect(1, &["No module named 'absent'"]);
}

#[test]
fn python_keeps_a_top_level_without_secrets_in_the_snapshot() {
    if !there("python3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let project = &folder.path().join("app");
    let app = "import os, random\n\
               os.environ.setdefault('MODE', 'test')\n\
               generators = {'/seeded': random.Random(7), '/unseeded': random.Random()}\n\
               def http(request): return str(generators[request.path].random())\n";
    write(project, "app.py", app);
    write(project, "policy.toml", POLICY);
    let built = numax(project, "build").expect(0, &[]);
    assert!(!built.err.contains("each instance"), "{}", built.err);
    let (node, address) = serve(project, &[]);
    let [first, second] = [(); 2].map(|()| post(&address, "/unseeded", b""));
    assert!(first.0 == 200 && second.0 == 200 && first != second, "{first:?} {second:?}");
    assert_eq!(post(&address, "/seeded", b""), (200, b"0.32383276483316237".into()));
    drop(node);

    // The build did not know of this grant, so the snapshot would ignore the variable.
    let granted = [POLICY, "env = ['MODE']\n"].concat();
    write(project, "dist/app.policy.toml", &granted);
    numax(project, "run dist/app.wasm --http 127.0.0.1:0 --env MODE=production")
        .expect(1, &["app would ignore MODE, because app.py:2"]);
    fs::remove_dir_all(project.join("dist")).unwrap();
    write(project, "policy.toml", granted);
    numax(project, "build").expect(0, &["reads MODE, so each instance runs"]);
}

#[test]
fn foreign_files_survive_new_and_build() {
    if !there("python3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let project = &folder.path().join("app");
    let staying = [
        "README.md",
        ".numax/sdk/notes.txt",
        ".numax/locks/build-app-python",
        ".numax/build/app-python/source/notes.txt",
        ".numax/build/app-python/packages/notes.txt",
        ".numax/build/app-python/site-packages/notes.txt",
        ".numax/build/app-python/bytecode/app/notes.txt",
        "dist/app.wasm.part",
        "dist/app.public/.numax-part",
        "dist/app.public/photos/1.jpg",
    ];
    let moving = [
        (".numax/sdk/numax/http.py", ".numax/.numax-backup/http.py"),
        ("dist/app.wasm", "dist/.numax-backup/app.wasm"),
        ("dist/app.public/index.html", "dist/.numax-backup/index.html"),
    ];
    let files = [&staying.map(|file| (file, file))[..], &moving].concat();
    let content = b"\0asm\xff, not from numax";
    files.iter().for_each(|(file, _)| write(project, file, content));

    let made = numax(folder.path(), "new app --lang python");
    let built = numax(project, "build");
    let is_lost = |file: &&str| !fs::read(project.join(file)).is_ok_and(|there| there == content);
    assert_eq!(files.iter().map(|(_, after)| *after).filter(is_lost).collect::<Vec<_>>(), [""; 0]);
    made.expect(0, &[moving[0].1]);
    built.expect(0, &[moving[1].1, moving[2].1, "photos/1.jpg"]);

    numax(project, "build --out app.py").expect(1, &["app.py exists and is not a WebAssembly file"]);
    write(project, "dist/app.policy.toml", content);
    numax(project, "build").expect(1, &["was edited"]);
    assert!(!is_lost(&"dist/app.policy.toml"));
}
