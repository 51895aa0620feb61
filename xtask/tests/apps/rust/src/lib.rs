//! An app that receives, forwards and sets headers.
use numax::http::{HttpError, IntoResponse as _, Request, RequestExt as _, Response, Result, fetch};

numax::on!(http => handle);

fn handle(request: Request) -> Result<Response> {
    let upstream = std::env::var("UPSTREAM_TLS")?;
    Ok(match request.route()[1..] {
        ["host"] => request.header("host").unwrap_or("(absent)").into_response(),
        ["header", name] => {
            let values = request.headers().get_all(name).iter().filter_map(|value| value.to_str().ok());
            Vec::from_iter(values).join(" | ").into_response()
        }
        ["keep-alive"] => {
            let mut response = "ok".into_response();
            response.headers_mut().insert("connection", "keep-alive".parse()?);
            response
        }
        ["forward", ref path @ ..] => {
            let mut call = fetch(format!("{upstream}/{}", path.join("/")));
            for (name, value) in request.headers() {
                call = call.header(name.as_str(), value.to_str()?);
            }
            call.send()?.map(|body| body.0.into())
        }
        ["send", name] => {
            let call = fetch(format!("{upstream}/header/{name}")).header(name, "a=1").header(name, "b=2");
            call.send()?.map(|body| body.0.into())
        }
        ["framing", method] => {
            fetch(format!("{upstream}/framing")).method(method).send()?.map(|body| body.0.into())
        }
        ["error"] => {
            (0..40).for_each(|_| eprintln!("{}", "noise ".repeat(120)));
            Err("no tea left")?
        }
        ["address", name] => {
            let client = numax::info::client_address();
            let query = request.query::<String>("q")?;
            format!("{} {name} {}", client.ok_or("no client")?, query.unwrap_or_default()).into_response()
        }
        ["locks"] => (0..101).try_for_each(|n| numax::turn::lock_here(n.to_string()))?.into_response(),
        ["in-turns"] => {
            numax::in_turns(0..150).try_for_each(|n| numax::turn::lock_here(n.to_string()))?.into_response()
        }
        ["book"] => book(std::str::from_utf8(request.body().bytes())?)?.to_string().into_response(),
        ["ids"] => (0..500).map(|_| numax::id()).is_sorted().to_string().into_response(),
        ["panic"] => panic!("no cups left"),
        _ => Err(HttpError(404, "no such case"))?,
    })
}

fn book(guest: &str) -> Result<i64> {
    if !numax::turn::once(guest)? {
        return Ok(-1);
    }
    numax::turn::lock("seats")?;
    eprintln!("booking for {guest}");
    let seats = numax::Map("cases:seats");
    let taken = seats.size()?;
    seats.set(guest, "")?;
    Ok(taken.try_into()?)
}
