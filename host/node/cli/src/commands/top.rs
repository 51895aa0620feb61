//! `numax top`.

use std::io::{IsTerminal, stdin, stdout};

use numax_os::signals::{Listener, Signal};

use crate::exit::Failure;
use crate::target::{TargetArgs, failure, runtime};

pub(crate) fn run(target: &TargetArgs) -> Result<(), Failure> {
    if !(stdin().is_terminal() && stdout().is_terminal()) {
        return Err(Failure::usage(
            "numax top needs a terminal; use `ssh -t`, or `numax status` in a script",
        ));
    }
    runtime()?.block_on(async {
        let client = target.client().await?;
        // A wrong address or token is reported before the screen is taken over.
        client.get("overview", true).await.map_err(failure)?;
        let mut signals = Listener::new(&[Signal::INTERRUPT, Signal::TERMINATE]).map_err(Failure::failed)?;
        let shown = numax_top::run(client, async || target.client().await.ok(), signals.recv()).await;
        shown.map_err(|error| Failure::failed(format!("cannot use the terminal: {error}")))
    })
}
