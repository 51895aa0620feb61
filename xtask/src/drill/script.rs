//! Runs lines of shell in a seed's folder, and records them as a script that repeats the run.
//!
//! Values that differ between runs, such as ids and times, are shell variables. So the script is the text that ran.

use anyhow::{Context, Result, ensure};
use numax_harness::{Process, retry};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The start of the script, after the variables `NUMAX` and `GUEST`.
const PRELUDE: &str = r#"cd "$(mktemp -d)" && echo "working in $PWD" || exit
mkdir bin; ln -s "$NUMAX" bin/numax; PATH=$PWD/bin:$PATH
trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT
await() { for _ in $(seq 240); do eval "$1" >/dev/null 2>&1 && return; sleep 0.25; done; echo "timed out: $1"; }
data() { numax export --node "$1" | cksum; }
votes() { numax status --node "$1" | grep -q '^voters[^(]*$'; }
settle() { for node; do await "votes $node && [ \"\$(data $1)\" = \"\$(data $node)\" ]"; done; }
"#;

/// A shell in a seed's folder.
pub struct Script {
    folder: PathBuf,
    variables: BTreeMap<String, OsString>,
    timeout: Duration,
    text: String,
    /// The latest query, if no command has followed it. After a failure, it shows the symptom.
    last_query: Option<String>,
}

/// How a line ended.
pub struct Outcome {
    pub succeeded: bool,
    pub stdout: String,
    pub stderr: String,
}

impl Outcome {
    /// Waits for the line's process.
    fn of(child: Child) -> Result<Self> {
        let output = child.wait_with_output()?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        let stdout = text(&output.stdout);
        let stderr = text(&output.stderr);
        // `timeout` exits with 124, and Rust with 101 after a panic. Neither is a refusal.
        ensure!(output.status.code() != Some(124), "the command timed out:\n{stderr}");
        ensure!(output.status.code() != Some(101), "the command panicked:\n{stderr}");
        Ok(Self { succeeded: output.status.success(), stdout, stderr })
    }

    /// The standard output of `line`, which must have succeeded.
    pub fn require(self, line: &str) -> Result<String> {
        ensure!(self.succeeded, "`{line}` failed:\n{}", format!("{}\n{}", self.stdout, self.stderr).trim());
        Ok(self.stdout)
    }
}

impl Script {
    /// Lines can call the program as `numax`, and find the component in `$GUEST`.
    pub fn new(folder: &Path, numax: &Path, guest: &Path, timeout: Duration) -> Result<Self> {
        let bin = folder.join("bin");
        let mut text = "#!/usr/bin/env bash\n".to_owned();
        let mut variables = BTreeMap::new();
        for (name, path) in [("NUMAX", numax), ("GUEST", guest)] {
            text += &format!("{name}=${{{name}:-{}}}\n", shlex::try_quote(&path.to_string_lossy())?);
            variables.insert(name.to_owned(), path.into());
        }
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths([bin].into_iter().chain(std::env::split_paths(&path)))?;
        variables.insert("PATH".to_owned(), path);
        let script =
            Self { folder: folder.into(), variables, timeout, text: text + PRELUDE, last_query: None };
        script.execute(r#"mkdir bin && ln -s "$NUMAX" bin/numax"#)?.require("ln")?;
        Ok(script)
    }

    /// Adds a line to the script without running it.
    pub fn record(&mut self, line: &str) {
        self.text.extend([line, "\n"]);
        self.last_query = None;
    }

    pub fn heading(&mut self, title: &str) {
        self.record(&format!("\necho '== {title}'"));
    }

    /// Runs a line that must succeed, and returns its standard output.
    pub fn run(&mut self, line: &str) -> Result<String> {
        self.record(line);
        self.execute(line)?.require(line)
    }

    /// Runs a line that may fail.
    pub fn attempt(&mut self, line: &str) -> Result<Outcome> {
        let outcome = self.execute(line);
        let failed = outcome.as_ref().is_ok_and(|outcome| !outcome.succeeded);
        self.record(&format!("{line}{}", if failed { "  # failed in the drill" } else { "" }));
        outcome
    }

    /// Runs a line, and stores the last word of its output in a variable.
    pub fn capture(&mut self, variable: &str, line: &str) -> Result<()> {
        self.record(&format!("{variable}=$({line}); {variable}=${{{variable}##* }}"));
        let output = self.execute(line)?.require(line)?;
        self.variables.insert(variable.to_owned(), output.rsplit(' ').next().unwrap_or_default().into());
        Ok(())
    }

    /// Sets a variable to a word that needs no quotes.
    pub fn set(&mut self, variable: &str, value: &str) {
        self.record(&format!("{variable}={value}"));
        self.variables.insert(variable.to_owned(), value.into());
    }

    /// The value of a variable, or the empty string.
    pub fn value(&self, variable: &str) -> &str {
        self.variables.get(variable).and_then(|value| value.to_str()).unwrap_or_default()
    }

    /// Runs a line that changes nothing, and leaves it out of the script.
    pub fn query(&mut self, line: &str) -> Result<Outcome> {
        self.last_query = Some(line.to_owned());
        self.execute(line)
    }

    /// Runs a query that prints JSON.
    pub fn query_json(&mut self, line: &str) -> Result<serde_json::Value> {
        let text = self.query(line)?.require(line)?;
        serde_json::from_str(&text).with_context(|| format!("`{line}` printed no JSON: {text}"))
    }

    /// Repeats a line until it succeeds.
    pub fn wait_until(&mut self, line: &str) -> Result<()> {
        self.record(&format!("await {}", shlex::try_quote(line)?));
        retry(self.timeout, || self.execute(line)?.require(line).map(drop))
    }

    /// Starts a line in the background. [`Script::join`] waits for it.
    pub fn spawn(&mut self, line: &str) -> Result<Child> {
        self.record(&format!("{line} & writer=$!"));
        self.start(line)
    }

    /// Waits for the line that [`Script::spawn`] has started.
    pub fn join(&mut self, child: Child) -> Result<Outcome> {
        self.record("wait $writer");
        Outcome::of(child)
    }

    /// Starts a server. Its output goes to `NAME.log`, and its process id into the variable `pid_NAME`.
    pub fn serve(&mut self, name: &str, line: &str) -> Result<Process> {
        self.record(&format!("{line} >>{name}.log 2>&1 & pid_{name}=$!"));
        let mut command = self.command("sh");
        let process = Process::start(command.args(["-c", &format!("exec {line}")]), Some(&self.log(name)))?;
        self.variables.insert(format!("pid_{name}"), process.0.id().to_string().into());
        Ok(process)
    }

    pub fn log(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.log"))
    }

    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// The whole script. It ends with the failure as a comment, and the query that has shown it.
    pub fn finish(&self, failure: &str) -> String {
        let comment = String::from_iter(failure.lines().map(|line| format!("# {line}\n")));
        let query = String::from_iter(self.last_query.iter().map(|line| format!("{line}\n")));
        format!("{}\n# The drill failed here:\n{comment}{query}", self.text)
    }

    fn execute(&self, line: &str) -> Result<Outcome> {
        Outcome::of(self.start(line)?).with_context(|| format!("`{line}`"))
    }

    fn start(&self, line: &str) -> Result<Child> {
        let mut command = self.command("timeout");
        command.args([&self.timeout.as_secs().to_string(), "sh", "-c", line]);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().with_context(|| format!("cannot start `timeout` to run `{line}`"))
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.folder).envs(&self.variables);
        command.env("XDG_DATA_HOME", self.folder.join("user-data"));
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_printed_script_repeats_the_run_with_its_own_values() {
        let folder = tempfile::tempdir().unwrap();
        let echo = Path::new("/bin/echo");
        let timeout = Duration::from_secs(60);
        let mut script = Script::new(folder.path(), echo, Path::new("a guest"), timeout).unwrap();
        script.capture("here", "echo folder $PWD").unwrap();
        assert!(!script.attempt("false").unwrap().succeeded);
        script.wait_until(r#"[ "$here" = "$PWD" ] && echo 'same' >result"#).unwrap();
        let query = r#"numax "$GUEST" $(cat result)"#;
        assert_eq!(script.query(query).unwrap().stdout, "a guest same");

        let mut bash = Command::new("bash");
        let output = bash.args(["-c", &script.finish("two\nlines")]).env("TMPDIR", folder.path()).output();
        let printed = String::from_utf8(output.unwrap().stdout).unwrap();
        assert!(printed.ends_with("\na guest same\n"), "{printed}");
    }
}
