//! The servers that are compared, and what they use of the machine.

use crate::cluster::State;
use crate::shell;
use anyhow::{Context, Result, ensure};
use std::fs::{self, File};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// A process that serves the visits app. It ends when it is dropped.
pub struct Server {
    pub address: SocketAddr,
    process: Child,
}

impl Server {
    /// A node whose instances serve `reuse` requests each.
    pub fn numax(program: &Path, wasm: &Path, reuse: u32, home: &Path) -> Result<Server> {
        let policy = fs::read_to_string(wasm.with_extension("policy.toml"))?;
        let (_, capabilities) = policy.split_once("[capabilities]").context("the policy grants nothing")?;
        let policy = format!("[http]\nreuse = {{ max = {reuse} }}\n[capabilities]{capabilities}");
        fs::write(home.join("policy.toml"), policy)?;
        let (mut node, address) = (Command::new(program), free_address()?);
        node.arg("run").arg(wasm).args([
            "--policy",
            "policy.toml",
            "--data",
            "data",
            "--durability",
            "fsync",
        ]);
        Server::start(node.arg(format!("--http={address}")).env("XDG_DATA_HOME", home), address, home)
    }

    /// workerd with the app in `bench/workerd`. It is installed from npm into `target/bench`.
    pub fn workerd(home: &Path) -> Result<Server> {
        let folder = shell::target_dir().join("bench/workerd");
        fs::create_dir_all(&folder)?;
        for name in ["package.json", "config.capnp", "worker.js"] {
            fs::copy(shell::root().join("bench/workerd").join(name), folder.join(name))?;
        }
        let node =
            |script: &str| shell::output(Command::new("node").current_dir(&folder).args(["--print", script]));
        let install = "install --ignore-scripts --no-audit --no-fund --loglevel=error";
        shell::output(Command::new("npm").current_dir(&folder).args(install.split(' ')))?;
        let bundle = "worker.js --bundle --format=esm --external:cloudflare:workers --outfile=bundle.js --log-level=error";
        shell::run(
            Command::new(folder.join("node_modules/.bin/esbuild"))
                .current_dir(&folder)
                .args(bundle.split(' ')),
        )?;
        fs::create_dir(home.join("data"))?;
        // The executable itself: the launcher in `.bin` would be another process.
        let (mut workerd, address) =
            (Command::new(node("require('workerd').default")?.trim()), free_address()?);
        workerd.arg("serve").arg(folder.join("config.capnp")).arg(format!("--socket-addr=http={address}"));
        Server::start(&mut workerd, address, home)
    }

    fn start(command: &mut Command, address: SocketAddr, home: &Path) -> Result<Server> {
        let log = home.join("log.txt");
        command.current_dir(home).stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&log)?);
        let (mut server, began) = (Server { address, process: command.spawn()? }, Instant::now());
        while server.visits().is_err() {
            let is_starting =
                server.process.try_wait()?.is_none() && began.elapsed() < Duration::from_secs(300);
            ensure!(is_starting, "the server did not start:\n{}", fs::read_to_string(&log)?);
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(server)
    }

    /// The app's counter.
    pub fn visits(&self) -> Result<u64> {
        Ok(State::read(ureq::get(format!("http://{}/", self.address)).call()?)?.visits)
    }

    /// User and system time so far.
    pub fn cpu(&self) -> Result<Duration> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.process.id()))?;
        let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
        let ticks = fields.skip(11).take(2).map(str::parse::<u64>).sum::<Result<u64, _>>()?;
        Ok(Duration::from_millis(10 * ticks))
    }

    /// The proportional set size in MiB. The resident size would count a shared snapshot once for each instance.
    pub fn memory(&self) -> Result<u64> {
        let sizes = fs::read_to_string(format!("/proc/{}/smaps_rollup", self.process.id()))?;
        let kib = sizes.split_whitespace().skip_while(|word| *word != "Pss:").nth(1);
        Ok(kib.context("the kernel reports no Pss")?.parse::<u64>()? >> 10)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn free_address() -> Result<SocketAddr> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?)
}
