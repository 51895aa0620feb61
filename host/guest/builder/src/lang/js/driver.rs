//! The process of `build.mjs`. It stays for the next build, since starting Node and compiling the engine there are two thirds
//! of its work, and ends with its input.

use super::tools::Tools;
use crate::tools::NODE;
use crate::{BuildCtx, BuildError, Project, exec};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// The one that waits for work. Builds at the same time start others.
static IDLE: Mutex<Option<Driver>> = Mutex::new(None);

struct Driver {
    child: Arc<Mutex<Child>>,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

#[derive(Deserialize)]
struct Answer {
    built: bool,
    /// For people: warnings, what the top level printed, what is wrong.
    said: String,
}

/// Has a module built; `build.mjs` says what `config` holds. Node is ended if the top level takes longer than `limit`.
pub(super) fn build(
    project: &Project,
    tools: &Tools,
    config: &Value,
    limit: Option<Duration>,
    ctx: &mut BuildCtx<'_>,
) -> Result<(), BuildError> {
    let idle = IDLE.lock().take().filter(|driver| matches!(driver.child.lock().try_wait(), Ok(None)));
    let mut driver = idle.map_or_else(|| Driver::start(tools), Ok)?;
    driver.bundle(config).map_err(BuildError::io("run", &tools.driver))?;
    let (answered, waits) = mpsc::channel::<()>();
    let child = driver.child.clone();
    let late = thread::spawn(move || {
        let late = limit.filter(|limit| waits.recv_timeout(*limit) == Err(RecvTimeoutError::Timeout));
        late.inspect(|_| drop(child.lock().kill()))
    });
    let answer = driver.answer();
    drop(answered);
    let Answer { built, said } = match late.join().ok().flatten() {
        Some(limit) => Answer {
            built: false,
            said: format!("the module's top level did not finish within {} s\n", limit.as_secs()),
        },
        None => {
            let answer = answer.map_err(BuildError::io("run", &tools.driver))?;
            *IDLE.lock() = Some(driver);
            answer
        }
    };
    said.lines().for_each(|line| ctx.output(line));
    built.then_some(()).ok_or_else(|| BuildError::ToolFailed {
        command: "the build".into(),
        dir: project.dir.clone(),
        status: "bundling, and the top level".into(),
        tail: said,
        hint: "Fix the errors above and build again.".into(),
    })
}

impl Driver {
    fn start(tools: &Tools) -> Result<Self, BuildError> {
        let (node, _) = NODE.ready()?;
        let mut command = Command::new(&node);
        // Options for a developer's own node programs may not reach these. Node's WASI says at each use that it may change.
        command.env_remove("NODE_OPTIONS").current_dir(&tools.dir).arg("--no-warnings").arg(&tools.driver);
        let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().and_then(|mut child| {
            let (input, output) =
                child.stdin.take().zip(child.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
            Ok(Self { child: exec::stoppable(child), input, output: BufReader::new(output) })
        });
        started.map_err(BuildError::io("start", &node))
    }

    /// Starts a build, and waits until its top level starts or the build fails.
    fn bundle(&mut self, config: &Value) -> io::Result<()> {
        self.input.write_all(format!("{config}\n").as_bytes())?;
        self.output.fill_buf().map(|_| ())
    }

    fn answer(&mut self) -> io::Result<Answer> {
        let mut line = String::new();
        self.output.read_line(&mut line)?;
        match line.trim() {
            "" => Err(io::Error::other("Node exited without a result; build again")),
            _ => Ok(serde_json::from_str(&line)?),
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let mut child = self.child.lock();
        let _ = child.kill().and_then(|()| child.wait());
    }
}
