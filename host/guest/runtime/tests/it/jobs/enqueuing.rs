//! `enqueue` and `cancel` as writes of a turn.

use super::*;
use numax_crdt::NodeId;
use numax_jobs::{MAX_DELAY_MS, MAX_PAYLOAD_BYTES};
use std::collections::BTreeMap;

#[tokio::test]
async fn a_job_is_stored_in_the_batch_of_its_request_and_leaves_no_row_when_it_is_done() {
    let mut node = Node::new();
    let (server, runner) = app(&node, "jobs-batch", "").await;
    let id = request(&server, "incr=paid;enqueue=mail,,5000,incr=mailed").await;
    let (name, Stored { job, home, .. }) = only(&node);
    assert_eq!((name.to_string(), home), (format!("jobs-batch/mail/{id}"), node.replica.node()));
    assert_eq!(job.due_ms - job.enqueued_ms, 5000);
    assert_eq!(runner.run(&attempt(&node, &name)).await, Outcome::Done);
    let batches = node.batches(2).await;
    for (batch, write) in batches.iter().zip(["paid+1", "mailed+1"]) {
        assert!(batch.contains(&write.to_owned()) && batch.iter().any(|op| op.contains(&id)), "{batch:?}");
    }
    assert_eq!(stored(&node), []);
}

#[tokio::test]
async fn a_rollback_a_trap_and_a_5xx_response_take_an_enqueue_and_a_cancel_back() {
    let node = Node::new();
    let (server, _) = app(&node, "jobs-rollback", "").await;
    request(&server, "enqueue=mail,old,0,").await;
    let before = stored(&node);
    for (status, end) in [(200, ";rollback"), (500, ""), (503, ""), (200, ";trap")] {
        let steps = "cancel-key=mail,old;enqueue=mail,,0,;enqueue=mail,new,0,";
        get(server.addr(), &format!("/{status}?{steps}{end}")).await;
        server.idle().await;
        assert_eq!(stored(&node), before, "{status}{end}");
    }
}

#[tokio::test]
async fn a_key_gives_one_job_until_it_is_cancelled_or_forgotten() {
    let node = Node::new();
    let (server, runner) = app(&node, "jobs-key", "").await;
    let id = JobId::of_key("mail", "k");
    assert_eq!(
        request(&server, "enqueue=mail,k,0,incr=a;enqueue=mail,k,0,incr=b").await,
        format!("{id}|none")
    );
    assert_eq!(request(&server, "enqueue=mail,k,0,incr=c").await, "none");
    assert_eq!(only(&node).1.job.payload, "incr=a");
    assert_eq!(request(&server, &format!("cancel=mail,{id};cancel=mail,{id}")).await, "true|false");
    assert_eq!(request(&server, "enqueue=mail,k,0,incr=d").await, id.to_string());
    assert_eq!(runner.run(&attempt(&node, &only(&node).0)).await, Outcome::Done);
    assert_eq!(request(&server, "cancel-key=mail,k;enqueue=mail,k,0,incr=e").await, "false|none");
    assert_eq!(stored(&node), []);
}

#[tokio::test]
async fn of_concurrent_turns_with_one_key_only_those_whose_job_is_stored_get_the_id() {
    let node = Node::new();
    let (server, runner) = app(&node, "jobs-race", "").await;
    let id = JobId::of_key("mail", "k");
    // Each round has the first turn's end, what the second says, and whose job remains.
    for (round, first_step, first_end, said, kept) in [
        ("refused", "", "", "none".to_owned(), 1),
        ("freed", "", ";rollback", id.to_string(), 2),
        ("moved", "cancel-key=mail,k;", "", format!("true|{id}"), 2),
    ] {
        if first_step.is_empty() {
            request(&server, "cancel-key=mail,k").await;
        }
        let addr = server.addr();
        let start =
            |steps: String| tokio::spawn(async move { get(addr, &format!("/200?{steps}")).await.text() });
        let first = start(format!(
            "{first_step}enqueue=mail,k,0,incr={round}1;print={round};until={round}{first_end}"
        ));
        logged("jobs-race", round, 1).await;
        let second = start(format!("print={round};{first_step}enqueue=mail,k,0,incr={round}2"));
        logged("jobs-race", round, 2).await;
        increment(&node, round).await;
        assert!(soon("a response", first).await.unwrap().ends_with(&id.to_string()));
        assert_eq!(soon("a response", second).await.unwrap(), said);
        assert_eq!(only(&node).1.job.payload, format!("incr={round}{kept}"));
    }
    assert_eq!(runner.run(&attempt(&node, &only(&node).0)).await, Outcome::Done);
    assert_eq!((node.counter("moved1") + node.counter("moved2"), stored(&node)), (1, Vec::new()));
}

#[tokio::test]
async fn cancel_and_enqueue_in_one_turn_move_a_reminder_even_while_it_runs() {
    let node = Node::new();
    let (server, runner) = app(&node, "jobs-move", "").await;
    let id = request(&server, "enqueue=mail,k,1000,incr=old").await;
    let running = attempt(&node, &only(&node).0);
    assert_eq!(
        request(&server, "cancel-key=mail,k;enqueue=mail,k,9000,incr=new").await,
        format!("true|{id}")
    );
    assert_eq!(runner.run(&running).await, Outcome::Done);
    let Stored { job, .. } = only(&node).1;
    assert_eq!((job.due_ms - job.enqueued_ms, &job.payload[..]), (9000, &b"incr=new"[..]));
}

#[tokio::test]
async fn a_job_that_is_cancelled_in_its_own_turn_is_never_stored() {
    let node = Node::new();
    let (server, _) = app(&node, "jobs-undone", "").await;
    assert!(request(&server, "enqueue=mail,k,0,;cancel-key=mail,k").await.ends_with("|true"));
    assert_eq!(stored(&node), []);
}

#[tokio::test]
async fn bad_calls_say_what_is_wrong_and_leave_the_rest_of_the_turn() {
    let node = Node::new();
    let (server, _) = app(&node, "jobs-bad", "").await;
    let calls = [
        ("enqueue=post,,0,".to_owned(), "denied: [queues.post]"),
        ("cancel-key=post,k".to_owned(), "denied: [queues.post]"),
        ("cancel-key=mail,".to_owned(), "invalid: the job's key is empty"),
        ("enqueue=../other/mail,,0,".to_owned(), "denied: # none"),
        (format!("enqueue-bytes=mail,{}", MAX_PAYLOAD_BYTES + 1), "invalid: the payload has 65537 bytes"),
        ("enqueue-bytes=mail,5000000".to_owned(), "invalid: the payload has 5000000 bytes"),
        (format!("enqueue=mail,,{},", MAX_DELAY_MS + 1), "invalid: the delay is"),
        (format!("enqueue=mail,,{},", u64::MAX), "invalid: the delay is"),
        (format!("enqueue=mail,{},0,", "k".repeat(1025)), "invalid: the job's key has 1025 bytes"),
        ("cancel=mail,order-7".to_owned(), "invalid: \"order-7\" is not the id of a job"),
    ];
    for (call, error) in &calls {
        let said = request(&server, &format!("incr=a;{call}")).await;
        assert!(said.starts_with(error), "{said}");
    }
    assert_eq!((node.counter("a"), stored(&node)), (calls.len() as u64, Vec::new()));
    logged("jobs-bad", "add this section to the policy", 1).await;
    assert_eq!(request(&server, &format!("enqueue-bytes=mail,{MAX_PAYLOAD_BYTES}")).await, "");
    assert_eq!(only(&node).1.job.payload.len(), MAX_PAYLOAD_BYTES);
}

#[tokio::test]
async fn a_module_cannot_reach_the_jobs_of_another() {
    let node = Node::new();
    let (owner, _) = app(&node, "jobs-owner", "").await;
    let (other, _) = app(&node, "jobs-other", "").await;
    let id = request(&owner, "enqueue=mail,k,0,").await;
    let before = stored(&node);
    assert_eq!(request(&other, &format!("cancel=mail,{id};cancel-key=mail,k")).await, "false|false");
    let paused = request(&other, "next=__nx/jobs-paused/jobs-owner/mail").await;
    assert!(paused.contains("reserved"), "{paused}");
    assert_eq!(stored(&node), before);
    assert_eq!((request(&other, "enqueue=mail,k,0,").await, stored(&node).len()), (id, 2));
}

#[tokio::test]
async fn only_a_job_with_a_key_gets_its_home_from_the_cluster() {
    let (node, cluster) = Node::clustered();
    let (server, _) = app(&node, "jobs-home", "").await;
    cluster.set(|state| state.job_home = Some(NodeId([9; 32])));
    request(&server, "enqueue=mail,k,0,;enqueue=mail,,0,").await;
    let homes = stored(&node).into_iter().map(|(_, it)| (it.job.key.is_some(), it.home));
    assert_eq!(BTreeMap::from_iter(homes), [(false, node.replica.node()), (true, NodeId([9; 32]))].into());
}

#[tokio::test]
async fn the_jobs_of_a_locked_turn_exist_only_once_it_is_confirmed() {
    let (node, cluster) = Node::clustered();
    let (server, _) = app(&node, "jobs-majority", "").await;
    cluster.set(|state| state.delays_confirmations = true);
    let steps = "enqueue=mail,,0,earlier;commit;enqueue=mail,k,0,before;lock=a;enqueue=mail,,0,under";
    let confirm = async {
        cluster.seen("finish+batch a", 1).await;
        assert_eq!(stored(&node).len(), 1);
        cluster.set(|state| state.delays_confirmations = false);
    };
    tokio::join!(request(&server, steps), confirm);
    assert_eq!(stored(&node).len(), 3);
}
