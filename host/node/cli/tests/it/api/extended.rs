//! Expiring values, claims and files in the tools for keys and datastores.

use std::time::SystemTime;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use super::support::Site;
use crate::program::Ended;

const DAY_MS: u64 = 86_400_000;
const CHUNK: usize = 128 << 10;

trait Says {
    /// Like [`Ended::expect`], but the words may also be on stdout.
    fn says(self, code: i32, words: &[&str]) -> Self;
}

impl Says for Ended {
    #[track_caller]
    fn says(self, code: i32, words: &[&str]) -> Self {
        let ended = self.expect(code, &[]);
        let text = format!("{}{}", ended.out, ended.err);
        assert_eq!(words.iter().find(|it| !text.contains(**it)), None, "{text:.2000}");
        ended
    }
}

fn line(family: &str, key: &str, value: Value) -> String {
    format!("{}\n", json!({ "family": family, "key": key, "value": value }))
}

fn file(key: &str, content: &[u8]) -> String {
    line("blobs", key, json!({ "type": "image/png", "data": BASE64_STANDARD.encode(content) }))
}

fn content(size: usize) -> Vec<u8> {
    (0..size).map(|at| (at % 251) as u8).collect()
}

/// The end of a day that is at least one day away.
fn deadline() -> u64 {
    (SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 / DAY_MS + 2) * DAY_MS
}

fn import(site: &Site, data: &str, text: &str, flags: &str) -> Ended {
    site.write("keys.jsonl", text);
    site.numax(&format!("import keys.jsonl --data {data} {flags}"))
}

fn export(site: &Site, data: &str) -> String {
    site.numax(&format!("export --data {data}")).says(0, &[]).out
}

/// Makes a datastore that no node has open.
fn stopped(site: &Site, data: &str) {
    let node = site.serve(data, "");
    site.numax(&format!("set made 1 --family local --data {data}")).says(0, &[]);
    site.numax(&format!("remove made --data {data}")).says(0, &[]);
    drop(node);
}

#[test]
fn deadlines_and_file_contents_survive_exports_snapshots_and_replays() {
    let site = Site::new();
    let node = site.serve("a", "");
    let counters = [json!({ "window_ms": DAY_MS, "expires_ms": deadline(), "total": 3 })];
    let session = json!({ "value": "a\\x00b", "expires_ms": deadline(), "counters": counters });
    let photo = content(9 * CHUNK + 1);
    let lines = line("expiring", "k", session.clone()) + &file("empty", b"") + &file("k", &photo);
    import(&site, "a", &lines, "--escaped --dry-run").says(0, &["3 would be added"]);
    import(&site, "a", &lines, "--escaped").says(0, &["imported 3 keys"]);
    assert_eq!(site.numax("keys --data a").out, "expiring k\nblobs empty\nblobs k\n");
    site.numax("get k --data a")
        .says(0, &["expiring k = a\\x00b (expires 20", "3 in the window", "1179649 bytes of image/png"]);
    assert_eq!(node.get("keys/k?family=expiring")[0]["value"], session);
    site.numax("inspect k --data a").says(0, &["  value: ", "  manifest: ", "= 131072 bytes, hash"]);

    let exported = export(&site, "a");
    let pieces =
        Vec::from_iter(exported.lines().skip(2).map(|line| serde_json::from_str::<Value>(line).unwrap()));
    let data = |piece: &Value| BASE64_STANDARD.decode(piece["value"]["data"].as_str().unwrap()).unwrap();
    assert_eq!(pieces.len(), 10);
    assert!(pieces.iter().flat_map(data).eq(photo));
    // A page can end within a file, and the next one must continue the same version.
    let page = node.get("keys?prefix=k&family=blobs&values=true&limit=9");
    let next = format!(
        "keys?prefix=k&family=blobs&values=true&cursor={}",
        page["next"].as_str().unwrap().replace(' ', "%20")
    );
    import(&site, "a", &exported, "--dry-run").says(0, &["checked 3 keys", "3 unchanged"]);
    site.numax("snapshot create --data a").says(0, &[]);
    import(&site, "a", &file("k", b"other"), "").says(0, &[]);
    assert_eq!(node.get(&next), json!({ "keys": [pieces[9]], "next": null }));
    site.numax("remove k --data a").says(0, &[]);
    site.numax("inspect k --data a").says(1, &["there is nothing"]);
    drop(node);
    site.numax("snapshot restore latest --data a").says(0, &[]);
    assert!(export(&site, "a") == exported);

    // The file spans two requests of this import.
    stopped(&site, "b");
    import(&site, "b", &exported, "").says(0, &["imported 3 keys"]);
    assert!(export(&site, "b") == exported);
    site.numax("log export --data b --out log.jsonl").says(0, &[]);
    site.numax("replay log.jsonl c").says(0, &[]);
    site.numax("diff b c").says(0, &[]);
    import(&site, "b", &file("k", b"other"), "").says(0, &[]);
    site.numax("diff b c --all").says(1, &["blobs k", "manifest", "5 bytes, hash"]);
}

#[test]
fn a_damaged_or_incomplete_file_imports_nothing() {
    let site = Site::new();
    let node = site.serve("d", "");
    import(&site, "d", &file("f", &content(8 * CHUNK)), "").says(0, &[]);
    let exported = export(&site, "d").replace(r#""key":"f""#, r#""key":"g""#);
    let lines = Vec::from_iter(exported.split_inclusive('\n'));
    let first = line("registers", "r", json!("v"));
    for (text, error) in [
        (lines[..7].concat(), "ends in the middle of a file"),
        (lines[1..].concat(), "line 2: the file \"g\" lacks its lines before offset 131072"),
        (lines[..6].concat() + lines[7], "line 8: the file \"g\" ends after 786432 of 1048576 bytes"),
        (lines[0].to_owned() + &first, "line 3: the file \"g\" ends after"),
        (
            exported.replacen("AAEC", "AAAA", 1),
            "line 9: the content of the file \"g\" does not match its `etag`",
        ),
        (line("blobs", "g", json!({ "size": 1 << 30, "data": "" })), "exceeds the limit of 256 MiB"),
        (line("blobs", "g", json!({ "type": "a\nb", "data": "" })), "content type"),
        (line("expiring", "g", json!({ "value": "v" })), "needs both"),
        (line("expiring", "g", json!({ "value": "v", "expires_ms": u64::MAX })), "3,650 days"),
    ] {
        import(&site, "d", &(first.clone() + &text), "").says(1, &[error, "nothing was imported"]);
    }
    node.call("POST import", lines[0]).problem(422, "ends after 131072");
    node.call("POST import?first_line=2&open_file=7", lines[1]).problem(409, "import again");
    let expired = json!({ "value": "v", "expires_ms": 1 });
    import(&site, "d", &line("expiring", "g", expired.clone()), "")
        .says(0, &["line 1: `expires_ms` is in the past", "imported 0 keys"]);
    node.call("PUT keys/g", json!({ "family": "expiring", "value": expired }).to_string())
        .problem(422, "in the past");
    assert_eq!(site.numax("keys --data d").out, "blobs f\n");
}

#[test]
fn claims_are_imported_through_the_vote_and_refusals_are_listed() {
    let site = Site::new();
    let node = site.serve("d", "");
    let claim = |key: &str, owner: &str| line("claims", key, json!({ "owner": owner }));
    let expires_ms = deadline();
    let timed = line("claims", "token", json!({ "owner": "t", "expires_ms": expires_ms }));
    import(&site, "d", &(claim("name", "ada") + &timed), "").says(0, &["imported 2 keys"]);
    let kept = node.get("keys/token")[0]["value"]["expires_ms"].as_u64().unwrap();
    assert!(kept.abs_diff(expires_ms) < 600_000, "{kept}");

    let lines = claim("free", "bob") + &claim("name", "bob") + &line("registers", "r", json!("v"));
    import(&site, "d", &lines, "--dry-run")
        .says(1, &["line 2: would be refused: claims name: the key has another owner"]);
    import(&site, "d", &lines, "")
        .says(1, &["line 2: refused: claims name", "imported 2 keys", "1 claim was refused"]);
    site.numax("get name --data d").says(0, &["claims name = ada"]);
    site.numax("get free --data d").says(0, &["claims free = bob"]);
    site.numax("inspect free --data d").says(0, &["  attempt ", "  mark "]);
    site.numax("remove name --data d").says(1, &["numax claims"]);
    node.call("PUT keys/new", json!({ "family": "claims", "value": { "owner": "x" } }).to_string())
        .problem(422, "vote");

    drop(node);
    import(&site, "d", &claim("new", "x"), "")
        .says(1, &["line 1: refused: claims new: a claim needs a vote"]);
    assert_eq!(site.numax("keys --family claims --data d").out, "claims free\nclaims name\nclaims token\n");
}
