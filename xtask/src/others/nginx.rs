//! Runs a node behind real nginx, with the configuration from the HTTP guide.

use crate::lan::hosts::Process;
use crate::lan::network::{CURL, Tool};
use crate::shell;
use anyhow::{Result, ensure};
use numax_harness::{AGREE, Node, wait_until};
use std::fs;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

/// The programs that the test needs.
pub const TOOLS: &[Tool] = &[("nginx", "nginx-light"), ("openssl", "openssl"), CURL];

/// The guest sees the client's scheme, host and address, and a client that exceeds a limit affects no other.
pub fn reverse_proxy(numax: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    let node = start_node(numax, home.path())?;
    let nginx = Nginx::start(home.path(), node.http)?;

    for version in ["--http1.1", "--http2"] {
        let forged =
            ["For: 192.0.2.1", "Host: forged", "Proto: http"].map(|it| format!("-HX-Forwarded-{it}"));
        let seen = shell::output(nginx.curl(2, "/request?secret").arg(version).args(forged))?;
        let origin = format!("Some(Scheme::Https) Some(\"localhost:{}\")", nginx.port);
        ensure!(seen.contains(&origin) && seen.contains("x-forwarded-for: 127.0.0.2\n"), "{seen}");
    }
    wait_until("the access log has the client", AGREE, || Ok(node.log().contains("client=127.0.0.2")))?;
    ensure!(!node.log().contains("secret"), "the log has a query:\n{}", node.tail());

    let page = nginx.statuses(3, "/instance?[1-100]")?;
    ensure!(page == ["200"; 100], "a page of 100 assets got {page:?}");

    // The first event of each stream arrives although the response has not ended.
    let events = home.path().join("events.txt");
    let mut streams = nginx.curl(4, "/events/[1-150]");
    let _streams = Process(streams.arg("--no-buffer").stdout(fs::File::create(&events)?).spawn()?);
    wait_until("150 events have arrived", AGREE, || {
        Ok(fs::read_to_string(&events)?.matches("data: 1").count() == 150)
    })?;
    ensure!(nginx.statuses(4, "/instance")? == ["429"], "the connection limit does not apply");
    ensure!(nginx.statuses(5, "/instance")? == ["200"], "the connection limit affects another client");

    wait_until("the rate limit applies", AGREE, || {
        Ok(nginx.statuses(6, "/instance?[1-100]")?.contains(&"429".to_owned()))
    })?;
    ensure!(nginx.statuses(5, "/instance")? == ["200"], "the rate limit affects another client");
    Ok(())
}

/// Starts a node with the runtime's test guest, which can describe its request.
fn start_node(numax: &Path, home: &Path) -> Result<Node> {
    let target = shell::target_dir().join("test-guests");
    let module = home.join("web.wasm");
    let mut cargo = shell::cargo();
    cargo.args(["build", "--release", "--locked", "--example=web", "--target=wasm32-wasip2", "--target-dir"]);
    shell::run(cargo.arg(&target).arg("--manifest-path=host/guest/runtime/tests/guests/Cargo.toml"))?;
    fs::copy(target.join("wasm32-wasip2/release/examples/web.wasm"), &module)?;
    fs::write(home.join("web.policy.toml"), "[capabilities]\nnetwork.serve = true\ntime = true\n")?;
    let mut node = Node::new(numax, home, "node", &module)?;
    node.flag("--http-trusted-proxies", "127.0.0.1");
    node.flag("--http-access-log", true);
    node.start()?;
    wait_until("the node listens", AGREE, || {
        ensure!(node.ended()?.is_none(), "the node has stopped:\n{}", node.tail());
        Ok(node.log().contains("listening on http"))
    })?;
    Ok(node)
}

struct Nginx<'a> {
    home: &'a Path,
    port: u16,
    _process: Process,
}

impl<'a> Nginx<'a> {
    /// Changes only the paths and addresses of the guide's file.
    fn start(home: &'a Path, node: SocketAddr) -> Result<Nginx<'a>> {
        let certificate =
            "req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout privkey.pem -out fullchain.pem";
        shell::run(
            Command::new("openssl").args(certificate.split(' ')).current_dir(home).stderr(Stdio::null()),
        )?;
        let free = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?];
        let http = free[0].local_addr()?;
        let https = free[1].local_addr()?;
        let folder = format!("{}/", home.display());
        let mut config = fs::read_to_string(shell::root().join("docs/guides/nginx.conf"))?;
        for (old, new) in [
            ("/run/", &folder),
            ("/var/log/nginx/", &folder),
            ("/etc/ssl/numax/", &folder),
            ("127.0.0.1:8080", &node.to_string()),
            ("listen 80", &format!("listen {http}")),
            ("listen 443", &format!("listen {https}")),
        ] {
            ensure!(config.contains(old), "nginx.conf no longer contains {old:?}");
            config = config.replace(old, new);
        }
        fs::write(home.join("nginx.conf"), config)?;
        drop(free);
        // One process, so that killing it leaves no worker behind.
        let mut command = Command::new("nginx");
        command
            .args(["-e", "stderr", "-g", "daemon off; master_process off;", "-c"])
            .arg(home.join("nginx.conf"));
        let mut process = Process(command.spawn()?);
        wait_until("nginx listens", AGREE, || {
            ensure!(process.0.try_wait()?.is_none(), "nginx has stopped");
            Ok(TcpStream::connect(https).is_ok())
        })?;
        Ok(Nginx { home, port: https.port(), _process: process })
    }

    /// Requests from 127.0.0.`client`. A range such as `[1-9]` in the target makes concurrent requests.
    fn curl(&self, client: u8, target: &str) -> Command {
        let mut curl = Command::new("curl");
        curl.args(
            "--no-progress-meter --ipv4 --noproxy * --max-time 120 --parallel --parallel-max 150".split(' '),
        );
        curl.arg("--cacert").arg(self.home.join("fullchain.pem"));
        curl.args([
            "--interface",
            &format!("127.0.0.{client}"),
            &format!("https://localhost:{}{target}", self.port),
        ]);
        curl
    }

    fn statuses(&self, client: u8, target: &str) -> Result<Vec<String>> {
        let printed =
            shell::output(self.curl(client, target).args(["-o", "/dev/null", "-w", "%{http_code}\n"]))?;
        Ok(printed.lines().map(str::to_owned).collect())
    }
}
