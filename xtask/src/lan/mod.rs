//! `cargo xtask lan`: real nodes, each in a network namespace, under loss, delay and cuts; every figure beside its bar.

pub mod hosts;
pub mod network;

use crate::setup::{self, Language};
use anyhow::{Result, bail, ensure};
use hosts::{Lan, Process};
use network::address;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// What a node logs when it takes a member for dead.
const DEAD: &str = "a member is unreachable";

/// Options of `cargo xtask lan`.
#[derive(clap::Args)]
pub struct Options {
    /// How many nodes; one more joins them later.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(3..=250))]
    nodes: u8,
    /// Packets of a hundred that are lost between nodes.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(..100))]
    loss: u8,
    /// Seconds for which the nodes are cut in halves, while each writes once a second.
    #[arg(long, default_value_t = 60)]
    cut: u64,
    /// Seconds for which idle nodes are watched for a false death [default: 600 with --loss, else 10].
    #[arg(long)]
    calm: Option<u64>,
    /// Measures only how soon a write is visible, with so many milliseconds and so much jitter each way: 20+5.
    #[arg(long, value_name = "MS+MS", value_parser = delay, conflicts_with = "loss")]
    delay: Option<(u16, u16)>,
    /// The program to run, instead of building the one of this checkout without optimisation.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

fn delay(text: &str) -> Result<(u16, u16)> {
    let (delay, jitter) = text.split_once('+').unwrap_or((text, "0"));
    Ok((delay.parse()?, jitter.parse()?))
}

/// Builds the program, unless one is given, and the guest.
pub fn programs(given: Option<&Path>) -> Result<(PathBuf, PathBuf)> {
    setup::toolchain()?;
    let numax = given.map_or_else(setup::numax, |path| Ok(std::path::absolute(path)?))?;
    let guest = setup::guest(&numax, Language::Rust)?;
    Ok((numax, guest))
}

/// Measures; fails if a bar is missed.
pub fn run(options: &Options) -> Result<()> {
    if network::given().is_none() {
        if let Some(why) = network::obstacle(if options.delay.is_some() { &network::VDE } else { &[] }) {
            bail!("no LAN on this machine: {why}");
        }
        let (numax, guest) = programs(options.program.as_deref())?;
        let ended = network::isolated(&numax, &guest)?.args(std::env::args_os().skip(1)).status()?;
        ensure!(ended.success(), "the run on the LAN failed");
        return Ok(());
    }
    let mut run = Run {
        nodes: Vec::new(),
        lan: Lan::new(options.nodes + 1)?,
        count: options.nodes,
        visits: 0,
        missed: 0,
    };
    if let Some(delay) = options.delay {
        network::delay(run.count, delay)?;
    }
    run.start()?;
    network::lose(options.loss)?;
    if options.delay.is_some() {
        run.visibility()?;
    } else {
        run.calm(options.calm.unwrap_or(if options.loss > 0 { 600 } else { 10 }))?;
        run.partition(options.cut)?;
        run.crash()?;
        network::lose(0)?;
        run.return_without_udp()?;
        run.join_and_revoke()?;
    }
    ensure!(run.missed == 0, "{} bars were missed", run.missed);
    Ok(())
}

struct Run {
    /// Each with its id, from host 1 on.
    nodes: Vec<(String, Process)>,
    lan: Lan,
    count: u8,
    /// What the counter has to come to.
    visits: u64,
    missed: usize,
}

impl Run {
    fn bar<T: PartialOrd + std::fmt::Debug>(&mut self, what: &str, figure: T, bar: T) {
        self.missed += usize::from(figure > bar);
        println!("{what:<52} {figure:>9.1?}   bar {bar:?}{}", if figure > bar { "   MISSED" } else { "" });
    }

    fn visit(&mut self, host: u8) -> Result<()> {
        self.visits += 1;
        self.lan.visit(host)
    }

    /// Starts the node of a host; all but the first know only the first.
    fn launch(&mut self, host: u8) -> Result<()> {
        let flags = if host == 1 {
            String::new()
        } else {
            format!("--discovery bootstrap --peer {}:9000", address(1))
        };
        self.nodes.push((self.lan.certify(host)?, self.lan.node(host, &flags)?));
        Ok(())
    }

    fn start(&mut self) -> Result<()> {
        for host in 1..=self.count {
            self.launch(host)?;
            self.lan.agree([host], 0)?;
        }
        self.lan.met(self.count).map(drop)
    }

    /// Prints what a node sends on average during some work, answers to HTTP included.
    fn traffic(&mut self, what: &str, work: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let hosts = self.count;
        let sent = || (1..=hosts).map(network::sent).sum::<Result<u64>>();
        let before = sent()?;
        let start = Instant::now();
        work(self)?;
        let rate = (sent()? - before) as f64 / f64::from(hosts) / start.elapsed().as_secs_f64();
        println!("{:<52} {rate:>9.0}", format!("bytes/s per node with headers, {what}"));
        Ok(())
    }

    fn calm(&mut self, seconds: u64) -> Result<()> {
        self.traffic("idle", |_| {
            sleep(Duration::from_secs(seconds));
            Ok(())
        })?;
        let deaths = (1..=self.count).map(|host| self.lan.log(host).matches(DEAD).count()).sum();
        self.bar(&format!("healthy nodes taken for dead in {seconds} s"), deaths, 0);
        Ok(())
    }

    fn partition(&mut self, seconds: u64) -> Result<()> {
        network::cut(self.count / 2)?;
        let start = Instant::now();
        let before = self.visits;
        self.traffic("writing", |run| {
            while start.elapsed().as_secs() < seconds.max(1) {
                let round = Instant::now();
                (1..=run.count).try_for_each(|host| run.visit(host))?;
                sleep(Duration::from_secs(1).saturating_sub(round.elapsed()));
            }
            Ok(())
        })?;
        ensure!(self.lan.visits(1)? - before <= (self.visits - before) / 2, "writes have crossed the cut");
        network::heal()?;
        let took = self.lan.agree(1..=self.count, self.visits)?;
        self.bar(&format!("all equal after {seconds} s in halves"), took, Duration::from_secs(30));
        self.lan.met(self.count).map(drop)
    }

    fn crash(&mut self) -> Result<()> {
        let Some((id, process)) = self.nodes.pop() else { return Ok(()) };
        let deaths = |host| {
            self.lan.log(host).lines().filter(|line| line.contains(DEAD) && line.contains(&id[..8])).count()
        };
        let before: Vec<_> = (0..self.count).map(deaths).collect();
        drop(process);
        let took = self
            .lan
            .until("the death", 1..self.count, |host| Ok(deaths(host) > before[usize::from(host)]))?;
        self.bar("kill -9 seen by all", took, Duration::from_secs(15));
        Ok(())
    }

    fn return_without_udp(&mut self) -> Result<()> {
        network::block_udp(self.count)?;
        self.visit(1)?;
        self.launch(self.count)?;
        let took = self.lan.agree([self.count], self.visits)?;
        self.bar("from a start with UDP blocked to the same values", took, Duration::from_secs(2));
        Ok(())
    }

    fn join_and_revoke(&mut self) -> Result<()> {
        let new = self.count + 1;
        let _invite = self.lan.spawn(1, &format!("numax ca invite --peer {}:9000", address(1)))?;
        let line = self.lan.invitation(0)?;
        let start = Instant::now();
        let joined = self.lan.run(new, &line)?;
        let _node = self.lan.node(new, "")?;
        self.lan.agree([new], self.visits)?;
        self.bar("from join to the same values", start.elapsed(), Duration::from_secs(10));

        let lan = &self.lan;
        let id = joined.split_whitespace().nth(1).unwrap_or_default();
        lan.met(new)?;
        let start = Instant::now();
        lan.run(1, &format!("numax ca revoke {id} --data .numax/data"))?;
        let cut_off = |peer: &serde_json::Value| peer["revoked"] == true && peer["transport"].is_null();
        lan.until("the revocation", 1..new, |host| Ok(lan.peers(host)?.iter().any(cut_off)))?;
        self.bar("from revoke to cut off everywhere", start.elapsed(), Duration::from_secs(5));
        Ok(())
    }

    /// From before a write is asked for until the last node has answered with it.
    fn visibility(&mut self) -> Result<()> {
        let mut times = Vec::new();
        let mut asking = Vec::new();
        for host in (1..=self.count).cycle().take(300) {
            let start = Instant::now();
            self.visit(host)?;
            self.lan.agree(1..=self.count, self.visits)?;
            times.push(start.elapsed());
            asking.push(self.lan.agree(1..=self.count, self.visits)?);
        }
        times.sort();
        asking.sort();
        println!(
            "{:<52} {:>9.1?}",
            "asking all nodes once, part of what follows, p50",
            asking[asking.len() / 2]
        );
        println!("{:<52} {:>9.1?}", "commit to visible on the last, p50", times[times.len() / 2]);
        self.bar(
            "commit to visible on the last, p99",
            times[times.len() * 99 / 100],
            Duration::from_millis(100),
        );
        Ok(())
    }
}
