//! Jobs and schedules on the clock of a test node.

use crate::noon;
use numax::jobs::{self, Job, Queue};
use numax::test::{JobState, Node, policy};
use numax::{Counter, Error};
use std::cell::RefCell;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(86_400);

const POST: Queue<String> = Queue::new("post");
const REPORT: Queue<u64> = Queue::new("report");
const WRITES: Counter = Counter("writes");

numax::on!(job(POST) => post, job(REPORT) => |time, job| record(time.to_string(), job));

thread_local!(static RUNS: RefCell<Vec<(String, u32, SystemTime)>> = RefCell::default());

fn record(payload: String, job: &Job) -> jobs::Result {
    RUNS.with_borrow_mut(|runs| runs.push((payload, job.attempt, numax::now())));
    Ok(WRITES.increment(1)?)
}

fn post(payload: String, job: &Job) -> jobs::Result {
    record(payload.clone(), job)?;
    match &*payload {
        "down" => Err("down")?,
        "bad" => job.fail("bad address"),
        "busy" if numax::now() == noon() => job.later(HOUR),
        "never" => job.later(367 * DAY),
        "replace" => {
            assert!(POST.cancel_key("a")? && POST.cancel_key("b")?);
            POST.key("a").enqueue(&"successor".into())?;
            Ok(())
        }
        _ => Ok(()),
    }
}

fn start(text: &str) -> Node {
    policy(&format!("capabilities.counters = ['writes']\n{text}"));
    let node = Node::new(&HANDLERS);
    node.at(noon());
    node
}

fn run(payload: &str, attempt: u32, after: Duration) -> (String, u32, SystemTime) {
    (payload.into(), attempt, noon() + after)
}

fn summary(node: &Node) -> Vec<(JobState, u32, String)> {
    node.jobs().into_iter().map(|job| (job.state, job.attempts, job.error.unwrap_or_default())).collect()
}

#[test]
fn a_reminder_runs_at_its_due_time_unless_its_turn_fails() {
    let node = start("[queues.post]");
    let id = POST.delay(DAY).enqueue(&"remind".into()).unwrap().unwrap();
    node.turn(|| POST.enqueue(&"lost".into()).and(REPORT.enqueue(&1))).unwrap_err();
    assert_eq!(node.advance(DAY - SECOND), 0);
    let [job] = &node.jobs()[..] else { panic!("{:?}", node.jobs()) };
    assert_eq!((&job.id, job.payload.as_str(), job.due), (&id, Some("remind"), noon() + DAY));
    assert_eq!(node.advance(HOUR), 1);
    assert_eq!((RUNS.take(), node.jobs(), WRITES.get()), (vec![run("remind", 1, DAY)], vec![], Ok(1)));
}

#[test]
fn an_error_rolls_back_and_the_pauses_double_until_the_job_fails() {
    let node = start("[queues.post]\nattempts = 17\nkeep_failed = '2d'");
    POST.key("a").enqueue(&"down".into()).unwrap();
    node.run_jobs();
    assert_eq!(summary(&node), [(JobState::Waiting, 1, "down".into())]);
    node.advance(DAY);
    let runs = RUNS.take();
    let pauses = [1, 2, 16].map(|at| runs[at].2.duration_since(runs[at - 1].2).unwrap());
    assert_eq!(pauses, [2 * SECOND, 4 * SECOND, 6 * HOUR]);
    assert_eq!(summary(&node), [(JobState::Failed, 17, "down".into())]);
    assert_eq!((WRITES.get(), POST.key("a").enqueue(&"again".into())), (Ok(0), Ok(None)));
    node.advance(2 * DAY);
    assert_eq!(node.jobs(), []);
}

#[test]
fn fail_rolls_back_and_later_commits() {
    let node = start("[queues.post]");
    POST.enqueue(&"bad".into()).and(POST.enqueue(&"busy".into())).unwrap();
    node.advance(DAY);
    assert_eq!(
        RUNS.take(),
        [run("bad", 1, Duration::ZERO), run("busy", 1, Duration::ZERO), run("busy", 1, HOUR)]
    );
    assert_eq!((summary(&node), WRITES.get()), (vec![(JobState::Failed, 1, "bad address".into())], Ok(2)));
}

#[test]
fn a_finished_key_is_remembered_and_a_handler_can_replace_its_job() {
    let node = start("[queues.post]\nremember = '1h'");
    POST.key("a").enqueue(&"replace".into()).and(POST.key("b").enqueue(&"cancelled".into())).unwrap();
    node.advance(HOUR - SECOND);
    assert_eq!((POST.cancel_key("a"), POST.key("a").enqueue(&"repeat".into())), (Ok(false), Ok(None)));
    node.advance(SECOND);
    POST.key("a").enqueue(&"new".into()).unwrap();
    node.run_jobs();
    assert_eq!(Vec::from_iter(RUNS.take().into_iter().map(|run| run.0)), ["replace", "successor", "new"]);
}

#[test]
fn what_a_version_cannot_run_is_retried() {
    let node = start("[queues.post]\n[queues.orphan]");
    Queue::<u8>::new("post").enqueue(&1).and(Queue::<()>::new("orphan").enqueue(&())).unwrap();
    POST.enqueue(&"never".into()).unwrap();
    assert_eq!(node.run_jobs(), 3);
    for (at, reason) in ["cannot decode", "no handler", "366 days"].into_iter().enumerate() {
        let (state, _, error) = &summary(&node)[at];
        assert!(*state == JobState::Waiting && error.contains(reason), "{error}");
    }
}

#[test]
fn the_policy_declares_the_queues_and_binds_the_handler() {
    let node = start("");
    policy("[capabilities]\ntime = true\n[queues.post]");
    assert_eq!(REPORT.enqueue(&1), Err(Error::Denied("[queues.report]".into())));
    POST.enqueue(&"a".into()).unwrap();
    node.run_jobs();
    assert!(summary(&node)[0].2.contains("counters = { write"));
}

#[test]
fn each_occurrence_of_a_schedule_runs_at_its_time() {
    let node = start("[queues.report]\nschedule = '0 14 * * *'\ntimezone = 'Europe/Berlin'");
    assert_eq!(node.advance(2 * DAY), 2);
    let occurrence = |after| {
        let time = (noon() + after).duration_since(UNIX_EPOCH).unwrap();
        run(&time.as_millis().to_string(), 1, after)
    };
    assert_eq!(RUNS.take(), [HOUR, DAY + HOUR].map(occurrence));
    assert_eq!(numax::now(), noon() + 2 * DAY);
}

#[test]
fn missed_occurrences_run_once() {
    let node = start("[queues.report]\nschedule = '0 13 * * *'");
    node.at(noon() + 5 * DAY);
    node.run_jobs();
    let first = (noon() + HOUR).duration_since(UNIX_EPOCH).unwrap().as_millis();
    assert_eq!(RUNS.take(), [run(&first.to_string(), 1, 5 * DAY)]);
    assert_eq!(Vec::from_iter(node.jobs().iter().map(|job| job.due)), [noon() + 5 * DAY + HOUR]);
}
