//! Runs the real claims protocol for the test node, which is its own sole voter.

use numax_claims::{Claims, Config, Effect, Event, Outcome, Request, rows};
use numax_crdt::{Dot, Key, Read, Told};
use numax_replica::{Draft, Replica};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The vote for the key `held` waits for this.
pub static RESUME: tokio::sync::Notify = tokio::sync::Notify::const_new();

pub async fn claim(
    replica: &Replica,
    key: Key,
    owner: String,
    ttl_ms: Option<u64>,
) -> Result<Option<Dot>, String> {
    static RUNS: AtomicU64 = AtomicU64::new(1);
    if key.as_bytes() == b"held" {
        RESUME.notified().await;
    }
    let config = Config { timeout_ms: 60_000, ..Config::alone(replica.node()) };
    let mut protocol = Claims::new(config, RUNS.fetch_add(1, Ordering::Relaxed));
    let started = Instant::now();
    let mut events =
        VecDeque::from([Event::Claim(0, Request { key, owner, ttl_ms, unix_ms: replica.now_ms() })]);
    loop {
        let Some(event) = events.pop_front() else {
            tokio::time::sleep(Duration::from_millis(1)).await;
            events.extend([Event::Applied(replica.vector()), Event::Timer]);
            continue;
        };
        for effect in protocol.step(started.elapsed().as_millis() as u64, event) {
            let mut draft = Draft::new(replica.reader(), 0);
            draft.load_inline(true);
            events.push_back(match effect {
                Effect::Read(number, key) => Event::Read(number, Ok(rows::read(&draft, &key).unwrap())),
                Effect::Write(number, edit) => {
                    edit.apply(&replica.reader(), &mut draft).unwrap();
                    Event::Written(number, Ok(replica.commit(draft.take()).await.unwrap().dot))
                }
                Effect::Inspect(inspection) => {
                    let stored = replica.read(Read::Stored { origins: inspection.batches(), synced: true });
                    let Ok(Told::Stored(Some(stored))) = stored else { panic!("{stored:?}") };
                    let findings = inspection.read(&stored, &mut draft).unwrap();
                    Event::Inspected(Ok((findings, replica.heads().await.unwrap())))
                }
                Effect::Done(_, Outcome::Won(batch)) => return Ok(Some(batch)),
                Effect::Done(_, Outcome::Unavailable(why)) => return Err(why),
                Effect::Done(..) => return Ok(None),
                other => panic!("a sole voter has no use for {other:?}"),
            });
        }
    }
}
