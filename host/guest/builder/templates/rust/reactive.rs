//! Beats every five seconds, and hears the beats of other nodes.
use numax::{Change, Counter, Result};
use std::time::Duration;

const BEATS: Counter = Counter("my-app:beats");

numax::on! {
    every(Duration::from_secs(5)) => beat,
    watch(BEATS) => heard,
}

fn beat() -> Result {
    BEATS.increment(1)?;
    println!("beat {}", BEATS.get()?);
    Ok(())
}

fn heard(_: &[Change]) -> Result {
    println!("another node's beat: {} in all", BEATS.get()?);
    Ok(())
}

#[test]
fn two_nodes_beat_together() {
    let [a, b] = [(); 2].map(|()| numax::test::Node::new(&HANDLERS));
    a.sync(&b);
    a.tick();
    b.tick();
    assert_eq!(BEATS.get(), Ok(2));
}
