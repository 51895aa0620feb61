//! Files that a module's folder has: what browsers make of them, and what nobody gets.

use crate::client::{Answer, Client, ask, get};
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine, new_engine, policy, soon};
use crate::server::{Server, serve, serve_on};
use numax_runtime::{Engine, Module, ModuleOptions};
use std::fs;
use std::path::Path;

/// A folder `public`, and something beside it.
fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let public = folder.path().join("public");
    fs::create_dir_all(public.join("docs")).unwrap();
    fs::create_dir_all(public.join("bare")).unwrap();
    fs::write(folder.path().join("secret"), "secret").unwrap();
    for (name, text) in [
        ("index.html", "<h1>hello</h1>"),
        ("docs/index.html", "docs"),
        ("a b.css", "body {}"),
        ("digits.txt", "0123456789"),
        ("instance", "a file"),
        (".env", "secret"),
        ("empty", ""),
    ] {
        fs::write(public.join(name), text).unwrap();
    }
    folder
}

/// The guest in the folder, whose files are its own.
fn module(engine: &Engine, name: &str, folder: &Path) -> Module {
    let component = folder.join("web.wasm");
    fs::copy(Guest::Web.path(), &component).unwrap();
    fs::rename(folder.join("public"), folder.join("web.public")).unwrap();
    let options = ModuleOptions { name: name.to_owned(), ..ModuleOptions::default() };
    Module::load(engine, component, policy(&format!("{OPEN}[http]\nfiles = \"public\"\n")), options).unwrap()
}

async fn web(node: &Node, name: &str, folder: &Path) -> Server {
    serve(node, module(&engine(), name, folder)).await
}

fn header<'a>(answer: &'a Answer, name: &str) -> &'a str {
    answer.head.header(name).unwrap_or_default()
}

#[tokio::test]
async fn a_file_comes_before_the_module_and_takes_no_instance() {
    let node = Node::new();
    let folder = folder();
    let server = web(&node, "files", folder.path()).await;
    for (path, kind, text) in [
        ("/", "text/html; charset=utf-8", "<h1>hello</h1>"),
        ("/a%20b.css?v=1", "text/css; charset=utf-8", "body {}"),
        ("/docs/", "text/html; charset=utf-8", "docs"),
        ("/instance", "application/octet-stream", "a file"),
        ("/empty", "application/octet-stream", ""),
    ] {
        let answer = get(server.addr(), path).await;
        let told = (answer.status(), header(&answer, "content-type"), answer.text());
        assert_eq!(told, (200, kind, text.to_owned()), "{path}");
    }
    // What is no file is the module's, and so is whatever is more than a question.
    assert_eq!(get(server.addr(), "/bytes?3").await.body, [0, 1, 2]);
    assert_eq!(ask(server.addr(), "POST", "/instance", "content-length: 0\r\n").await.text(), "1");
    let moved = get(server.addr(), "/docs?x=1").await;
    assert_eq!((moved.status(), header(&moved, "location")), (307, "/docs/?x=1"));
    assert_eq!(get(server.addr(), "/bare/").await.text(), "the guest has no such path");
}

#[tokio::test]
async fn nothing_else_of_the_machine_is_served() {
    let node = Node::new();
    let folder = folder();
    let public = folder.path().join("public");
    let link = |to: &Path, name: &str| numax_os::files::symlink(to, public.join(name)).unwrap();
    link(&folder.path().join("secret"), "link");
    link(folder.path(), "up");
    link(Path::new("/dev/zero"), "zeroes");
    link(Path::new("digits.txt"), "inside");
    let pipe = std::process::Command::new("mkfifo").arg(public.join("pipe")).status().unwrap();
    assert!(pipe.success());
    fs::create_dir_all(public.join("a/".repeat(32))).unwrap();
    let deep = format!("/{}file", "a/".repeat(32));
    fs::write(public.join(&deep[1..]), "deep").unwrap();
    let server = web(&node, "files-outside", folder.path()).await;
    for path in [
        &deep,
        "/docs/%2e%2e%2f%2e%2e%2fsecret",
        "/..%5csecret",
        "//secret",
        "/.env",
        "/link",
        "/up/secret",
        "/zeroes",
        "/pipe",
        "/dev/zero",
    ] {
        let answer = soon("an answer", get(server.addr(), path)).await;
        assert_eq!(answer.text(), "the guest has no such path", "{path}");
    }
    for path in ["/../secret", "/%2e%2e/secret", "/docs/../../secret"] {
        assert!(get(server.addr(), path).await.text().contains("no segment `..`"), "{path}");
    }
    assert_eq!(get(server.addr(), "/inside").await.text(), "0123456789");
}

#[tokio::test]
async fn long_text_files_are_compressed_for_a_client_that_accepts_it() {
    const GZIP: &str = "accept-encoding: gzip\r\n";
    let node = Node::new();
    let folder = folder();
    let text = "console.log('hello');\n".repeat(10_000);
    for name in ["public/app.js", "public/photo.png"] {
        fs::write(folder.path().join(name), &text).unwrap();
    }
    let server = web(&node, "files-gzip", folder.path()).await;
    let addr = server.addr();
    let packed = ask(addr, "GET", "/app.js", GZIP).await;
    assert_eq!((header(&packed, "content-encoding"), header(&packed, "vary")), ("gzip", "accept-encoding"));
    assert!(packed.body.len() < text.len() / 10);
    assert!(std::io::read_to_string(flate2::read::GzDecoder::new(&packed.body[..])).unwrap() == text);
    let head = ask(addr, "HEAD", "/app.js", GZIP).await;
    assert_eq!((header(&head, "content-encoding"), header(&head, "content-length")), ("gzip", ""));

    let known = format!("if-none-match: {}\r\n", header(&packed, "etag"));
    assert_eq!(ask(addr, "GET", "/app.js", &format!("{GZIP}{known}")).await.status(), 304);
    let plain = ask(addr, "GET", "/app.js", &known).await;
    assert!(plain.text() == text && header(&plain, "vary") == "accept-encoding");
    assert_eq!(ask(addr, "GET", "/app.js", &format!("{GZIP}range: bytes=0-6\r\n")).await.text(), "console");
    assert!(ask(addr, "GET", "/photo.png", GZIP).await.text() == text);
    assert_eq!(ask(addr, "GET", "/digits.txt", GZIP).await.text(), "0123456789");
}

#[tokio::test]
async fn browsers_keep_files_and_ask_for_parts() {
    let node = Node::new();
    let folder = folder();
    let server = web(&node, "files-parts", folder.path()).await;
    let addr = server.addr();
    let ask = |method, headers: String| async move { ask(addr, method, "/digits.txt", &headers).await };
    let head = ask("HEAD", String::new()).await;
    assert_eq!((head.status(), header(&head, "content-length")), (200, "10"));
    assert_eq!(header(&head, "cache-control"), "no-cache");
    let tag = header(&head, "etag");
    assert_eq!(ask("GET", format!("if-none-match: \"x\", W/{tag}\r\n")).await.status(), 304);
    assert_eq!(ask("GET", "if-none-match: \"x\"\r\n".to_owned()).await.text(), "0123456789");
    for (range, status, text, told) in [
        ("bytes=2-4", 206, "234", "bytes 2-4/10"),
        ("bytes=-1", 206, "9", "bytes 9-9/10"),
        ("bytes=10-", 416, "", "bytes */10"),
        ("bytes=0-1,4-5", 200, "0123456789", ""),
    ] {
        let part = ask("GET", format!("range: {range}\r\nif-range: {tag}\r\n")).await;
        assert_eq!(
            (part.status(), part.text().as_str(), header(&part, "content-range")),
            (status, text, told)
        );
    }
    assert_eq!(ask("GET", "range: bytes=2-4\r\nif-range: \"x\"\r\n".to_owned()).await.status(), 200);
    let file = folder.path().join("web.public/digits.txt");
    fs::write(&file, "new").unwrap();
    assert_eq!(ask("GET", format!("if-none-match: {tag}\r\n")).await.text(), "new");
    // A copy with its time, as on another node, is the same; unless a build gives all files that time.
    for (seconds, status) in [(1_700_000_000, 304), (1, 200)] {
        let copy = || {
            fs::write(&file, "new").unwrap();
            let time = std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
            fs::File::options().write(true).open(&file).unwrap().set_modified(time).unwrap();
        };
        copy();
        let before = ask("HEAD", String::new()).await;
        // A tick of the file system's clock.
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        copy();
        let known = format!("if-none-match: {}\r\n", header(&before, "etag"));
        assert_eq!(ask("GET", known).await.status(), status);
    }
}

#[tokio::test]
async fn large_files_come_whole_or_are_cut_off() {
    let node = Node::new();
    let folder = folder();
    let server = web(&node, "files-large", folder.path()).await;
    let large = folder.path().join("web.public/large");
    let bytes: Vec<u8> = (0..=250).cycle().take(20 << 20).collect();
    fs::write(&large, &bytes).unwrap();
    assert!(soon("a file", get(server.addr(), "/large")).await.body == bytes, "other bytes came");
    let written = fs::metadata(&large).unwrap().modified().unwrap();
    let replace_by_its_like = || {
        let new = large.with_extension("new");
        fs::write(&new, vec![0; bytes.len()]).unwrap();
        fs::File::options().write(true).open(&new).unwrap().set_modified(written).unwrap();
        fs::rename(new, &large).unwrap();
    };
    let date = |time| fs::File::options().write(true).open(&large).unwrap().set_modified(time).unwrap();
    let copy_over_it = || {
        fs::write(&large, vec![1; bytes.len()]).unwrap();
        date(std::time::UNIX_EPOCH);
    };
    let overwrite = || fs::write(&large, "another").unwrap();
    let changes: [(_, &dyn Fn()); 3] =
        [(written, &replace_by_its_like), (std::time::UNIX_EPOCH, &copy_over_it), (written, &overwrite)];
    for (time, change) in changes {
        date(time);
        // More of it than the system holds for a client who does not read.
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/large").await;
        client.head().await.unwrap();
        // Until the system's buffers are full, and a tick of the file system's clock.
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        change();
        assert!(soon("the end", client.rest()).await.len() < bytes.len(), "two versions in one answer");
    }
}

#[tokio::test]
async fn files_need_no_place_among_the_instances() {
    let node = Node::new();
    let folder = folder();
    let engine = new_engine(1);
    let module = module(&engine, "files-places", folder.path());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut held = Client::connect(server.addr()).await;
    held.request("GET", "/stall").await;
    held.head().await.unwrap();
    assert_eq!(get(server.addr(), "/bytes?1").await.status(), 503);
    assert_eq!(get(server.addr(), "/").await.status(), 200);
}

#[tokio::test]
async fn a_download_resumes_only_if_its_version_matches() {
    let node = Node::new();
    let folder = folder();
    let server = web(&node, "files-if-match", folder.path()).await;
    let whole = get(server.addr(), "/digits.txt").await;
    let tag = header(&whole, "etag");
    for (condition, status, text) in [
        ("\"stale\"".to_owned(), 412, ""),
        (format!("W/{tag}"), 412, ""),
        (format!("\"stale\"\r\nif-none-match: {tag}"), 412, ""),
        (format!("\"stale\"\r\nif-match: \"other\", {tag}"), 206, "89"),
        ("*".to_owned(), 206, "89"),
    ] {
        let headers = format!("range: bytes=8-\r\nif-match: {condition}\r\n");
        let part = ask(server.addr(), "GET", "/digits.txt", &headers).await;
        assert_eq!((part.status(), part.text().as_str()), (status, text), "{condition}");
    }
}

#[tokio::test]
async fn media_and_feeds_have_their_content_types() {
    let node = Node::new();
    let folder = folder();
    let server = web(&node, "files-types", folder.path()).await;
    for (name, kind) in [
        ("a.vtt", "text/vtt; charset=utf-8"),
        ("a.m4a", "audio/mp4"),
        ("a.MOV", "video/quicktime"),
        ("a.m3u8", "application/vnd.apple.mpegurl"),
        ("a.rss", "application/rss+xml"),
        ("a.xhtml", "application/xhtml+xml"),
    ] {
        fs::write(folder.path().join("web.public").join(name), "").unwrap();
        assert_eq!(header(&get(server.addr(), &format!("/{name}")).await, "content-type"), kind);
    }
}
