//! How places in a module's share are taken and given back.

use super::*;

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
    let other = State::new(Kind::Socket, all.clients.at([127, 0, 0, 3].into()), 0);
    let _places = [(); 60].map(|()| place::Place::take(&all.places, &grant, &other).unwrap());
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
async fn an_answer_that_is_dropped_late_does_not_end_the_next_request() {
    let connection = Arc::new(Connections::new(8).admit(HERE).await);
    let (first, next) = (connection.begin(), connection.begin());
    assert!(next.claim(&grant(), Duration::MAX).await);
    drop(first);
    connection.silence(Side::Answer).sent();
    assert!(connection.has_request() && connection.state.is_claimed());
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
async fn a_burst_of_one_client_ends_one_transfer_of_a_crowd() {
    let (all, grant, mut burst) = (Connections::new(1000), grant(), Vec::new());
    let held = requests_of(&all, &grant, 10..46).await;
    let quiet = &grant.held().connections;
    while all.places.supply.take(&grant, quiet, 1) {}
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
    assert_eq!(all.places.supply.free(), 30);
    let have_asked = || [&socket, streams[0].connection()].map(Connection::was_claimed);
    assert_eq!(have_asked(), [false; 2]);
    streams[0].has_arrived(Duration::MAX);
    assert_eq!(have_asked(), [true; 2]);
    drop(reserved);
    drop((streams, socket));
    assert_eq!([all.places.supply.free(), all.arriving.free()], [60, 30]);
}

#[tokio::test]
async fn a_proxy_defers_many_streams_and_leaves_others_room_for_that() {
    let (all, grant) = (Connections::new(100), grant());
    let proxy = Vec::from_iter((0..60).filter_map(|_| all.try_admit(HERE)));
    let deferred = Vec::from_iter(proxy.iter().cycle().map_while(|socket| socket.defer(grant.clone(), 2000)));
    assert!(deferred.len() > 700);
    assert!(all.admit([10, 0, 0, 1].into()).await.defer(grant, 2000).is_some());
}

#[tokio::test]
async fn within_its_guarantee_a_module_has_its_places_beside_many_full_ones() {
    let guarantees = Guarantee::of_all(&[Some(50)]);
    let (all, sure) = (Connections::with(128, &guarantees), sure_of(guarantees[0]));
    let (proxied, mut crowd, mut hosts) = (requests_of(&all, &sure, [2; 25]).await, Vec::new(), 3..=255);
    for module in [(); 6].map(|()| grant()) {
        for host in &mut hosts {
            let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
            if !request.claim(&module, Duration::MAX).await {
                break;
            }
            crowd.push(request);
        }
    }
    assert_eq!((closing(&proxied).len(), crowd.len()), (0, 60));
    requests_of(&all, &sure, [2; 35]).await;
}
