//! The network and files, mostly through the standard library. A request's body is a list of steps, one a line; the answer
//! is what the last one has come to.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream, ToSocketAddrs, UdpSocket};
use test_guests::{answer, incr, read_all, write};
use wasip2::filesystem::preopens::get_directories;
use wasip2::filesystem::types::{DescriptorFlags, OpenFlags, PathFlags};
use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    ErrorCode, Fields, IncomingRequest, Method, OutgoingBody, OutgoingRequest, RequestOptions,
    ResponseOutparam, Scheme,
};
use wasip2::io::streams::StreamError;
use wasip2::sockets::ip_name_lookup::resolve_addresses;
use wasip2::sockets::network::{IpAddressFamily, IpSocketAddress, Ipv4SocketAddress};
use wasip2::sockets::udp_create_socket::create_udp_socket;
use wasip2::sockets::{instance_network::instance_network, tcp_create_socket::create_tcp_socket};

struct Outside;

wasip2::http::proxy::export!(Outside);

impl wasip2::exports::http::incoming_handler::Guest for Outside {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let body = request.consume().expect("consume");
        let steps = String::from_utf8(read_all(&body.stream().expect("stream"))).expect("text");
        let mut last = String::new();
        for line in steps.lines() {
            last = step(&line.split(' ').collect::<Vec<_>>()).unwrap_or_else(|e| format!("{:?}", e.kind()));
        }
        answer(out, 200, &last);
    }
}

fn step(words: &[&str]) -> io::Result<String> {
    match *words {
        ["count"] => incr("a"),
        ["lock"] => numax::turn::lock_here("a").expect("lock"),
        ["print", text] => println!("{text}"),
        ["query", text] => drop(numax::sql::rows(&format!("SELECT '{text}', ?"), [text]).expect("query")),
        ["claim", key] => return Ok(numax::claims::claim(key, key).expect("claim").to_string()),
        ["http", url, ref rest @ ..] => {
            return Ok(http(url, rest.first()).unwrap_or_else(|e| format!("{e:?}")));
        }
        ["resolve", name] => return Ok(format!("{:?}", (name, 0).to_socket_addrs()?.collect::<Vec<_>>())),
        // Begins a thousand, and waits for none.
        ["abandon", "requests"] => (0..1000).for_each(|_| {
            let request = OutgoingRequest::new(Fields::new());
            request
                .set_authority(Some("denied.test"))
                .and(request.set_path_with_query(Some("/")))
                .expect("a target");
            outgoing_handler::handle(request, None).expect("a future");
        }),
        ["abandon", name] => (0..1000).for_each(|_| drop(resolve_addresses(&instance_network(), name))),
        ["tcp", to] => {
            let mut stream = TcpStream::connect(to)?;
            incr("connected");
            stream.write_all(b"ping")?;
            stream.shutdown(Shutdown::Write)?;
            return io::read_to_string(stream);
        }
        // Takes a lock, and closes a connection that takes no more bytes.
        ["clog", port] => {
            let tcp = connected(port);
            let (_input, output) = tcp.finish_connect().expect("streams");
            while output.check_write().expect("check") > 0 {
                while let room @ 1.. = output.check_write().expect("check") {
                    output.write(&vec![0; room.min(1 << 20) as usize]).expect("write");
                }
                std::thread::sleep(std::time::Duration::from_millis(500));
            }
            step(&["lock"])?;
        }
        // Sends back what it hears first, and tells what it hears then.
        [how @ ("splice" | "blocking-splice"), port] => {
            let tcp = connected(port);
            let (input, output) = tcp.finish_connect().expect("streams");
            if how.starts_with("blocking") {
                output.blocking_splice(&input, u64::MAX).expect("splice");
            } else {
                while output.splice(&input, u64::MAX).expect("splice") == 0 {
                    input.subscribe().block();
                }
            }
            return io::read_to_string(&read_all(&input)[..]);
        }
        ["leave", to] => TcpStream::connect(to)?.write_all(&[0; 12_000])?,
        ["udp", to] => {
            let socket = UdpSocket::bind("0.0.0.0:0")?;
            let mut bytes = [0; 100];
            socket.send_to(b"ping", to)?;
            let length = socket.recv_from(&mut bytes)?.0;
            return io::read_to_string(bytes.take(length as u64));
        }
        // Sends nothing.
        ["aim", to] => UdpSocket::bind("0.0.0.0:0")?.connect(to)?,
        ["bind", at] => drop(UdpSocket::bind(at)?),
        ["listen", at] => drop(TcpListener::bind(at)?),
        // Any port, before it connects.
        ["port"] => {
            let any = IpSocketAddress::Ipv4(Ipv4SocketAddress { port: 0, address: (0, 0, 0, 0) });
            let tcp = create_tcp_socket(IpAddressFamily::Ipv4).expect("tcp");
            return Ok(format!("{:?}", tcp.start_bind(&instance_network(), any).map_err(|code| code.name())));
        }
        ["sockets"] => return Ok(all(|| create_tcp_socket(IpAddressFamily::Ipv4).ok())),
        // The largest buffer that it gets.
        ["buffers"] => {
            let tcp = create_tcp_socket(IpAddressFamily::Ipv4).expect("tcp");
            let udp = create_udp_socket(IpAddressFamily::Ipv4).expect("udp");
            let much = 1 << 30;
            let sizes = [
                tcp.set_send_buffer_size(much).and_then(|()| tcp.send_buffer_size()),
                tcp.set_receive_buffer_size(much).and_then(|()| tcp.receive_buffer_size()),
                udp.set_send_buffer_size(much).and_then(|()| udp.send_buffer_size()),
                udp.set_receive_buffer_size(much).and_then(|()| udp.receive_buffer_size()),
            ];
            return Ok(sizes.into_iter().map(|size| size.expect("size")).fold(0, u64::max).to_string());
        }
        ["read", path] => return fs::read_to_string(path),
        ["write", path] => {
            let mut file = File::create(path)?;
            incr("created");
            file.write_all(b"written")?;
        }
        ["keep", path] => std::mem::forget(File::open(path)?),
        ["append", path] => File::options().append(true).open(path)?.write_all(b"more")?,
        ["folder", path] => fs::create_dir(path)?,
        ["list", path] => return Ok(fs::read_dir(path)?.count().to_string()),
        ["remove", path] => fs::remove_file(path)?,
        ["rename", from, to] => fs::rename(from, to)?,
        ["link", from, to] => fs::hard_link(from, to)?,
        ["symlink", to] => {
            return Ok(get_directories()[0]
                .0
                .symlink_at(to, "made")
                .map_or_else(|e| e.name(), |()| "ok")
                .into());
        }
        ["streams", name] => {
            let folder = &get_directories()[0].0;
            let open = || folder.open_at(PathFlags::empty(), name, OpenFlags::empty(), DescriptorFlags::READ);
            return Ok(all(|| open().ok()?.read_via_stream(0).ok()));
        }
        _ => panic!("no such step: {words:?}"),
    }
    Ok("ok".to_owned())
}

/// How many it can have at once.
fn all<T>(open: impl FnMut() -> Option<T>) -> String {
    std::iter::from_fn(open).collect::<Vec<_>>().len().to_string()
}

/// Posts "ping", and waits only a moment for the "head" or the "body" if it is told so.
fn http(url: &str, impatient: Option<&&str>) -> Result<String, ErrorCode> {
    let (scheme, rest) = url.split_once("://").expect("a URL");
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let request =
        OutgoingRequest::new(Fields::from_list(&[("content-length".into(), b"4".into())]).expect("fields"));
    request.set_method(&Method::Post).expect("method");
    request.set_scheme(Some(if scheme == "https" { &Scheme::Https } else { &Scheme::Http })).expect("scheme");
    request.set_authority(Some(authority)).map_err(|()| ErrorCode::HttpRequestUriInvalid)?;
    request.set_path_with_query(Some(if path.is_empty() { "/" } else { path })).expect("path");
    let body = request.body().expect("body");
    write(&body.write().expect("write"), b"ping");
    OutgoingBody::finish(body, None)?;
    let options = RequestOptions::new();
    let moment = |part| (impatient == Some(&part)).then_some(10_000_000);
    options.set_first_byte_timeout(moment("head")).expect("timeout");
    options.set_between_bytes_timeout(moment("body")).expect("timeout");
    let coming = outgoing_handler::handle(request, Some(options))?;
    coming.subscribe().block();
    let response = coming.get().expect("ready").expect("first")?;
    let body = response.consume().expect("consume");
    let stream = body.stream().expect("stream");
    let mut text = format!("{} ", response.status());
    loop {
        match stream.blocking_read(64 << 10) {
            Ok(bytes) => text.push_str(&String::from_utf8_lossy(&bytes)),
            Err(StreamError::Closed) => return Ok(text),
            // wasmtime gives no `http-error-code` for the errors of bodies.
            Err(StreamError::LastOperationFailed(e)) if e.to_debug_string().contains("read time") => {
                return Err(ErrorCode::ConnectionReadTimeout);
            }
            Err(e) => panic!("{e:?}"),
        }
    }
}

fn connected(port: &str) -> wasip2::sockets::tcp::TcpSocket {
    let to = Ipv4SocketAddress { port: port.parse().expect("a port"), address: (127, 0, 0, 1) };
    let tcp = create_tcp_socket(IpAddressFamily::Ipv4).expect("tcp");
    tcp.start_connect(&instance_network(), IpSocketAddress::Ipv4(to)).expect("connect");
    tcp.subscribe().block();
    tcp
}
