//! Compiling in a process of its own. Nothing can interrupt the compiler, and a few kilobytes that are made for it take
//! gigabytes or hours; a process can be ended, and its memory is free afterwards.
//!
//! That process fills the cache. A node without one compiles the module once more, and knows then that this ends.

use crate::lanes::{Lane, Lanes};
use crate::pool::Calls;
use crate::source::Source;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

/// How long compiling may take. The engines of languages take a minute on a slow processor.
pub(crate) const TIME: Duration = Duration::from_secs(600);

/// How long a module that could not be compiled is refused without another try, at least: the machine may have been busy. And how
/// many times as long as the attempt took.
const REFUSAL: Duration = Duration::from_secs(120);
const REST: u32 = 6;

/// Between two looks at what it has taken.
pub(crate) const PAUSE: Duration = Duration::from_millis(10);

/// How the process ends that has taken too much.
pub(crate) const TOO_MUCH: i32 = 99;

/// What it then says, as wasmtime does of its own limits.
pub(crate) const EXCEEDS: &str = "compiling it exceeds the configured maximum";

/// The process reads the module's length first. This bit of the length asks for the concurrent engine.
pub(crate) const CONCURRENT: u64 = 1 << 63;

/// What has become of the process.
enum Outcome {
    /// Its status, and what it has said.
    Ended(Option<i32>, String),
    LeftItsLane,
    NotRun(io::Error),
}

/// A program whose command `compile BYTES [CACHE]` calls [`compile_for_parent`](crate::compile_for_parent).
#[derive(Debug)]
pub(crate) struct Compiler {
    program: PathBuf,
    cache: Option<PathBuf>,
    memory: u64,
    lanes: Mutex<Lanes>,
    /// Modules that could not be compiled: until when they are refused, and why.
    refused: Mutex<HashMap<(blake3::Hash, Calls), (Instant, String)>>,
}

impl Compiler {
    /// It gets as much memory as all guests, but at least what the engines of languages need, and no more than any needs.
    /// In a cgroup with less free memory, the process stops itself earlier.
    pub(crate) fn new(program: PathBuf, cache: Option<PathBuf>, guests: u64) -> Compiler {
        Compiler {
            program,
            cache,
            memory: guests.clamp(2 << 30, 4 << 30),
            lanes: Mutex::default(),
            refused: Mutex::default(),
        }
    }

    /// Has a module compiled. Blocking.
    pub(crate) fn compile(&self, source: &mut Source, calls: Calls) -> wasmtime::Result<()> {
        let refused = || self.refused.lock();
        refused().retain(|_, (until, _)| Instant::now() < *until);
        let mut was_slow = false;
        let (began, why) = loop {
            let began = Instant::now();
            let Some(lane) = self.lanes.lock().take(was_slow, began) else {
                source.set_aside();
                thread::sleep(PAUSE);
                continue;
            };
            // Modules of the same code may have waited together.
            let why = refused().get(&(source.hash, calls)).map(|(_, why)| why.clone());
            let ended =
                why.map_or_else(|| self.run(source, calls, lane), |why| Err(wasmtime::Error::msg(why)));
            self.lanes.lock().leave(lane);
            let why = match ended? {
                Outcome::Ended(Some(0), _) => return Ok(()),
                Outcome::Ended(status, said) => self.why(status, &said),
                Outcome::LeftItsLane => {
                    was_slow = true;
                    continue;
                }
                Outcome::NotRun(error) => {
                    tracing::warn!(%error, "cannot start the compiler process; compiling without resource limits");
                    return Ok(());
                }
            };
            break (began, why);
        };
        refused().insert(
            (source.hash, calls),
            (Instant::now() + REFUSAL.max(REST * began.elapsed()), why.clone()),
        );
        wasmtime::bail!("{why}")
    }

    /// Why the process has failed.
    fn why(&self, status: Option<i32>, said: &str) -> String {
        match status {
            Some(TOO_MUCH) => {
                format!("{EXCEEDS} of {} MiB and {} minutes", self.memory >> 20, TIME.as_secs() / 60)
            }
            None => format!("{EXCEEDS}: the system killed the compiler, probably because memory ran out"),
            Some(code) if said.is_empty() => format!("the compiler failed with status {code}"),
            Some(_) => said.trim_end().replace(char::is_control, " "),
        }
    }

    /// Fails if the module's file is gone.
    fn run(&self, source: &mut Source, calls: Calls, lane: Lane) -> wasmtime::Result<Outcome> {
        let started = self.start(source.bytes()?, calls);
        source.set_aside();
        Ok(started.and_then(|(child, input)| self.wait(child, input, lane)).unwrap_or_else(Outcome::NotRun))
    }

    fn start(&self, wasm: &[u8], calls: Calls) -> io::Result<(Child, ChildStdin)> {
        let mut command = Command::new(&self.program);
        command.arg("compile").arg(self.memory.to_string()).args(&self.cache);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        // It stays open: when it is closed or this process ends, the other one does.
        let mut input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let header = wasm.len() as u64 | if calls == Calls::Concurrent { CONCURRENT } else { 0 };
        // If that fails, how the process ends says why.
        let _ = input.write_all(&header.to_le_bytes()).and_then(|()| input.write_all(wasm));
        Ok((child, input))
    }

    fn wait(&self, mut child: Child, input: ChildStdin, lane: Lane) -> io::Result<Outcome> {
        while child.try_wait()?.is_none() {
            if self.lanes.lock().must_leave(lane, Instant::now()) {
                drop(input);
                return child.wait().map(|_| Outcome::LeftItsLane);
            }
            thread::sleep(PAUSE);
        }
        let ended = child.wait_with_output()?;
        Ok(Outcome::Ended(ended.status.code(), String::from_utf8_lossy(&ended.stdout).into_owned()))
    }
}
