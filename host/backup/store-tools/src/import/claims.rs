//! Imports claims. They are never written directly: each goes through the vote, and those that lose are listed.

use futures_util::future::join_all;
use numax_api_types::{Imported, LineOutcome, LinePreview};
use numax_claims::rows;
use numax_crdt::Key;
use numax_replica::{Draft, DraftError, Replica};
use numax_text::escape::escape;

use super::extended::Claim;

pub(super) const TAKEN: &str = "the key has another owner";
pub(super) const OFFLINE: &str = "a claim needs a vote; start the node and import again";

/// Claims that are put to the vote together share their syncs.
const CONCURRENT_VOTES: usize = 128;

/// A checked line with a claim.
pub struct Ballot {
    pub(super) line: u64,
    pub(super) key: Key,
    pub(super) claim: Claim,
}

impl Ballot {
    fn ttl_ms(&self, now_ms: u64) -> Option<u64> {
        self.claim.deadline_ms.map(|ms| ms.saturating_sub(now_ms).clamp(1, rows::MAX_TTL_MS))
    }

    /// Lists the line as refused, and no longer counts it as imported.
    pub(super) fn refuse(&self, why: &str, result: &mut Imported) {
        result.keys = result.keys.saturating_sub(1);
        result.lines.push(LinePreview {
            line: self.line,
            outcome: LineOutcome::Refused,
            detail: refusal(&self.key, why),
        });
    }
}

pub(super) fn refusal(key: &Key, why: &str) -> String {
    format!("claims {}: {why}", escape(key.as_bytes()))
}

/// The owner of a key as this node knows it.
pub(super) fn owner(draft: &Draft, key: &Key) -> Result<Option<String>, DraftError> {
    Ok(rows::won(&rows::read(draft, key)?).map(|claim| claim.owner.clone()))
}

/// Puts the claims to the vote, and lists those that lose. Once the voters are unavailable, the rest is refused without a vote, because
/// each group would wait for its timeout.
/// `claim` takes a key, an owner and a time to live in milliseconds, and returns whether the claim was won.
pub async fn vote<F: Future<Output = Result<bool, String>>>(
    claim: impl Fn(Key, String, Option<u64>) -> F,
    replica: &Replica,
    ballots: Vec<Ballot>,
    result: &mut Imported,
) {
    let mut failure: Option<String> = None;
    for group in ballots.chunks(CONCURRENT_VOTES) {
        let outcomes = match &failure {
            Some(why) => vec![Err(why.clone()); group.len()],
            None => {
                let votes = group
                    .iter()
                    .map(|it| claim(it.key.clone(), it.claim.owner.clone(), it.ttl_ms(replica.now_ms())));
                join_all(votes).await
            }
        };
        if outcomes.iter().all(Result::is_err) {
            failure = outcomes.first().cloned().and_then(Result::err);
        }
        for (ballot, outcome) in group.iter().zip(outcomes) {
            match outcome {
                Ok(true) => {}
                Ok(false) => ballot.refuse(TAKEN, result),
                Err(why) => ballot.refuse(&why, result),
            }
        }
    }
}
