use super::*;
use crate::supply::tests::{module, sure_of};

#[test]
fn a_place_that_is_kept_for_another_request_is_no_headroom() {
    let shares = Arc::new(Shares::new(100, 1 << 30, 0));
    let grant = module("");
    let mut places: Vec<_> = std::iter::from_fn(|| shares.place(&grant)).collect();
    places.pop();
    assert!(!shares.has_headroom(&grant, 1));
    places.pop();
    assert!(shares.has_headroom(&grant, 1) && !shares.has_headroom(&grant, 2));
}

#[test]
fn headroom_for_one_is_none_for_who_has_to_spare_more() {
    let shares = Arc::new(Shares::new(1000, 1000, 0));
    let grant = module("");
    let _places: Vec<_> = (0..75).map(|_| shares.place(&grant)).collect();
    assert!(shares.take_memory(&grant, 725));
    assert!(shares.has_headroom_beside(&grant, 0, 4) && !shares.has_headroom_beside(&grant, 0, 16));
}

#[test]
fn large_handlers_cost_their_module_no_request_and_gain_it_no_share() {
    let (shares, [large, neighbour]) = (Shares::new(10, 1000, 0), [""; 2].map(module));
    let fill = |grant, purpose| (0..).take_while(|_| shares.take_instance_memory(grant, 10, purpose)).count();
    assert!(shares.take_instance_memory(&large, 500, Purpose::Resident));
    large.held().resident_memory.store(500, Ordering::Relaxed);
    assert_eq!(fill(&large, Purpose::Request), 27);
    shares.give_back_memory(&large, 270);
    assert_eq!(fill(&neighbour, Purpose::Request), 38);
    assert_eq!([Purpose::Resident, Purpose::Request].map(|purpose| fill(&large, purpose)), [0, 7]);
}

#[test]
fn guests_that_a_neighbour_has_put_beyond_their_share_can_still_answer() {
    let (shares, [busy, neighbour]) = (Arc::new(Shares::new(10, 1000, 0)), [""; 2].map(module));
    assert!(shares.take_instance_memory(&busy, 620, Purpose::Request));
    while shares.take_memory(&neighbour, 1) {}
    for _ in 0..2 {
        let mut answers = Lent::nothing(shares.clone(), busy.clone(), &Wired::default());
        assert_eq!((1..).take_while(|bytes| answers.resize(*bytes)).count(), 19);
    }
    assert!(!shares.take_instance_memory(&busy, 1, Purpose::Request));
}

#[test]
fn one_hungry_request_after_another_leaves_a_gap_for_who_waits() {
    for (bytes, rests) in [(200, false), (700, true)] {
        let (shares, grant, before) = (Shares::new(10, 1000, 0), module(""), Instant::now());
        assert!(shares.take_instance_memory(&grant, bytes, Purpose::Request));
        shares.ceiling.lower(100, before + std::time::Duration::from_secs(3600));
        assert_eq!(shares.below_ceiling(&grant) == 0, rests, "its instance would serve again");
        shares.give_back_memory(&grant, bytes);
        assert_eq!(grant.held().rest.lasts(before), rests);
    }
}

#[test]
fn one_client_leaves_sockets_and_files_to_others_whatever_they_are_short_of() {
    // Files, the half of the memory that they may have, and what a neighbour leaves of it, which can be overdrawn.
    for (files, memory, taken, left) in
        [(1000, 1 << 20, 0, 79), (1 << 20, 1600, 0, 79), (1 << 20, 2000, 1000, 101)]
    {
        let shares = Shares::new(1, memory * BUFFERS, files);
        assert!(shares.take_memory(&module(""), taken * BUFFERS));
        let shares = Arc::new(shares);
        let grant = module("");
        let fill = |client| {
            Vec::from_iter(std::iter::from_fn(|| shares.open(&grant, ClientId(client), &Wired::default(), 0)))
        };
        let (first, second) = (fill(1), fill(2));
        assert_eq!((first.len(), second.len()), (712, left), "{files}, {memory}");
    }
}

#[test]
fn a_quota_bounds_a_share_and_costs_no_neighbour_its_idle_instances() {
    struct Neighbour(Arc<ModuleGrant>);
    impl IdlePool for Neighbour {
        fn grant(&self) -> &Arc<ModuleGrant> {
            &self.0
        }
        fn let_one_go(&self) -> bool {
            panic!("the node has room")
        }
    }
    let (shares, grant) = (Arc::new(Shares::new(1000, 1000 << 20, 50)), module("share_percent = 10"));
    let neighbour: Arc<dyn IdlePool> = Arc::new(Neighbour(module("")));
    shares.register(Arc::downgrade(&neighbour));
    let places: Vec<_> = std::iter::from_fn(|| shares.place(&grant)).collect();
    let files: Vec<_> =
        std::iter::from_fn(|| shares.open(&grant, ClientId(0), &Wired::default(), 0)).collect();
    assert_eq!((places.len(), files.len()), (100, 5));
    assert!(!shares.allows_another(&grant) && shares.allows_another(neighbour.grant()));
    assert!(shares.take_instance_memory(&grant, 90 << 20, Purpose::Request));
    drop(places);
    grant.held().largest.store(90 << 20, Ordering::Relaxed);
    assert!(shares.allows_another(&grant) && shares.has_room(&grant), "the node lacks nothing");
    assert!(
        !shares.take_instance_memory(&grant, 8 << 20, Purpose::Request)
            && !shares.take_memory(&grant, 10 << 20)
    );
}

#[test]
fn full_neighbours_leave_a_module_the_sockets_of_its_guarantee() {
    let guarantees = Guarantee::of_all(&[Some(5); 8]);
    let shares = Arc::new(Shares::with(1000, 1000 * BUFFERS, 4000, &guarantees));
    for neighbour in guarantees[1..].iter().copied().map(sure_of) {
        while shares.take_memory(&neighbour, BUFFERS / 8) {}
    }
    let grant = sure_of(guarantees[0]);
    let open =
        Vec::from_iter((0..).map_while(|client| shares.open(&grant, ClientId(client), &Wired::default(), 0)));
    assert_eq!((open.len(), shares.bounds(&grant)[2].guaranteed, shares.part(&grant)), (50, 50, 0));
}

#[test]
fn within_its_guarantee_a_module_heeds_no_ceiling_and_no_shortage_whatever_it_has_once_wanted() {
    let guarantees = Guarantee::of_all(&[Some(20)]);
    let (shares, grant) = (Arc::new(Shares::with(100, 1000, 0, &guarantees)), sure_of(guarantees[0]));
    assert!(shares.take_memory(&module(""), 640) && shares.take_memory(&module(""), 120));
    let _places = [shares.place(&grant), shares.place(&grant)];
    assert!(shares.take_memory(&grant, 160));
    grant.held().initial.store(10, Ordering::Relaxed);
    grant.held().largest.store(500, Ordering::Relaxed);
    shares.ceiling.lower(1, Instant::now() + std::time::Duration::from_secs(3600));
    assert!(shares.may_begin(&grant) && !shares.is_short(&grant));
    assert!(shares.take_memory(&grant, 35));
    assert!(!shares.may_begin(&grant) && shares.is_short(&grant));
}
