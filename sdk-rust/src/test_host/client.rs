//! The connection to one process of `numax test-host`.

use super::exclusive::Exclusive;
use crate::bindings::imports::numax::runtime::common::Error;
use serde_json::Value;
use std::cell::Cell;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

const ADVICE: &str = "put numax on the PATH, or set the variable NUMAX to its path";

thread_local! {
    /// The task whose requests this thread sends. The test itself is task 0.
    pub(crate) static TASK: Cell<u64> = const { Cell::new(0) };
}

/// The process ends with its standard input, so it also ends when the test's process is killed.
pub(crate) struct Client {
    pub exclusive: Exclusive,
    process: Child,
    state: Mutex<State>,
    replied: Condvar,
}

struct State {
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// The last reply, until its task takes it.
    reply: Option<Value>,
    /// Why no further reply will come.
    failure: Option<io::Error>,
}

impl Client {
    pub fn start() -> Self {
        let program = std::env::var_os("NUMAX").filter(|path| !path.is_empty()).unwrap_or("numax".into());
        let started =
            Command::new(&program).arg("test-host").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = started.unwrap_or_else(|error| {
            panic!("cannot start {}, which runs the test nodes: {error}; {ADVICE}", program.display())
        });
        let input = process.stdin.take().expect("a pipe");
        let output = BufReader::new(process.stdout.take().expect("a pipe"));
        let state = Mutex::new(State { input, output, reply: None, failure: None });
        Self { exclusive: Exclusive::default(), process, state, replied: Condvar::new() }
    }

    /// Sends a request that cannot fail with an error for the guest, and waits for its result.
    pub fn request(&self, request: Value) -> Value {
        self.try_request(request).unwrap_or_else(|error| panic!("{}", crate::Error::from(error)))
    }

    /// Sends a request, and waits for its result. Other tasks may run in between.
    ///
    /// # Panics
    /// When the test has made a mistake, or the node has stopped the guest. During a panic, the result is null instead.
    pub fn try_request(&self, request: Value) -> Result<Value, Error> {
        let mut reply = self.exclusive.run(|| {
            self.send(&request);
            self.receive()
        });
        if let Some(why) = reply["failed"].as_str().or(reply["stopped"]["reason"].as_str())
            && !std::thread::panicking()
        {
            panic!("{why}");
        }
        match reply["error"].take() {
            Value::Null => Ok(reply["ok"].take()),
            error => Err(super::wire::decode(error)),
        }
    }

    /// Sends a request, and passes the next reply on to the task that it continues.
    pub fn send(&self, request: &Value) {
        let mut state = lock(&self.state);
        match state.exchange(request) {
            Ok(reply) => state.reply = Some(reply),
            Err(error) => state.failure = Some(error),
        }
        self.replied.notify_all();
    }

    /// Waits for the reply that continues this thread's task.
    pub fn receive(&self) -> Value {
        let mut state = lock(&self.state);
        loop {
            if let Some(reply) = state.reply.take_if(|reply| reply["task"] == TASK.get()) {
                return reply;
            }
            if let Some(error) = &state.failure {
                let why =
                    format!("`numax test-host` does not answer: {error}; use the numax that wrote this SDK");
                return serde_json::json!({ "failed": why });
            }
            state = self.replied.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

impl State {
    fn exchange(&mut self, request: &Value) -> io::Result<Value> {
        self.input.write_all(format!("{request}\n").as_bytes())?;
        let mut line = String::new();
        if self.output.read_line(&mut line)? == 0 {
            return Err(io::Error::other("the process has ended"));
        }
        Ok(serde_json::from_str(&line)?)
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // It has nothing to save. These calls fail only if it has ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A test can catch a panic and go on, so poisoning is ignored.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
