//! Carries out the schedule, and then heals the cluster.

use std::time::{Duration, Instant};

use numax_relay::Links;
use tokio::time::{sleep, sleep_until, timeout};

use super::{Phase, Test, until};
use crate::cluster::node_name;
use crate::report::{Failure, FailureKind, Injected};
use crate::schedule::{Fault, FaultKind, schedule};

/// How long the fault of a node waits for that node to be in the middle of a write.
const AIM_TIMEOUT: Duration = Duration::from_millis(700);
/// The same before a node is destroyed. That happens only once, so it should not miss.
const DESTROY_AIM_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after recovery for retries that were waiting, such as those of an open vote.
const GRACE: Duration = Duration::from_secs(1);
/// How long a test without a command waits for a request after healing.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// What a node should be doing when a fault strikes it.
#[derive(Clone, Copy)]
enum Moment {
    /// It handles a request that may write.
    Writing,
    /// It holds a cluster lock.
    Holding,
}

impl Test<'_> {
    pub(super) async fn inject_faults(&self) -> Result<(), Failure> {
        let options = self.options;
        let faults = schedule(options.seed, options.nodes, options.duration, &options.faults);
        let quiet = faults.first().map(|fault| fault.start).unwrap_or_default();
        // The schedule waits for a first run that takes longer than its quiet start.
        let origin = if options.command.is_empty() {
            until(|| self.proxy.requests().module_successes > 0).await;
            Instant::now()
        } else {
            until(|| self.report.borrow().runs.total > 0).await;
            self.began.get() + self.began.get().elapsed().saturating_sub(quiet)
        };
        self.deadline.set(Some(origin + options.duration));
        sleep_until((origin + quiet).into()).await;
        if self.proxy.requests().module_successes == 0 {
            return Err(self.no_success("before the first fault"));
        }
        for fault in faults {
            sleep_until((origin + fault.start).into()).await;
            if fault.kind == FaultKind::Destroy && self.phase.get() == Phase::Faults {
                // The node's writes during earlier faults may show a bug, and must not be lost with it.
                self.enter(Phase::CatchingUp);
                self.compare().await?;
            }
            self.inject(fault).await?;
        }
        self.enter(Phase::Healing);
        self.cluster.recover().await.map_err(|why| Failure::new(FailureKind::Cluster, why))?;
        self.await_free_names().await?;
        sleep(GRACE).await;
        self.successes_at_healing.set(self.proxy.requests().module_successes);
        self.enter(Phase::Healed);
        if options.command.is_empty() && self.has_met_fault() {
            // The verdict comes after the final checks, which may find more.
            let _ = timeout(REQUEST_TIMEOUT, until(|| self.has_succeeded_since_healing())).await;
        }
        Ok(())
    }

    /// Begins a fault, lets it last, and ends it if it has an end.
    async fn inject(&self, fault: Fault) -> Result<(), Failure> {
        let Fault { kind, node, delay, length, .. } = fault;
        if matches!(kind, FaultKind::Kill | FaultKind::Pause | FaultKind::Cut) {
            self.aim(node, Moment::Writing, AIM_TIMEOUT.min(length / 2)).await?;
        } else if kind == FaultKind::Destroy {
            let has_locks = self.options.policy.takes_locks();
            self.aim(node, if has_locks { Moment::Holding } else { Moment::Writing }, DESTROY_AIM_TIMEOUT)
                .await?;
            self.deadline.set(Some(Instant::now() + length));
        }
        self.enter(Phase::Faults);
        self.report.borrow_mut().faults.push(Injected {
            kind,
            node: kind.has_node().then(|| node_name(node)),
            delay_ms: u64::try_from(delay.as_millis()).ok().filter(|_| kind == FaultKind::Delay),
            start_ms: self.elapsed_ms(),
            end_ms: None,
            requests: 0,
        });
        let open = self.proxy.open();
        let before = self.proxy.requests().total;
        let count_requests = || {
            let arrived = self.proxy.requests().total - before;
            if let Some(fault) = self.report.borrow_mut().faults.last_mut() {
                fault.requests = if kind.has_node() { open + arrived } else { self.proxy.struck() };
            }
        };
        self.set_fault(fault, true).await?;
        // The count stays current, because a failure may end the test during the fault.
        let end = Instant::now() + length;
        until(|| {
            count_requests();
            Instant::now() >= end
        })
        .await;
        if kind == FaultKind::Destroy {
            return Ok(());
        }
        self.set_fault(fault, false).await?;
        count_requests();
        if let Some(fault) = self.report.borrow_mut().faults.last_mut() {
            fault.end_ms = Some(self.elapsed_ms());
        }
        Ok(())
    }

    async fn set_fault(&self, Fault { kind, node, delay, .. }: Fault, is_on: bool) -> Result<(), Failure> {
        match kind {
            FaultKind::Kill if is_on => {
                self.cluster.kill(node);
                self.proxy.attach(node, None);
            }
            FaultKind::Kill => self.start_node(node, FailureKind::Cluster).await?,
            FaultKind::Destroy => {
                self.cluster.destroy(node);
                self.proxy.attach(node, None);
            }
            FaultKind::Pause => {
                let result = self.cluster.set_paused(node, is_on);
                result.map_err(|why| self.node_failure(FailureKind::Cluster, node, why))?;
            }
            FaultKind::Cut if is_on => self.cluster.relay().set(node, Links::Cut),
            FaultKind::Delay if is_on => self.cluster.relay().set(node, Links::Delayed(delay)),
            FaultKind::Cut | FaultKind::Delay => self.cluster.relay().set(node, Links::Open),
            FaultKind::Lose | FaultKind::Duplicate | FaultKind::Drop => {
                self.proxy.set_fault(is_on.then_some(kind))
            }
        }
        Ok(())
    }

    /// Waits for a random moment of this kind, because a fault between requests finds fewer bugs.
    async fn aim(&self, node: usize, moment: Moment, limit: Duration) -> Result<(), Failure> {
        let end = Instant::now() + limit;
        loop {
            sleep(Duration::from_millis(rand::random_range(1..30))).await;
            // A killed node forgets its traps.
            self.check_module(node).await?;
            let has_come = match moment {
                Moment::Writing => self.proxy.is_writing(node),
                Moment::Holding => self.is_holding(node).await?,
            };
            if has_come || Instant::now() >= end {
                return Ok(());
            }
        }
    }
}
