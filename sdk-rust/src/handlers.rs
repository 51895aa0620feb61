//! What a module answers and hears. [`on!`](crate::on) hands each event to each of its lines, by the function here that has the
//! line's first word as its name. So a module imports what its own kinds of handlers need, and nothing else.

use crate::bindings::export_job::exports::numax::runtime::job_handler;
use crate::bindings::imports::numax::runtime::timers::Scope;
use crate::{Change, Error, Message, Named, Peer, RemoteOp, Result, host};
use std::fmt::Display;
use std::time::Duration;

/// What a handler comes to; an error takes back what its turn wrote.
pub type Outcome = Result<(), String>;

/// What a handler may return: nothing, or a result.
pub trait Told {
    fn told(self) -> Outcome;
}

impl Told for () {
    fn told(self) -> Outcome {
        Ok(())
    }
}

impl<E: Display> Told for Result<(), E> {
    fn told(self) -> Outcome {
        self.map_err(|e| e.to_string())
    }
}

pub fn told(result: impl Told) -> Outcome {
    result.told()
}

/// Why the handlers are called.
pub enum Event<'a> {
    /// The host is to be told what they want to hear of.
    Register,
    Init,
    Shutdown,
    /// The timer of this name is due. It is taken, because one function on two timers gives both its name.
    Tick(Option<&'a str>),
    Changes(&'a [Change]),
    RemoteOp(&'a RemoteOp),
    Message(&'a Message),
    Peer(&'a Peer),
    /// An attempt of a job, and the place for its outcome.
    Job(&'a job_handler::Job, &'a mut Option<job_handler::Outcome>),
    /// A request to be taken, and the place for its answer.
    #[cfg(feature = "http")]
    Http(&'a mut Option<crate::http::Request>, &'a mut Option<crate::http::Response>),
}

/// Everything that one [`on!`](crate::on) has registered.
pub struct Handlers(pub fn(&mut Event) -> Outcome);

impl Handlers {
    pub const NONE: Self = Self(|_| Ok(()));

    pub fn hear(&self, mut event: Event) -> Outcome {
        self.0(&mut event)
    }

    /// A queue without a handler is a retry, because another version may run the next attempt.
    pub fn run_job(&self, job: &job_handler::Job) -> job_handler::Outcome {
        let mut outcome = None;
        let missing = "the module has no handler for this queue; add `job(QUEUE) => handler` to numax::on!";
        let outcome = self.hear(Event::Job(job, &mut outcome)).ok().and(outcome);
        outcome.unwrap_or_else(|| job_handler::Outcome::Retry(missing.into()))
    }

    /// `None` without a handler for HTTP.
    #[cfg(feature = "http")]
    pub fn answer(&self, request: crate::http::Request) -> Option<crate::http::Response> {
        let mut answer = None;
        self.hear(Event::Http(&mut Some(request), &mut answer)).ok().and(answer)
    }
}

#[cfg(feature = "http")]
pub fn http<T: crate::http::IntoResponse>(
    event: &mut Event,
    _: &str,
    f: impl FnOnce(crate::http::Request) -> crate::http::Result<T>,
) -> Outcome {
    if let Event::Http(request @ Some(_), answer) = event {
        **answer = request.take().map(|request| crate::http::answer(f, request));
    }
    Ok(())
}

#[cfg(feature = "json")]
pub fn job<T: serde::de::DeserializeOwned>(
    event: &mut Event,
    _: &str,
    queue: crate::jobs::Queue<T>,
    f: impl FnOnce(T, &crate::jobs::Job) -> crate::jobs::Result,
) -> Outcome {
    if let Event::Job(job, outcome @ None) = event
        && job.queue == queue.name()
    {
        **outcome = Some(crate::jobs::run_attempt(job, f));
    }
    Ok(())
}

pub fn every<T: Told>(event: &mut Event, name: &str, period: Duration, f: impl FnOnce() -> T) -> Outcome {
    let Event::Register = event else { return tick(event, name, f) };
    let long = |_| Error::Invalid("a period has at most 49 days; take cron".into());
    period.as_millis().try_into().map_err(long).and_then(|ms| Ok(host::timers::every(name, ms)?)).told()
}

pub fn cron<T: Told>(event: &mut Event, name: &str, expression: &str, f: impl FnOnce() -> T) -> Outcome {
    let Event::Register = event else { return tick(event, name, f) };
    host::timers::cron(name, expression, Scope::OneNode).map_err(Error::from).told()
}

pub fn cron_everywhere<T: Told>(
    event: &mut Event,
    name: &str,
    expression: &str,
    f: impl FnOnce() -> T,
) -> Outcome {
    let Event::Register = event else { return tick(event, name, f) };
    host::timers::cron(name, expression, Scope::EveryNode).map_err(Error::from).told()
}

fn tick<T: Told>(event: &mut Event, name: &str, f: impl FnOnce() -> T) -> Outcome {
    let Event::Tick(due) = event else { return Ok(()) };
    due.take_if(|due| *due == name).map_or(Ok(()), |_| f().told())
}

pub fn watch<V: Named, T: Told>(
    event: &Event,
    _: &str,
    values: V,
    f: impl FnOnce(&[Change]) -> T,
) -> Outcome {
    match event {
        Event::Register => host::changes::watch(V::FAMILY, &values.keys()).map_err(Error::from).told(),
        Event::Changes(all) => {
            let keys = values.keys();
            let own = all.iter().filter(|c| c.family == V::FAMILY && covers(&keys, &c.key));
            let own = Vec::from_iter(own.cloned());
            if own.is_empty() { Ok(()) } else { f(&own).told() }
        }
        _ => Ok(()),
    }
}

pub fn remote_op<V: Named, T: Told>(
    event: &Event,
    _: &str,
    values: V,
    f: impl FnOnce(&RemoteOp) -> T,
) -> Outcome {
    match *event {
        Event::Register => host::changes::watch(V::FAMILY, &values.keys()).map_err(Error::from).told(),
        Event::RemoteOp(op) if op.family == V::FAMILY && covers(&values.keys(), &op.key) => f(op).told(),
        _ => Ok(()),
    }
}

/// Whether a pattern of keys covers one: a last `*` stands for the rest.
fn covers(pattern: &str, key: &str) -> bool {
    pattern.strip_suffix('*').map_or(key == pattern, |prefix| key.starts_with(prefix))
}

pub fn subscribe<T: Told>(event: &Event, _: &str, topics: &str, f: impl FnOnce(Message) -> T) -> Outcome {
    match *event {
        Event::Register => host::messaging::subscribe(topics).map_err(Error::from).told(),
        Event::Message(message) if matches(topics, &message.topic) => f(message.clone()).told(),
        _ => Ok(()),
    }
}

pub fn peer<T: Told>(event: &Event, _: &str, f: impl FnOnce(Peer) -> T) -> Outcome {
    if let Event::Peer(peer) = *event { f(peer.clone()).told() } else { Ok(()) }
}

pub fn init<T: Told>(event: &Event, _: &str, f: impl FnOnce() -> T) -> Outcome {
    if let Event::Init = event { f().told() } else { Ok(()) }
}

pub fn shutdown<T: Told>(event: &Event, _: &str, f: impl FnOnce() -> T) -> Outcome {
    if let Event::Shutdown = event { f().told() } else { Ok(()) }
}

/// Whether a pattern of topics covers one: `*` stands for a segment, a last `>` for the rest.
fn matches(pattern: &str, topic: &str) -> bool {
    let mut pattern = pattern.split('.');
    let mut topic = topic.split('.');
    loop {
        match (pattern.next(), topic.next()) {
            (Some(">"), Some(_)) | (None, None) => return true,
            (Some(wanted), Some(segment)) if wanted == "*" || wanted == segment => {}
            _ => return false,
        }
    }
}

/// Registers what the module answers and hears. Each kind of handler makes its export; what is not named is not exported.
/// A module has one `on!`.
///
/// ```
/// # use numax::{Change, Map, Message, Peer, RemoteOp};
/// # use std::time::Duration;
/// # const TODOS: Map = Map("todos");
/// numax::on! {
///     every(Duration::from_secs(30)) => sweep,
///     cron("0 6 * * *") => report, // on one node
///     cron_everywhere("0 * * * *") => tidy,
///     watch(TODOS) => changed,
///     remote_op(TODOS) => changed_elsewhere,
///     subscribe("orders.>") => ordered,
///     peer => seen,
///     init => begin,
///     shutdown => end,
/// }
///
/// fn sweep() -> numax::Result { Ok(()) }
/// fn report() {}
/// fn tidy() {}
/// fn changed(_: &[Change]) {}
/// fn changed_elsewhere(_: &RemoteOp) {}
/// fn ordered(_: Message) {}
/// fn seen(_: Peer) {}
/// fn begin() -> Result<(), String> { Ok(()) } // an error keeps the module from running
/// fn end() {}
/// # fn main() {}
/// ```
///
/// `http => handle` serves HTTP: see [`http`](crate::http). `job(QUEUE) => handle` runs the jobs of a queue: see the module `jobs`.
/// A handler may return a result; an error takes back what its turn wrote, and is logged.
#[macro_export]
macro_rules! on {
    ($($kind:ident $(($what:expr))? => $f:expr),* $(,)?) => {
        #[doc(hidden)]
        #[allow(dead_code)]
        pub(crate) const HANDLERS: $crate::Handlers = $crate::Handlers(|event| {
            $($crate::handlers::$kind(event, ::core::stringify!($f), $($what,)? $f)?;)*
            ::core::result::Result::Ok(())
        });
        $crate::__export!(http: $($kind)*);
        $crate::__export!(job: $($kind)*);
        $crate::__export!(tick: $($kind)*);
        $crate::__export!(change: $($kind)*);
        $crate::__export!(remote_op: $($kind)*);
        $crate::__export!(message: $($kind)*);
        $crate::__export!(peer: $($kind)*);
        $crate::__export!(lifecycle: $($kind)*);
    };
}

/// Makes an export if one of these kinds of handlers needs it. Only a component has exports.
#[doc(hidden)]
#[macro_export]
macro_rules! __export {
    (http: http $($rest:ident)*) => {
        $crate::__export!(@ export_http __export_http wasi::http::incoming_handler {
            fn handle(
                request: $crate::bindings::imports::wasi::http::types::IncomingRequest,
                out: $crate::bindings::imports::wasi::http::types::ResponseOutparam,
            ) {
                $crate::http::serve(&HANDLERS, request, out)
            }
        });
        $crate::__export!(@ export_request __export_request numax::runtime::request_handler {
            fn respond(
                method: ::std::string::String,
                url: ::std::string::String,
                headers: ::std::vec::Vec<u8>,
                body: ::std::vec::Vec<u8>,
                out: $crate::bindings::imports::wasi::http::types::ResponseOutparam,
            ) -> ::core::option::Option<$crate::http::Returned> {
                $crate::http::respond(&HANDLERS, &method, &url, &headers, body, out)
            }
        });
        // A second one would never be asked: let the compiler refuse its export.
        $crate::__export!(http: $($rest)*);
    };
    (job: job $($rest:ident)*) => {
        $crate::__export!(@ export_job __export_job numax::runtime::job_handler {
            fn on_job(
                job: $crate::bindings::export_job::exports::numax::runtime::job_handler::Job,
            ) -> $crate::bindings::export_job::exports::numax::runtime::job_handler::Outcome {
                HANDLERS.run_job(&job)
            }
        });
    };
    (tick: cron $($rest:ident)*) => { $crate::__export!(tick: every); };
    (tick: cron_everywhere $($rest:ident)*) => { $crate::__export!(tick: every); };
    (tick: every $($rest:ident)*) => {
        $crate::__export!(@ export_tick __export_tick numax::runtime::tick_handler {
            fn on_tick(name: ::std::string::String, _now_ms: u64) -> $crate::Outcome {
                HANDLERS.hear($crate::handlers::Event::Tick(::core::option::Option::Some(&name)))
            }
        });
    };
    (change: watch $($rest:ident)*) => {
        $crate::__export!(@ export_change __export_change numax::runtime::change_handler {
            fn on_change(changes: ::std::vec::Vec<$crate::Change>) -> $crate::Outcome {
                HANDLERS.hear($crate::handlers::Event::Changes(&changes))
            }
        });
    };
    (remote_op: remote_op $($rest:ident)*) => {
        $crate::__export!(@ export_remote_op __export_remote_op numax::runtime::remote_op_handler {
            fn on_remote_op(
                family: ::std::string::String,
                key: ::std::string::String,
                kind: ::std::string::String,
                node: ::core::option::Option<::std::string::String>,
            ) -> $crate::Outcome {
                let op = $crate::RemoteOp { family, key, kind: $crate::OpKind::from_name(&kind), node };
                HANDLERS.hear($crate::handlers::Event::RemoteOp(&op))
            }
        });
    };
    (message: subscribe $($rest:ident)*) => {
        $crate::__export!(@ export_message __export_message numax::runtime::message_handler {
            fn on_message(message: $crate::Message) -> $crate::Outcome {
                HANDLERS.hear($crate::handlers::Event::Message(&message))
            }
        });
    };
    (peer: peer $($rest:ident)*) => {
        $crate::__export!(@ export_peer __export_peer numax::runtime::peer_handler {
            fn on_peer(peer: $crate::Peer) -> $crate::Outcome {
                HANDLERS.hear($crate::handlers::Event::Peer(&peer))
            }
        });
    };
    // All but these three need a beginning.
    (lifecycle: job $($rest:ident)*) => { $crate::__export!(lifecycle: $($rest)*); };
    (lifecycle: http $($rest:ident)*) => { $crate::__export!(lifecycle: $($rest)*); };
    (lifecycle: peer $($rest:ident)*) => { $crate::__export!(lifecycle: $($rest)*); };
    (lifecycle: $($kind:ident)+) => {
        $crate::__export!(@ export_lifecycle __export_lifecycle numax::runtime::lifecycle {
            fn init() -> $crate::Outcome {
                HANDLERS.hear($crate::handlers::Event::Register)?;
                HANDLERS.hear($crate::handlers::Event::Init)
            }
            fn shutdown() -> $crate::Outcome {
                HANDLERS.hear($crate::handlers::Event::Shutdown)
            }
        });
    };
    ($export:ident: $other:ident $($rest:ident)*) => { $crate::__export!($export: $($rest)*); };
    ($export:ident:) => {};
    (@ $bindings:ident $export:ident $($interface:ident)::+ { $($functions:tt)+ }) => {
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            struct Export;
            impl $crate::bindings::$bindings::exports::$($interface)::+::Guest for Export {
                $($functions)+
            }
            $crate::bindings::$bindings::$export!(Export with_types_in $crate::bindings::$bindings);
        };
    };
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn topics_match_by_segments() {
        for (pattern, topic, covers) in [
            ("orders.>", "orders.new", true),
            ("orders.>", "orders.new.today", true),
            ("orders.>", "orders", false),
            ("orders.*", "orders.new.today", false),
            ("*.new", "orders.new", true),
            ("orders", "orders.new", false),
        ] {
            assert_eq!(matches(pattern, topic), covers, "{pattern} on {topic}");
        }
    }
}
