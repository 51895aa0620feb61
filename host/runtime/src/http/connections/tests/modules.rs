//! Who gives way in a module that is full.

use super::*;

#[tokio::test]
async fn stalled_streams_and_steady_uploads_give_way_to_their_modules_requests() {
    let all = Connections::new(10);
    let carrier = all.admit(HERE).await;
    let grant = grant();
    let [upload, stream] =
        [all.admit(HERE).await, carrier.room_for_stream().unwrap()].map(|it| Arc::new(it).begin());
    for request in [&upload, &stream] {
        assert!(request.claim(&grant, Duration::MAX).await);
    }
    assert!(!carrier.asker().close_request(&grant, |_| true, |_| false));
    let (sending, taking) =
        (upload.connection().silence(Side::Request), stream.connection().silence(Side::Answer));
    taking.begins(Duration::ZERO);
    tokio::time::sleep(Duration::from_millis(STALL)).await;
    assert!(carrier.asker().close_request(&grant, |_| true, |_| false));
    stream.connection().closed().await;
    tokio::time::sleep(Duration::from_millis(SILENCE)).await;
    sending.begins(Duration::ZERO);
    taking.ends();
    assert!(!carrier.asker().close_request(&grant, |_| true, |_| false), "uploads are not the most");
    drop(stream);
    carrier.silence(Side::Answer).sent();
    assert!(carrier.asker().close_request(&grant, |_| true, |_| false));
    upload.connection().closed().await;
}

#[tokio::test]
async fn room_that_was_made_for_a_small_client_is_kept_from_the_large_one() {
    let all = Connections::new(100);
    let grant = grant();
    let mut large = Vec::new();
    for _ in 0..10 {
        large.push(Arc::new(all.admit(HERE).await).begin());
        assert!(large.last().unwrap().claim(&grant, Duration::MAX).await);
    }
    let (small, next) = (all.admit([127, 0, 0, 2].into()).await, all.admit(HERE).await);
    let before = Instant::now();
    assert!(small.asker().close_request(&grant, |_| true, |_| false));
    assert!(!Arc::new(next).begin().claim(&grant, Duration::MAX).await || before.elapsed() >= 3 * RETRY);
}

#[tokio::test]
async fn requests_without_an_instance_do_not_shield_those_with_one() {
    let all = Connections::new(100);
    let grant = grant();
    let mut requests = Vec::new();
    for _ in 0..3 {
        requests.push(Arc::new(all.admit(HERE).await).begin());
        assert!(requests.last().unwrap().claim(&grant, Duration::MAX).await);
    }
    let [file, answered, events] = &requests[..] else { unreachable!() };
    drop(answered.connection().asker().has_guest(&grant));
    let _guest = events.connection().asker().has_guest(&grant);
    events.has_events();
    let deaf = [file, answered].map(|request| request.connection().silence(Side::Answer));
    deaf.iter().for_each(|silence| silence.begins(Duration::from_millis(SILENCE)));
    let asker = all.admit(HERE).await.asker();
    let closing = || [file, answered, events].map(|it| it.connection().state.closing.load(Ordering::Relaxed));
    assert!(asker.close_guest(&grant, false));
    assert_eq!(closing(), [false, false, true]);
    assert!(asker.close_guest(&grant, true));
    assert_eq!(closing(), [false, true, true]);
}

#[tokio::test]
async fn a_slow_download_stays_while_a_far_larger_client_is_there() {
    let (all, grant, mut flood) = (Connections::new(100), grant(), Vec::new());
    let visitor = all.admit([127, 0, 0, 2].into()).await;
    let download = Arc::new(visitor.room_for_stream().unwrap()).begin();
    assert!(download.claim(&grant, Duration::MAX).await);
    let slow = download.connection().silence(Side::Answer);
    slow.begins(Duration::from_millis(SILENCE));
    while let Some(connection) = all.try_admit(HERE) {
        flood.push(Arc::new(connection).begin());
        flood.last().unwrap().connection.state.idle.store(BUSY, Ordering::Relaxed);
        flood.last().unwrap().claim(&grant, Duration::MAX).await;
    }
    let _guests =
        Vec::from_iter(flood.iter().chain([&download]).map(|it| it.connection().asker().has_guest(&grant)));
    let large = flood[0].connection();
    assert!(!large.close_for_stream() && !large.asker().close_guest(&grant, true));
    assert!(tokio::time::timeout(RETRY, all.admit(HERE)).await.is_err());
    let third = all.enter(Kind::Socket, all.clients.at([127, 0, 0, 3].into()), None);
    assert!(third.close_for_stream() && third.asker().close_request(&grant, |_| true, |_| false));
    assert!(!download.connection.state.closing.load(Ordering::Relaxed));
    drop(flood);
    assert!(third.close_for_stream() && download.connection.state.closing.load(Ordering::Relaxed));
}

#[tokio::test]
async fn a_client_with_far_more_files_gives_one_request_up() {
    let (all, grant) = (Connections::new(100), grant());
    let large = Arc::new(all.admit(HERE).await).begin();
    assert!(large.claim(&grant, Duration::MAX).await);
    let (asker, small) = (large.connection().asker(), all.admit([127, 0, 0, 2].into()).await.asker());
    let _guest = asker.has_guest(&grant);
    let mut files = vec![grant.held().open_of.get(asker.client(), || ()); 8];
    assert!(!small.free_files(&grant).await);
    files.push(files[0].clone());
    assert!(!asker.free_files(&grant).await && small.free_files(&grant).await);
    large.connection().closed().await;
}

#[tokio::test]
async fn a_crowd_of_silent_small_clients_gives_way_to_a_proxy() {
    let (all, grant, mut requests) = (Connections::new(100), grant(), Vec::new());
    for host in (2..30).chain([1; 20]) {
        let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
        assert!(request.claim(&grant, Duration::MAX).await);
        let silence = request.connection().silence(Side::Request);
        (host > 1).then(|| silence.begins(Duration::from_millis(SILENCE)));
        requests.push((request, silence));
    }
    let proxy = requests.last().unwrap().0.connection();
    assert!(proxy.close_for_stream() && proxy.asker().close_request(&grant, |_| true, |_| false));
}

#[tokio::test]
async fn uploads_of_a_client_with_far_more_instances_give_way_to_one_whose_requests_only_wait() {
    let (all, grant, mut requests) = (Connections::new(100), grant(), Vec::new());
    for host in [1; 4].into_iter().chain([2; 20]) {
        requests.push(Arc::new(all.admit([127, 0, 0, host].into()).await).begin());
        assert!(requests.last().unwrap().claim(&grant, Duration::MAX).await);
    }
    let mut guests: Vec<_> =
        requests[..4].iter().map(|it| it.connection().asker().has_guest(&grant)).collect();
    guests.iter_mut().for_each(|guest| guest.holds(1));
    // None of them has much of that.
    grant.held().memory.store(1000, Ordering::Relaxed);
    let page = requests[4].connection().asker();
    tokio::time::sleep(Duration::from_millis(asker::BRIEF + 1)).await;
    assert!(!page.displace_guest(&grant, 1, false), "they compute");
    let uploading = requests[0].connection().silence(Side::Request);
    uploading.begins(Duration::ZERO);
    let first = page.has_guest(&grant);
    assert!(!page.displace_guest(&grant, 1, false));
    drop(first);
    let began = &requests[0].connection().state.guest_began;
    // The last search answers for the next for a moment.
    let rest = || tokio::time::sleep(Duration::from_millis(50));
    // However slowly this test runs.
    began.store(BUSY / 2, Ordering::Relaxed);
    requests[4].connection().state.claimed.store(BUSY / 2, Ordering::Relaxed);
    rest().await;
    assert!(!page.displace_guest(&grant, 1, false), "it has just begun");
    began.store(0, Ordering::Relaxed);
    rest().await;
    assert!(page.displace_guest(&grant, 1, false));
    requests[0].connection().closed().await;
}

#[tokio::test]
async fn small_requests_that_move_do_not_end_for_one_that_wants_far_more() {
    let (all, grant, mut requests, mut guests) = (Connections::new(100), grant(), Vec::new(), Vec::new());
    for host in [1].into_iter().chain([2; 20]) {
        let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
        assert!(request.claim(&grant, Duration::MAX).await);
        guests.push(request.connection().asker().has_guest(&grant));
        guests.last_mut().unwrap().holds(1 << 20);
        requests.push(request);
    }
    tokio::time::sleep(Duration::from_millis(asker::BRIEF + 1)).await;
    let asker = requests[0].connection().asker();
    assert!(!asker.close_guest_for(&grant, Some(200 << 20)));
    assert!(asker.close_guest_for(&grant, Some(10 << 20)));
}

#[tokio::test]
async fn the_last_resort_is_the_client_with_most_memory_and_not_the_one_with_most_requests() {
    let (all, grant, mut requests, mut guests) = (Connections::new(100), grant(), Vec::new(), Vec::new());
    for (host, mib) in [(1, 1), (2, 100), (2, 1)].into_iter().chain([(3, 2); 20]) {
        let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
        assert!(request.claim(&grant, Duration::MAX).await);
        guests.push(request.connection().asker().has_guest(&grant));
        guests.last_mut().unwrap().holds(mib << 20);
        requests.push(request);
    }
    let displaces =
        |at: usize, mib: u64| requests[at].connection().asker().displace_guest(&grant, mib << 20, true);
    assert!(!displaces(1, 1), "many small guests do not end for one who has more");
    assert!(!displaces(0, 90), "nor a large one for its equal");
    assert!(displaces(0, 1));
    let closing = requests.iter().map(|it| it.connection().state.closing.load(Ordering::Relaxed));
    assert!(closing.enumerate().all(|(at, closes)| closes == (at == 1)));
}

#[tokio::test]
async fn no_guest_ends_for_a_connection_to_which_it_leaves_no_room() {
    let (all, grant) = (Connections::new(1), grant());
    let busy = all.admit(HERE).await;
    busy.state.idle.store(BUSY, Ordering::Relaxed);
    let asker = busy.asker();
    let mut guests: Vec<_> = (0..20).map(|_| Box::pin(asker.clone().displaced(grant.clone()))).collect();
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(guests.iter_mut().all(|guest| guest.as_mut().poll(&mut cx).is_pending()));
    tokio::time::sleep(Duration::from_millis(NEW + 10)).await;
    assert!(std::pin::pin!(all.admit([127, 0, 0, 2].into())).poll(&mut cx).is_pending());
    assert!(busy.state.evicted.load(Ordering::Relaxed));
    assert!(guests.iter_mut().all(|guest| guest.as_mut().poll(&mut cx).is_pending()));
}

#[tokio::test]
async fn the_youngest_steady_download_ends_for_a_client_that_has_waited_in_vain() {
    let (mut all, grant, mut requests, mut held) = (Connections::new(100), grant(), Vec::new(), Vec::new());
    Arc::get_mut(&mut all).unwrap().start -= Duration::from_millis(asker::TRANSFER);
    for host in 1..=5 {
        let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
        assert!(request.claim(&grant, Duration::MAX).await);
        requests.push(request);
    }
    let visitor = requests.pop().unwrap();
    // The last has only just begun.
    for (request, began) in requests.iter().zip([0, 500, 1000, BUSY / 2]) {
        let download = request.connection();
        held.push(download.asker().has_guest(&grant));
        download.state.guest_began.store(began, Ordering::Relaxed);
        // It waits and is not silent, however slowly this test runs.
        download.state.waits[1].store(BUSY / 2, Ordering::Relaxed);
    }
    for (claimed, closes) in [(BUSY / 2, false), (0, true), (0, false)] {
        visitor.connection().state.claimed.store(claimed, Ordering::Relaxed);
        assert_eq!(visitor.connection().asker().close_guest(&grant, false), closes);
    }
    let closing = requests.iter().map(|it| it.connection().state.closing.load(Ordering::Relaxed));
    assert!(closing.eq([false, false, true, false]));
}

#[tokio::test]
async fn a_young_download_ends_only_if_its_client_is_back_for_more() {
    let (all, grant) = (Connections::new(100), grant());
    let ask = async |host| {
        let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
        assert!(request.claim(&grant, Duration::MAX).await);
        request.connection().state.claimed.store(0, Ordering::Relaxed);
        request
    };
    let (download, visitor) = (ask(1).await, ask(2).await);
    let (state, _guest) = (&download.connection().state, download.connection().asker().has_guest(&grant));
    state.guest_began.store(all.now() - 1000, Ordering::Relaxed);
    state.waits[1].store(BUSY / 2, Ordering::Relaxed);
    assert!(!visitor.connection().asker().close_guest(&grant, false));
    all.history().served(history::Visitor::of(state.client.id, &grant), 4500, 0);
    assert!(visitor.connection().asker().close_guest(&grant, false));
}

#[tokio::test]
async fn what_a_neighbour_holds_of_a_client_does_not_count_in_a_full_module() {
    let (all, [slow, full], mut held) = (Connections::new(1000), [grant(), grant()], Vec::new());
    for (host, grant, count) in [(1, &slow, 130), (1, &full, 3), (2, &full, 3), (3, &full, 3), (4, &full, 1)]
    {
        for _ in 0..count {
            let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
            assert!(request.claim(grant, Duration::MAX).await);
            held.push((request.connection().asker(), request));
        }
    }
    let (proxy, visitor) = (&held[0].0, &held[139].0);
    assert!(proxy.has_many_requests(&slow) && !proxy.has_many_requests(&full));
    assert!(!visitor.close_connection(&full) && visitor.close_connection(&slow));
    // The oldest stream of events goes first, though the proxy has far more open.
    let [of_proxy, oldest] = [130, 133].map(|at| &held[at].1.connection().state);
    tokio::time::sleep(Duration::from_millis(2)).await;
    of_proxy.endless.store(1, Ordering::Relaxed);
    oldest.endless.store(0, Ordering::Relaxed);
    assert!(visitor.close_request(&full, |_| true, |_| false));
    assert_eq!([of_proxy, oldest].map(|state| state.closing.load(Ordering::Relaxed)), [false, true]);
}

#[tokio::test]
async fn a_client_that_has_waited_with_nothing_takes_a_place_of_one_with_several() {
    let (all, grant) = (Connections::new(1000), grant());
    let held = requests_of(&all, &grant, [1, 1, 2, 2, 2].into_iter().chain(10..41)).await;
    let _about_to_answer = held[4].connection().asker().has_guest(&grant);
    held[4].connection().state.guest_began.store(BUSY / 2, Ordering::Relaxed);
    let [served, visitor] = [all.admit([127, 0, 0, 10].into()).await, all.admit([127, 0, 0, 4].into()).await];
    visitor.state.idle.store(BUSY / 2, Ordering::Relaxed);
    assert!(!visitor.asker().close_connection(&grant), "it has just come");
    [&served, &visitor].iter().for_each(|it| it.state.idle.store(0, Ordering::Relaxed));
    assert!(!served.asker().close_connection(&grant), "it has one");
    assert!(visitor.asker().close_connection(&grant));
    assert_eq!(closing(&held), [3]);
}

#[tokio::test]
async fn a_smaller_module_loses_slow_requests_only_if_they_or_their_client_are_many() {
    for (slow, clients, loses) in [(20, 20, false), (20, 1, true), (60, 60, true)] {
        let (all, large) = (Connections::new(256), grant());
        let busy = requests_of(&all, &large, 100..220).await;
        let held = requests_of(&all, &grant(), (2..2 + clients).cycle().take(slow)).await;
        let waits = Vec::from_iter(held.iter().map(|it| it.connection().silence(Side::Answer)));
        waits.iter().for_each(|it| it.begins(Duration::MAX));
        let part = |of: &ModuleGrant| all.places.supply.part(of.held().connections.load(Ordering::Relaxed));
        assert_eq!(busy[0].connection().asker().relieve(&large, part, State::is_claimed, true), loses);
    }
}

#[tokio::test]
async fn a_guest_is_no_younger_after_its_start_function_and_its_answer() {
    let (all, grant) = (Connections::new(10), grant());
    let connection = all.admit(HERE).await;
    connection.state.guest_began.store(12_345, Ordering::Relaxed);
    let _guest = connection.asker().keeps_guest(&grant);
    let mut goes_on = Box::pin(connection.asker().displaced(grant.clone()));
    let _next = connection.asker().has_guest(&grant);
    tokio::time::timeout(Duration::ZERO, &mut goes_on).await.unwrap_err();
    assert!(all.open().values().any(|state| state.guest_began.load(Ordering::Relaxed) == 12_345));
}
