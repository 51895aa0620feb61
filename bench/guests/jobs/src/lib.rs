//! Enqueues and runs the jobs of the benchmark. `bench/graphile/server.js` has the same routes for jobs.
//!
//! | Path | Action |
//! |---|---|
//! | `/add/N`, `/delay/N` | Enqueues N empty jobs that are due now, or in a day |
//! | `/once/N` | Leaves N receipts of `once` |
//! | `/time` | Enqueues a job that records how long it took to start |
//! | `/delays` | Responds with those times, in microseconds |

use numax::Map;
use numax::http::{Request, Result};
use numax::jobs::{self, Job, Queue};
use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

const EMPTY: Queue<()> = Queue::new("empty");
const TIMED: Queue<u64> = Queue::new("timed");

const DAY: Duration = Duration::from_secs(86_400);

numax::on!(http => handle, job(EMPTY) => do_nothing, job(TIMED) => record_delay);

fn handle(request: Request) -> Result<String> {
    let path = &request.uri().path()[1..];
    let (action, count) = path.split_once('/').unwrap_or((path, ""));
    match action {
        "add" | "delay" => {
            let delay = if action == "add" { Duration::ZERO } else { DAY };
            for _ in 0..count.parse().unwrap_or(0_u32) {
                EMPTY.delay(delay).enqueue(&())?;
            }
        }
        "once" => {
            for _ in 0..count.parse().unwrap_or(0_u32) {
                numax::turn::once(numax::id())?;
            }
        }
        "time" => drop(TIMED.enqueue(&now_micros())?),
        "delays" => {
            let delays: BTreeMap<String, u64> = Map("delays").json()?;
            return Ok(Vec::from_iter(delays.values().map(u64::to_string)).join(" "));
        }
        _ => {}
    }
    Ok("ok".to_owned())
}

fn do_nothing((): (), _: &Job) -> jobs::Result {
    Ok(())
}

fn record_delay(sent_micros: u64, job: &Job) -> jobs::Result {
    let delay = now_micros().saturating_sub(sent_micros);
    Ok(Map("delays").set(&job.id, delay.to_string())?)
}

fn now_micros() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64
}
