//! What the host can call of a component.

use crate::Surface;
use crate::legacy::ENTRY_POINTS;

/// An interface that a guest may export, each with a world of its own in `wit/`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Handler {
    /// `lifecycle`: init and shutdown.
    Lifecycle,
    /// `tick-handler`: timers.
    Tick,
    /// `change-handler`: replicated values that changed.
    Change,
    /// `remote-op-handler`: the kinds of operations that other nodes apply.
    RemoteOp,
    /// `peer-handler`: members that come and go.
    Peer,
    /// `message-handler`: messages of other modules.
    Message,
    /// `job-handler`: attempts of jobs.
    Job,
    /// `wasi:http/incoming-handler`: HTTP requests.
    Http,
    /// `request-handler`: small HTTP requests in one call. It only accompanies [`Http`](Self::Http), so no list here has it.
    Request,
    /// `wasi:http/handler`: HTTP requests, in WASI 0.3.
    Service,
    /// `wasi:cli/run`: a command.
    Run,
    /// `wasi:keyvalue/watcher`: keys of stores that changed. For components of other hosts.
    Watcher,
}

impl Handler {
    /// The exports of the world `everything`, which all four SDKs offer.
    pub const ALL: [Self; 7] =
        [Self::Lifecycle, Self::Tick, Self::Change, Self::Peer, Self::Message, Self::Http, Self::Run];

    /// The handlers of `wit/` that are not in [`ALL`](Self::ALL).
    pub const OTHERS: [Self; 3] = [Self::RemoteOp, Self::Job, Self::Watcher];

    /// The world that exports just this.
    #[must_use]
    pub fn world(self) -> &'static str {
        match self {
            Self::Lifecycle => "with-lifecycle",
            Self::Tick => "with-tick",
            Self::Change => "with-change",
            Self::RemoteOp => "with-remote-op",
            Self::Peer => "with-peer",
            Self::Message => "with-message",
            Self::Job => "with-job",
            Self::Http => "with-http",
            Self::Request => "with-request",
            Self::Service => "service",
            Self::Run => "with-run",
            Self::Watcher => "watch-service",
        }
    }

    /// The interface's name without its version: `numax:runtime/tick-handler`.
    #[must_use]
    pub fn interface(self) -> &'static str {
        match self {
            Self::Lifecycle => "numax:runtime/lifecycle",
            Self::Tick => "numax:runtime/tick-handler",
            Self::Change => "numax:runtime/change-handler",
            Self::RemoteOp => "numax:runtime/remote-op-handler",
            Self::Peer => "numax:runtime/peer-handler",
            Self::Message => "numax:runtime/message-handler",
            Self::Job => "numax:runtime/job-handler",
            Self::Http => "wasi:http/incoming-handler",
            Self::Request => "numax:runtime/request-handler",
            Self::Service => "wasi:http/handler",
            Self::Run => "wasi:cli/run",
            Self::Watcher => "wasi:keyvalue/watcher",
        }
    }

    /// Its name among a component's exports, with the version that this has there.
    #[must_use]
    pub fn among(self, exports: &[String]) -> Option<&String> {
        exports.iter().find(|export| export.split('@').next() == Some(self.interface()))
    }
}

impl Surface {
    /// What the host can call, whatever its version.
    #[must_use]
    pub fn handlers(&self) -> Vec<Handler> {
        if self.core {
            let starts = self.exports.iter().any(|export| ENTRY_POINTS.contains(&export.as_str()));
            return Vec::from_iter(starts.then_some(Handler::Run));
        }
        Handler::ALL
            .into_iter()
            .chain(Handler::OTHERS)
            .chain([Handler::Service])
            .filter(|handler| handler.among(&self.exports).is_some())
            .filter(|handler| *handler != Handler::Run || !self.has_stub_main())
            .collect()
    }

    /// Whether it is an HTTP server for other hosts that was built as a program. It then exports a `main` that those hosts never
    /// call, and that usually traps. A module that uses numax can be both a server and a command.
    #[must_use]
    pub fn has_stub_main(&self) -> bool {
        let exports = |handler: Handler| handler.among(&self.exports).is_some();
        exports(Handler::Run)
            && (exports(Handler::Http) || exports(Handler::Service))
            && !self.imports.iter().chain(&self.exports).any(|name| name.starts_with("numax:"))
    }
}
