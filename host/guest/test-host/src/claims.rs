//! Claims on a test node. A node that reaches a majority has all batches of that majority, so it can vote alone.

use numax_claims::{Claims, Config, Edit, Effect, Event, Outcome, Request, rows};
use numax_crdt::{Dot, Key, Read, Told};
use numax_replica::{Draft, Replica};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    draft
}

fn read(replica: &Replica, key: &Key) -> Result<Vec<rows::Entry>, String> {
    rows::read(&draft(replica), key).map_err(|error| error.to_string())
}

async fn write(replica: &Replica, edit: &Edit) -> Result<Option<Dot>, String> {
    let mut draft = draft(replica);
    edit.apply(&replica.reader(), &mut draft).map_err(|error| error.to_string())?;
    Ok(replica.commit(draft.take()).await.map_err(|error| error.to_string())?.dot)
}

pub(crate) fn has_other_owner(replica: &Replica, key: &Key, owner: &str) -> Result<bool, String> {
    Ok(rows::won(&read(replica, key)?).is_some_and(|claim| claim.owner != owner))
}

/// Removes the claims on a key whose time to live has passed. A real node does that in the background.
pub(crate) async fn remove_expired(replica: &Replica, key: &Key) -> Result<(), String> {
    for entry in read(replica, key)? {
        if entry.expires_ms.is_some_and(|deadline| deadline <= replica.now_ms()) {
            write(replica, &Edit::Discard(key.clone(), entry.id)).await?;
        }
    }
    Ok(())
}

/// Runs the vote. See [`numax_runtime::Backend::claim`].
pub(crate) async fn claim(
    replica: &Replica,
    key: Key,
    owner: String,
    ttl_ms: Option<u64>,
) -> Result<Option<Dot>, String> {
    let mut vote = Claims::new(Config::alone(replica.node()), rand::random());
    let began = Instant::now();
    let mut events =
        VecDeque::from([Event::Claim(0, Request { key, owner, ttl_ms, unix_ms: replica.now_ms() })]);
    loop {
        let Some(event) = events.pop_front() else {
            tokio::time::sleep(Duration::from_millis(1)).await;
            events.extend([Event::Applied(replica.vector()), Event::Timer]);
            continue;
        };
        for effect in vote.step(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX), event) {
            match effect {
                Effect::Read(number, key) => events.push_back(Event::Read(number, read(replica, &key))),
                Effect::Write(number, edit) => {
                    let written = write(replica, &edit).await;
                    events.extend([Event::Applied(replica.vector()), Event::Written(number, written)]);
                }
                Effect::Inspect(inspection) => {
                    let stored = replica.read(Read::Stored { origins: inspection.batches(), synced: true });
                    let Ok(Told::Stored(Some(stored))) = stored else {
                        return Err("the datastore cannot be read".to_owned());
                    };
                    let findings = inspection.read(&stored, &mut draft(replica));
                    let findings = findings.map_err(|error| error.to_string())?;
                    let heads = replica.heads().await.unwrap_or_default();
                    events.push_back(Event::Inspected(Ok((findings, heads))));
                }
                Effect::Done(_, Outcome::Won(batch)) => return Ok(Some(batch)),
                Effect::Done(_, Outcome::Unavailable(why)) => return Err(why),
                Effect::Done(..) => return Ok(None),
                // A sole voter has no peers and no seat.
                Effect::Send { .. } | Effect::SaveSeat(_) => {}
            }
        }
    }
}
