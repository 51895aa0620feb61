//! A long-lived instance that writes down what it is told of. It asks for what its environment says.
//!
//! Its notes are fields of the map `log`, numbered in the order in which the instance was called, each with the number
//! of calls that this very instance has had.

use numax::bindings::imports::numax::runtime::{changes, timers};
use numax::bindings::{export_change, export_lifecycle, export_tick};
use numax::{Change, Counter, Error, Map, Outcome, Register, Result, local, told};
use std::cell::Cell;
use wasip2::sockets::tcp_create_socket::{IpAddressFamily, create_tcp_socket};

struct Reactor;

export_lifecycle::__export_lifecycle!(Reactor with_types_in numax::bindings::export_lifecycle);
export_tick::__export_tick!(Reactor with_types_in numax::bindings::export_tick);
export_change::__export_change!(Reactor with_types_in numax::bindings::export_change);

impl export_lifecycle::exports::numax::runtime::lifecycle::Guest for Reactor {
    fn init() -> Outcome {
        init()
    }

    fn shutdown() -> Outcome {
        told(note("shutdown"))
    }
}

impl export_tick::exports::numax::runtime::tick_handler::Guest for Reactor {
    fn on_tick(name: String, now_ms: u64) -> Outcome {
        told(tick(&name, now_ms))
    }
}

impl export_change::exports::numax::runtime::change_handler::Guest for Reactor {
    fn on_change(changes: Vec<Change>) -> Outcome {
        told(changes.iter().try_for_each(change))
    }
}

thread_local! {
    static CALLS: Cell<u64> = const { Cell::new(0) };
}

/// A note behind all others, which outlive the instance.
fn note(text: &str) -> Result {
    let calls = CALLS.with(|calls| {
        calls.set(calls.get() + 1);
        calls.get()
    });
    let log = Map("log");
    log.set(format!("{:06}", log.size()?), format!("{calls} {text}"))
}

fn init() -> Outcome {
    let ask = |what: &str| std::env::var(what).ok();
    told(note("init"))?;
    if let Some(why) = ask("FAIL_INIT") {
        return Err(why);
    }
    if ask("TRAP_INIT").is_some() {
        panic!("in init");
    }
    if ask("WAIT_IN_INIT").is_some() {
        told(wait("initing"))?;
    }
    if let Some(ms) = ask("EVERY") {
        told(timers::every("beat", ms.parse().map_err(|_| "EVERY is no number")?).map_err(Error::from))?;
    }
    if let Some(keys) = ask("WATCH") {
        for family in ["counters", "pn-counters", "registers", "maps", "sets"] {
            match changes::watch(family, &keys).map_err(Error::from) {
                // Whatever of it the module may read.
                Ok(()) | Err(Error::Denied(_)) => {}
                Err(e) => return Err(e.to_string()),
            }
        }
    }
    if let Some(keys) = ask("WATCH_SETS") {
        told(changes::watch("sets", &keys).map_err(Error::from))?;
    }
    Ok(())
}

fn tick(name: &str, now_ms: u64) -> Result {
    // Registering is for init alone.
    let late = timers::every("late", 1).is_err();
    note(&format!("tick {name} {} {late}", now_ms > 1_700_000_000_000))?;
    Counter("ticks").increment(1)?;
    if std::env::var("FAIL_TICKS").is_ok() { Err(Error::Invalid("as asked".into())) } else { Ok(()) }
}

thread_local! {
    static FAILURES: Cell<u32> = const { Cell::new(0) };
}

fn change(change: &Change) -> Result {
    let Change { family, key, removed, remote, .. } = change;
    let from = if *remote { "remote" } else { "local" };
    note(&format!("{family} {key} {}{from}", if *removed { "removed " } else { "" }))?;
    match key.as_str() {
        // Watched as well: what an instance writes itself, it is not told of.
        "w:ping" => Counter("w:pong").increment(1)?,
        key if key.trim_end_matches(char::is_numeric) == "w:trap" => panic!("as asked"),
        "w:fail" => Err(Error::Invalid("as asked".into()))?,
        "w:unavailable" if FAILURES.replace(FAILURES.get() + 1) < 4 => {
            // A call that the node cannot serve.
            numax::info::node()?;
        }
        "w:sockets" if FAILURES.replace(FAILURES.get() + 1) < 4 => {
            let open = || create_tcp_socket(IpAddressFamily::Ipv4).ok();
            let all = Vec::from_iter(std::iter::from_fn(open));
            Err(Error::Invalid(format!("only {} sockets", all.len())))?;
        }
        "w:grow" => drop(std::hint::black_box(vec![1_u8; 40 << 20])),
        "w:trap-once" if !local::contains("trapped")? => {
            local::set("trapped", "yes")?;
            // Its note and this mark have to be committed before the trap.
            pause(0);
            panic!("the first time");
        }
        "w:slow" => wait("slow")?,
        _ => {}
    }
    Ok(())
}

/// Says by a counter that it waits, until the register `go` has something.
fn wait(counter: &str) -> Result {
    Counter(counter).increment(1)?;
    while !Register("go").contains()? {
        pause(1);
    }
    Ok(())
}

/// A commit point that waits for so many milliseconds.
fn pause(ms: u64) {
    wasip2::clocks::monotonic_clock::subscribe_duration(ms * 1_000_000).block();
}
