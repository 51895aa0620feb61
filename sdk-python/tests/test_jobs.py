"""Jobs and schedules on test nodes, beyond wit/calls.json."""

import contextlib
import io
import json
import tempfile
import time
import unittest
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import numax
from numax import Counter, Denied, Invalid, queue, turn
from numax.jobs import run_attempt
from numax.test import Node, StoredJob

HOUR, DAY, START = 3600, 86_400, 1_893_456_000
WRITES = Counter("writes")
TABLE = json.loads(Path(__file__, "../../../wit/schedules.json").resolve().read_text())

current = SimpleNamespace(handler=None)
post = queue("post", lambda payload, job: current.handler(payload, job))


def seconds(text):
    return int(datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp())


def down(*_):
    raise RuntimeError("down")


class Jobs(unittest.TestCase):
    def setUp(self):
        quiet = contextlib.redirect_stderr(io.StringIO())
        quiet.__enter__()
        self.addCleanup(quiet.__exit__, None, None, None)

    def start(self, then=lambda *_: None, policy=None, at=START, **settings):
        """A node whose handler writes, and calls `then`. `runs` has the payload, the attempt and the time of each run."""

        def handler(payload, job):
            self.runs.append((payload, job.attempt, time.time() - at))
            WRITES.increment(1)
            return then(payload, job)

        self.runs, current.handler = [], handler
        app = SimpleNamespace(http=lambda _: (post.enqueue(), 500))
        node = Node(app, fetch=lambda _: "", **({"policy": policy} if policy else {"queues": {"post": settings}}))
        node.at(at)
        return node

    def summary(self, node):
        return [(job.state, job.attempts, job.error) for job in node.jobs()]

    def test_a_reminder_runs_at_its_due_time(self):
        node = self.start()
        id = post.enqueue({"to": "ada"}, delay=timedelta(days=1), key="a")
        post.enqueue("overdue", delay=-5)
        self.assertEqual(node.advance(DAY - 0.001), 1)
        self.assertEqual(node.jobs("post"), [StoredJob(id, "post", "a", {"to": "ada"}, "waiting", 0, START + DAY, None)])
        self.assertEqual(node.advance(timedelta(hours=1)), 1)
        self.assertEqual((self.runs, node.jobs(), WRITES.get()), ([("overdue", 1, 0), ({"to": "ada"}, 1, DAY)], [], 2))

    def test_a_failed_request_enqueues_nothing(self):
        node = self.start()
        self.assertEqual((node.http("POST", "/").status, node.jobs()), (500, []))

    def test_an_exception_rolls_back_and_the_pauses_double_until_the_job_fails(self):
        node = self.start(down, attempts=17, keep_failed="2d")
        post.enqueue(key="a")
        node.run_jobs()
        self.assertEqual(self.summary(node), [("waiting", 1, "RuntimeError: down")])
        node.advance(DAY)
        pauses = [after[2] - before[2] for before, after in pairwise(self.runs)]
        self.assertEqual((pauses[:3], pauses[-2:], self.runs[-1][1]), ([2, 4, 8], [6 * HOUR] * 2, 17))
        self.assertEqual((self.summary(node), WRITES.get(), post.enqueue(key="a")), ([("failed", 17, "RuntimeError: down")], 0, None))
        node.advance(2 * DAY)
        self.assertEqual(node.jobs(), [])

    def test_fail_rolls_back_and_later_commits(self):
        node = self.start(lambda payload, job: job.fail("bad address") if payload == "bad" else len(self.runs) < 4 and job.later(HOUR))
        post.enqueue("bad")
        post.enqueue("busy")
        node.advance(DAY)
        self.assertEqual(self.runs, [("bad", 1, 0), ("busy", 1, 0), ("busy", 1, HOUR), ("busy", 1, 2 * HOUR)])
        self.assertEqual((self.summary(node), WRITES.get()), ([("failed", 1, "bad address")], 3))

    def test_later_keeps_the_count_of_attempts_and_clears_the_error(self):
        node = self.start(lambda _, job: down() if job.attempt == 1 else job.later(DAY))
        post.enqueue()
        node.advance(HOUR)
        self.assertEqual(self.summary(node), [("waiting", 1, None)])

    def test_a_finished_key_is_remembered_and_a_cancelled_key_is_free(self):
        node = self.start(remember="1h")
        post.enqueue("old", key="a", delay=DAY)
        self.assertTrue(post.cancel(key="a") and post.enqueue("moved", key="a"))
        node.advance(HOUR - 1)
        self.assertEqual((post.cancel(key="a"), post.enqueue("repeat", key="a")), (False, None))
        node.advance(1)
        post.enqueue("new", key="a")
        node.advance(DAY)
        self.assertEqual([run[0] for run in self.runs], ["moved", "new"])

    def test_a_handler_can_replace_its_own_job_and_cancel_another_one(self):
        node = self.start(lambda step, _: step == 1 and [post.cancel(key="a"), post.cancel(key="b"), post.enqueue(2, key="a")])
        post.enqueue(1, key="a")
        post.enqueue(0, key="b")
        self.assertEqual((node.run_jobs(), [run[0] for run in self.runs]), (2, [1, 2]))

    def test_an_outbound_request_commits_the_earlier_turn_and_fails_the_attempt_under_a_lock(self):
        node = self.start(lambda is_locked, _: [is_locked and turn.lock("a"), numax.fetch("http://localhost/"), down()])
        post.enqueue(False)
        post.enqueue(True)
        node.run_jobs()
        self.assertEqual(WRITES.get(), 1)
        self.assertRegex("\n".join(job.error for job in node.jobs()), "down\n.*would have released the lock")

    def test_the_policy_declares_the_queues_and_binds_the_handler(self):
        # Other test files have registered watchers, which this policy does not grant.
        with tempfile.TemporaryDirectory() as folder, mock.patch("numax.events.ask"):
            policy = Path(folder, "policy.toml")
            policy.write_text('[capabilities]\ntime = true\n[queues.post]\nattempts = 1\n[queues.orphan]\nschedule = "@daily"')
            node = self.start(policy=policy)
            post.enqueue()
            node.advance(DAY)
            self.assertIn("denied: counters", node.jobs("post")[0].error)
            self.assertIn("no handler for this queue", node.jobs("orphan")[0].error)
            policy.write_text("version = 1")
            self.start(policy=policy)
            self.assertRaisesRegex(Denied, r"\[queues.post\]", post.enqueue)

    def test_an_unreadable_payload_or_a_hidden_coroutine_is_retried(self):
        class Pending:
            def __await__(self):
                yield

        self.start(lambda *_: Pending())
        for payload, reason in ((b"\xff", "cannot decode"), (b"1", "has not run")):
            outcome = run_attempt("post", "id", payload, 1)
            self.assertEqual(outcome.kind, "retry")
            self.assertIn(reason, outcome.reason)

    def test_mistakes_are_refused(self):
        async def waits(payload, job):
            pass

        node = self.start()
        for wrong in (lambda: post.enqueue(delay="1h"), lambda: post.enqueue(key=1), post.cancel, lambda: post.cancel("a")):
            self.assertRaises(TypeError, wrong)
        for handler in (waits, lambda payload: None, None):
            self.assertRaises(TypeError, queue, "other", handler)
        for delay in (float("nan"), time.time()):
            self.assertRaises(Invalid, post.enqueue, delay=delay)
        self.assertRaisesRegex(ValueError, "already has a handler", queue, "post", down)
        self.assertRaisesRegex(ValueError, r"no \[queues.psot\]", node.jobs, "psot")

    def test_schedules_have_the_occurrences_of_the_host(self):
        for case in TABLE["cases"]:
            start, times = seconds(case["from"]), [seconds(text) for text in case["next"]]
            self.start(at=start, schedule=case["schedule"], timezone=case["timezone"]).advance(times[-1] - start)
            self.assertEqual(self.runs, [(at * 1000, 1, at - start) for at in times], case)
        self.assertRaisesRegex(ValueError, "timezone", self.start, schedule="@daily", timezone="Berlin")

    def test_missed_occurrences_run_once_late(self):
        node = self.start(schedule="0 3 * * *")
        node.at(START + 5 * DAY)
        node.run_jobs()
        self.assertEqual(self.runs, [((START + 3 * HOUR) * 1000, 1, 5 * DAY)])
        self.assertEqual([job.due for job in node.jobs()], [START + 5 * DAY + 3 * HOUR])
