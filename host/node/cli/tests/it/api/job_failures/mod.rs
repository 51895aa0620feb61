//! The table of failures in docs/guides/jobs.md, on real nodes. A receiver in the test sees each attempt.

mod ids;
mod lifecycle;
mod outages;
mod restores;

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use parking_lot::Mutex;

use super::support::{GRANTS, Node, Site, guest, until};

/// An HTTP server that counts requests, and responds only once it is told to.
struct Receiver {
    address: String,
    state: Arc<Mutex<Received>>,
}

#[derive(Default)]
struct Received {
    count: usize,
    responds: bool,
    held: Vec<TcpStream>,
}

impl Received {
    fn respond(&mut self) {
        for mut stream in self.held.extract_if(.., |_| self.responds) {
            // Its node may have been killed.
            let _ = stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n");
        }
    }
}

impl Receiver {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = Arc::<Mutex<Received>>::default();
        let shared = state.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                if BufReader::new(&stream).lines().map_while(Result::ok).any(|line| line.is_empty()) {
                    let mut state = shared.lock();
                    state.count += 1;
                    state.held.push(stream);
                    state.respond();
                }
            }
        });
        Self { address, state }
    }

    fn set_responding(&self, responds: bool) {
        let mut state = self.state.lock();
        state.responds = responds;
        state.respond();
    }

    fn count(&self) -> usize {
        self.state.lock().count
    }

    #[track_caller]
    fn reaches(&self, count: usize) {
        until("the receiver has got the request", || self.count() >= count);
        assert_eq!(self.count(), count);
    }
}

/// A folder with `jobs.wasm`, which runs the steps in a request's query and in a job's payload.
struct App {
    site: Site,
    receiver: Receiver,
}

impl App {
    /// `rest` follows the header of the queue `mail` in the policy.
    fn new(rest: &str) -> Self {
        let app = Self { site: Site::new(), receiver: Receiver::start() };
        app.site.write("jobs.wasm", guest("examples/jobs"));
        app.write_policy(&format!("[queues.mail]\ntimeout = '1h'\n{rest}"));
        app
    }

    fn write_policy(&self, queues: &str) {
        let outbound = format!("network.outbound = ['http://{}']", self.receiver.address);
        self.site.write("jobs.policy.toml", format!("{GRANTS}locks = true\n{outbound}\n{queues}\n"));
    }

    fn alone(&self, data: &str, flags: &str) -> Node {
        let node = self.site.serve(data, &format!("jobs.wasm {flags}"));
        until("the node is ready", || node.get("node")["state"] == "ready");
        node
    }

    /// Starts a member, and waits until it has caught up with `peer`.
    fn member(&self, data: &str, peer: Option<&Node>, flags: &str) -> Node {
        let dial = peer.map(|peer| format!("--peer {}", peer.listener("cluster"))).unwrap_or_default();
        let node = self.alone(data, &format!("--listen 127.0.0.1:0 --node-name {data} {dial} {flags}"));
        if let Some(peer) = peer {
            let path = format!("GET peers/{}", node.get("node")["id"].as_str().unwrap());
            until("the nodes are connected", || peer.call(&path, "").json()["transport"].is_string());
        }
        node
    }

    /// The step that enqueues a job, which calls the receiver and then counts `sent`.
    fn mail(&self, key: &str) -> String {
        format!("enqueue=mail,{key},0,fetch={}+incr=sent", self.receiver.address)
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.site.numax(line).expect(0, &[]).out
    }

    /// Waits until a node has counted this many mails, and has no row of a job.
    #[track_caller]
    fn ends_with(&self, (node, data): (&Node, &str), sent: usize) {
        let has_rows = || self.ok(&format!("keys __nx/jobs/ --data {data}")).contains("__nx/jobs/");
        until("the jobs have ended", || {
            run(node, "count=sent").parse::<usize>().unwrap() >= sent && !has_rows()
        });
        assert_eq!(run(node, "count=sent"), sent.to_string());
    }
}

#[track_caller]
fn run(node: &Node, steps: &str) -> String {
    node.page(&format!("/200?{steps}")).expect(200, "").body
}

/// Repeats steps until the node accepts them.
#[track_caller]
fn run_when_possible(node: &Node, steps: &str) {
    until("the node accepts the request", || node.page(&format!("/200?{steps}")).status == 200);
}

/// Waits until a node has this many waiting, running and failed jobs in the queue `mail`.
#[track_caller]
fn has_jobs(node: &Node, counts: [u64; 3]) {
    until(&format!("the node has {counts:?} jobs"), || {
        let list = node.get("queues");
        let mail = list["queues"].as_array().unwrap().iter().find(|queue| queue["queue"] == "mail");
        mail.is_some_and(|mail| {
            ["waiting", "running", "failed"].map(|state| mail[state].as_u64().unwrap()) == counts
        })
    });
}

fn stop(mut node: Node) {
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
}
