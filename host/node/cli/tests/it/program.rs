//! Running the program.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use numax_harness::Process;

/// The program in a folder of its own, with nothing of the user's around it but the cache that all tests share.
pub fn numax(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_numax"));
    command
        .current_dir(folder)
        .env_clear()
        .env("HOME", folder)
        .env("XDG_CACHE_HOME", numax_testing::cache_home())
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .stdin(Stdio::null());
    command
}

/// What came of a run.
pub struct Ended {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl From<Output> for Ended {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code(),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

/// Runs to the end.
pub fn run(folder: &Path, args: &[&str]) -> Ended {
    run_with(folder, args, &[])
}

/// The same with variables.
pub fn run_with(folder: &Path, args: &[&str], variables: &[(&str, &str)]) -> Ended {
    numax(folder).args(args).envs(variables.iter().copied()).output().unwrap().into()
}

impl Ended {
    /// Asserts the code and words on stderr, and that no user is shown the inside of the program.
    pub fn expect(self, code: i32, words: &[&str]) -> Self {
        assert_eq!(self.code, Some(code), "stdout:\n{}\nstderr:\n{}", self.out, self.err);
        for word in words {
            assert!(self.err.contains(word), "{word:?} is not in:\n{}\nstdout:\n{}", self.err, self.out);
        }
        for inside in ["panicked", "backtrace", "RUST_BACKTRACE"] {
            assert!(!self.err.contains(inside), "{}", self.err);
        }
        self
    }
}

/// A program that runs on, with its stderr in a file.
pub struct Running {
    process: Process,
    log: std::path::PathBuf,
}

impl Running {
    pub fn start(folder: &Path, name: &str, args: &[&str]) -> Self {
        Self::with(folder, name, args, &[])
    }

    /// The same with variables.
    pub fn with(folder: &Path, name: &str, args: &[&str], variables: &[(&str, &str)]) -> Self {
        let mut command = numax(folder);
        command.args(args).envs(variables.iter().copied());
        Self::of(folder, name, command)
    }

    /// The same by a command of the test's own.
    pub fn of(folder: &Path, name: &str, mut command: Command) -> Self {
        let log = folder.join(format!("{name}.log"));
        let file = std::fs::File::create(&log).unwrap();
        let child = command.stdout(Stdio::piped()).stderr(file).spawn().unwrap();
        Self { process: Process(child), log }
    }

    /// Waits for a line on stderr that contains the words, and gives it.
    pub fn line(&mut self, words: &str) -> String {
        let log = || std::fs::read_to_string(&self.log).unwrap();
        let find = || log().lines().find(|line| line.contains(words)).map(str::to_owned);
        let waited = self.process.wait_until_ready(None, || find().is_some());
        find().unwrap_or_else(|| panic!("{words:?} is not in:\n{}\n{waited:?}", log()))
    }

    /// Its standard input, if that is a pipe.
    pub fn stdin(&mut self) -> std::process::ChildStdin {
        self.process.0.stdin.take().unwrap()
    }

    /// Gives it a moment, in which it must not end.
    pub fn alive(&mut self) {
        std::thread::sleep(Duration::from_millis(10));
        assert_eq!(
            self.process.0.try_wait().unwrap(),
            None,
            "{}",
            std::fs::read_to_string(&self.log).unwrap()
        );
    }

    pub fn signal(&self, name: &str) {
        self.process.signal(name).unwrap();
    }

    /// Waits until something is on stdout, and takes a little of it.
    pub fn out(&mut self) -> Vec<u8> {
        let mut some = vec![0; 16];
        let read = std::io::Read::read(self.process.0.stdout.as_mut().unwrap(), &mut some).unwrap();
        some.truncate(read);
        some
    }

    /// Waits for the first line on stdout.
    pub fn first_line(&mut self) -> String {
        let out = std::io::BufReader::new(self.process.0.stdout.as_mut().unwrap());
        std::io::BufRead::lines(out).next().unwrap().unwrap()
    }

    /// Waits for the end.
    pub fn end(&mut self) -> Ended {
        let status = self.process.0.wait().unwrap();
        let mut out = String::new();
        std::io::Read::read_to_string(self.process.0.stdout.as_mut().unwrap(), &mut out).unwrap();
        Ended { code: status.code(), out, err: std::fs::read_to_string(&self.log).unwrap() }
    }
}
