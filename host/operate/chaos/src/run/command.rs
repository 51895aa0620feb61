//! Runs the user's command again and again, and decides which of its failures count.

use std::time::Duration;

use tokio::time::sleep;

use super::{Phase, Test, until};
use crate::load::{Ended, URL_VARIABLE, run_once};
use crate::report::{Failure, FailureKind};

/// The pause after a failed run, so that a command that fails at once does not take all the CPU.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(50);

impl Test<'_> {
    /// Returns when a run that began after healing has succeeded.
    pub(super) async fn repeat_command(&self) -> Result<(), Failure> {
        let Some((program, arguments)) = self.options.command.split_first() else { return Ok(()) };
        loop {
            until(|| self.phase.get() != Phase::Healing).await;
            let began_healed = self.phase.get() == Phase::Healed;
            let ended = run_once(program, arguments, &self.url, self.options.command_timeout).await;
            let ended = ended.map_err(|error| {
                Failure::new(FailureKind::Setup, format!("cannot run `{}`: {error}", program.display()))
            })?;
            self.report.borrow_mut().runs.total += 1;
            self.output.replace(ended.output.clone());
            let has_succeeded = ended.status.is_some_and(|status| status.success());
            if self.phase.get() == Phase::Quiet {
                if let Some(failure) = self.failure_before_faults(&ended) {
                    return Err(failure.output(&ended.output));
                }
            } else if began_healed && has_succeeded {
                return Ok(());
            } else if began_healed {
                let message = format!("the command {} after the cluster had healed", self.ending(&ended));
                return Err(Failure::new(FailureKind::Command, message).output(&ended.output));
            } else if !has_succeeded {
                self.report.borrow_mut().runs.failed_during_faults += 1;
                sleep(PAUSE_AFTER_FAILURE).await;
            }
        }
    }

    fn failure_before_faults(&self, ended: &Ended) -> Option<Failure> {
        let ending = self.ending(ended);
        let has_sent = self.proxy.requests().total > 0;
        match ended.status {
            None => Some(Failure::new(FailureKind::CommandTimeout, format!("the command {ending}")).hint(
                "numax chaos runs the command again and again, and one run must end before the first fault. \
                 Make a run take a few seconds, or allow more with --timeout.",
            )),
            Some(_) if !has_sent => Some(Failure::new(
                FailureKind::NoRequests,
                format!("the command {ending} and sent no request"),
            )
            .hint(format!(
                "The command must send its requests to the address in the variable {URL_VARIABLE}. \
                         On a command line, use single quotes: sh -c 'curl -f ${URL_VARIABLE}/'"
            ))),
            Some(status) if status.success() => None,
            Some(_) => Some(Failure::new(
                FailureKind::Command,
                format!("the command {ending} before the first fault"),
            )
            .hint(
                "Every run finds the data of the runs before it. Consecutive requests go to different nodes, \
                     so a read may not yet see the write before it.",
            )),
        }
    }

    fn ending(&self, ended: &Ended) -> String {
        match ended.status.map(|status| (status, status.code())) {
            Some((_, Some(code))) => format!("exited with status {code}"),
            Some((status, None)) => format!("was ended ({status})"),
            None => format!("did not end within {:?}", self.options.command_timeout),
        }
    }
}
