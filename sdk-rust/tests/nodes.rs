//! What one node and the table of calls do not show.

use numax::test::Node;
use numax::{Change, Counter, Doc, Error, List, Map, Place, Register, Result, Set, in_turns, local, publish};
use std::cell::RefCell;
use std::time::Duration;

const RELAY: Set = Set("relay");

thread_local!(static HEARD: RefCell<Vec<String>> = RefCell::default());

numax::on! {
    watch(RELAY) => changed,
    subscribe("relay") => |_| Counter("relayed").increment(1),
    every(Duration::from_secs(1)) => || RELAY.add("tick"),
}

fn changed(changes: &[Change]) -> Result {
    let told = changes.iter().map(|change| format!("{} {}", change.entries.join(","), change.remote));
    HEARD.with_borrow_mut(|heard| heard.extend(told));
    publish("relay", "")
}

fn pair() -> [Node; 2] {
    let [a, b] = [(); 2].map(|()| Node::new(&HANDLERS));
    a.sync(&b);
    [a, b]
}

#[test]
fn what_handlers_write_and_publish_goes_on() -> Result {
    let [a, b] = pair();
    a.turn(|| RELAY.add("look at").and(local::set("mine", "")))?;
    assert_eq!(HEARD.take(), ["look at false", "look at true"]);
    assert_eq!((Counter("relayed").get()?, local::contains("mine")?), (4, true));
    assert!(!b.turn(|| local::contains("mine"))?);
    assert!(matches!(publish("relay", vec![0; 65537]), Err(Error::Invalid(_))));
    Ok(())
}

#[test]
fn an_instance_does_not_hear_of_what_it_wrote() {
    pair()[0].tick();
    assert_eq!(HEARD.take(), ["tick true"]);
}

#[test]
fn what_was_written_apart_merges() -> Result {
    let [a, b] = pair();
    let list = List("l");
    let map = Map("m");
    let register = Register("r");
    let text = Doc("d").text();
    let gone = a.turn(|| map.set("f", "old").and(text.set("<>")).and(list.insert(Place::Last, "")))?;
    a.cut(&b);
    a.turn(|| list.remove(&gone).and(map.set("f", "new")).and(register.set("chosen")))?;
    b.turn(|| list.move_to(&gone, Place::First).and(map.remove("f")).and(register.set_default("default")))?;
    for (node, now) in [(&a, "<a>"), (&b, "<x>"), (&a, "<ab>"), (&b, "<xy>")] {
        node.turn(|| text.set(now))?;
    }
    a.sync(&b);
    for node in [a, b] {
        assert_eq!(node.turn(|| list.size())?, 0);
        assert_eq!(map.get("f")?.unwrap_or_default().text(), "new");
        assert_eq!(register.get()?.unwrap_or_default().text(), "chosen");
        assert!(["<abxy>", "<xyab>"].contains(&text.get()?.as_str()));
    }
    Ok(())
}

#[test]
fn there_is_always_room_between_two() -> Result {
    let nodes = pair();
    let text = Doc("d").text();
    let mut wanted = String::new();
    for (n, letter) in ('a'..='z').cycle().take(200).enumerate() {
        let at = [0, n, n / 2, n / 2, n * 7 / 11][n % 5];
        wanted.insert(at, letter);
        nodes[n / 3 % 2].turn(|| text.insert(at as u32, letter.to_string()))?;
    }
    assert_eq!(text.get()?, wanted);
    Ok(())
}

#[test]
fn more_than_a_turn_holds() -> Result {
    let set = Set("s");
    in_turns(0..12_000).try_for_each(|n| set.add(format!("{n:05}")))?;
    let last = numax::Range { limit: 11_000, backwards: true, ..Default::default() };
    assert_eq!((set.all()?.len(), set.entries(last).last()), (12_000, Some(Ok("01000".into()))));
    assert!(!set.clear(..)?);
    set.sweep(..)?;
    assert_eq!(set.size()?, 0);
    Ok(())
}

#[test]
fn a_key_that_ends_in_a_star_is_not_followed_as_a_prefix() {
    for result in [numax::follow(Map("inbox:*")), numax::live::news(Map("inbox:*"))] {
        assert!(matches!(result, Err(Error::Invalid(reason)) if reason.contains("ends in *")));
    }
}

#[test]
fn a_topic_with_a_wildcard_is_not_listened_to_as_a_pattern() {
    for topic in ["inbox.*", "inbox.>", "*.ada"] {
        let result = numax::live::listen(topic, false);
        assert!(matches!(result, Err(Error::Invalid(reason)) if reason.contains("listen_pattern")));
    }
}

#[test]
fn a_pn_counter_adds_negative_amounts() -> Result {
    let stock = numax::PnCounter("stock");
    for amount in [i64::MIN, i64::MAX, -7] {
        stock.add(amount)?;
    }
    assert_eq!(stock.get()?, -8);
    Ok(())
}

#[test]
fn threads_share_a_node() -> Result {
    let [a, _b] = pair();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| (0..10).for_each(|_| a.turn(|| publish("relay", "")).unwrap()));
        }
    });
    assert_eq!(a.turn(|| Counter("relayed").get())?, 80);
    Ok(())
}
