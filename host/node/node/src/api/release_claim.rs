//! Releases a claim on behalf of an operator.

use numax_api_types::format::printable;
use numax_api_types::problem::unavailable;
use numax_api_types::{Problem, ReleaseQuery, Released};
use numax_claims::rows;
use numax_replica::Replica;
use numax_store_tools::store::key;
use numax_text::escape::unescape;

use crate::Node;

pub(crate) async fn release(
    node: &Node,
    replica: Replica,
    escaped_key: &str,
    query: ReleaseQuery,
) -> Result<Released, Problem> {
    let key = key(escaped_key).map_err(Problem::from)?;
    if rows::is_lock(&key) {
        return Err(Problem::usage("that key is a cluster lock; `numax locks` lists and releases those"));
    }
    let owner = unescape(&query.owner).map_err(|error| Problem::usage(format!("OWNER: {error}")))?;
    let owner =
        String::from_utf8(owner).map_err(|_| Problem::usage("OWNER: an owner is always valid UTF-8"))?;
    rows::check(&key, &owner, None).map_err(Problem::usage)?;
    let releasing = node.clone();
    let runtime = tokio::runtime::Handle::current();
    let release = move |_: &Replica| {
        runtime.block_on(releasing.release_claim(key, &owner, query.attempts)).map_err(unavailable)
    };
    match crate::api::copies::write(node, replica, true, release).await? {
        (false, 0) => {
            let what = if query.attempts { "unmarked attempt" } else { "claim or attempt" };
            let absent = format!("{} has no {what} on {escaped_key}; `numax claims` lists them", query.owner);
            Err(Problem::absent(printable(&absent)))
        }
        (claim, attempts) => Ok(Released { claim, attempts }),
    }
}
