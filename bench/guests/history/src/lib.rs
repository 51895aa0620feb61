//! `/FIRST/COUNT` overwrites COUNT registers, from number FIRST on, with 400 bytes that do not compress.

use std::hash::{BuildHasher, RandomState};

use numax::Register;
use numax::http::{Request, Result};

numax::on!(http => handle);

fn handle(request: Request) -> Result<String> {
    let (first, count) = request.uri().path()[1..].split_once('/').unwrap_or_default();
    let first = first.parse().unwrap_or(0_u64);
    let count = count.parse().unwrap_or(0_u64);
    let mut random = RandomState::new().hash_one(first) | 1;
    for number in first..first + count {
        let mut value = Vec::with_capacity(400);
        while value.len() < 400 {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            value.extend_from_slice(&random.to_le_bytes());
        }
        Register(&format!("bench:{number:08}")).set(value)?;
    }
    Ok("ok".to_owned())
}
