//! The proxy between real sockets and small servers that stand for nodes.

use std::convert::Infallible;
use std::net::Ipv4Addr;

use futures_util::{StreamExt, stream};
use http_body::Frame;
use http_body_util::StreamBody;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::*;

/// What a node has seen: its number, and a request's path or `left` when that request was cancelled.
type Seen = (usize, String);

struct Setup {
    proxy: Proxy,
    address: SocketAddr,
    seen: UnboundedReceiver<Seen>,
}

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

async fn setup(fault: Option<FaultKind>) -> Setup {
    let proxy = Proxy::new(3);
    let (see, seen) = unbounded_channel();
    for node in 0..3 {
        let (listener, address) = listen().await;
        let see = see.clone();
        proxy.attach(node, Some(address));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let see = see.clone();
                let service = service_fn(move |request| handle(node, see.clone(), request));
                tokio::spawn(
                    http1::Builder::new().serve_connection(TokioIo::new(stream), service).with_upgrades(),
                );
            }
        });
    }
    let (listener, address) = listen().await;
    proxy.set_fault(fault);
    tokio::spawn(proxy.clone().serve(listener));
    Setup { proxy, address, seen }
}

struct OnLeave(usize, UnboundedSender<Seen>);

impl Drop for OnLeave {
    fn drop(&mut self) {
        let _ = self.1.send((self.0, "left".to_owned()));
    }
}

async fn handle(
    node: usize,
    see: UnboundedSender<Seen>,
    mut request: Request<Incoming>,
) -> io::Result<Response<Body>> {
    let _ = see.send((node, request.uri().path().to_owned()));
    match request.uri().path() {
        "/die" => Err(io::Error::other("the node is killed")),
        "/hang" => {
            let _leave = OnLeave(node, see);
            std::future::pending().await
        }
        "/events" => {
            let events = stream::iter([Ok(Frame::data(Bytes::from("data: 1\n\n")))]).chain(stream::pending());
            Ok(Response::new(BodyExt::boxed_unsync(StreamBody::new(events))))
        }
        "/socket" => {
            let upgrade = hyper::upgrade::on(&mut request);
            tokio::spawn(async {
                let (mut from, mut to) = tokio::io::split(TokioIo::new(upgrade.await.unwrap()));
                tokio::io::copy(&mut from, &mut to).await
            });
            let response = Response::builder().status(101).header("connection", "upgrade");
            Ok(response.header("upgrade", "websocket").body(whole(Bytes::new())).unwrap())
        }
        "/stream" => Ok(Response::new(request.into_body().boxed_unsync())),
        _ => Ok(Response::new(whole(request.into_body().collect().await.unwrap().to_bytes()))),
    }
}

impl Setup {
    async fn send(&self, path: &str, body: Body) -> hyper::Result<Response<Incoming>> {
        let request = Request::post(path).header("host", "test").body(body).unwrap();
        forward(TcpStream::connect(self.address).await.unwrap(), request, ()).await
    }

    async fn echo(&self, body: impl Into<Bytes>) -> Bytes {
        self.send("/echo", whole(body.into())).await.unwrap().collect().await.unwrap().to_bytes()
    }

    /// The nodes that have had a request since the last call, in ascending order.
    fn nodes(&mut self) -> Vec<usize> {
        let mut nodes =
            Vec::from_iter(std::iter::from_fn(|| self.seen.try_recv().ok()).map(|(node, _)| node));
        nodes.sort_unstable();
        nodes
    }
}

async fn next_data(response: &mut Response<Incoming>) -> Bytes {
    response.body_mut().frame().await.unwrap().unwrap().into_data().unwrap()
}

#[tokio::test]
async fn requests_go_round_and_skip_a_node_that_is_down() {
    let mut setup = setup(None).await;
    for _ in 0..3 {
        assert_eq!(setup.echo("a").await, "a");
    }
    assert_eq!(setup.nodes(), [0, 1, 2]);
    setup.proxy.attach(1, None);
    for _ in 0..3 {
        assert_eq!(setup.echo("b").await, "b");
    }
    assert_eq!(setup.nodes(), [0, 2, 2]);
    assert_eq!(setup.proxy.requests().module_successes, 6);
}

#[tokio::test]
async fn a_node_that_dies_in_a_request_gives_502_and_no_retry() {
    let mut setup = setup(None).await;
    assert_eq!(setup.send("/die", whole("a".into())).await.unwrap().status(), 502);
    assert_eq!(setup.nodes().len(), 1);
    (0..3).for_each(|node| setup.proxy.attach(node, None));
    assert_eq!(setup.send("/echo", whole("a".into())).await.unwrap().status(), 502);
    assert_eq!((setup.proxy.requests().statuses(" "), setup.proxy.open()), ("502×2".to_owned(), 0));
}

#[tokio::test]
async fn a_lost_response_was_handled_by_one_node() {
    for path in ["/echo", "/events"] {
        let mut setup = setup(Some(FaultKind::Lose)).await;
        assert!(setup.send(path, whole("a".into())).await.is_err());
        assert_eq!((setup.nodes().len(), setup.proxy.struck()), (1, 1));
        setup.proxy.set_fault(None);
        assert_eq!(setup.echo("b").await, "b");
    }
}

#[tokio::test]
async fn a_duplicate_reaches_two_nodes_and_the_client_gets_one_response() {
    // Both orders are likely to occur.
    for _ in 0..10 {
        let mut setup = setup(Some(FaultKind::Duplicate)).await;
        assert_eq!(setup.echo("a").await, "a");
        assert_eq!((setup.nodes(), setup.proxy.requests().module_successes), (vec![1, 2], 1));
    }
}

#[tokio::test]
async fn a_dropped_client_closes_the_connection_to_the_node() {
    let mut setup = setup(Some(FaultKind::Drop)).await;
    setup.proxy.0.lock().write_latency = Duration::from_millis(200);
    // An early drop comes before the node has the request.
    let node = loop {
        setup.proxy.set_fault(Some(FaultKind::Drop));
        assert!(setup.send("/hang", whole("a".into())).await.is_err());
        if let Ok((node, _)) = setup.seen.try_recv() {
            break node;
        }
    };
    assert_eq!(setup.seen.recv().await, Some((node, "left".to_owned())));
    assert!(!setup.proxy.is_writing(node));
}

#[tokio::test]
async fn a_large_body_arrives_whole_and_once() {
    let body = Bytes::from_iter((0..6_000_000_u32).map(|index| (index % 251) as u8));
    for fault in [None, Some(FaultKind::Duplicate)] {
        let mut setup = setup(fault).await;
        assert!(setup.echo(body.clone()).await == body);
        assert_eq!((setup.nodes().len(), setup.proxy.struck()), (1, 0));
    }
    // The node would panic on a broken body.
    let mut setup = setup(Some(FaultKind::Drop)).await;
    assert!(setup.send("/echo", whole(body)).await.is_err());
    assert_eq!(setup.nodes().len(), 1);
}

#[tokio::test]
async fn bodies_stream_in_both_directions() {
    for fault in [None, Some(FaultKind::Duplicate)] {
        let setup = setup(fault).await;
        let (write, mut chunks) = unbounded_channel::<&'static str>();
        let frames = stream::poll_fn(move |cx| chunks.poll_recv(cx));
        let body = StreamBody::new(frames.map(|text| Ok::<_, Infallible>(Frame::data(Bytes::from(text)))));
        write.send("one").unwrap();
        let body = BodyExt::boxed_unsync(BodyExt::map_err(body, |never| match never {}));
        let mut response = setup.send("/stream", body).await.unwrap();
        assert_eq!(next_data(&mut response).await, "one");
        write.send("two").unwrap();
        assert_eq!(next_data(&mut response).await, "two");
    }
}

#[tokio::test]
async fn an_event_arrives_while_its_stream_is_open() {
    for fault in [None, Some(FaultKind::Duplicate)] {
        let mut response = setup(fault).await.send("/events", whole(Bytes::new())).await.unwrap();
        assert_eq!(next_data(&mut response).await, "data: 1\n\n");
    }
}

#[tokio::test]
async fn a_websocket_passes_once_and_counts_as_open() {
    for fault in [None, Some(FaultKind::Duplicate)] {
        let mut setup = setup(fault).await;
        let mut socket = TcpStream::connect(setup.address).await.unwrap();
        let request =
            "GET /socket HTTP/1.1\r\nhost: test\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n";
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(socket.read_u8().await.unwrap());
        }
        assert!(head.starts_with(b"HTTP/1.1 101"));
        socket.write_u32(7).await.unwrap();
        assert_eq!(socket.read_u32().await.unwrap(), 7);
        assert_eq!((setup.nodes().len(), setup.proxy.open()), (1, 1));
    }
}
