//! What is done to nodes while clients work.

use super::client::{Shared, Target, ask, work};
use super::clock::Clock;
use crate::random::Random;
use crate::shell;
use anyhow::{Result, bail};
use numax_harness::{AGREE, Node};
use numax_testing::SmallDisk;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{fmt, fs};

/// One kind of trouble.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Nemesis {
    /// SIGKILL, and a new start.
    Kill,
    /// SIGSTOP, and SIGCONT later.
    Pause,
    /// The wall clock jumps, for good.
    Clock,
    /// The disk is full, and later it is not.
    Full,
    /// An old copy of the datastore is put back.
    Restore,
    /// The disk gets its old blocks back: files keep their inodes and times.
    Rollback,
    /// A copy of the datastore runs beside it, and both take writes.
    Clone,
    /// All data is gone, and the state transfer that brings it back is cut again and again.
    Transfer,
}

impl fmt::Display for Nemesis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Kill => "kills",
            Self::Pause => "pauses",
            Self::Clock => "clock jumps",
            Self::Full => "full disks",
            Self::Restore => "restores",
            Self::Rollback => "rolled-back disks",
            Self::Clone => "clones",
            Self::Transfer => "cut transfers",
        })
    }
}

/// A node with what can be done to it.
pub struct Victim {
    /// The node.
    pub node: Node,
    /// Its wall clock, if it can be changed.
    pub clock: Option<Clock>,
    /// Where its small disk is, if it has one.
    pub small_disk: Option<SmallDisk>,
}

impl Victim {
    /// What can be done to it; `long` adds what takes many seconds.
    pub fn possible(&self, long: bool) -> Vec<Nemesis> {
        let mut all = vec![Nemesis::Kill, Nemesis::Pause];
        all.extend(self.clock.is_some().then_some(Nemesis::Clock));
        match &self.small_disk {
            Some(disk) if disk.image().exists() => all.extend([Nemesis::Full, Nemesis::Rollback]),
            Some(_) => all.push(Nemesis::Full),
            None if long => all.extend([Nemesis::Restore, Nemesis::Clone, Nemesis::Transfer]),
            None => all.push(Nemesis::Restore),
        }
        all
    }

    /// Does it, and says how often when the node runs again. `others` answer for what must not be lost.
    pub fn suffer(
        &mut self,
        nemesis: Nemesis,
        (shared, target): (&Shared, &Target),
        others: &[&Node],
        random: &mut Random,
    ) -> Result<u64> {
        match nemesis {
            Nemesis::Kill => {
                self.node.kill()?;
                sleep(Duration::from_millis(random.up_to(1_500)));
                self.node.launch()
            }
            Nemesis::Pause => {
                self.node.signal("STOP")?;
                let longest = if random.up_to(4) == 0 { 18_000 } else { 4_000 };
                sleep(Duration::from_millis(200 + random.up_to(longest)));
                self.node.signal("CONT")
            }
            Nemesis::Clock => self.jump(random),
            Nemesis::Full => self.fill(target, random),
            Nemesis::Restore | Nemesis::Rollback => self.restore(target, others, random),
            Nemesis::Clone => self.run_clone(shared, others, random),
            Nemesis::Transfer => return target.going_back(|| self.cut_transfer(others, random)),
        }?;
        Ok(1)
    }

    /// Ends it in order.
    pub fn stop(&mut self) -> Result<()> {
        self.node.stop().map(drop)
    }

    /// Forward by up to an hour or back by up to three minutes: certificates that were made today must still be valid.
    fn jump(&mut self, random: &mut Random) -> Result<()> {
        let Some(clock) = &mut self.clock else { bail!("the clock of {} is the machine's", self.node.name) };
        let far = if random.up_to(3) == 0 { 3_600_000 } else { 180_000 };
        let to = i64::try_from(random.up_to(far + 180_000))? - 180_000;
        clock.set(to)
    }

    /// While the disk is full every read is answered; when there is room again writes are taken without a restart. Others
    /// take at once whatever the node gives up.
    fn fill(&mut self, target: &Target, random: &mut Random) -> Result<()> {
        let Some(disk) = &self.small_disk else { bail!("{} has the machine's disk", self.node.name) };
        let lasts = Duration::from_millis(1_000 + random.up_to(5_000));
        let start = Instant::now();
        let mut answered = 0_u64;
        let mut silent = None;
        while start.elapsed() < lasts && silent.is_none() {
            disk.fill(0);
            match self.node.ask("GET", "/") {
                Ok(answer) if answer.status == 200 => answered += 1,
                other => silent = Some((start.elapsed(), format!("{other:?}"))),
            }
            sleep(Duration::from_millis(20));
        }
        let wrong = silent.map(|(after, answer)| {
            format!(
                "{} does not answer reads, {after:?} after its disk was full (after {answered} reads): {answer}; its log:\n{}",
                self.node.name,
                self.node.tail()
            )
        });
        disk.free();
        if let Some(wrong) = wrong {
            bail!("{wrong}");
        }
        self.node.until("it takes writes again", AGREE, || {
            Ok(ask(target.http, "PUT", "/languages/rust").is_some())
        })
    }

    /// Copies the stopped datastore or its disk, lets the node take writes for a while, and puts the copy back.
    fn restore(&mut self, target: &Target, others: &[&Node], random: &mut Random) -> Result<()> {
        let old = self.node.data.with_extension("copy");
        self.stop()?;
        match &self.small_disk {
            Some(disk) => disk.unmounted(|image| copy(image, &old))?,
            None => copy(&self.node.data, &old)?,
        }
        self.node.launch()?;
        sleep(Duration::from_millis(500 + random.up_to(2_000)));
        target.going_back(|| {
            hand_over(&self.node, others, random)?;
            // A node that ends in order leaves the next process the right to go on under its origin.
            if random.up_to(1) == 0 { self.stop() } else { self.node.kill() }?;
            match &self.small_disk {
                Some(disk) => disk.unmounted(|image| fs::rename(&old, image))?,
                None => {
                    fs::remove_dir_all(&self.node.data).and_then(|()| fs::rename(&old, &self.node.data))?
                }
            }
            self.node.launch()
        })
    }

    fn run_clone(&mut self, shared: &Shared, others: &[&Node], random: &mut Random) -> Result<()> {
        let mut clone = self.node.sibling(&format!("{}-clone", self.node.name))?;
        clone.join(&others.iter().map(|other| other.cluster).collect::<Vec<_>>());
        self.stop()?;
        copy(&self.node.data, &clone.data)?;
        clone.start()?;
        self.node.launch()?;
        clone.ready()?;
        let end = Instant::now() + Duration::from_millis(1_000 + random.up_to(4_000));
        work(shared, &Target::new(clone.http), Random::new(random.next()), || Instant::now() < end);
        hand_over(&clone, others, random)?;
        clone.kill()?;
        Ok(fs::remove_dir_all(&clone.data)?)
    }

    /// Leaves the node only its identity. While state arrives its senders stand still, and it is killed. Says how often
    /// that hit a transfer.
    fn cut_transfer(&mut self, others: &[&Node], random: &mut Random) -> Result<u64> {
        hand_over(&self.node, others, random)?;
        self.node.kill()?;
        for folder in ["log", "rows"] {
            fs::remove_dir_all(self.node.data.join(folder))?;
        }
        fs::remove_file(self.node.data.join("meta.json"))?;
        let from = self.node.log().len();
        let said = |node: &Node, words: &str| node.log().get(from..).is_some_and(|log| log.contains(words));
        let mut cuts = 0;
        self.node.start()?;
        self.node.until("a transfer begins", AGREE, || Ok(said(&self.node, "starting a state transfer")))?;
        while cuts < 5 {
            sleep(Duration::from_millis(random.up_to(100 + 200 * cuts)));
            others.iter().try_for_each(|other| other.signal("STOP"))?;
            // Pages reach the engine within a second: sometimes they have, sometimes not.
            sleep(Duration::from_millis(random.up_to(2_000)));
            self.node.kill()?;
            others.iter().try_for_each(|other| other.signal("CONT"))?;
            let ended = said(&self.node, "the state transfer is complete");
            self.node.start()?;
            if ended {
                break;
            }
            cuts += 1;
        }
        self.node.ready()?;
        Ok(cuts)
    }
}

/// Waits until all others have what a node acknowledged. Its batches arrive in order: who has the last has all.
fn hand_over(node: &Node, others: &[&Node], random: &mut Random) -> Result<()> {
    let marker = format!("marker{}", random.next());
    for (method, there) in [("PUT", true), ("DELETE", false)] {
        node.until("it takes writes", AGREE, || {
            Ok(ask(node.http, method, &format!("/languages/{marker}")).is_some())
        })?;
        for other in others {
            let shows = || ask(other.http, "GET", "/").map(|state| state.languages.contains(&marker));
            other.until(&format!("it has what {} wrote", node.name), AGREE, || Ok(shows() == Some(there)))?;
        }
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    shell::run(Command::new("cp").arg("-r").arg(from).arg(to))
}
