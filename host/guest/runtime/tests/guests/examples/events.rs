//! Counts the messages, members and cron timers that it is told of, and does what messages on `do.*` say.

use numax::bindings::imports::numax::runtime::{cluster, messaging, timers};
use numax::bindings::{export_lifecycle, export_message, export_peer, export_tick};
use numax::{Counter, Error, Outcome, Register, Result, told};

struct Events;

export_lifecycle::__export_lifecycle!(Events with_types_in numax::bindings::export_lifecycle);
export_tick::__export_tick!(Events with_types_in numax::bindings::export_tick);
export_message::__export_message!(Events with_types_in numax::bindings::export_message);
export_peer::__export_peer!(Events with_types_in numax::bindings::export_peer);

impl export_lifecycle::exports::numax::runtime::lifecycle::Guest for Events {
    fn init() -> Outcome {
        told(init())
    }

    fn shutdown() -> Outcome {
        Ok(())
    }
}

impl export_tick::exports::numax::runtime::tick_handler::Guest for Events {
    fn on_tick(name: String, _now_ms: u64) -> Outcome {
        told(count(&name))
    }
}

impl export_message::exports::numax::runtime::message_handler::Guest for Events {
    fn on_message(message: messaging::Message) -> Outcome {
        told(heard(&message))
    }
}

impl export_peer::exports::numax::runtime::peer_handler::Guest for Events {
    fn on_peer(peer: cluster::Peer) -> Outcome {
        told(count(&format!("{} {:?}", peer.id, peer.state)))
    }
}

fn count(what: &str) -> Result {
    Counter(what).increment(1)
}

fn init() -> Result {
    messaging::subscribe("do.*")?;
    messaging::subscribe("news.>")?;
    if let Ok(expression) = std::env::var("CRON") {
        for timer in 0..10 {
            timers::cron(&format!("one {timer}"), &expression, timers::Scope::OneNode)?;
        }
        timers::cron("every", &expression, timers::Scope::EveryNode)?;
    }
    Ok(())
}

fn heard(messaging::Message { topic, payload, node }: &messaging::Message) -> Result {
    let text = String::from_utf8_lossy(payload);
    let Some(order) = topic.strip_prefix("do.") else { return count(&format!("{topic} {text} {node}")) };
    count("orders")?;
    if order == "grow" {
        std::hint::black_box(vec![1_u8; 40 << 20]);
    }
    let payload = if order == "large" { vec![0; 65_537] } else { b"hello".to_vec() };
    let times = if order == "flood" { 1_001 } else { 1 };
    if let Err(error) = (0..times).try_for_each(|_| messaging::publish(&text, &payload)) {
        Register("error").set(Error::from(error).to_string())?;
    }
    match order {
        "fail" => Err(Error::Invalid("as asked".into())),
        "trap" => panic!("as asked"),
        _ => Ok(()),
    }
}
