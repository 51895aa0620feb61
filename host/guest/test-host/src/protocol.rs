//! The requests of a client, and the ways in which one can fail. docs/design/test-host.md describes each.

use serde::Deserialize;
use serde_json::Value;
use std::path::PathBuf;

/// The number of a node, a session or a task. A node's number also names the session of the test's own calls on it.
pub(crate) type Id = u64;

#[derive(Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case", rename_all_fields = "kebab-case", deny_unknown_fields)]
pub(crate) enum Request {
    Node {
        #[serde(default)]
        policy: PolicySource,
    },
    Policy {
        node: Id,
        policy: PolicySource,
    },
    Drop {
        nodes: Vec<Id>,
    },
    Deny {
        node: Id,
        grants: Vec<String>,
    },
    Env {
        node: Id,
        names: Vec<String>,
    },
    Clock {
        node: Id,
        now: u64,
    },
    Link {
        nodes: [Id; 2],
    },
    Cut {
        nodes: [Id; 2],
    },
    Begin {
        node: Id,
        kind: Kind,
        request: Option<RequestHead>,
        #[serde(default)]
        lazy: bool,
    },
    Call {
        session: Id,
        name: String,
        args: Vec<Value>,
    },
    Check {
        session: Id,
        grants: Vec<Flag>,
    },
    Wait {
        session: Id,
        reason: Wait,
        url: Option<String>,
    },
    Respond {
        session: Id,
        status: u16,
        headers: Headers,
    },
    End {
        session: Id,
        #[serde(default)]
        failed: bool,
        outcome: Option<Value>,
    },
    Flush,
    Event {
        node: Id,
    },
    Job {
        node: Id,
        until: Option<u64>,
    },
    Jobs {
        node: Id,
        queue: Option<String>,
    },
    Fork {
        tasks: Vec<Id>,
    },
    Exit,
}

/// Where the policy of a node comes from. Without a field, the node grants everything.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PolicySource {
    pub(crate) file: Option<PathBuf>,
    pub(crate) text: Option<String>,
    /// The folders whose projects are searched for a policy. If they have none, the node grants everything.
    #[serde(default)]
    pub(crate) near: Vec<PathBuf>,
    /// The section as JSON text, which keeps the order of the columns.
    pub(crate) tables: Option<String>,
    pub(crate) queues: Option<String>,
}

/// What runs in a session.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// The test's own code, which no policy binds.
    Test,
    /// A request, a job or a command.
    Handler,
    /// `lifecycle.init` of the long-lived instance.
    Init,
    /// Any other handler of that instance.
    Event,
}

pub(crate) type Headers = Vec<(String, String)>;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct RequestHead {
    pub(crate) method: String,
    pub(crate) path: String,
    pub(crate) headers: Headers,
    /// Bytes of the body.
    pub(crate) length: u64,
    /// The node's `http.max_body`.
    pub(crate) max_body: u64,
}

/// A grant that WASI would check.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Flag {
    Time,
    Random,
}

/// What a guest waits for.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Wait {
    Sleep,
    Body,
    Fetch,
    Socket,
}

#[derive(Clone)]
pub(crate) enum Failure {
    /// The WIT `error`, for the guest.
    Error(Value),
    /// The node has stopped the guest.
    Stopped(Value),
    /// The test or its client has made a mistake.
    Failed(String),
}

impl From<String> for Failure {
    fn from(message: String) -> Failure {
        Failure::Failed(message)
    }
}

pub(crate) type Reply = Result<Value, Failure>;

/// The line that continues a task.
pub(crate) fn line(task: Id, reply: Reply) -> Value {
    let outcome = match reply {
        Ok(value) => ("ok", value),
        Err(Failure::Error(error)) => ("error", error),
        Err(Failure::Stopped(stop)) => ("stopped", stop),
        Err(Failure::Failed(message)) => ("failed", message.into()),
    };
    crate::json::object([("task", task.into()), outcome])
}
