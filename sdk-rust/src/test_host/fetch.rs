//! Outbound requests, which a function of the test answers.

use super::client::TASK;
use super::session::Session;
use crate::{Error, Result, Value};
use serde_json::json;
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

type Request = ::http::Request<Vec<u8>>;
type Response = ::http::Response<Vec<u8>>;
type Server = Box<dyn FnMut(Request) -> Option<Response>>;

thread_local!(static SERVER: RefCell<Option<Server>> = const { RefCell::new(None) });

/// Sets what answers the requests of this thread.
pub fn set_server(server: impl FnMut(Request) -> Option<Response> + 'static) {
    SERVER.set(Some(Box::new(server)));
}

fn ask_server(request: Request) -> Option<Response> {
    // The server may call another node.
    let session = Session::current();
    let response = SERVER.with_borrow_mut(|server| server.as_mut()?(request));
    session.enter();
    response
}

pub fn send(request: Request, _: Duration) -> Result<::http::Response<Value>> {
    Session::current()
        .request(json!({ "op": "wait", "reason": "fetch", "url": request.uri().to_string() }))?;
    let none = || Error::Unavailable("a test node has no network; see numax::test::on_fetch".into());
    Ok(ask_server(request).ok_or_else(none)?.map(Value))
}

/// A task, its request, and the place for the response.
type Relayed = (u64, Request, Sender<Option<Response>>);

/// Brings the requests of concurrent tasks to the test's thread, because its server need not be `Send`.
pub struct Relay {
    sender: Sender<Relayed>,
    requests: Receiver<Relayed>,
    is_busy: Arc<AtomicBool>,
}

impl Relay {
    pub fn new() -> Self {
        let (sender, requests) = channel();
        Self { sender, requests, is_busy: Arc::default() }
    }

    /// The server for the thread of a task.
    pub fn server(&self) -> impl FnMut(Request) -> Option<Response> + Send + use<> {
        let requests = self.sender.clone();
        let is_busy = self.is_busy.clone();
        move |request| {
            // A server that calls a node is paused in that call, and continues only while this task waits.
            while is_busy.swap(true, SeqCst) {
                Session::current().wait("fetch");
            }
            let (sender, response) = channel();
            let response =
                requests.send((TASK.get(), request, sender)).ok().and_then(|()| response.recv().ok());
            is_busy.store(false, SeqCst);
            response.flatten()
        }
    }

    /// Answers each request as part of its task, until all tasks have ended and dropped their servers.
    pub fn run(self) {
        drop(self.sender);
        for (task, request, reply) in self.requests {
            TASK.set(task);
            // The task waits for it, so the channel is open.
            let _ = reply.send(ask_server(request));
        }
    }
}
