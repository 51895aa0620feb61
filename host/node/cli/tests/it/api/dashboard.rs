//! The dashboard's access control and its handling of bad input. `xtask/browser` tests it in Chromium.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::jobs;
use super::sql::write_blog;
use super::support::{EMPTY, Node, Reply, Site, TOKEN, send, until};
use crate::program::run;

const READ_TOKEN: &str = "read-token:for-tests";
const VIEWS: [&str; 9] =
    ["cluster", "values", "operations", "convergence", "throughput", "modules", "sql", "locks", "jobs"];
const OWN_PAGE: &str = "hx-request: true\r\nsec-fetch-site: same-origin\r\n";

struct Dashboard {
    node: Node,
    url: String,
}

fn head(request: &str, token: &str, headers: &str) -> String {
    let credentials = STANDARD.encode(format!("anyone:{token}"));
    format!(
        "{request} HTTP/1.0\r\nhost: localhost\r\nauthorization: Basic {credentials}\r\ncontent-length: 0\r\n{headers}\r\n"
    )
}

impl Dashboard {
    fn start(site: &Site, flags: &str) -> Self {
        site.write("read", READ_TOKEN);
        let mut node =
            site.serve("d", &format!("--dashboard-listen 127.0.0.1:0 --api-read-token-file read {flags}"));
        let url = node.process.line("dashboard on ").trim_start_matches("dashboard on ").to_owned();
        Self { node, url }
    }

    fn send(&self, head: &str) -> Reply {
        send(&self.url, head, &[])
    }

    fn get(&self, path: &str) -> Reply {
        self.send(&head(&format!("GET /{path}"), READ_TOKEN, ""))
    }

    /// The lines of a view's event stream.
    fn follow(&self, view: &str) -> impl Iterator<Item = String> + use<> {
        let mut stream = TcpStream::connect(self.url.trim_start_matches("http://")).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(300))).unwrap();
        stream.write_all(head(&format!("GET /live/{view}"), READ_TOKEN, "").as_bytes()).unwrap();
        // Heartbeats would otherwise keep a failing test waiting for ever.
        BufReader::new(stream).lines().map(Result::unwrap).take(600)
    }
}

#[test]
fn an_unprotected_dashboard_does_not_start() {
    let site = Site::new();
    run(site.path(), &["serve", "--dashboard-listen", "127.0.0.1:0"])
        .expect(2, &["the dashboard needs a token"]);
    site.numax("config validate --dashboard-listen 0.0.0.0:0").expect(2, &["behind_proxy"]);
    site.numax("config validate --dashboard-listen 0.0.0.0:0 --api-behind-proxy true").expect(0, &[]);
}

#[test]
fn every_url_needs_a_token_and_a_known_host() {
    let site = Site::new();
    let dashboard = Dashboard::start(&site, "--api-hosts shop.test");
    for path in VIEWS.into_iter().chain([
        "",
        "app.js",
        "app.css",
        "live/values",
        "compare",
        "history",
        "query",
        "value",
        "actions/stop",
        "a/b",
    ]) {
        let request = |token| head(&format!("GET /{path}"), token, "");
        let valid = request(TOKEN);
        for invalid in [
            valid.replace("authorization", "other"),
            valid.replace("Basic ", "Basic !"),
            request(""),
            request(&TOKEN[1..]),
        ] {
            assert!(dashboard.send(&invalid).expect(401, "Sign in").head.contains("www-authenticate: Basic"));
        }
        dashboard.send(&valid.replace("localhost", "other.test")).expect(421, "hosts");
    }
    for view in VIEWS {
        let request = head(&format!("GET /{view}"), READ_TOKEN, "").replace("localhost", "shop.test");
        let page = dashboard.send(&request).expect(200, "read-only");
        assert!(
            page.head.contains("content-security-policy: default-src 'none'")
                && !page.head.contains("unsafe")
        );
        assert!(page.head.contains("no-store") && !page.body.contains("hx-post"));
    }

    let mut stream = dashboard.follow("cluster");
    assert!(stream.any(|line| line.contains("Topology")));
    site.write("read", "a-new-read-only-token");
    dashboard.get("cluster").expect(401, "");
    assert!(stream.count() < 300, "the stream outlived its token");
}

#[test]
fn a_change_needs_the_admin_token_and_the_dashboards_own_page() {
    let site = Site::new();
    site.write_app(EMPTY, "1");
    let mut dashboard = Dashboard::start(&site, "app.wasm");
    let post = |action: &str, token, headers| {
        dashboard.send(&head(&format!("POST /actions/{action}"), token, headers))
    };
    let state = || dashboard.node.get("modules/app")["state"].clone();
    for action in ["reload?module=app", "start?module=app", "stop?module=app", "snapshot"] {
        post(action, READ_TOKEN, OWN_PAGE).expect(403, "read-only");
        dashboard.get(&format!("actions/{action}")).expect(405, "");
        for foreign in [
            "",
            "sec-fetch-site: same-origin\r\n",
            "hx-request: true\r\nsec-fetch-site: same-site\r\n",
            "hx-request: true\r\norigin: http://localhost:8080\r\n",
            "hx-request: true\r\norigin: null\r\n",
        ] {
            post(action, TOKEN, foreign).expect(403, "own pages");
        }
    }
    assert_eq!((state(), dashboard.node.get("snapshots")), (json!("running"), json!([])));

    post("stop?module=app", TOKEN, OWN_PAGE).expect(200, "Stopped app");
    assert_eq!(state(), "stopped");
    post("start?module=app", TOKEN, "hx-request: true\r\norigin: http://localhost\r\n")
        .expect(200, "Started app");
    site.write("app.public/version", "2");
    post("reload?module=app", TOKEN, OWN_PAGE).expect(200, "Reloaded app");
    dashboard.node.page("/version").expect(200, "2");
    let created = post("snapshot", TOKEN, OWN_PAGE);
    created.expect(200, dashboard.node.get("snapshots")[0]["id"].as_str().unwrap());
    post("stop?module=%3Cb%3E", TOKEN, OWN_PAGE).expect(404, "&lt;b&gt;");
    post("stop", TOKEN, OWN_PAGE).expect(400, "is missing");
    dashboard.node.process.line("API change: POST /actions/stop?module=app");
}

#[test]
fn the_query_box_takes_the_read_token_and_shows_cells_as_text() {
    let site = Site::new();
    write_blog(&site);
    let dashboard = Dashboard::start(&site, "app.wasm");
    site.numax("import articles.jsonl --data d").expect(0, &[]);
    dashboard.get("sql").expect(200, "SELECT * FROM articles LIMIT 20");
    dashboard.get("modules").expect(200, "sql?module=app");

    let query = |fields: &str| {
        dashboard.send(&head(&format!("GET /query?module=app&{fields}"), READ_TOKEN, OWN_PAGE))
    };
    let titles = "statement=SELECT+title+AS+%22%3Cb%3E%22+FROM+articles+WHERE+id+%3D+%3F";
    let rows = query(&format!("{titles}&parameters=%5B%22c%22%5D")).expect(200, "1 row in").body;
    assert!(rows.contains(r"&lt;img src=x&gt;\x1b[2J") && rows.contains("&lt;b&gt;"), "{rows}");
    assert!(!rows.contains("<img") && !rows.contains("<b>"), "{rows}");
    query(&format!("{titles}&parameters=&explain=true")).expect(200, "SEARCH articles");
    query("statement=SELECT+*+FROM+%22%3Cb%3E%22").expect(422, "&lt;b&gt;");
    query("statement=SELECT+*+FROM+orders").expect(422, "The selected module is app.");
    dashboard.get("query?module=app&statement=SELECT+1").expect(403, "own pages");
}

#[test]
fn hostile_and_large_values_stay_short_text() {
    let site = Site::new();
    let dashboard = Dashboard::start(&site, "");
    for (view, advice) in [
        ("cluster", "--peer"),
        ("values", "numax set"),
        ("operations", "numax set"),
        ("modules", "numax deploy"),
        ("sql", "[tables]"),
    ] {
        dashboard.get(view).expect(200, advice);
    }
    dashboard.get("values?family=nothing").expect(400, "counters");
    dashboard.get("nothing").expect(404, "no such page");

    let _never_read = VIEWS.map(|view| dashboard.follow(view));
    let mut operations = dashboard.follow("operations?family=maps");
    assert!(operations.any(|line| line.contains("Waiting")));
    let hostile = "\"><script>\x1b[2J\r\n\ndata: <script>";
    let mut lines = vec![
        json!({ "family": "maps", "key": "\"><script>", "value": { hostile: hostile } }),
        json!({ "family": "registers", "key": "large", "value": "<".repeat(1_000_000) }),
    ];
    lines.extend(
        (0..120).map(|index| json!({ "family": "sets", "key": format!("many:{index:03}"), "value": ["a"] })),
    );
    site.write("values.jsonl", lines.iter().map(|line| format!("{line}\n")).collect::<String>());
    site.numax("import values.jsonl --data d").expect(0, &[]);
    until("the values are listed", || dashboard.get("values?prefix=many:119").body.contains("1 value"));
    until("the first page is current", || dashboard.get("values").body.contains("Next page"));

    let encoded = "%22%3E%3Cscript%3E";
    let paths =
        ["values?value=maps/", "values?prefix=", "operations?peer=", "operations?family=", "modules?module="];
    let mut bodies = Vec::from(paths.map(|path| dashboard.get(&format!("{path}{encoded}")).body));
    assert!(bodies[0].contains(r"&lt;script&gt;\x1b[2J"), "{}", bodies[0]);
    bodies.push(dashboard.get("values?value=registers/large").expect(200, "&lt;&lt;…").body);
    bodies.push(dashboard.get(&format!("value?value=maps/{encoded}")).expect(200, "&lt;script&gt;").body);
    let large = dashboard.get("value?value=registers/large").expect(200, "is left out").body;
    assert!(large.len() < 100_000);
    bodies.push(operations.find(|line| line.contains("&lt;script&gt;")).unwrap());
    for body in bodies {
        assert!(!body.contains("<script>") && !body.contains('\x1b') && body.len() < 40_000, "{body}");
    }

    let mut next = Some("values?prefix=many".to_owned());
    let mut listed = Vec::new();
    while let Some(path) = next {
        let body = dashboard.get(&path).body;
        listed.push(body.matches(">many:").count());
        let link = body.split_once("rel=\"next\" href=\"").and_then(|(_, rest)| rest.split('"').next());
        next = link.map(|link| link.replace("&amp;", "&"));
    }
    assert_eq!(listed, [50, 50, 20]);
}

#[test]
fn the_value_page_shows_the_history_of_a_key_also_after_its_removal() {
    let site = Site::new();
    let dashboard = Dashboard::start(&site, "");
    site.numax("set <k> <b>old --data d").expect(0, &[]);
    let link = "values?history=registers%2F%3Ck%3E";
    until("the value has a link", || dashboard.get("values?value=registers/%3Ck%3E").body.contains(link));
    site.numax("remove <k> --data d").expect(0, &[]);
    until("the filter has a link", || {
        dashboard.get("values?prefix=%3Ck%3E").body.contains("history=%2F%3Ck%3E")
    });
    let panel = dashboard.get("values?history=%2F%3Ck%3E").expect(200, "\"history?history=%2F%3Ck%3E").body;
    assert!(!panel.contains("<k>"), "{panel}");
    let page = dashboard.get("history?history=%2F%3Ck%3E").expect(200, "&lt;b&gt;old").body;
    assert!(page.contains("&lt;removed&gt;") && !page.contains("<k>"), "{page}");
    dashboard.get("history?history=trees/k").expect(400, "not a family");
    dashboard.get("history").expect(400, "FAMILY/KEY");
}

#[test]
fn a_jobs_payload_and_error_stay_text_and_its_buttons_need_the_admin_token() {
    let site = Site::new();
    jobs::write_app(&site, &["mail"]);
    let dashboard = Dashboard::start(&site, "jobs.wasm");
    site.numax("set reason <i>bad</i> --data d").expect(0, &[]);
    let id = jobs::enqueue(&dashboard.node, "mail", 0, "get=reason+fail+&amp");
    until("the job has failed", || jobs::counts(&dashboard.node, "mail") == [0, 0, 1]);

    let queue = "module=jobs&queue=mail";
    let page = dashboard.get(&format!("jobs?{queue}&state=failed&job={id}")).expect(200, "&lt;i&gt;bad").body;
    assert!(
        page.contains("fail;&amp;amp") && !page.contains("<i>bad") && !page.contains("hx-post"),
        "{page}"
    );
    dashboard.get(&format!("jobs?{queue}&job=7")).expect(200, "32 hexadecimal digits");

    let post = |action: &str, token| {
        dashboard.send(&head(&format!("POST /actions/jobs/{action}?{queue}&job={id}"), token, OWN_PAGE))
    };
    post("cancel", READ_TOKEN).expect(403, "read-only");
    post("pause", TOKEN).expect(200, "Paused the queue mail of jobs");
    post("retry-failed", TOKEN).expect(200, "Retried 1 job, but the queue is paused");
    post("cancel-failed", TOKEN).expect(409, "no failed jobs");
    post("cancel", TOKEN).expect(200, "Cancelled 1 job");
    post("retry", TOKEN).expect(404, "no job");
    let gone = dashboard.get(&format!("jobs?{queue}&job={id}")).expect(200, "Finished or cancelled").body;
    assert!(gone.contains(">Close</a>") && !gone.contains("there is no job"), "{gone}");
    post("resume", TOKEN).expect(200, "Resumed");
}
