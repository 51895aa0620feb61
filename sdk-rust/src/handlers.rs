//! What a module answers and hears: [`on!`](crate::on).

use crate::bindings::imports::numax::runtime::timers::Scope;
use crate::{Change, Error, Message, Named, Peer, Result, host};
use std::fmt::Display;
use std::time::Duration;

/// What a handler comes to; an error takes back what its turn wrote.
#[doc(hidden)]
pub type Outcome = std::result::Result<(), String>;

/// What a handler may return: nothing, or a result.
#[doc(hidden)]
pub trait Told {
    fn told(self) -> Outcome;
}

impl Told for () {
    fn told(self) -> Outcome {
        Ok(())
    }
}

impl<E: Display> Told for std::result::Result<(), E> {
    fn told(self) -> Outcome {
        self.map_err(|e| e.to_string())
    }
}

#[doc(hidden)]
pub fn told(result: impl Told) -> Outcome {
    result.told()
}

/// Everything that one [`on!`](crate::on) has registered.
#[doc(hidden)]
pub struct Handlers {
    #[cfg(feature = "http")]
    pub http: Option<fn(crate::http::Request) -> crate::http::Response>,
    pub timers: &'static [Timer],
    pub watches: &'static [Watch],
    pub topics: &'static [Topic],
    pub peer: Option<fn(Peer) -> Outcome>,
    pub init: Option<fn() -> Outcome>,
    pub shutdown: Option<fn() -> Outcome>,
}

#[doc(hidden)]
pub struct Timer {
    pub name: &'static str,
    pub when: When,
    pub call: fn() -> Outcome,
}

#[doc(hidden)]
pub enum When {
    Every(Duration),
    Cron(&'static str),
}

#[doc(hidden)]
pub struct Watch {
    pub values: fn() -> (&'static str, String),
    pub call: fn(&[Change]) -> Outcome,
}

#[doc(hidden)]
pub struct Topic {
    pub topics: &'static str,
    pub call: fn(Message) -> Outcome,
}

/// The family and the keys of what is watched.
#[doc(hidden)]
pub fn watched<V: Named>(values: V) -> (&'static str, String) {
    (V::FAMILY, values.keys())
}

impl Handlers {
    fn register(&self) -> Result {
        for timer in self.timers {
            match timer.when {
                When::Every(period) => {
                    let long = |_| Error::Invalid("a period has at most 49 days; take cron".into());
                    host::timers::every(timer.name, period.as_millis().try_into().map_err(long)?)?;
                }
                When::Cron(expression) => {
                    host::timers::cron(timer.name, expression, Scope::OneNode)?;
                }
            }
        }
        for watch in self.watches {
            let (family, keys) = (watch.values)();
            host::changes::watch(family, &keys)?;
        }
        for topic in self.topics {
            host::messaging::subscribe(topic.topics)?;
        }
        Ok(())
    }

    pub fn init(&self) -> Outcome {
        told(self.register())?;
        self.init.map_or(Ok(()), |init| init())
    }

    pub fn shutdown(&self) -> Outcome {
        self.shutdown.map_or(Ok(()), |shutdown| shutdown())
    }

    pub fn tick(&self, name: &str) -> Outcome {
        self.timers.iter().find(|timer| timer.name == name).map_or(Ok(()), |timer| (timer.call)())
    }

    pub fn change(&self, changes: &[Change]) -> Outcome {
        self.watches.iter().try_for_each(|watch| {
            let (family, keys) = (watch.values)();
            let covers =
                |key: &str| keys.strip_suffix('*').map_or(key == keys, |prefix| key.starts_with(prefix));
            let own: Vec<_> =
                changes.iter().filter(|c| c.family == family && covers(&c.key)).cloned().collect();
            if own.is_empty() { Ok(()) } else { (watch.call)(&own) }
        })
    }

    pub fn message(&self, message: &Message) -> Outcome {
        let wanted = |topic: &&Topic| matches(topic.topics, &message.topic);
        self.topics.iter().filter(wanted).try_for_each(|topic| (topic.call)(message.clone()))
    }
}

/// Whether a pattern of topics covers one: `*` stands for a segment, a last `>` for the rest.
fn matches(pattern: &str, topic: &str) -> bool {
    let (mut pattern, mut topic) = (pattern.split('.'), topic.split('.'));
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
/// # use numax::{Change, Map, Message, Peer};
/// # use std::time::Duration;
/// # const TODOS: Map = Map("todos");
/// numax::on! {
///     every(Duration::from_secs(30)) => sweep,
///     cron("0 6 * * *") => report,
///     watch(TODOS) => changed,
///     subscribe("orders.>") => ordered,
///     peer => seen,
///     init => begin,
///     shutdown => end,
/// }
///
/// fn sweep() -> numax::Result { Ok(()) }
/// fn report() {}
/// fn changed(_: &[Change]) {}
/// fn ordered(_: Message) {}
/// fn seen(_: Peer) {}
/// fn begin() -> Result<(), String> { Ok(()) } // an error keeps the module from running
/// fn end() {}
/// # fn main() {}
/// ```
///
/// `http => handle` serves HTTP: see [`http`](crate::http). A handler may return a result; an error takes back what its turn
/// wrote, and is logged.
#[macro_export]
macro_rules! on {
    ($($handlers:tt)*) => {
        $crate::__on!([] [] [] [] [] [] [] $($handlers)*);
    };
}

/// Sorts the handlers by their kind: http, timers, watches, topics, peer, init, shutdown.
#[doc(hidden)]
#[macro_export]
macro_rules! __on {
    ([] $t:tt $w:tt $s:tt $p:tt $i:tt $e:tt http => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!([$f] $t $w $s $p $i $e $($($rest)*)?);
    };
    ($h:tt [$($t:tt)*] $w:tt $s:tt $p:tt $i:tt $e:tt every($period:expr) => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!($h [$($t)* (Every $period, $f)] $w $s $p $i $e $($($rest)*)?);
    };
    ($h:tt [$($t:tt)*] $w:tt $s:tt $p:tt $i:tt $e:tt cron($when:expr) => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!($h [$($t)* (Cron $when, $f)] $w $s $p $i $e $($($rest)*)?);
    };
    ($h:tt $t:tt [$($w:tt)*] $s:tt $p:tt $i:tt $e:tt watch($values:expr) => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!($h $t [$($w)* ($values, $f)] $s $p $i $e $($($rest)*)?);
    };
    ($h:tt $t:tt $w:tt [$($s:tt)*] $p:tt $i:tt $e:tt subscribe($topics:expr) => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!($h $t $w [$($s)* ($topics, $f)] $p $i $e $($($rest)*)?);
    };
    ($h:tt $t:tt $w:tt $s:tt [] $i:tt $e:tt peer => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!($h $t $w $s [$f] $i $e $($($rest)*)?);
    };
    ($h:tt $t:tt $w:tt $s:tt $p:tt [] $e:tt init => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!($h $t $w $s $p [$f] $e $($($rest)*)?);
    };
    ($h:tt $t:tt $w:tt $s:tt $p:tt $i:tt [] shutdown => $f:expr $(, $($rest:tt)*)?) => {
        $crate::__on!($h $t $w $s $p $i [$f] $($($rest)*)?);
    };
    (
        [$($http:expr)?] [$(($when:ident $at:expr, $tick:expr))*] [$(($values:expr, $change:expr))*]
        [$(($topics:expr, $message:expr))*] [$($peer:expr)?] [$($init:expr)?] [$($shutdown:expr)?]
    ) => {
        #[doc(hidden)]
        #[allow(dead_code, clippy::needless_update)]
        pub(crate) const HANDLERS: $crate::Handlers = $crate::Handlers {
            $(http: ::core::option::Option::Some(|request| $crate::http::answer($http, request)),)?
            timers: &[$($crate::Timer {
                name: ::core::stringify!($tick),
                when: $crate::When::$when($at),
                call: || $crate::told($tick()),
            }),*],
            watches: &[$($crate::Watch {
                values: || $crate::watched($values),
                call: |changes| $crate::told($change(changes)),
            }),*],
            topics: &[$($crate::Topic {
                topics: $topics,
                call: |message| $crate::told($message(message)),
            }),*],
            $(peer: ::core::option::Option::Some(|peer| $crate::told($peer(peer))),)?
            $(init: ::core::option::Option::Some(|| $crate::told($init())),)?
            $(shutdown: ::core::option::Option::Some(|| $crate::told($shutdown())),)?
            ..$crate::Handlers::NONE
        };
        $crate::__export!(http $($http)?);
        $crate::__export!(tick $($tick)*);
        $crate::__export!(change $($change)*);
        $crate::__export!(message $($message)*);
        $crate::__export!(peer $($peer)?);
        $crate::__export!(lifecycle $($tick)* $($change)* $($message)* $($init)? $($shutdown)?);
    };
}

impl Handlers {
    #[doc(hidden)]
    pub const NONE: Self = Self {
        #[cfg(feature = "http")]
        http: None,
        timers: &[],
        watches: &[],
        topics: &[],
        peer: None,
        init: None,
        shutdown: None,
    };
}

/// Makes the export of one kind of handlers, if there are any. Only a component has exports.
#[doc(hidden)]
#[macro_export]
macro_rules! __export {
    ($kind:ident) => {};
    (http $($f:tt)+) => {
        $crate::__export!(@ export_http __export_http wasi::http::incoming_handler {
            fn handle(
                request: $crate::bindings::imports::wasi::http::types::IncomingRequest,
                out: $crate::bindings::imports::wasi::http::types::ResponseOutparam,
            ) {
                $crate::http::serve(&HANDLERS, request, out)
            }
        });
    };
    (tick $($f:tt)+) => {
        $crate::__export!(@ export_tick __export_tick numax::runtime::tick_handler {
            fn on_tick(name: ::std::string::String, _now_ms: u64) -> $crate::Outcome {
                HANDLERS.tick(&name)
            }
        });
    };
    (change $($f:tt)+) => {
        $crate::__export!(@ export_change __export_change numax::runtime::change_handler {
            fn on_change(changes: ::std::vec::Vec<$crate::Change>) -> $crate::Outcome {
                HANDLERS.change(&changes)
            }
        });
    };
    (message $($f:tt)+) => {
        $crate::__export!(@ export_message __export_message numax::runtime::message_handler {
            fn on_message(message: $crate::Message) -> $crate::Outcome {
                HANDLERS.message(&message)
            }
        });
    };
    (peer $($f:tt)+) => {
        $crate::__export!(@ export_peer __export_peer numax::runtime::peer_handler {
            fn on_peer(peer: $crate::Peer) -> $crate::Outcome {
                HANDLERS.peer.map_or(::core::result::Result::Ok(()), |seen| seen(peer))
            }
        });
    };
    (lifecycle $($f:tt)+) => {
        $crate::__export!(@ export_lifecycle __export_lifecycle numax::runtime::lifecycle {
            fn init() -> $crate::Outcome {
                HANDLERS.init()
            }
            fn shutdown() -> $crate::Outcome {
                HANDLERS.shutdown()
            }
        });
    };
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
