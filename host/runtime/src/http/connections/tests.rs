use super::state::STALL;
use super::*;
use crate::grant::ModuleGrant;
use std::task::{Context, Poll};

const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn grant() -> Arc<ModuleGrant> {
    Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None))
}

#[tokio::test]
async fn what_has_not_been_sent_keeps_a_connection_open() {
    let all = Connections::new(1);
    let connection = Arc::new(all.admit(HERE).await);
    let request = connection.begin();
    assert!(request.claim(&grant(), Duration::MAX).await);
    drop(request);
    all.close_idle();
    let mut closed = std::pin::pin!(connection.closed());
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(closed.as_mut().poll(&mut cx).is_pending());
    connection.silence(Side::Answer).sent();
    all.close_idle();
    closed.await;
}

#[tokio::test]
async fn streams_that_no_module_has_taken_give_way_first_and_protect_nothing() {
    let all = Connections::new(3);
    let (carrier, young) = (all.admit(HERE).await, all.admit(HERE).await);
    // However slowly this test runs.
    young.state.idle.store(BUSY / 2, Ordering::Relaxed);
    carrier.state.idle.store(BUSY / 4, Ordering::Relaxed);
    let stream = carrier.admit_stream().await.unwrap();
    stream.state.idle.store(BUSY / 2 + 1, Ordering::Relaxed);
    let own = carrier.admit_stream().await.unwrap();
    own.state.idle.store(BUSY, Ordering::Relaxed);
    let closing = || [&stream, &carrier, &young].map(|it| it.state.closing.load(Ordering::Relaxed));
    assert!(carrier.admit_stream().await.is_none());
    assert_eq!(closing(), [true, false, false]);
    all.close_idle();
    assert_eq!(closing(), [true, true, false]);
}

#[tokio::test]
async fn the_one_that_has_been_idle_longest_makes_room() {
    let all = Connections::new(2);
    let first = Arc::new(all.admit(HERE).await);
    let busy = first.begin();
    assert!(busy.claim(&grant(), Duration::MAX).await);
    let second = Arc::new(all.admit(HERE).await);
    let third = tokio::spawn({
        let all = all.clone();
        async move { all.admit(HERE).await }
    });
    second.closed().await;
    drop(second);
    let third = third.await.unwrap();
    // Both are taken: the new one is idle, the first has its request.
    let fourth = tokio::spawn(async move { all.admit(HERE).await });
    third.closed().await;
    drop((third, busy, first));
    fourth.await.unwrap();
}

#[tokio::test]
async fn connections_that_are_about_to_ask_leave_room_for_streams() {
    let (all, mut open) = (Connections::new(64), Vec::new());
    let mut cx = Context::from_waker(std::task::Waker::noop());
    while let Poll::Ready(young) = std::pin::pin!(all.admit(HERE)).poll(&mut cx) {
        young.state.idle.store(BUSY / 2, Ordering::Relaxed);
        open.push(young);
    }
    assert!(open[1].room_for_stream().is_some());
}

#[tokio::test]
async fn an_upload_that_moves_outlasts_streams_that_came_later() {
    let all = Connections::new(3);
    let carrier = all.admit(HERE).await;
    let [upload, silent] = [(); 2].map(|()| carrier.room_for_stream().unwrap());
    tokio::time::sleep(Duration::from_millis(2)).await;
    upload.silence(Side::Request).moved();
    assert!(carrier.close_for_stream());
    let closing = [&carrier, &upload, &silent].map(|it| it.state.closing.load(Ordering::Relaxed));
    assert_eq!(closing, [false, false, true]);
}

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
async fn a_large_client_does_not_end_the_streams_of_a_small_one() {
    let (all, mut large) = (Connections::new(256), Vec::new());
    let small = all.admit([127, 0, 0, 2].into()).await;
    let upload = small.room_for_stream().unwrap();
    for state in [&small.state, &upload.state] {
        state.idle.store(BUSY / 2, Ordering::Relaxed);
    }
    while let Some(connection) = all.try_admit(HERE) {
        let request = Arc::new(connection).begin();
        // The last sockets are for no module.
        assert!(request.claim(&grant(), Duration::MAX).await || large.len() >= 239);
        request.connection().state.idle.store(BUSY, Ordering::Relaxed);
        large.push(request);
    }
    assert!(!large[240].connection().state.is_claimed());
    assert!(!large[0].connection().close_for_stream() && !upload.state.closing.load(Ordering::Relaxed));
    assert!(small.close_for_stream());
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
async fn a_browser_loses_no_connection_to_newcomers_for_having_streams() {
    let all = Connections::new(100);
    let grant = grant();
    let (browser, mut requests) = (all.admit(HERE).await, Vec::new());
    for _ in 0..20 {
        requests.push(Arc::new(browser.room_for_stream().unwrap()).begin());
        assert!(requests.last().unwrap().claim(&grant, Duration::MAX).await);
    }
    let newcomer = all.clients.at([127, 0, 0, 2].into());
    assert!(!browser.state.gives_way_to(&newcomer) && requests[0].connection().state.gives_way_to(&newcomer));
}

#[tokio::test]
async fn a_large_client_that_fills_the_lobby_neither_holds_the_door_nor_goes_first() {
    let (all, mut large) = (Connections::new(64), Vec::new());
    let lobby = Lobby::new(all.clone(), 3);
    for number in 0..100 {
        if let Some((_, busy)) = lobby.enter(number, HERE).await {
            busy.state.idle.store(BUSY, Ordering::Relaxed);
            large.push(busy);
        }
    }
    let small = async {
        // The first of the large client is being let in by now, and nothing gives way to it.
        tokio::task::yield_now().await;
        assert!(lobby.enter(100, [127, 0, 0, 2].into()).await.is_none());
        while !large.iter().any(|busy| busy.state.evicted.load(Ordering::Relaxed)) {
            tokio::time::sleep(RETRY).await;
        }
        std::mem::take(&mut large).len()
    };
    let ((first, _), admitted) = tokio::join!(lobby.next(), small);
    let mut rest = [lobby.next().await.0, lobby.next().await.0];
    rest.sort_unstable();
    assert_eq!((first, rest), (100, [admitted, 99]));
    assert!(lobby.enter(101, HERE).await.is_some(), "all others were closed");
}

#[tokio::test]
async fn a_client_that_grows_while_it_waits_does_not_hold_the_door() {
    let (all, mut grown) = (Connections::new(64), Vec::new());
    let (lobby, crowd) = (Lobby::new(all.clone(), 3), all.admit([127, 0, 0, 3].into()).await);
    let taken = all.sockets.clone().acquire_many_owned(61).await.unwrap();
    assert!(lobby.enter(1, HERE).await.is_none());
    drop(taken);
    while let Some(connection) = all.try_admit(HERE) {
        connection.state.idle.store(BUSY, Ordering::Relaxed);
        grown.push(connection);
    }
    // However slowly this test runs.
    crowd.state.idle.store(BUSY / 2, Ordering::Relaxed);
    assert!(lobby.enter(2, [127, 0, 0, 2].into()).await.is_none());
    let giving_way = async {
        while !grown.iter().chain([&crowd]).any(|it| it.state.closing.load(Ordering::Relaxed)) {
            tokio::time::sleep(RETRY).await;
        }
        grown.clear();
    };
    let both =
        tokio::time::timeout(Duration::from_secs(60), async { tokio::join!(lobby.next(), giving_way) });
    assert_eq!(both.await.expect("nobody was asked to make room for the second").0.0, 1);
    assert_eq!(lobby.next().await.0, 2);
}

#[tokio::test]
async fn a_crowd_of_small_clients_waits_beyond_the_lobby() {
    let all = Connections::new(1);
    let (lobby, busy) = (Lobby::new(all.clone(), 1), all.admit(HERE).await);
    assert!(lobby.enter(2, [127, 0, 0, 2].into()).await.is_none());
    let mut third = std::pin::pin!(lobby.enter(3, [127, 0, 0, 3].into()));
    assert!(third.as_mut().poll(&mut Context::from_waker(std::task::Waker::noop())).is_pending());
    drop(busy);
    assert_eq!(lobby.next().await.0, 2);
    third.await;
    assert_eq!(lobby.next().await.0, 3);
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
async fn no_request_is_cut_for_a_newcomer_while_most_connections_are_idle() {
    let all = Connections::new(31);
    let grant = grant();
    let (mut office, mut idle) = (Vec::new(), Vec::new());
    for _ in 0..10 {
        office.push(Arc::new(all.admit(HERE).await).begin());
        assert!(office.last().unwrap().claim(&grant, Duration::MAX).await);
    }
    for host in 2..23 {
        idle.push(all.admit([127, 0, 0, host].into()).await);
    }
    tokio::select! {
        _ = all.admit([127, 0, 0, 99].into()) => unreachable!("nobody has left"),
        () = idle[0].closed() => {}
    }
    assert!(office.iter().all(|request| !request.connection().state.closing.load(Ordering::Relaxed)));
}

#[tokio::test]
async fn an_idle_connection_of_a_large_client_stays_if_its_request_comes_first() {
    let (all, mut office) = (Connections::new(100), Vec::new());
    let grant = grant();
    for _ in 0..20 {
        office.push(Arc::new(all.admit(HERE).await));
    }
    assert!(all.evict_for(&all.clients.at([127, 0, 0, 2].into()), |_| true));
    let chosen = office.iter().find(|it| it.state.closing.load(Ordering::Relaxed)).unwrap();
    let request = chosen.begin();
    assert!(request.claim(&grant, Duration::MAX).await);
    tokio::time::timeout(RETRY, chosen.closed()).await.unwrap_err();
}

#[tokio::test]
async fn one_client_that_fills_many_modules_leaves_connections_for_another() {
    let (all, mut large) = (Connections::new(1000), Vec::new());
    let small = Arc::new(all.admit([127, 0, 0, 2].into()).await).begin();
    let first = grant();
    for grant in [first.clone(), grant(), grant(), grant(), grant(), grant()] {
        // Not through `admit`, which would wait for the last socket.
        let ask = || Arc::new(all.enter(Kind::Socket, all.clients.at(HERE), None)).begin();
        while let request = ask()
            && request.claim(&grant, Duration::MAX).await
        {
            large.push(request);
        }
    }
    let leave = async {
        let is_evicted = |request: &Request| request.connection.state.evicted.load(Ordering::Relaxed);
        assert!(large.iter().find(|it| is_evicted(it)).unwrap().connection.state.is_of(&first));
        large.retain(|request| !is_evicted(request));
    };
    let last = grant();
    assert!(tokio::join!(biased; small.claim(&last, Duration::MAX), leave).0);
}

#[tokio::test]
async fn room_that_a_stream_has_made_is_not_taken_by_the_next_that_comes() {
    let all = Connections::new(40);
    let (small, large) = (all.admit([127, 0, 0, 2].into()).await, all.admit(HERE).await);
    let mut streams: Vec<_> = std::iter::from_fn(|| large.room_for_stream()).collect();
    large.state.idle.store(BUSY, Ordering::Relaxed);
    let _own = small.room_for_stream().unwrap();
    assert!(small.close_for_stream());
    let come_back = async {
        streams.retain(|stream| !stream.state.closing.load(Ordering::Relaxed));
        large.room_for_stream()
    };
    let (admitted, back) = tokio::join!(biased; small.admit_stream(), come_back);
    assert!(admitted.is_some() && back.is_none());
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
async fn only_a_small_clients_idle_connection_stays() {
    let all = Connections::new(100);
    let (connection, mut others) = (all.admit(HERE).await, Vec::new());
    let closes = || connection.state.closing.load(Ordering::Relaxed);
    connection.state.idle.store(0, Ordering::Relaxed);
    all.close_idle();
    assert!(!connection.stays(), "no module has answered it");
    connection.state.first_claimed.store(0, Ordering::Relaxed);
    assert!(closes() && connection.stays() && !closes());
    assert!(connection.state.idle.load(Ordering::Relaxed) > 0, "it is no longer the one idle longest");
    connection.state.idle.store(0, Ordering::Relaxed);
    for _ in 0..8 {
        others.push(all.admit(HERE).await);
    }
    assert!(!connection.stays());
    for _ in 0..30 {
        others.push(all.admit([127, 0, 0, 2].into()).await);
    }
    assert!(connection.stays());
}

#[tokio::test]
async fn connections_that_only_deliver_count_in_the_share_of_their_module() {
    let (all, crowded, mut ended) = (Connections::new(100), grant(), Vec::new());
    for number in 0..90 {
        let connection = Arc::new(all.admit([127, 0, 1, number].into()).await);
        assert!(connection.begin().claim(&crowded, Duration::MAX).await);
        connection.silence(Side::Answer).sent();
        ended.push(connection);
    }
    let mut claims = Vec::new();
    for connection in &ended {
        claims.push(connection.claim_again(Duration::MAX).await);
    }
    assert!(claims[70].is_some() && claims[89].is_none());
    let visitor = Arc::new(all.admit(HERE).await);
    assert!(visitor.claim_again(Duration::MAX).await.is_none(), "no module has answered it");
    assert!(visitor.begin().claim(&grant(), Duration::MAX).await);
    assert!(visitor.claim_again(Duration::MAX).await.is_some());
}

#[tokio::test]
async fn a_connection_is_not_idle_before_its_streams_answers_are_flushed() {
    let all = Connections::new(10);
    let carrier = all.admit(HERE).await;
    assert!(Arc::new(carrier.room_for_stream().unwrap()).begin().claim(&grant(), Duration::MAX).await);
    assert!(!all.victims().close(|_| true, State::idle_since) && carrier.state.has_request());
    carrier.silence(Side::Answer).sent();
    assert!(all.victims().close(|_| true, State::idle_since));
}

#[tokio::test]
async fn answers_count_in_the_share_of_their_module_until_they_are_flushed() {
    let (all, grant) = (Connections::new(100), grant());
    let held = || grant.held().connections.load(Ordering::Relaxed);
    let (plain, carrier) = (Arc::new(all.admit(HERE).await), all.admit(HERE).await);
    for _ in 0..2 {
        assert!(plain.begin().claim(&grant, Duration::MAX).await);
        assert!(Arc::new(carrier.room_for_stream().unwrap()).begin().claim(&grant, Duration::MAX).await);
        assert_eq!((held(), plain.state.client.requests()), (2, 2));
    }
    carrier.silence(Side::Answer).sent();
    assert_eq!(held(), 1);
    let client = plain.state.client.clone();
    drop(plain);
    assert_eq!((held(), client.requests()), (0, 0));
}

#[tokio::test]
async fn a_place_that_a_stream_leaves_while_its_connection_waits_for_one_is_given_back() {
    let (all, grant, mut others) = (Connections::new(20), grant(), Vec::new());
    let carrier = Arc::new(all.admit(HERE).await);
    let stream = Arc::new(carrier.room_for_stream().unwrap()).begin();
    assert!(stream.claim(&grant, Duration::MAX).await);
    while let other = Arc::new(all.admit(HERE).await).begin()
        && other.claim(&grant, Duration::MAX).await
    {
        others.push(other);
    }
    others[0].has_events();
    *carrier.state.last() = Some(grant.clone());
    let leave = async move { drop((stream, others)) };
    assert!(tokio::join!(biased; carrier.claim_again(Duration::MAX), leave).0.is_some());
    drop(carrier);
    assert_eq!(grant.held().connections.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn a_connection_that_was_told_to_close_does_so_though_its_first_waiter_was_dropped() {
    let all = Connections::new(1);
    let connection = all.admit(HERE).await;
    all.close_idle();
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(std::pin::pin!(connection.closed()).poll(&mut cx).is_pending());
    tokio::time::timeout(Duration::from_secs(20), connection.closed()).await.unwrap();
}

#[tokio::test]
async fn a_socket_has_a_place_in_a_module_only_while_it_has_no_stream_of_another() {
    let (all, [first, second]) = (Connections::new(100), [grant(), grant()]);
    let socket = all.admit(HERE).await;
    let stream = async |of| {
        let request = Arc::new(socket.room_for_stream().unwrap()).begin();
        assert!(request.claim(of, Duration::MAX).await);
        request
    };
    let places = || [&first, &second].map(|of| of.held().connections.load(Ordering::Relaxed));
    let (page, download) = (stream(&first).await, stream(&second).await);
    drop(page);
    assert_eq!(places(), [0, 2]);
    drop(download);
    assert_eq!(places(), [0, 1]);
    let page = stream(&first).await;
    assert_eq!(places(), [2, 0]);
    drop(page);
    socket.silence(Side::Answer).sent();
    assert_eq!((places(), socket.state.client.requests()), ([0, 0], 0));
}

#[tokio::test]
async fn no_guest_ends_for_a_connection_to_which_it_leaves_no_room() {
    let (all, grant) = (Connections::new(1), grant());
    let busy = all.admit(HERE).await;
    busy.state.idle.store(BUSY, Ordering::Relaxed);
    let asker = busy.asker();
    let mut guests: Vec<_> = (0..20).map(|_| Box::pin(asker.displaced(&grant))).collect();
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(guests.iter_mut().all(|guest| guest.as_mut().poll(&mut cx).is_pending()));
    tokio::time::sleep(Duration::from_millis(NEW + 10)).await;
    assert!(std::pin::pin!(all.admit([127, 0, 0, 2].into())).poll(&mut cx).is_pending());
    assert!(busy.state.evicted.load(Ordering::Relaxed));
    assert!(guests.iter_mut().all(|guest| guest.as_mut().poll(&mut cx).is_pending()));
}

#[tokio::test]
async fn no_stream_ends_for_a_connection_to_which_it_leaves_no_room() {
    let all = Connections::new(64);
    let sockets = Vec::from_iter((0..40).filter_map(|_| all.try_admit(HERE)));
    let streams = Vec::from_iter((0..24).filter_map(|_| sockets[0].room_for_stream()));
    sockets.iter().chain(&streams).for_each(|busy| busy.state.idle.store(BUSY, Ordering::Relaxed));
    // The youngest, and the only one that is idle.
    let decoy = sockets[1].room_for_stream().unwrap();
    assert!(!decoy.state.kind.has_room());
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(std::pin::pin!(all.admit([127, 0, 0, 2].into())).poll(&mut cx).is_pending());
    assert!(!decoy.state.closing.load(Ordering::Relaxed));
    assert!(sockets.iter().chain(&streams).any(|it| it.state.evicted.load(Ordering::Relaxed)));
}

#[tokio::test]
async fn a_socket_takes_a_seat_at_once_if_streams_have_the_room() {
    let all = Connections::new(64);
    let (lobby, socket) = (Lobby::new(all.clone(), 3), all.admit(HERE).await);
    let _streams = Vec::from_iter(std::iter::from_fn(|| socket.room_for_stream()));
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(matches!(std::pin::pin!(lobby.enter(1, HERE)).poll(&mut cx), Poll::Ready(None)));
    assert_eq!(all.sockets.available_permits(), 62 - 1);
}

#[tokio::test]
async fn a_place_that_a_stream_leaves_to_a_connection_that_has_ended_is_given_back() {
    let (all, grant) = (Connections::new(20), grant());
    let carrier = all.admit(HERE).await;
    let stream = Arc::new(carrier.room_for_stream().unwrap()).begin();
    assert!(stream.claim(&grant, Duration::MAX).await);
    drop((carrier, stream));
    assert_eq!(grant.held().connections.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn a_connection_that_ends_before_its_first_stream_delivers_for_that_streams_module() {
    let carrier = Arc::new(Connections::new(20).admit(HERE).await);
    let stream = Arc::new(carrier.room_for_stream().unwrap()).begin();
    assert!(stream.claim(&grant(), Duration::MAX).await);
    assert!(carrier.claim_again(Duration::MAX).await.is_some());
}

#[tokio::test]
async fn a_flood_cannot_make_a_few_slow_downloads_look_like_a_crowd() {
    let (all, mut flood) = (Connections::new(100), Vec::new());
    let download = Arc::new(all.admit([127, 0, 0, 2].into()).await).begin();
    let grant = grant();
    assert!(download.claim(&grant, Duration::MAX).await);
    // In a module that has too much to protect it.
    assert!(all.quiet.take(&grant, &grant.held().connections, 60));
    let slow = download.connection().silence(Side::Answer);
    slow.begins(Duration::from_millis(SILENCE));
    tokio::time::sleep(Duration::from_millis(NEW)).await;
    flood.extend(std::iter::from_fn(|| all.try_admit(HERE)));
    all.close_ahead(&flood[0].state.client, Kind::is_socket, false);
    assert!(!download.connection.state.closing.load(Ordering::Relaxed), "by being too new to count");
    flood.iter().take(40).for_each(|stale| stale.state.idle.store(0, Ordering::Relaxed));
    while flood[0].close_for_stream() {}
    assert!(!download.connection.state.closing.load(Ordering::Relaxed), "by being slow itself");
}

#[tokio::test]
async fn the_socket_of_a_slow_upload_stays_while_a_far_larger_client_is_there() {
    let all = Connections::new(100);
    let socket = all.admit([127, 0, 0, 2].into()).await;
    let upload = Arc::new(socket.room_for_stream().unwrap()).begin();
    let flood = Vec::from_iter(std::iter::from_fn(|| all.try_admit(HERE)));
    socket.state.idle.store(0, Ordering::Relaxed);
    let is_closed = || {
        while flood[0].close_for_stream() {}
        socket.state.closing.load(Ordering::Relaxed)
    };
    assert!(!is_closed());
    drop(upload);
    assert!(is_closed());
}

#[tokio::test]
async fn a_burst_of_streams_does_not_push_out_all_of_another_client() {
    let all = Connections::new(32);
    let (page, burst) = (all.admit(HERE).await, all.admit([10, 0, 0, 1].into()).await);
    for socket in [&page, &burst] {
        socket.state.idle.store(BUSY, Ordering::Relaxed);
    }
    let mut parts: Vec<_> = std::iter::from_fn(|| page.room_for_stream()).collect();
    for part in &parts {
        // However slowly this test runs.
        part.state.idle.store(BUSY / 2, Ordering::Relaxed);
    }
    let mut queued = Vec::new();
    while let Some(stream) = burst.queue_stream() {
        queued.push(stream);
        parts.retain(|part| !part.state.closing.load(Ordering::Relaxed));
    }
    assert_eq!((parts.len(), queued.len()), (7, 24));
    queued.clear();
    assert_eq!(burst.state.client.open(), 1);
}

#[tokio::test]
async fn an_answer_that_is_dropped_late_does_not_end_the_next_request() {
    let connection = Arc::new(Connections::new(8).admit(HERE).await);
    let (first, next) = (connection.begin(), connection.begin());
    assert!(next.claim(&grant(), Duration::MAX).await);
    drop(first);
    connection.silence(Side::Answer).sent();
    assert!(connection.has_request() && connection.state.is_claimed());
}

#[tokio::test]
async fn a_client_does_not_lose_its_only_socket_because_many_of_its_streams_wait() {
    let all = Connections::new(2);
    let (page, other) = (all.admit(HERE).await, all.admit([10, 0, 0, 1].into()).await);
    for socket in [&page, &other] {
        // However slowly this test runs.
        socket.state.idle.store(BUSY / 2, Ordering::Relaxed);
    }
    let _waiting = [(); 30].map(|()| Queued::of(&page.state.client));
    assert!(!other.close_for_stream());
}

#[tokio::test]
async fn an_answer_has_ended_with_the_last_byte_of_its_length() {
    use http_body::Body;
    use http_body_util::{BodyExt, Full};
    let connection = Arc::new(Connections::new(8).admit(HERE).await);
    for (length, ends) in [(5, false), (4, true)] {
        let body = Full::new(bytes::Bytes::from_static(b"four")).map_err(|never| match never {});
        let endless = body.with_trailers(std::future::pending()).boxed_unsync();
        let mut answer = connection.begin().answer(endless, Some(length));
        answer.frame().await.unwrap().unwrap();
        assert_eq!(answer.is_end_stream(), ends);
    }
}

#[tokio::test]
async fn the_wait_for_a_busy_worker_does_not_count_against_a_new_socket() {
    let socket = Connections::new(1).admit(HERE).await;
    let (state, late) = (&socket.state, socket.state.opened + EXCUSED);
    let is_kept = |now| state.is_new(now, true) && state.stale_since(now) == BUSY;
    assert!(!is_kept(late));
    state.set_held_up(true, state.opened + 50);
    assert!(is_kept(late));
    assert!(!state.is_new(late + NEW, true) && state.stale_since(late + SILENCE) != BUSY, "not for ever");
    state.set_held_up(false, late);
    assert_eq!([late + NEW - 51, late + NEW - 50].map(is_kept), [true, false]);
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

/// One request for each of these hosts, each later than the one before.
async fn requests_of(
    all: &Arc<Connections>,
    grant: &Arc<ModuleGrant>,
    hosts: impl IntoIterator<Item = u8>,
) -> Vec<Request> {
    let mut held = Vec::new();
    for host in hosts {
        let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
        assert!(request.claim(grant, Duration::MAX).await);
        held.push(request);
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    held
}

fn closing(requests: &[Request]) -> Vec<usize> {
    Vec::from_iter(
        (0..requests.len()).filter(|at| requests[*at].connection().state.closing.load(Ordering::Relaxed)),
    )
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
async fn a_burst_of_one_client_ends_one_transfer_of_a_crowd() {
    let (all, grant, mut burst) = (Connections::new(1000), grant(), Vec::new());
    let held = requests_of(&all, &grant, 10..46).await;
    let quiet = &grant.held().connections;
    while all.quiet.take(&grant, quiet, 1) {}
    for _ in 0..10 {
        burst.push(Arc::new(all.admit(HERE).await).begin());
    }
    tokio::time::sleep(Duration::from_millis(STALL)).await;
    let readers = Vec::from_iter(held.iter().map(|it| it.connection().silence(Side::Answer)));
    readers[..12].iter().for_each(|reader| reader.begins(Duration::ZERO));
    assert!(!burst[0].claim(&grant, Duration::MAX).await, "transfers are few");
    readers.iter().for_each(|reader| reader.begins(Duration::ZERO));
    let mut claims = Vec::from_iter(burst.iter().map(|it| Box::pin(it.claim(&grant, Duration::MAX))));
    let mut cx = Context::from_waker(std::task::Waker::noop());
    claims.iter_mut().for_each(|claim| _ = claim.as_mut().poll(&mut cx));
    assert_eq!(closing(&held), [35]);
}

#[tokio::test]
async fn requests_that_still_arrive_leave_their_module_as_many_places_as_they_have() {
    let (all, grant, mut requests) = (Connections::new(64), grant(), Vec::new());
    for _ in 0..60 {
        requests.push(Arc::new(all.admit(HERE).await).begin());
    }
    let reserved = Vec::from_iter(requests.iter().map_while(|request| request.reserve(&grant)));
    assert_eq!(reserved.len(), 24);
    for request in &requests[24..48] {
        assert!(request.claim(&grant, Duration::MAX).await);
    }
    assert!(closing(&requests).is_empty());
}

#[tokio::test]
async fn heads_alone_get_half_of_the_node_in_any_number_of_modules_and_have_not_asked() {
    let (all, grants) = (Connections::new(64), [(); 10].map(|()| grant()));
    let socket = all.admit(HERE).await;
    let streams = [(); 40].map(|()| Arc::new(socket.room_for_stream().unwrap()).begin());
    let reserved = streams.iter().zip(grants.iter().cycle()).filter_map(|(it, grant)| it.reserve(grant));
    let reserved = Vec::from_iter(reserved);
    assert_eq!(all.quiet.free(), 30);
    let have_asked = || [&socket, streams[0].connection()].map(Connection::was_claimed);
    assert_eq!(have_asked(), [false; 2]);
    streams[0].has_arrived(Duration::MAX);
    assert_eq!(have_asked(), [true; 2]);
    drop(reserved);
    drop((streams, socket));
    assert_eq!([all.quiet.free(), all.arriving.free()], [60, 30]);
}

#[tokio::test]
async fn slow_downloads_end_for_newcomers_only_in_the_largest_module_of_a_full_node_or_beyond_a_page() {
    for (downloads, clients, of_neighbour, end) in
        [(150, 2, 0, false), (80, 1, 125, false), (125, 2, 80, true), (150, 1, 0, true)]
    {
        let all = Connections::new(256);
        let _neighbours = requests_of(&all, &grant(), (10..).take(of_neighbour)).await;
        let requests = requests_of(&all, &grant(), (2..2 + clients).cycle().take(downloads)).await;
        let waits = Vec::from_iter(requests.iter().map(|it| it.connection().silence(Side::Answer)));
        waits.iter().for_each(|it| it.begins(Duration::MAX));
        let newcomer = all.admit(HERE).await;
        all.close_ahead(&newcomer.state.client, Kind::is_socket, false);
        newcomer.close_for_stream();
        assert_eq!(!closing(&requests).is_empty(), end, "{downloads} of {clients}");
    }
}

#[tokio::test]
async fn an_upload_that_pauses_ends_for_newcomers_only_if_it_has_brought_next_to_nothing() {
    let all = Connections::new(256);
    let requests = requests_of(&all, &grant(), [2, 3]).await;
    let waits = Vec::from_iter(requests.iter().map(|it| it.connection().silence(Side::Request)));
    for (wait, bytes) in waits.iter().zip([20_000, 100]) {
        wait.received(bytes);
        wait.begins(Duration::MAX);
    }
    all.close_ahead(&all.clients.at(HERE), Kind::is_socket, false);
    assert_eq!(closing(&requests), [1]);
}

#[tokio::test]
async fn a_module_leaves_extra_room_to_others_and_keeps_it_only_with_places() {
    let all = Connections::new(16);
    let (socket, [first, second]) = (all.admit(HERE).await, [grant(), grant()]);
    let fill = |grant: &Arc<ModuleGrant>| {
        let next = || socket.extra_room_for_stream(|| Some(grant.clone())).map(Arc::new);
        Vec::from_iter(std::iter::from_fn(next))
    };
    let (streams, others) = (fill(&first), fill(&second));
    assert_eq!([streams.len(), others.len(), socket.state.client.open()], [16, 8, 1]);
    let request = streams[0].begin();
    assert!(request.claim(&first, Duration::MAX).await);
    tokio::select! {
        biased;
        () = streams[0].overstayed() => panic!("it has a place"),
        () = streams[1].overstayed() => {}
    }
    drop((request, streams, others));
    assert_eq!(fill(&second).len(), 16);
}

#[tokio::test]
async fn a_stream_does_not_close_its_own_socket() {
    let socket = Connections::new(1).admit(HERE).await;
    socket.state.idle.store(0, Ordering::Relaxed);
    assert!(!socket.close_for_stream());
}
