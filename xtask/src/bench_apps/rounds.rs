//! Sends load to several running servers in turn, so that a change in the machine's speed affects all of them.

use super::server::App;
use anyhow::{Context, Result};
use numax_harness::http;
use numax_harness::load::{self, Requests};
use std::time::{Duration, Instant};

/// Unmeasured load before a server's first turn, which JIT compilers need.
const FIRST_WARM_UP: Duration = Duration::from_secs(1);

/// Unmeasured load before each later turn. While a server waits, numax drops its instances and workerd its Durable Object.
const WARM_UP: Duration = Duration::from_millis(500);

/// How long to measure.
#[derive(clap::Args)]
pub struct Plan {
    /// Seconds of load for each server in a round.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Rounds for each kind of request, of which the median is taken.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

/// One server's part of a round.
pub struct Turn {
    pub per_second: f64,
    /// The server's CPU time for a request.
    pub cpu_micros: f64,
    /// The server's memory at the end.
    pub memory_kib: u64,
    /// The number of responses, including those of the warm-up.
    pub responses: u64,
}

impl Plan {
    /// Measures a request such as `GET /`. Returns the turns of each app, in the order of the rounds.
    pub fn measure(&self, apps: &[App], line: &str) -> Result<Vec<Vec<Turn>>> {
        let request = http::request(line, "", "");
        self.measure_each(apps, &Requests { next: &|| request.clone(), reconnects: false })
    }

    /// The same for any requests.
    pub fn measure_each(&self, apps: &[App], request: &Requests) -> Result<Vec<Vec<Turn>>> {
        let mut turns = Vec::from_iter(apps.iter().map(|_| Vec::new()));
        for round in 0..self.rounds {
            let warm_up = if round == 0 { FIRST_WARM_UP } else { WARM_UP };
            for (app, turns) in apps.iter().zip(&mut turns) {
                turns.push(self.turn(app, request, warm_up).with_context(|| app.name.clone())?);
            }
        }
        Ok(turns)
    }

    fn turn(&self, app @ App { server, .. }: &App, request: &Requests, warm_up: Duration) -> Result<Turn> {
        let unmeasured = load::run_each(&[server.address], request, warm_up)?;
        let began = Instant::now();
        let cpu_before = app.cpu_micros()?;
        let count = load::run_each(&[server.address], request, Duration::from_secs(self.seconds))?;
        Ok(Turn {
            per_second: count as f64 / began.elapsed().as_secs_f64(),
            cpu_micros: (app.cpu_micros()? - cpu_before) / count as f64,
            memory_kib: app.memory_kib()?,
            responses: unmeasured + count,
        })
    }
}
