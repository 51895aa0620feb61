//! Nodes with an API, their requests, and small modules.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::guests::built::built;
use crate::program::{Ended, Running, run_with};

pub use numax_harness::http::{Reply, fetch, send};
pub use numax_harness::until;

pub const TOKEN: &str = "admin-token-for-tests";

/// A working directory with a token file.
pub struct Site(tempfile::TempDir);

impl Site {
    pub fn new() -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        site.write("token", format!("{TOKEN}\n"));
        site
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    /// Writes `app.wasm` with a policy, and a page at `/version`.
    pub fn write_app(&self, component: &[u8], version: &str) {
        self.write("app.wasm", component);
        self.write("app.policy.toml", policy("/*"));
        self.write("app.public/version", version);
    }

    /// Runs the program with the token in its environment.
    pub fn numax(&self, line: &str) -> Ended {
        run_with(self.path(), &Vec::from_iter(line.split_whitespace()), &[("NX_API_TOKEN", TOKEN)])
    }

    pub fn spawn(&self, name: &str, line: &str) -> Running {
        Running::with(
            self.path(),
            name,
            &Vec::from_iter(line.split_whitespace()),
            &[("NX_HTTP", "127.0.0.1:0")],
        )
    }

    pub fn serve(&self, data: &str, flags: &str) -> Node {
        let line = format!("serve --data {data} --api-listen 127.0.0.1:0 --api-token-file token {flags}");
        let mut process = self.spawn(data, &line);
        let url =
            process.line("API on ").trim_start_matches("API on ").trim_end_matches("/api/v1").to_owned();
        until("startup has ended", || {
            let status = self.numax(&format!("status --data {data}"));
            status.code == Some(0) && !status.out.contains("is starting")
        });
        Node { process, url }
    }
}

/// Dropping it kills the process.
pub struct Node {
    pub process: Running,
    pub url: String,
}

/// The name of a form part, with `:FILENAME` if it has one, and its content.
pub type Part<'a> = (&'a str, &'a [u8]);

impl Node {
    /// Sends a request such as `GET modules`.
    pub fn call(&self, request: &str, body: impl AsRef<[u8]>) -> Reply {
        send(&self.url, &head(request, body.as_ref().len()), body.as_ref())
    }

    pub fn get(&self, path: &str) -> Value {
        self.call(&format!("GET {path}"), "").expect(200, "").json()
    }

    pub fn upload(&self, target: &str, parts: &[Part]) -> Reply {
        self.call(&format!("PUT modules/{target}"), form(parts))
    }

    pub fn listener(&self, name: &str) -> String {
        self.get("node")["listeners"][name].as_str().unwrap().to_owned()
    }

    /// Requests a page from the node's modules.
    pub fn page(&self, path: &str) -> Reply {
        fetch(&self.listener("http"), path)
    }
}

pub fn head(request: &str, length: usize) -> String {
    format!(
        "{} HTTP/1.0\r\nhost: localhost\r\nauthorization: Bearer {TOKEN}\r\ncontent-length: {length}\r\n\
         content-type: multipart/form-data; boundary=test-boundary\r\n\r\n",
        request.replacen(' ', " /api/v1/", 1)
    )
}

pub fn form(parts: &[Part]) -> Vec<u8> {
    let part = |(name, content): &Part| {
        let name = name.replacen(':', "\"; filename=\"", 1);
        let head = format!("--test-boundary\r\ncontent-disposition: form-data; name=\"{name}\"\r\n\r\n");
        [head.as_bytes(), content, b"\r\n"].concat()
    };
    parts.iter().flat_map(part).chain(*b"--test-boundary--\r\n").collect()
}

/// The empty component, which can serve static files, and its SHA-256.
pub const EMPTY: &[u8] = b"\0asm\x0d\0\x01\0";
pub const EMPTY_SHA256: &str = "24eaf3439a60c96764c4f2c92a0a81b52bd4fe5d5b91f090184a0f6486b1bf29";

pub fn guest(name: &str) -> Vec<u8> {
    fs::read(built().join(format!("{name}.wasm"))).unwrap()
}

pub const GRANTS: &str = "[capabilities]\nnetwork.serve = true\ntime = true\nenv = ['*']\ncounters = ['*']\nregisters = ['*']\nmaps = ['*']\n";

pub fn policy(route: &str) -> String {
    format!("{GRANTS}[http]\nfiles = 'public'\nroutes = ['{route}']\n")
}
