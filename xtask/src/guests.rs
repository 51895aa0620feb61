//! `cargo xtask bench guests`: how long the author of a module waits, in each language, beside how long that may be.
//!
//! The program is installed by the README's line and starts with an empty cache. What cargo and npm have fetched stays.

use crate::dist::{self, mirror};
use crate::foreground::Foreground;
use crate::setup::Language;
use crate::shell;
use anyhow::{Context, Result, ensure};
use numax_harness::http::{ask, client};
use numax_harness::{AGREE, PATIENCE, State, wait_until};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// Clients that write while a module is reloaded.
const CONNECTIONS: usize = 100;

/// Options of `cargo xtask bench guests`.
#[derive(clap::Parser)]
#[command(bin_name = "cargo xtask bench guests", no_binary_name = true)]
pub struct Options {
    /// The languages; all when none is named.
    #[arg(value_parser = Language::ALL.map(Language::name))]
    languages: Vec<String>,
    /// Measure this program, and build none.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Edits and starts of which the median is taken.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Reloads under load, one a second.
    #[arg(long, default_value_t = 60)]
    reloads: u32,
}

/// Measures and prints.
pub fn run(options: &Options) -> Result<()> {
    let home = tempfile::Builder::new().prefix("numax-bench-").tempdir()?;
    let home = home.path();
    dist::pack(&dist::program(options.program.as_deref())?, &home.join("dist"))?;
    let url = mirror::serve(home.join("dist"))?;
    let began = Instant::now();
    let numax = mirror::install(home, &url)?;
    row("", "install line → numax --version", began.elapsed(), Some(10.0));
    for language in Language::available() {
        if options.languages.is_empty() || options.languages.iter().any(|name| name == language.name()) {
            Author { numax: &numax, home, language }.measure(options).context(language.name())?;
        }
    }
    Ok(())
}

/// Prints a figure beside its bar, in seconds.
fn row(language: &str, what: &str, took: Duration, bar: Option<f64>) {
    let took = took.as_secs_f64();
    let verdict = bar.map(|bar| format!("bar {bar} s{}", if took > bar { "  MISSED" } else { "" }));
    println!("{language:<11}{what:<44}{took:>8.3} s   {}", verdict.unwrap_or_default());
}

fn median(rounds: u32, round: impl FnMut(u32) -> Result<Duration>) -> Result<Duration> {
    let mut all = (0..rounds).map(round).collect::<Result<Vec<_>>>()?;
    all.sort();
    all.get(all.len() / 2).copied().context("no rounds")
}

/// Asks until the answer has these words: a save may be seen as two changes, of which the first is an empty file.
fn expect(url: &str, words: &str) -> Result<()> {
    wait_until(&format!("{url} responds with {words:?}"), AGREE, || {
        Ok(ask("GET", url, "")?.body.contains(words))
    })
}

struct Author<'a> {
    numax: &'a Path,
    home: &'a Path,
    language: Language,
}

impl Author<'_> {
    fn numax(&self, args: &[&str]) -> Command {
        let mut command = Command::new(self.numax);
        command.current_dir(self.home).args(args).env_remove("CARGO_TARGET_DIR");
        command.env("XDG_CACHE_HOME", self.home.join("cache"));
        command
    }

    fn measure(&self, options: &Options) -> Result<()> {
        let name = self.language.name();
        let (lang, source) = self.language.template();
        let (first, start) = match self.language {
            Language::Rust => (90.0, 0.05),
            Language::Go => (60.0, 0.05),
            Language::JavaScript | Language::Python => (60.0, 0.1),
        };
        let develop = |project: &str, what: &str, bar: f64| {
            let began = Instant::now();
            shell::output(&mut self.numax(&["new", project, "--lang", lang, "--prepare"]))?;
            let mut dev = Foreground::start(&mut self.numax(&["dev", project, "--http", "127.0.0.1:0"]))?;
            let url = dev.url()?;
            dev.says("runs after")?;
            expect(&format!("{url}/items"), "[]")?;
            row(name, what, began.elapsed(), Some(bar));
            anyhow::Ok((dev, url))
        };
        develop(&format!("first-{lang}"), "numax new → page, the first time", first)?;
        let project = format!("shop-{lang}");
        let (mut dev, url) = develop(&project, "numax new → page, another project", 10.0)?;

        let folder = self.home.join(&project);
        let code = fs::read_to_string(folder.join(source))?;
        let page = folder.join("public/index.html");
        let edit = median(options.rounds, |round| {
            // Each version keeps its items under another key, so an answer without the last item is the new version's.
            client(PATIENCE).put(format!("{url}/items/old")).send_empty()?;
            let began = Instant::now();
            fs::write(folder.join(source), code.replace(":items", &format!(":items-{round}")))?;
            dev.says("runs after")?;
            expect(&format!("{url}/items"), "[]").map(|()| began.elapsed())
        })?;
        match self.language {
            Language::Rust | Language::Go => row(name, "edit of code → page, with its compiler", edit, None),
            _ => row(name, "edit of code → page", edit, Some(1.0)),
        }
        let edit = median(options.rounds, |round| {
            let text = format!("edit {round}");
            let began = Instant::now();
            fs::write(&page, &text)?;
            dev.says("served")?;
            expect(&url, &text).map(|()| began.elapsed())
        })?;
        row(name, "edit of a page → page", edit, Some(1.0));
        drop(dev);

        let wasm = shell::output(&mut self.numax(&["build", "--quiet", "--precompile", &project]))?;
        let started = median(options.rounds, |_| {
            let began = Instant::now();
            let (_node, url) = self.node(&wasm)?;
            expect(&format!("{url}/items"), "[]").map(|()| began.elapsed())
        })?;
        row(name, "numax run → first answer, with a datastore", started, Some(start));
        self.reloads(options.reloads)
    }

    fn node(&self, wasm: &str) -> Result<(Foreground, String)> {
        let run = ["run", wasm.trim(), "--data", self.language.name(), "--http", "127.0.0.1:0"];
        let mut node = Foreground::start(&mut self.numax(&run))?;
        node.url().map(|url| (node, url))
    }

    /// Reloads the language's example while clients count visits.
    fn reloads(&self, count: u32) -> Result<()> {
        let name = self.language.name();
        let example = shell::root().join(self.language.example());
        let wasm = shell::output(self.numax(&["build", "--quiet"]).arg(&example))?;
        let module = example.file_name().unwrap_or_default();
        let (_node, url) = self.node(&wasm)?;
        let stop = AtomicBool::new(false);
        let began = Instant::now();
        let visit = || {
            let client = client(PATIENCE);
            let mut good = 0_u64;
            let mut failed = 0_u64;
            while !stop.load(Ordering::Relaxed) {
                let answer = client.post(format!("{url}/visits")).send_empty();
                match answer
                    .is_ok_and(|mut answer| answer.body_mut().read_to_vec().is_ok() && answer.status() == 200)
                {
                    true => good += 1,
                    false => failed += 1,
                }
            }
            (good, failed)
        };
        let (good, failed) = thread::scope(|scope| {
            let clients: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(visit)).collect();
            let reloaded = (1..=count).try_for_each(|second| {
                thread::sleep(Duration::from_secs(second.into()).saturating_sub(began.elapsed()));
                let ended = self.numax(&["reload", "--data", name]).arg(module).output()?;
                ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
                Ok(())
            });
            stop.store(true, Ordering::Relaxed);
            let counts = clients.into_iter().map(|client| client.join().unwrap_or((0, 1)));
            reloaded.map(|()| counts.fold((0, 0), |all, one| (all.0 + one.0, all.1 + one.1)))
        })?;
        let counted = State::read(client(PATIENCE).get(&url).call()?)?.visits;
        println!(
            "{name:<11}{count} reloads in {:.0} s under {CONNECTIONS} connections: {good} requests, {failed} failed, {} operations lost   bar 0, 0{}",
            began.elapsed().as_secs_f64(),
            good.saturating_sub(counted),
            if failed > 0 || counted != good { "  MISSED" } else { "" },
        );
        Ok(())
    }
}
