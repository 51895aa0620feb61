//! Lists claims for an operator, and describes the voters.

use numax_api_types::problem::unavailable;
use numax_api_types::{ClaimFacts, ClaimPage, ClaimQuery, Problem, Trouble, VoterFacts};
use numax_claims::{Entry, Status, VoterState, rows};
use numax_crdt::family::entries;
use numax_crdt::{Kind, Range};
use numax_peer_reports::Names;
use numax_replica::Replica;
use numax_store_tools::store::key;
use numax_text::escape::{escape, unescape};

const MAX_KEYS: usize = 1000;

/// Reads a page of keys. Blocks.
pub(crate) fn page(replica: &Replica, names: &Names, query: &ClaimQuery) -> Result<ClaimPage, Problem> {
    let prefix = unescape(&query.prefix).map_err(|error| Problem::usage(format!("prefix: {error}")))?;
    let limit = query.limit.unwrap_or(MAX_KEYS);
    if !(1..=MAX_KEYS).contains(&limit) {
        return Err(Problem::usage(format!("the limit must be between 1 and {MAX_KEYS}")));
    }
    let invalid = || Problem::usage("the cursor is invalid; pass the `next` field of the previous page");
    let parse =
        |cursor| key(cursor).ok().filter(|key| key.as_bytes().starts_with(&prefix)).ok_or_else(invalid);
    let mut after = query.cursor.as_deref().map(parse).transpose()?;
    let view = replica.view().map_err(unavailable)?;
    let mut claims = Vec::new();
    for _ in 0..limit {
        let Some(key) = view.next_key(Kind::CLAIMS, &prefix, after.as_ref()).map_err(unavailable)? else {
            return Ok(ClaimPage { claims, next: None });
        };
        if rows::is_lock(&key) {
            after = Some(key);
            continue;
        }
        let stored =
            entries::list(&view.value(Kind::CLAIMS, &key), Kind::CLAIMS, &Range::default(), usize::MAX);
        let all = rows::entries(&stored.map_err(unavailable)?);
        // An owner that has claimed its key again has several won entries, which are one claim.
        let won = rows::won(&all);
        let is_repeat = |entry: &Entry| won.is_some_and(|won| won.owner == entry.owner && won.id != entry.id);
        let listed = all.iter().filter(|entry| !entry.won || !(query.attempts || is_repeat(entry)));
        claims.extend(listed.map(|entry| ClaimFacts {
            key: escape(key.as_bytes()),
            owner: escape(entry.owner.as_bytes()),
            won: entry.won,
            node: names.of(entry.node),
            time_ms: entry.time_ms,
            expires_ms: entry.expires_ms,
        }));
        after = Some(key);
    }
    Ok(ClaimPage { claims, next: after.map(|key| escape(key.as_bytes())) })
}

pub(crate) fn voters(status: &Status) -> Vec<VoterFacts> {
    let voter = |(name, state): &(String, VoterState)| VoterFacts {
        name: name.clone(),
        state: match state {
            VoterState::Voting => "voting",
            VoterState::CatchingUp => "catching-up",
            VoterState::Failing => "failing",
            VoterState::OtherList => "other-list",
            VoterState::Replaced => "replaced",
            VoterState::Unreachable => "unreachable",
        },
    };
    status.voters.iter().map(voter).collect()
}

/// The problem of a module that needs voters, on a node that has none.
pub(crate) fn no_voters(module: &str) -> Trouble {
    Trouble {
        what: format!("no voters are set, so the locks and claims of {module} fail"),
        next: "restart each node with its --node-name and the same --voter list".to_owned(),
    }
}

pub(crate) fn troubles(status: &Status) -> Vec<Trouble> {
    let no_majority = (status.has_majority == Some(false)).then(|| Trouble {
        what: "it cannot reach a majority of the voters, so claims and cluster locks fail".to_owned(),
        next: "start or reconnect the voters that do not vote".to_owned(),
    });
    let others = status.problems.iter().map(|problem| {
        let (what, next) =
            problem.split_once("; ").unwrap_or((problem, "check the log and the voters' settings"));
        Trouble { what: what.to_owned(), next: next.to_owned() }
    });
    no_majority.into_iter().chain(others).collect()
}
