//! Each path takes as much of one thing as the node allows.

use numax::http::{Request, Result};
use numax::{Change, Map};
use std::hint::black_box;
use std::mem::forget;
use std::time::{Duration, Instant};

const ALARM: Map = Map("alarm");

numax::on!(http => handle, watch(ALARM) => compute);

fn handle(request: Request) -> Result<&'static str> {
    let step: fn() = match request.uri().path() {
        "/loop" => || black_box(()),
        "/memory" => || forget(black_box(vec![1_u8; 1 << 20])),
        "/handles" => || forget(wasip2::cli::stdout::get_stdout()),
        "/timers" => || forget(wasip2::clocks::monotonic_clock::subscribe_duration(3_600_000_000_000)),
        "/log" => || println!("{:200}", "x"),
        "/writes" => || write(1),
        "/values" => || write(1_000_000),
        "/handler" => ring,
        "/recursion" => recurse,
        _ => return Ok("nothing"),
    };
    loop {
        step();
    }
}

/// A refusal does not stop it.
fn write(bytes: usize) {
    let _ = Map("hostile").set("field", vec![1; bytes].as_slice());
    numax::turn::commit();
}

fn recurse() {
    if black_box(true) {
        recurse();
        black_box(());
    }
}

fn ring() {
    let _ = ALARM.set("field", [1].as_slice());
    std::thread::sleep(Duration::from_millis(100));
}

/// Within its quota, or it would be paused.
fn compute(_: &[Change]) {
    let began = Instant::now();
    while began.elapsed() < Duration::from_millis(150) {}
}
