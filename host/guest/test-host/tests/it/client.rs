//! A client of a test host that runs on another thread.

use serde_json::{Value, json};
use std::io::{BufRead, BufReader, PipeReader, PipeWriter, Write, pipe};

pub struct Client {
    requests: PipeWriter,
    replies: BufReader<PipeReader>,
}

impl Client {
    pub fn new() -> Client {
        let (input, requests) = pipe().unwrap();
        let (replies, output) = pipe().unwrap();
        std::thread::spawn(move || numax_test_host::serve(BufReader::new(input), output).unwrap());
        Client { requests, replies: BufReader::new(replies) }
    }

    /// The next reply, which may be for another task.
    pub fn send(&mut self, request: Value) -> Value {
        writeln!(self.requests, "{request}").unwrap();
        let mut line = String::new();
        self.replies.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap()
    }

    #[track_caller]
    pub fn ok(&mut self, request: Value) -> Value {
        let reply = self.send(request.clone());
        reply.get("ok").unwrap_or_else(|| panic!("{request} got {reply}")).clone()
    }

    pub fn node(&mut self, policy: Value) -> u64 {
        self.ok(json!({ "op": "node", "policy": policy }))["node"].as_u64().unwrap()
    }

    pub fn begin(&mut self, node: u64, kind: &str) -> u64 {
        self.ok(json!({ "op": "begin", "node": node, "kind": kind }))["session"].as_u64().unwrap()
    }

    #[track_caller]
    pub fn call(&mut self, session: u64, name: &str, args: Value) -> Value {
        self.ok(call(session, name, args))
    }
}

pub fn call(session: u64, name: &str, args: Value) -> Value {
    json!({ "op": "call", "session": session, "name": name, "args": args })
}

pub fn end(session: u64) -> Value {
    json!({ "op": "end", "session": session })
}

pub fn bytes(text: &str) -> Value {
    json!({ "$bytes": hex::encode(text) })
}

pub fn int(number: i64) -> Value {
    json!({ "$int": number.to_string() })
}
