//! One call of a module's export, or of the test's own code: a session, and what the node keeps until the call ends.

use crate::calls::{self, CallError};
use crate::exchange::encode_response;
use crate::json::{self, Json};
use crate::protocol::{Failure, Id, Kind, Reply, Wait};
use numax_jobs::Attempt;
use numax_limits::metered;
use numax_policy::Capability;
use numax_policy::network::{Host, Outbound};
use numax_runtime::native::{Exchange, JobOutcome, Session, SessionError, failure_response, wit};
use numax_runtime::{Restart, RunError};
use serde_json::Value;

pub(crate) struct Guest {
    pub(crate) node: Id,
    pub(crate) kind: Kind,
    pub(crate) session: Session,
    /// Present in a request, until its response begins.
    pub(crate) exchange: Option<Exchange>,
    /// Present in a job.
    pub(crate) attempt: Option<Attempt>,
    /// Whether its commits are postponed for as long as possible, so that concurrent requests do not see them.
    pub(crate) is_lazy: bool,
    /// Whether the call has ended, and only its postponed commit is left.
    pub(crate) has_ended: bool,
    /// The reply to each further request, once the node has stopped it.
    pub(crate) stop: Option<Value>,
}

impl Guest {
    pub(crate) fn new(node: Id, kind: Kind, mut session: Session) -> Guest {
        // A native guest cannot start again after a conflict, so it takes the database's lock as after a restart.
        session.begin_database_call((kind == Kind::Handler).then(Restart::default));
        Guest {
            node,
            kind,
            session,
            exchange: None,
            attempt: None,
            is_lazy: false,
            has_ended: false,
            stop: None,
        }
    }

    /// Calls a function of `wit/`.
    pub(crate) async fn call(&mut self, name: &str, arguments: Vec<Value>) -> Reply {
        let meter = self.session.cpu().clone();
        let result = metered(&meter, Box::pin(calls::call(&mut self.session, name, arguments))).await;
        let trap = match result {
            Ok(value) => return Ok(value),
            Err(CallError::Malformed(why)) => return Err(format!("cannot call {name}: {why}").into()),
            Err(CallError::Trap(trap)) => trap,
            Err(CallError::Refused(error)) => match self.refusal(error) {
                Ok(refusal) => return Err(refusal),
                Err(trap) => trap,
            },
        };
        let error = trap.downcast::<RunError>().unwrap_or_else(|other| RunError::Trap(format!("{other:#}")));
        Err(self.stop(error).await)
    }

    pub(crate) async fn commit(&mut self) -> Result<(), Failure> {
        self.call("turn.commit", Vec::new()).await.map(drop)
    }

    /// The error for the guest, unless the call must stop it.
    fn refusal(&mut self, error: SessionError) -> wasmtime::Result<Failure> {
        Ok(Failure::Error(wit::common::Host::convert_error(&mut self.session, error)?.encode()))
    }

    /// Rolls the turn back, and frees its locks.
    async fn stop(&mut self, error: RunError) -> Failure {
        self.session.rollback();
        // The turn is empty, so a failure loses nothing more.
        let _ = self.session.commit().await;
        let response = encode_response(failure_response(&error).await.map(Some));
        let stop = json::object([("reason", error.to_string().into()), ("response", response)]);
        self.stop = Some(stop.clone());
        Failure::Stopped(stop)
    }

    pub(crate) fn check_grant(&mut self, capability: Capability, subject: &str) -> Result<(), Failure> {
        let Err(error) = self.session.check_grant(capability, subject) else { return Ok(()) };
        Err(self.refusal(error).map_err(|trap| trap.to_string())?)
    }

    /// Authorises an outbound request. A server on this machine needs no grant, because it stands for another one.
    pub(crate) fn check_url(&mut self, url: &str) -> Result<(), Failure> {
        let invalid = |why: String| {
            Failure::Error(wit::common::Error::Invalid(format!("the URL {url:?}: {why}")).encode())
        };
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        let origin = Outbound::parse(&format!("{scheme}://{authority}")).map_err(invalid)?;
        match &origin.host {
            Host::Name(name) if name == "localhost" => Ok(()),
            Host::Address(address) if address.is_loopback() => Ok(()),
            _ => self.check_grant(Capability::Outbound, &origin.to_string()),
        }
    }

    /// Stops the guest if a wait would release a cluster lock.
    pub(crate) async fn check_wait(&mut self, reason: Wait) -> Result<(), Failure> {
        let (action, function) = match reason {
            Wait::Sleep => ("waited for a timer, a body or a response", "wasi:io/poll#poll"),
            Wait::Body => {
                ("read a body, a file or a socket", "wasi:io/streams#[method]input-stream.blocking-read")
            }
            Wait::Fetch => ("sent an HTTP request", "wasi:http/outgoing-handler#handle"),
            Wait::Socket => ("used the network", "wasi:sockets/tcp#[method]tcp-socket.start-connect"),
        };
        match self.session.check_wait(action, function) {
            Ok(()) => Ok(()),
            Err(error) => Err(self.stop(error).await),
        }
    }

    /// What the handler of a job has returned. A handler that was stopped or has failed is retried.
    pub(crate) fn job_outcome(&self, outcome: Option<Value>) -> Result<JobOutcome, String> {
        if let Some(stop) = &self.stop {
            return Ok(JobOutcome::Retry(stop["reason"].as_str().unwrap_or_default().to_owned()));
        }
        let Some(outcome) = outcome else { return Ok(JobOutcome::Retry(String::new())) };
        let (tag, payload) = json::split_case(outcome)?;
        match tag.as_str() {
            "done" => Ok(JobOutcome::Done),
            "later" => Json::decode(payload).map(JobOutcome::Later),
            "retry" => Json::decode(payload).map(JobOutcome::Retry),
            "fail" => Json::decode(payload).map(JobOutcome::Fail),
            _ => Err(json::unknown_case(&tag)),
        }
    }
}
