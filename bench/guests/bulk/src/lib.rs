//! `/N` stores N bytes that do not compress under a new key. Every response is the number of bytes that this node knows of.

use numax::http::{Request, Result};
use numax::{Counter, Register};

numax::on!(http => handle);

const TOTAL: Counter<'static> = Counter("bench:bytes");

fn handle(request: Request) -> Result<String> {
    if let Ok(length) = request.uri().path()[1..].parse::<usize>() {
        let offset = TOTAL.get()?;
        Register(&format!("bench:{offset}")).set(noise(offset, length))?;
        TOTAL.increment(length as u64)?;
    }
    Ok(TOTAL.get()?.to_string())
}

fn noise(seed: u64, length: usize) -> Vec<u8> {
    let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    std::iter::successors(Some(seed), next).map(|state| state.to_be_bytes()[0]).take(length).collect()
}
