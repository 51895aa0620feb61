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
        Self::create(&format!("--synchronous_commit={sync_commits}"))
    }

    /// Starts a primary, and a standby that syncs each commit before the primary confirms it.
    pub fn with_standby() -> Result<[Self; 2]> {
        let primary = Self::create("--synchronous_standby_names=*")?;
        let programs = Programs::find()?;
        programs.hand_over_home()?;
        let copy = ["--pgdata=data", "--write-recovery-conf", "--checkpoint=fast", "--dbname", &primary.url];
        run(programs.command("pg_basebackup").args(copy))?;
        let standby = Self::serve(programs, "", "--hot_standby=on")?;
        Ok([primary, standby])
    }

    /// Runs statements with psql.
    pub fn execute(&self, statements: &str) -> Result<()> {
        run(self.programs.command("psql").args(["--command", statements, &self.url])).map(drop)
    }

    /// Repeats a statement from so many clients with pgbench, and returns the commits a second.
    pub fn rate(&self, statement: &str, clients: usize, seconds: u64) -> Result<f64> {
        fs::write(self.programs.home.path().join("script.sql"), statement)?;
        let mut command = self.programs.command("pgbench");
        command.args(["--no-vacuum", "--protocol=prepared", "--file=script.sql"]);
        command.args([&format!("--client={clients}"), &format!("--time={seconds}"), &self.url]);
        let report = run(&mut command)?;
        let rate = report.split("tps = ").nth(1).and_then(|rest| rest.split_whitespace().next());
        Ok(rate.with_context(|| format!("pgbench has printed no rate: {report}"))?.parse()?)
    }

    fn create(setting: &str) -> Result<Self> {
        let programs = Programs::find()?;
        let password = format!("{:x}", RandomState::new().hash_one(0));
        fs::write(programs.home.path().join("password"), &password)?;
        programs.hand_over_home()?;
        let init = ["--pgdata=data", "--username=bench", "--auth=scram-sha-256", "--pwfile=password"];
        run(programs.command("initdb").args(init).args(["--no-locale", "--encoding=UTF8", "--no-sync"]))?;
        Self::serve(programs, &password, setting)
    }

    fn serve(programs: Programs, password: &str, setting: &str) -> Result<Self> {
        let port = free_address()?.port().to_string();
        let log = programs.home.path().join("log");
        let mut command = programs.command("postgres");
        command.args(["-D", "data", "-h", "127.0.0.1", "-p", &port, "--unix_socket_directories="]);
        command.args([setting, "--wal_writer_delay=100ms"]);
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

    fn hand_over_home(&self) -> Result<()> {
        if self.is_root {
            run(Command::new("chown").args(["-R", "postgres:"]).arg(self.home.path()))?;
        }
        Ok(())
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

fn run(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("cannot start {command:?}"))?;
    ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
