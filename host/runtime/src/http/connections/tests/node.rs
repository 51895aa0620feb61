//! Who gives way to a new connection or stream.

use super::*;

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
async fn a_connection_that_was_told_to_close_does_so_though_its_first_waiter_was_dropped() {
    let all = Connections::new(1);
    let connection = all.admit(HERE).await;
    all.close_idle();
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(std::pin::pin!(connection.closed()).poll(&mut cx).is_pending());
    tokio::time::timeout(Duration::from_secs(20), connection.closed()).await.unwrap();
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
async fn slow_downloads_end_for_newcomers_only_where_they_fill_the_node_or_beyond_a_page() {
    for (downloads, clients, of_neighbour, end) in
        [(150, 2, 0, false), (25, 1, 170, false), (80, 8, 125, true), (150, 1, 0, true)]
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
async fn deaf_readers_of_a_small_module_go_before_the_slow_ones_of_a_large_one() {
    let all = Connections::new(256);
    let large = requests_of(&all, &grant(), 10..140).await;
    let deaf = requests_of(&all, &grant(), 150..210).await;
    let waits =
        Vec::from_iter(large[..15].iter().chain(&deaf).map(|it| it.connection().silence(Side::Answer)));
    waits.iter().for_each(|it| it.begins(Duration::MAX));
    all.close_ahead(&all.clients.at(HERE), Kind::is_socket, false);
    assert_eq!([&large, &deaf].map(|of| closing(of).len()), [0, 2]);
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

#[tokio::test]
async fn behind_a_proxy_slow_downloads_outlast_a_rush_elsewhere_unless_they_are_one_themselves() {
    for (rush, modules, end) in [(170, 1, false), (0, 25, true)] {
        let (all, mut downloads) = (Connections::new(256), Vec::new());
        let _rush = requests_of(&all, &grant(), vec![2; rush]).await;
        for _ in 0..modules {
            downloads.extend(requests_of(&all, &grant(), [2; 6]).await);
        }
        let waits = Vec::from_iter(downloads.iter().map(|it| it.connection().silence(Side::Answer)));
        waits.iter().for_each(|it| it.begins(Duration::MAX));
        all.close_ahead(&all.clients.at(HERE), Kind::is_socket, false);
        assert_eq!(!closing(&downloads).is_empty(), end, "in {modules} modules");
    }
}

#[tokio::test]
async fn more_slow_downloads_outlast_a_rush_in_a_module_with_a_larger_guarantee() {
    for (percent, end) in [(20, false), (10, true)] {
        let guarantees = Guarantee::of_all(&[Some(percent)]);
        let (all, sure) = (Connections::with(256, &guarantees), sure_of(guarantees[0]));
        let downloads = requests_of(&all, &sure, [2; 40]).await;
        let _rush = requests_of(&all, &grant(), [2; 150]).await;
        let waits = Vec::from_iter(downloads.iter().map(|it| it.connection().silence(Side::Answer)));
        waits.iter().for_each(|it| it.begins(Duration::MAX));
        all.close_ahead(&all.clients.at(HERE), Kind::is_socket, false);
        assert_eq!(!closing(&downloads).is_empty(), end, "{percent}");
    }
}

#[tokio::test]
async fn a_proxy_s_new_sockets_have_time_to_ask_unless_they_are_most_of_its_own() {
    for (new, end) in [(10, false), (30, true)] {
        let all = Connections::new(256);
        let _asked = requests_of(&all, &grant(), [2; 20]).await;
        let new = Vec::from_iter((0..new).filter_map(|_| all.try_admit([127, 0, 0, 2].into())));
        let first = &new[0].state;
        assert_eq!([0, NEW].map(|age| first.is_in_grace(first.opened + age)), [!end, false]);
    }
}

#[tokio::test]
async fn no_request_begins_on_a_connection_that_was_evicted() {
    let all = Connections::new(256);
    let socket = Arc::new(all.admit(HERE).await);
    all.victims().evict(|_| true).unwrap();
    for connection in [Arc::new(socket.room_for_stream().unwrap()), socket] {
        let (request, grant) = (connection.begin(), grant());
        assert!(request.reserve(&grant).is_none() && !request.claim(&grant, Duration::MAX).await);
    }
}

#[tokio::test]
async fn a_large_client_loses_an_idle_socket_before_a_younger_request() {
    let all = Connections::new(32);
    let requests = requests_of(&all, &grant(), [2; 20]).await;
    requests[0].connection.state.release(all.now());
    assert!(all.evict_for(&all.clients.at(HERE), |_| true));
    assert_eq!(closing(&requests), [0]);
}

#[tokio::test]
async fn those_whom_a_full_module_has_refused_go_before_a_proxy_s_idle_sockets() {
    let (all, full) = (Connections::new(100), crate::supply::tests::module("share_percent = 1"));
    let (proxied, _served) =
        (requests_of(&all, &grant(), [2; 20]).await, requests_of(&all, &full, [5, 5]).await);
    let refused = [Arc::new(all.admit([127, 0, 0, 5].into()).await).begin()];
    assert!(!refused[0].claim(&full, Duration::MAX).await);
    tokio::time::sleep(Duration::from_millis(NEW)).await;
    proxied[0].connection.state.release(all.now());
    all.close_ahead(&all.clients.at(HERE), Kind::is_socket, false);
    assert_eq!([closing(&proxied).len(), closing(&refused).len()], [0, 1]);
}

#[tokio::test]
async fn within_a_guarantee_a_small_upload_may_pause() {
    let guarantees = Guarantee::of_all(&[Some(10)]);
    let all = Connections::with(256, &guarantees);
    let requests = requests_of(&all, &sure_of(guarantees[0]), [2]).await;
    let wait = requests[0].connection().silence(Side::Request);
    wait.begins(Duration::MAX);
    assert!(!all.close_ahead(&all.clients.at(HERE), Kind::is_socket, false));
}

#[tokio::test]
async fn sockets_between_their_requests_have_half_of_what_is_left_of_a_guarantee() {
    for (sockets, is_stale, closes) in [(21, false, false), (22, false, true), (21, true, true)] {
        let guarantees = Guarantee::of_all(&[Some(10), Some(1)]);
        let (all, neighbour) = (Connections::with(256, &guarantees), sure_of(guarantees[1]));
        let proxied = requests_of(&all, &sure_of(guarantees[0]), vec![2; sockets]).await;
        for request in &proxied[..3] {
            // Never for long, however slowly this test runs.
            request.connection.state.release(if is_stale { 0 } else { BUSY / 2 });
            // A neighbour's answer in between changes nothing.
            assert!(request.claim(&neighbour, Duration::MAX).await);
            request.connection.state.release(0);
        }
        assert_eq!(all.close_ahead(&all.clients.at(HERE), Kind::is_socket, false), closes, "{sockets}");
    }
}

#[tokio::test]
async fn a_guarantee_covers_the_socket_of_a_stream() {
    for (percent, is_spared) in [(10, true), (0, false)] {
        let guarantees = Guarantee::of_all(&[Some(percent)]);
        let all = Connections::with(256, &guarantees);
        let (_others, socket) = (requests_of(&all, &grant(), [1; client::PAGE]).await, all.admit(HERE).await);
        let request = Arc::new(socket.room_for_stream().unwrap()).begin();
        assert!(request.claim(&sure_of(guarantees[0]), Duration::MAX).await);
        let later = Arc::new(socket.room_for_stream().unwrap()).begin();
        assert!(later.claim(&grant(), Duration::MAX).await);
        assert_eq!(Spared::among(&all).has(&socket.state), is_spared);
    }
}

#[tokio::test]
async fn one_whom_a_full_module_has_just_refused_does_not_hold_up_a_congested_lobby() {
    let (all, full) = (Connections::new(100), crate::supply::tests::module("share_percent = 1"));
    let _served = requests_of(&all, &full, [5, 5]).await;
    let refused = [Arc::new(all.admit([127, 0, 0, 5].into()).await).begin()];
    assert!(!refused[0].claim(&full, Duration::MAX).await);
    all.close_ahead(&all.clients.at(HERE), Kind::is_socket, true);
    assert_eq!(closing(&refused), [0]);
}

#[tokio::test]
async fn a_request_that_has_reserved_its_place_learns_that_its_socket_was_evicted() {
    let (all, grant) = (Connections::new(256), grant());
    let socket = all.admit(HERE).await;
    let request = Arc::new(socket.room_for_stream().unwrap()).begin();
    let _reserved = request.reserve(&grant).unwrap();
    assert!(!request.is_evicted());
    all.victims().evict(|state| state.kind.is_socket()).unwrap();
    assert!(request.is_evicted());
}
