//! The HTTP and HTTPS server that test apps call.

use crate::shell;
use anyhow::{Context, Result};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// A running `upstream.py`.
pub struct Upstream {
    /// Its HTTP origin.
    pub http: String,
    /// Its HTTPS origin.
    pub https: String,
    /// Its self-signed certificate.
    pub certificate: PathBuf,
    process: Child,
}

impl Upstream {
    /// Starts the server on free loopback ports, with a new certificate in `home`.
    pub fn start(home: &Path) -> Result<Upstream> {
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=upstream \
                       -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE \
                       -config /dev/null -keyout upstream.key -out upstream.pem";
        shell::run(Command::new("openssl").args(request.split(' ')).current_dir(home).stderr(Stdio::null()))?;
        let mut process = Command::new("python3")
            .arg(super::folder().join("upstream.py"))
            .args(["upstream.pem", "upstream.key"])
            .current_dir(home)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("cannot start python3")?;
        let mut origins = String::new();
        BufReader::new(process.stdout.take().context("no pipe")?).read_line(&mut origins)?;
        let (http, https) = origins.trim().split_once(' ').context("upstream.py did not start")?;
        Ok(Upstream {
            http: http.into(),
            https: https.into(),
            certificate: home.join("upstream.pem"),
            process,
        })
    }

    /// Replaces the placeholders for its origins.
    pub fn substitute(&self, text: &str) -> String {
        text.replace("http://upstream.test", &self.http)
            .replace("https://upstream.test", &self.https)
            .replace("upstream.test:80", self.http.trim_start_matches("http://"))
    }

    /// The body of the response for a path.
    pub fn get(&self, path: &str) -> Result<String> {
        Ok(ureq::get(format!("{}{path}", self.http)).call()?.body_mut().read_to_string()?)
    }
}

impl Drop for Upstream {
    fn drop(&mut self) {
        // Waiting closes its input, which ends it.
        let _ = self.process.wait();
    }
}
