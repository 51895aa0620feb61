//! Sends the request of a case with curl, and describes one aspect of the response.

use super::upstream::Upstream;
use anyhow::{Context, Result, bail};
use numax_harness::{AGREE, Node, wait_for, wait_until};
use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};

/// The client of one app.
pub struct Client<'a> {
    pub node: &'a Node,
    pub upstream: &'a Upstream,
    /// The folder for uploads and received headers.
    pub home: &'a Path,
}

/// A response as curl received it.
pub struct Response {
    head: String,
    pub body: Vec<u8>,
    /// The exit status of curl, unless it is 0.
    failure: Option<i32>,
}

impl Response {
    fn status(&self) -> &str {
        let line = self.head.lines().rfind(|line| line.starts_with("HTTP/"));
        line.and_then(|line| line.split(' ').nth(1)).unwrap_or("none")
    }

    fn header(&self, name: &str) -> Option<String> {
        let lines = self.head.lines().filter_map(|line| line.split_once(':'));
        let values: Vec<_> =
            lines.filter(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim()).collect();
        (!values.is_empty()).then(|| values.join(" | "))
    }
}

impl Client<'_> {
    /// Returns the result in the notation of `cases.tsv`, and the response.
    pub fn observe(&self, request: &str, aspect: &str) -> Result<(String, Response)> {
        if let Some(pattern) = aspect.strip_prefix("logged:") {
            return self.observe_log(request, pattern);
        }
        let mut released = String::new();
        let response = self.send(request, || {
            if aspect == "early" {
                released = self.upstream.get("/release")?;
            }
            Ok(())
        })?;
        let value = match aspect {
            "body" => {
                String::from_utf8_lossy(&response.body).trim().replace('\n', "\\n").replace('\r', "\\r")
            }
            "size" => response.body.len().to_string(),
            "early" if self.upstream.get("/unclaimed")? == "0" => released,
            "early" => {
                self.upstream.get("/held")?;
                "the app did not request /held".into()
            }
            "log" => self.log_line(&response).unwrap_or_else(|| "(no line with an error id)".into()),
            "distinct" => {
                let mut bodies = BTreeSet::from([response.body.clone()]);
                for _ in 1..4 {
                    bodies.insert(self.send(request, || Ok(()))?.body);
                }
                bodies.len().to_string()
            }
            _ => match aspect.strip_prefix("header:") {
                Some(name) => response.header(name).unwrap_or_else(|| "(absent)".into()),
                None => bail!("unknown aspect {aspect:?}; see xtask/tests/apps/README.md"),
            },
        };
        let failure = response.failure.map(|code| format!(" (curl exit {code})")).unwrap_or_default();
        Ok((format!("{} {value}{failure}", response.status()).trim().into(), response))
    }

    /// Waits until what the node has logged since the request contains the pattern.
    fn observe_log(&self, request: &str, pattern: &str) -> Result<(String, Response)> {
        let start = self.node.log().len();
        let pattern = format!("…{pattern}…");
        let response = self.send(request, || Ok(()))?;
        let is_logged = || Ok(self.node.log().get(start..).is_some_and(|log| super::matches(&pattern, log)));
        let value = wait_until("it is logged", AGREE, is_logged).map_or("not logged", |()| "logged");
        Ok((format!("{} {value}", response.status()), response))
    }

    /// The line of the node's log that has the response's error id. The node writes its log in the background.
    pub fn log_line(&self, response: &Response) -> Option<String> {
        let id = response.header("numax-error-id")?;
        let find = || {
            let log = self.node.log();
            let line = log.split_inclusive('\n').find(|it| it.contains(&id) && it.ends_with('\n'));
            Ok(line.map(|line| line.trim_end().to_owned()))
        };
        wait_for("the error is logged", AGREE, find).ok()
    }

    fn send(&self, request: &str, on_first_byte: impl FnOnce() -> Result<()>) -> Result<Response> {
        let words = shlex::split(request).context("a quotation mark is not closed")?;
        let (path, options) = words.split_first().context("the request is empty")?;
        for size in request.split('@').filter_map(|rest| rest.split_once(".bin")?.0.parse::<usize>().ok()) {
            let mut bytes = Vec::from_iter(0..=u8::MAX).repeat(size.div_ceil(256));
            bytes.truncate(size);
            fs::write(self.home.join(format!("{size}.bin")), bytes)?;
        }
        let head = self.home.join("head.txt");
        fs::write(&head, "")?;
        let mut curl = Command::new("curl")
            .args(
                "--disable --silent --globoff --no-buffer --noproxy * --max-time 120 --dump-header"
                    .split(' '),
            )
            .arg(&head)
            .arg(format!("http://{}{path}", self.node.http))
            .args(options)
            .current_dir(self.home)
            .stdout(Stdio::piped())
            .spawn()
            .context("cannot start curl")?;
        let mut output = curl.stdout.take().context("no pipe")?;
        let mut body = Vec::new();
        output.by_ref().take(1).read_to_end(&mut body)?;
        on_first_byte()?;
        output.read_to_end(&mut body)?;
        let failure = curl.wait()?.code().filter(|code| *code != 0);
        Ok(Response { head: String::from_utf8_lossy(&fs::read(head)?).into(), body, failure })
    }
}
