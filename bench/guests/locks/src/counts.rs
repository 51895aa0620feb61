//! The routes that count under locks. The guest `drill` has them too.

use numax::http::{Request, Result};
use numax::{Register, claims, turn};

/// A failure is a 503 with the host's message.
pub fn handle(request: Request) -> Result<(u16, String)> {
    let (action, name) = request.uri().path()[1..].split_once('/').unwrap_or_default();
    Ok(run(action, name).map_or_else(|error| (503, error.to_string()), |body| (200, body)))
}

fn run(action: &str, name: &str) -> numax::Result<String> {
    Ok(match action {
        "lock" => turn::lock(name).and_then(|()| increment(name))?.to_string(),
        "here" => turn::lock_here(name).and_then(|()| increment(name))?.to_string(),
        "read" => read(name)?.to_string(),
        "hold" => turn::lock(name).map(|()| spin())?,
        "hold-once" => turn::once(name).map(|_| spin())?,
        "once" => turn::once(name)?.to_string(),
        "claim" => claims::claim(format!("claim:{name}"), name)?.to_string(),
        _ => "ready".to_owned(),
    })
}

fn read(name: &str) -> numax::Result<u64> {
    let value = Register(&format!("count:{name}")).get()?;
    Ok(value.and_then(|value| str::from_utf8(&value.0).ok()?.parse().ok()).unwrap_or(0))
}

fn increment(name: &str) -> numax::Result<u64> {
    let next = read(name)? + 1;
    Register(&format!("count:{name}")).set(next.to_string())?;
    Ok(next)
}

/// A sleep would be a commit point, which ends the hold.
fn spin() -> String {
    loop {
        std::hint::spin_loop();
    }
}
