//! Snapshots in a bucket that holds other data, or that is overloaded.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};
use std::{fs, thread};

use numax_testing::S3Server;
use serde_json::json;

use crate::files::{assert_kept, put, tree, with_datastore};
use crate::program::{Running, run_with};

fn create(at: &Path, url: &str) -> String {
    let args = ["snapshot", "create", "--data", "data", "--snapshots", url];
    run_with(at, &args, &S3Server::variables()).expect(0, &[]).out.trim().to_owned()
}

/// What another node's upload of `id` looks like before its manifest arrives.
fn upload(dir: &Path, id: &str) {
    put(dir, &["rows.redb", "notes.txt"]);
    let mark = json!({ "numax_snapshot": id, "owner": "other", "files": ["rows.redb"], "uploads": [] });
    fs::write(dir.join("upload.json"), mark.to_string()).unwrap();
}

#[test]
fn only_objects_that_an_abandoned_mark_lists_are_removed() {
    let Some(server) = S3Server::start() else { return };
    let folder = with_datastore();
    let bucket = &server.objects();
    let nested = bucket.join("node-1").join(create(folder.path(), &server.url("node-1")));
    let foreign = [
        "postgres/base.tar",
        "photos/upload.json",
        "20200101T000000.000Z-00000000/rows.redb",
        "20200101T000000.000Z-00000001/rows.redb",
        "20200101T000000.000Z-00000001/upload.json",
    ];
    put(bucket, &foreign);
    let [abandoned, copied, active] = ["a", "b", "c"].map(|end| format!("20200101T000000.000Z-0000000{end}"));
    upload(&bucket.join(&abandoned), &abandoned);
    upload(&bucket.join(&copied), &abandoned);
    let last_week = SystemTime::now() - Duration::from_secs(7 * 24 * 3600);
    for path in tree(bucket).keys() {
        fs::File::open(path).unwrap().set_modified(last_week).unwrap();
    }
    upload(&bucket.join(&active), &active);

    create(folder.path(), &server.url(""));
    assert_kept(bucket, &foreign);
    assert!(nested.join("manifest.json").exists() && nested.join("rows.redb").exists());
    assert_kept(&bucket.join(&abandoned), &["notes.txt"]);
    assert_eq!([abandoned, copied, active].map(|id| tree(&bucket.join(id)).len()), [1, 3, 3]);
}

#[test]
fn pruning_needs_no_bulk_delete_and_keeps_objects_that_the_manifest_does_not_list() {
    let Some(server) = S3Server::start() else { return };
    let folder = with_datastore();
    let url = behind_relay(&server, "", Arc::default());
    let pruned = server.objects().join(create(folder.path(), &url));
    put(&pruned, &["notes.txt"]);
    let line = format!(
        "run --data data --listen 127.0.0.1:0 --snapshot-interval 1s --snapshot-keep 1 --snapshot-dir {url}"
    );
    Running::with(folder.path(), "node", &Vec::from_iter(line.split(' ')), &S3Server::variables())
        .line("an old snapshot was removed");
    assert_kept(&pruned, &["notes.txt"]);
    assert_eq!(tree(&pruned).len(), 1);
}

/// Forwards a connection, but responds with 503 to a request whose method is the last one in `refusals`. Like Google Cloud Storage,
/// it cannot delete several objects in one request.
fn relay(mut client: TcpStream, server: &str, refusals: &Mutex<Vec<&str>>) -> io::Result<()> {
    let mut server = TcpStream::connect(server)?;
    let mut from = server.try_clone()?;
    let mut to = client.try_clone()?;
    thread::spawn(move || io::copy(&mut from, &mut to));
    let mut buffer = vec![0; 64 << 10];
    while let length @ 1.. = client.read(&mut buffer)? {
        let bytes = &buffer[..length];
        if refusals.lock().unwrap().pop_if(|method| bytes.starts_with(method.as_bytes())).is_some() {
            client.write_all(b"HTTP/1.1 503 Slow Down\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")?;
            io::copy(&mut client, &mut io::sink())?;
        } else if bytes.starts_with(b"POST /") && String::from_utf8_lossy(bytes).contains("?delete") {
            client.write_all(
                b"HTTP/1.1 400 Not Implemented\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
            )?;
            io::copy(&mut client, &mut io::sink())?;
        } else {
            server.write_all(bytes)?;
        }
    }
    server.shutdown(Shutdown::Both)
}

/// The URL of a prefix on the server, through a [`relay`].
fn behind_relay(server: &S3Server, prefix: &str, refusals: Arc<Mutex<Vec<&'static str>>>) -> String {
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.endpoint().replace("http://", "");
    let url = server.url(prefix).replace(&address, &proxy.local_addr().unwrap().to_string());
    thread::spawn(move || {
        for client in proxy.incoming().flatten() {
            let address = address.clone();
            let refusals = refusals.clone();
            thread::spawn(move || relay(client, &address, &refusals));
        }
    });
    url
}

#[test]
fn an_upload_outlasts_many_refusals_in_a_row() {
    let Some(server) = S3Server::start() else { return };
    // First the writes are refused, then the listing that verifies them.
    let refusals = Arc::new(Mutex::new([vec!["GET /"; 5], vec!["PUT /"; 11]].concat()));
    let url = behind_relay(&server, "busy", refusals.clone());
    let id = create(with_datastore().path(), &url);
    assert!(refusals.lock().unwrap().is_empty());
    assert!(server.objects().join("busy").join(id).join("manifest.json").exists());
}
