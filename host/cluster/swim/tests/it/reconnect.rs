//! Configured delays between attempts to reach a contact.

use numax_swim::{Effect, Event, Millis, Profile, ReconnectDelays, Swim};

use crate::world::id;

#[test]
fn the_delay_doubles_up_to_its_limit() {
    let profile = Profile::new("one".to_owned(), vec!["n1".to_owned()], Default::default()).unwrap();
    let delays = ReconnectDelays { initial_ms: 200, max_ms: 5_000 };
    let mut swim = Swim::new(id(1), 0, profile, 1).with_reconnect_delays(Some(delays));
    let mut now = Millis(0);
    let mut event = Event::Contacts(vec!["n2".to_owned()]);
    let mut dials = Vec::new();
    while dials.len() < 8 {
        let mut effects = Vec::new();
        swim.step(now, event, &mut effects);
        dials.extend(effects.iter().filter(|effect| matches!(effect, Effect::Dial { .. })).map(|_| now.0));
        (now, event) = (swim.wake(), Event::Timer);
    }
    for (pair, delay) in dials.windows(2).zip([200, 400, 800, 1_600, 3_200, 5_000, 5_000]) {
        assert!((pair[1] - pair[0]).abs_diff(delay) <= delay / 5, "{dials:?}");
    }
}
