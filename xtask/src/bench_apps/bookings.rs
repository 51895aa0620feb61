//! The list of events and the holds of `examples/bookings`, beside the server of `bench/flask`.

use super::rounds::Plan;
use super::server::{self, App};
use super::table;
use crate::setup::{self, Language};
use crate::{shell, skips, tools};
use anyhow::{Context, Result, ensure};
use numax_harness::http;
use numax_harness::load::{self, Requests};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

const TOKEN: &str = "benchmark";

/// The list shows the first events, each with some holds. The measured holds go to the others, so the list stays the same.
const EVENTS: usize = 1100;
const LISTED: usize = 100;
const HOLDS_PER_LISTED: usize = 20;

const BUYER: &str = r#"{"email":"buyer@example.com"}"#;

/// Fills both servers with the same data, checks that their lists are equal, and measures them.
pub fn run(numax: &Path, plan: &Plan) -> Result<()> {
    if !Language::Python.present() {
        skips::report("bookings", "it needs Python");
        return Ok(());
    }
    let wasm = setup::component(numax, "examples/bookings")?;
    let node = App::start("numax, reused", "/", |home, address| {
        let mut node = server::numax(numax, &wasm, home, address);
        node.args(["--env", &format!("ADMIN_TOKEN={TOKEN}")]);
        Ok(node)
    })?;
    let apps = [reference().context("Flask")?, node];
    let tomorrow = now()? + 86_400;
    for app in &apps {
        fill(app, tomorrow).with_context(|| format!("cannot fill {} with data", app.name))?;
    }
    let expected = list(&apps[0])?;
    let got = list(&apps[1])?;
    ensure!(got == expected, "the lists differ\nFlask: {expected}\nnumax: {got}");

    // The app's list is a live query. Its client leaves once it has the first result.
    let get = || http::request("GET /events", "", "");
    let lists = plan.measure_each(&apps, &Requests { next: &get, reconnects: true })?;
    let codes = AtomicUsize::new(0);
    let hold = || {
        let code = codes.fetch_add(1, Ordering::Relaxed);
        http::request(&format!("PUT /bookings/e{}/c{code}", LISTED + code % (EVENTS - LISTED)), "", BUYER)
    };
    let holds = plan.measure_each(&apps, &Requests { next: &hold, reconnects: false })?;
    println!(
        "bookings: {} connections; a list has {LISTED} events; each hold is synced\n",
        load::CONNECTIONS
    );
    let names = apps.each_ref().map(|app| app.name.as_str());
    println!("{}", table::render(&names, &[("list", &lists), ("hold", &holds)]));
    Ok(())
}

fn now() -> Result<u64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())
}

fn fill(app: &App, starts: u64) -> Result<()> {
    let agent = ureq::Agent::new_with_defaults();
    let put = |path: String, body: &str| {
        let request = agent.put(app.url(&path)).header("authorization", format!("Bearer {TOKEN}"));
        request.send(body)?.body_mut().read_to_string()
    };
    for (event, starts) in (0..EVENTS).zip(starts..) {
        let details = json!({ "title": format!("Concert {event}"), "seats": 100_000, "starts": starts });
        put(format!("/events/e{event}"), &details.to_string())?;
    }
    for code in 0..LISTED * HOLDS_PER_LISTED {
        put(format!("/bookings/e{}/first{code}", code % LISTED), BUYER)?;
    }
    Ok(())
}

/// The rows of a plain response, or of the first result in an event stream.
fn list(app: &App) -> Result<Value> {
    let body = ureq::get(app.url("/events")).call()?.into_body().into_reader();
    let mut lines = BufReader::new(body).lines().map_while(Result::ok);
    let line = lines.find(|line| line.contains("\"free\"")).context("the response has no rows")?;
    let value: Value = serde_json::from_str(line.trim_start_matches("data:"))?;
    Ok(value.get("result").cloned().unwrap_or(value))
}

fn reference() -> Result<App> {
    let mut gunicorn = tools::python_with("bench/flask/requirements.txt")?;
    App::start("Flask", "/events", |_, address| {
        gunicorn.args(["-B", "-m", "gunicorn", "--preload", "--workers=3", "--threads=2"]);
        gunicorn.arg("--pythonpath").arg(shell::root().join("bench/flask"));
        gunicorn.arg(format!("--bind={address}")).arg("bookings:app");
        Ok(gunicorn)
    })
}
