//! `/N` increments N counters in one turn. Every answer is the first counter: the turns that this node knows of.

use numax::Counter;
use numax::http::{Request, Result};

numax::on!(http => handle);

fn handle(request: Request) -> Result<String> {
    for key in 0..request.uri().path()[1..].parse().unwrap_or(0_u32) {
        Counter(&format!("bench:{key}")).increment(1)?;
    }
    Ok(Counter("bench:0").get()?.to_string())
}
