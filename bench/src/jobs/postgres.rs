//! A PostgreSQL server in a temporary folder, on a loopback port.

use anyhow::{Context, Result, ensure};
use numax_harness::{Process, free_address};
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Debian and Ubuntu keep a folder for each major version here.
const VERSIONS: &str = "/usr/lib/postgresql";

/// The server stops when this value is dropped.
pub struct Postgres {
    /// The connection string.
    pub url: String,
    server: Process,
    programs: Programs,
}

/// Runs PostgreSQL's programs in the temporary folder.
struct Programs {
    bin: PathBuf,
    home: tempfile::TempDir,
    /// PostgreSQL refuses to run as root. It then runs as the user that its package has added.
    is_root: bool,
}

impl Postgres {
    /// Without `sync_commits`, the log is synced every 100 ms, as with numax's durability `interval`.
    pub fn start(sync_commits: bool) -> Result<Self> {
        let programs = Programs::find()?;
        let password = format!("{:x}", RandomState::new().hash_one(0));
        fs::write(programs.home.path().join("password"), &password)?;
        if programs.is_root {
            run(Command::new("chown").args(["-R", "postgres:"]).arg(programs.home.path()))?;
        }
        let init = ["--pgdata=data", "--username=bench", "--auth=scram-sha-256", "--pwfile=password"];
        run(programs.command("initdb").args(init).args(["--no-locale", "--encoding=UTF8", "--no-sync"]))?;

        let port = free_address()?.port().to_string();
        let log = programs.home.path().join("log");
        let mut command = programs.command("postgres");
        command.args(["-D", "data", "-h", "127.0.0.1", "-p", &port, "--unix_socket_directories="]);
        command.arg(format!("--synchronous_commit={sync_commits}")).arg("--wal_writer_delay=100ms");
        let mut server = Process::start(&mut command, Some(&log))?;
        server.wait_until_ready(Some(&log), || {
            run(programs.command("pg_isready").args(["-h", "127.0.0.1", "-p", &port])).is_ok()
        })?;
        Ok(Self { url: format!("postgres://bench:{password}@127.0.0.1:{port}/postgres"), server, programs })
    }

    /// The CPU time of the server and of its child processes, also those that have ended, in microseconds.
    pub fn cpu_micros(&self) -> Result<f64> {
        let server = self.server.0.id().to_string();
        let mut ticks = 0;
        for entry in fs::read_dir("/proc")? {
            let entry = entry?;
            let Ok(stat) = fs::read_to_string(entry.path().join("stat")) else { continue };
            // After the name come the state and the parent. The own times and those of ended children start at the twelfth field.
            let fields = Vec::from_iter(stat.rsplit(')').next().unwrap_or_default().split_whitespace());
            if entry.file_name() == *server || fields.get(1) == Some(&server.as_str()) {
                ticks += fields
                    .iter()
                    .skip(11)
                    .take(4)
                    .map(|field| field.parse::<u64>())
                    .sum::<Result<u64, _>>()?;
            }
        }
        Ok(ticks as f64 * 10_000.0)
    }
}

impl Drop for Postgres {
    /// A killed server would leave its shared memory behind.
    fn drop(&mut self) {
        let _ = run(self.programs.command("pg_ctl").args(["stop", "--pgdata=data", "--mode=immediate"]));
    }
}

impl Programs {
    fn find() -> Result<Self> {
        let versions = fs::read_dir(VERSIONS).into_iter().flatten().flatten();
        let bin = |version: &u32| Path::new(VERSIONS).join(format!("{version}/bin"));
        let newest = versions
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
            .filter(|version| bin(version).join("postgres").is_file())
            .max()
            .with_context(|| format!("there is no server in {VERSIONS}; run `apt-get install postgresql`"))?;
        let is_root = Command::new("id").arg("-u").output()?.stdout == b"0\n";
        Ok(Self { bin: bin(&newest), home: tempfile::tempdir()?, is_root })
    }

    fn command(&self, name: &str) -> Command {
        let program = self.bin.join(name);
        let mut command = Command::new(if self.is_root { Path::new("setpriv") } else { &program });
        if self.is_root {
            command.args(["--reuid=postgres", "--regid=postgres", "--clear-groups"]).arg(&program);
        }
        command.current_dir(self.home.path());
        command
    }
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("cannot start {command:?}"))?;
    ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
