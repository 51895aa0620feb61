//! Waits until a cluster works again: every node is ready, votes, has the others' writes, and can compare its rows with them.
//! A destroyed node is left out, once the others have declared it dead.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use numax_admin::{Client, ClientError};
use numax_api_types::views::{ClusterFacts, Convergence};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::{Cluster, node_name};

/// A silent link is closed after 15 s and dialled again within 3 s. A node is declared dead within 36 s. The rest is for a
/// busy machine.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY: Duration = Duration::from_millis(200);

/// The number of applied batches, by the node that wrote them.
type Vector = BTreeMap<String, u64>;

impl Cluster {
    /// Waits until every node has the writes that any node had at the start of the wait. Returns each surviving node's
    /// comparison of its rows with the others.
    ///
    /// # Errors
    /// What was still missing at the time limit.
    pub async fn recover(&self) -> Result<Vec<Convergence>, String> {
        let began = Instant::now();
        let mut target = None;
        let mut missing = "a node does not respond".to_owned();
        while let Some(left) = RECOVERY_TIMEOUT.checked_sub(began.elapsed()) {
            self.indexes().try_for_each(|index| self.check_alive(index))?;
            match timeout(left, self.try_recovered(&mut target)).await {
                Ok(Ok(comparisons)) => return Ok(comparisons),
                Ok(Err(reason)) => missing = reason,
                Err(_) => break,
            }
            sleep(RETRY).await;
        }
        Err(format!("the cluster was not ready within {} s: {missing}", RECOVERY_TIMEOUT.as_secs()))
    }

    /// The target is fixed once, because an app with timers never stops writing.
    async fn try_recovered(&self, target: &mut Option<Vector>) -> Result<Vec<Convergence>, String> {
        let survivors = Vec::from_iter(self.survivors().map(node_name));
        let mut nodes = Vec::new();
        for index in self.survivors() {
            let name = node_name(index);
            let client = self.client(index).ok_or_else(|| format!("{name} is down"))?;
            let vector =
                ready_vector(&client, &survivors).await.map_err(|reason| format!("{name} {reason}"))?;
            nodes.push((name, client, vector));
        }
        let target = target.get_or_insert_with(|| {
            let mut union = Vector::new();
            for (writer, &batches) in nodes.iter().flat_map(|(_, _, vector)| vector) {
                let most = union.entry(writer.clone()).or_default();
                *most = batches.max(*most);
            }
            union
        });
        for (name, _, vector) in &nodes {
            if target.iter().any(|(writer, batches)| vector.get(writer).unwrap_or(&0) < batches) {
                return Err(format!("{name} lacks writes of other nodes"));
            }
        }
        let mut comparisons = Vec::new();
        for (name, client, _) in &nodes {
            let found = client.compare().await.map_err(|error| format!("{name} {}", no_answer(error)))?;
            if found.last.as_ref().is_none_or(|last| last.compared.len() + 1 < nodes.len()) {
                return Err(format!("{name} cannot compare its rows with all other nodes"));
            }
            comparisons.push(found);
        }
        Ok(comparisons)
    }
}

/// The version vector of a node that is ready, gets the votes of the survivors, and has declared any other node dead.
async fn ready_vector(client: &Client, survivors: &[String]) -> Result<Vector, String> {
    let status: Value = client.fetch(&["node"], ()).await.map_err(no_answer)?;
    if status["state"] != "ready" {
        return Err(format!("has the state {}", status["state"]));
    }
    let survives = |node: &Value| survivors.iter().any(|name| node["name"] == name.as_str());
    let mut voters = status["voters"].as_array().into_iter().flatten();
    if let Some(voter) = voters.find(|voter| survives(voter) && voter["state"] != "voting") {
        return Err(format!("sees the voter {} as {}", voter["name"], voter["state"]));
    }
    // The jobs and timers of a destroyed node move to other nodes only once it is declared dead.
    let peers: Vec<Value> = client.fetch(&["peers"], ()).await.map_err(no_answer)?;
    if let Some(peer) = peers.iter().find(|peer| !survives(peer) && peer["state"] != "dead") {
        return Err(format!("sees the destroyed {} as {}", peer["name"], peer["state"]));
    }
    let cluster: ClusterFacts = client.fetch(&["cluster"], ()).await.map_err(no_answer)?;
    let own = cluster.nodes.into_iter().find(|node| node.is_self);
    own.and_then(|node| node.vector).ok_or_else(|| "reports no version vector".to_owned())
}

fn no_answer(error: ClientError) -> String {
    format!("does not respond: {error}")
}
