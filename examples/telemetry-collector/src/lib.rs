//! Collects the telemetry reports of numax nodes. It stores totals, never a single report or its sender.
use std::collections::BTreeSet;

use numax::http::{HttpError, Json, Request, RequestExt as _, Result};
use numax::serde_json::Value;
use numax::{Counter, Counters, json};

const REPORTS: Counter = Counter("telemetry:reports");
/// The sum of all reported means. Counters hold integers, so the unit is a tenth of a peer.
const PEER_TENTHS: Counter = Counter("telemetry:peer-tenths");
/// Each distinct value of these fields has a counter, `telemetry:FIELD:VALUE`. So has each family.
const TEXT_FIELDS: [&str; 3] = ["version", "os", "arch"];

// Anyone may send a report. These limits bound what one report can add to the datastore.
const MAX_NAME_BYTES: usize = 32;
const MAX_FAMILIES: usize = 16;
const MAX_PEERS: f64 = 100_000.0;

numax::on!(http => handle);

fn handle(request: Request) -> Result<Json> {
    match request.route()[..] {
        ["POST", "reports"] => record(&request.json()?).map(|()| Json(json!({}))),
        ["GET"] => totals().map(Json),
        _ => Err(HttpError(404, "use POST /reports or GET /"))?,
    }
}

/// Adds a report to the totals. An error rolls back all increments of the request.
fn record(report: &Value) -> Result<()> {
    for field in TEXT_FIELDS {
        Counter(&key(field, &report[field])?).increment(1)?;
    }

    let families = report["families"].as_array().filter(|families| families.len() <= MAX_FAMILIES);
    let families =
        families.ok_or_else(|| HttpError(400, format!("families: expected at most {MAX_FAMILIES} names")))?;
    for key in families.iter().map(|family| key("families", family)).collect::<Result<BTreeSet<_>>>()? {
        Counter(&key).increment(1)?;
    }

    let peers = report["mean_peers"].as_f64().filter(|peers| (0.0..=MAX_PEERS).contains(peers));
    let peers = peers
        .ok_or_else(|| HttpError(400, format!("mean_peers: expected a number from 0 to {MAX_PEERS}")))?;
    PEER_TENTHS.increment((peers * 10.0).round() as u64)?;
    Ok(REPORTS.increment(1)?)
}

/// Returns the key of the counter for one value of a field.
fn key(field: &str, value: &Value) -> Result<String> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "._+-".contains(c);
    match value.as_str() {
        Some(name) if (1..=MAX_NAME_BYTES).contains(&name.len()) && name.chars().all(allowed) => {
            Ok(format!("telemetry:{field}:{name}"))
        }
        _ => Err(HttpError(400, format!("{field}: expected 1 to {MAX_NAME_BYTES} letters, digits or ._+-")))?,
    }
}

fn totals() -> Result<Value> {
    let reports = REPORTS.get()?;
    let mean_peers = (PEER_TENTHS.get()? as f64 / reports.max(1) as f64).round() / 10.0;
    let mut totals = json!({ "reports": reports, "mean_peers": mean_peers });
    for field in TEXT_FIELDS.into_iter().chain(["families"]) {
        let prefix = format!("telemetry:{field}:");
        totals[field] = json!({});
        for entry in Counters(&prefix).entries(..) {
            let (key, count) = entry?;
            totals[field][key.trim_start_matches(&prefix)] = count.into();
        }
    }
    Ok(totals)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Posts a valid report with one field replaced.
    fn post(field: &str, value: Value) -> (u16, String) {
        let mut report = json!({
            "version": "0.2.0", "os": "linux", "arch": "x86_64", "mean_peers": 2.0, "families": ["sets"],
        });
        report[field] = value;
        numax::test::http(handle, "POST", "/reports", report.to_string())
    }

    fn get() -> Value {
        numax::test::http(handle, "GET", "/", "").1.parse().unwrap()
    }

    #[test]
    fn reports_add_up() {
        assert_eq!(post("os", json!("macos")).0, 200);
        assert_eq!(post("mean_peers", json!(0.5)).0, 200);
        assert_eq!(post("families", json!(["maps", "maps"])).0, 200);
        let expected = json!({
            "reports": 3, "mean_peers": 1.5, "version": { "0.2.0": 3 }, "arch": { "x86_64": 3 },
            "os": { "linux": 2, "macos": 1 }, "families": { "maps": 1, "sets": 2 },
        });
        assert_eq!(get(), expected);
    }

    #[test]
    fn an_invalid_report_names_the_field_and_changes_nothing() {
        let before = get();
        for (field, value) in [
            ("version", Value::Null),
            ("os", json!("a:b")),
            ("arch", json!("x".repeat(33))),
            ("families", json!([1])),
            ("mean_peers", json!(-1)),
        ] {
            let (status, body) = post(field, value);
            assert!(status == 400 && body.contains(field), "{field}: {status} {body}");
        }
        assert_eq!(get(), before);
    }
}
