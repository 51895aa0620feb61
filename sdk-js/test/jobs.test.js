// Jobs and schedules on test nodes, beyond wit/calls.json.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { counter, queue, turn, watch } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const HOUR = 3_600_000;
const DAY = 86_400_000;
const START = Date.UTC(2030, 0, 1);
const writes = counter('writes');

let handler;
const mail = queue('mail', (payload, job) => handler(payload, job));

let changes = 0;
watch(writes, () => (changes += 1));

/** A node whose handler writes, and then calls `f`. `runs` has the payload, the attempt and the time of each run. */
function start(t, f = () => {}, settings = {}, options = { queues: { mail: settings } }) {
  t.mock.method(console, 'error', () => {});
  const [here, runs] = [node({}, options), []];
  here.at(START);
  handler = (payload, job) => {
    runs.push([payload, job.attempt, Date.now() - START]);
    writes.increment(1);
    return f(payload, job);
  };
  return { here, runs };
}

const summary = (here) => here.jobs().map(({ state, attempts, error }) => [state, attempts, error]);

test('a reminder runs at its due time, and watchers hear of its writes', async (t) => {
  const { here, runs } = start(t);
  const id = await here.turn(() => mail.enqueue({ to: 'ada' }, { delay: DAY, key: 'a' }));
  mail.enqueue('overdue', { delay: -0.5 });
  assert.equal(await here.advance(DAY - 1), 1);
  assert.deepEqual(here.jobs('mail'), [
    { id, queue: 'mail', key: 'a', payload: { to: 'ada' }, state: 'waiting', attempts: 0, due: START + DAY, error: undefined },
  ]);
  changes = 0;
  assert.equal(await here.advance(HOUR), 1);
  assert.deepEqual([runs, here.jobs(), writes.get(), changes], [[['overdue', 1, 0], [{ to: 'ada' }, 1, DAY]], [], 2, 1]);
});

test('a failed request enqueues nothing', async (t) => {
  t.mock.method(console, 'error', () => {});
  const here = node({ default: { fetch: () => new Response(mail.enqueue(), { status: 500 }) } });
  await here.fetch('/');
  assert.deepEqual(here.jobs(), []);
});

test('an exception rolls back, and the pauses double until the job fails', async (t) => {
  const { here, runs } = start(t, () => Promise.reject(new Error('down')), { attempts: 17, keep_failed: '2d' });
  mail.enqueue(1, { key: 'a' });
  await here.runJobs();
  assert.deepEqual(summary(here), [['waiting', 1, 'Error: down']]);
  await here.advance(DAY);
  const pauses = runs.slice(1).map(([, , time], at) => time - runs[at][2]);
  assert.deepEqual([pauses.slice(0, 3), pauses.slice(-2), runs.at(-1)[1]], [[2000, 4000, 8000], [6 * HOUR, 6 * HOUR], 17]);
  assert.deepEqual([summary(here), writes.get(), mail.enqueue(2, { key: 'a' })], [[['failed', 17, 'Error: down']], 0, undefined]);
  await here.advance(2 * DAY);
  assert.deepEqual(here.jobs(), []);
});

test('the stored error names its causes', async (t) => {
  const error = new TypeError('fetch failed', { cause: new Error('connection refused') });
  const { here } = start(t, (payload, job) => (payload === 'throw' ? Promise.reject(error) : job.fail(error)), { attempts: 1 });
  mail.enqueue('throw');
  mail.enqueue('fail');
  await here.runJobs();
  assert.deepEqual(summary(here), Array(2).fill(['failed', 1, 'TypeError: fetch failed; caused by Error: connection refused']));
});

test('fail rolls back and later commits, also without return', async (t) => {
  const { here, runs } = start(t, (payload, job) => {
    if (payload === 'bad') job.fail('bad address');
    else if (runs.length < 4) job.later(HOUR);
  }, { attempts: 1 });
  mail.enqueue('bad');
  mail.enqueue('busy');
  await here.advance(DAY);
  assert.deepEqual(runs, [['bad', 1, 0], ['busy', 1, 0], ['busy', 1, HOUR], ['busy', 1, 2 * HOUR]]);
  assert.deepEqual([summary(here), writes.get()], [[['failed', 1, 'bad address']], 3]);
});

test('later keeps the count of attempts, and clears the error', async (t) => {
  const { here } = start(t, (_, job) => (job.attempt === 1 ? Promise.reject(new Error('down')) : job.later(DAY)));
  mail.enqueue();
  await here.advance(HOUR);
  assert.deepEqual(summary(here), [['waiting', 1, undefined]]);
});

test('a finished key is remembered, and a cancelled key is free', async (t) => {
  const { here, runs } = start(t, undefined, { remember: '1h' });
  mail.enqueue('old', { key: 'a', delay: DAY });
  assert.deepEqual([mail.cancel({ key: 'a' }), typeof mail.enqueue('moved', { key: 'a' })], [true, 'string']);
  await here.advance(HOUR - 1);
  assert.deepEqual([mail.cancel({ key: 'a' }), mail.enqueue('repeat', { key: 'a' })], [false, undefined]);
  await here.advance(1);
  mail.enqueue('new', { key: 'a' });
  await here.advance(DAY);
  assert.deepEqual(runs.map(([payload]) => payload), ['moved', 'new']);
});

test('a handler can replace its own job, and cancel another one that is due', async (t) => {
  const { here, runs } = start(t, (step) => step === 1 && [mail.cancel({ key: 'a' }), mail.cancel({ key: 'b' }), mail.enqueue(2, { key: 'a' })]);
  mail.enqueue(1, { key: 'a' });
  mail.enqueue(0, { key: 'b' });
  assert.deepEqual([await here.runJobs(), runs.map(([step]) => step)], [2, [1, 2]]);
});

test('an outbound request commits the earlier turn, and fails the attempt under a lock', async (t) => {
  t.mock.method(globalThis, 'fetch', async () => new Response(''));
  const { here } = start(t, async (isLocked) => {
    if (isLocked) turn.lock('a');
    await fetch('http://localhost/');
    throw new Error('late');
  });
  mail.enqueue(false);
  mail.enqueue(true);
  await here.runJobs();
  assert.equal(writes.get(), 1);
  assert.match(here.jobs().map(({ error }) => error).join('\n'), /late\n.*while it held a lock/);
});

test('the policy declares the queues and binds the handler', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'jobs-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const policy = join(folder, 'policy.toml');
  writeFileSync(policy, '[capabilities]\ncounters.read = ["*"]\n[queues.mail]\nattempts = 1\n[queues.orphan]\nschedule = "@daily"\nattempts = 1');
  const { here } = start(t, undefined, undefined, { policy });
  mail.enqueue();
  await here.advance(DAY);
  assert.match(here.jobs('mail')[0].error, /denied: counters/);
  assert.match(here.jobs('orphan')[0].error, /no handler for this queue/);
  writeFileSync(policy, 'version = 1');
  node({}, { policy });
  assert.throws(() => mail.enqueue(), { code: 'denied', detail: '[queues.mail]' });
});

test('a linked node runs a job once, and one without its queue keeps it', async (t) => {
  const [old, other] = [node({}, { queues: {} }), node({})];
  const { here, runs } = start(t);
  await here.sync(old);
  await here.sync(other);
  await here.turn(() => mail.enqueue());
  for (const one of [old, other]) one.at(START);
  assert.deepEqual([await old.runJobs(), old.jobs().length, await other.runJobs(), await here.runJobs(), runs.length], [0, 1, 1, 0, 1]);
});

test('mistakes are refused', async (t) => {
  const { here } = start(t);
  for (const options of [5, new Date(), { dealy: 1 }, { delay: '1h' }, { key: 1 }]) assert.throws(() => mail.enqueue(1, options), TypeError);
  for (const job of ['a', {}, { key: 'a', id: 'b' }, { key: undefined }]) assert.throws(() => mail.cancel(job), TypeError);
  for (const delay of [NaN, Date.now()]) assert.throws(() => mail.enqueue(1, { delay }), { code: 'invalid' });
  assert.throws(() => queue('mail', () => {}), /already has a handler/);
  assert.throws(() => here.jobs('mial'), /no \[queues.mial\]/);
});

test('a schedule runs as on a real node, and a wrong one is refused', async (t) => {
  const { here, runs } = start(t, undefined, { schedule: '15 6 * * SUN-SUN' });
  await here.advance(14 * DAY);
  const sundays = [6, 13].map((day) => Date.UTC(2030, 0, day, 6, 15));
  assert.deepEqual(runs, sundays.map((time) => [time, 1, time - START]));
  assert.throws(() => node({}, { queues: { mail: { schedule: '@daily', timezone: 'Berlin' } } }), /Berlin/);
});

test('missed occurrences run once, late', async (t) => {
  const { here, runs } = start(t, undefined, { schedule: '0 3 * * *' });
  here.at(START + 5 * DAY);
  await here.runJobs();
  assert.deepEqual([runs, here.jobs().map(({ due }) => due)], [[[START + 3 * HOUR, 1, 5 * DAY]], [START + 5 * DAY + 3 * HOUR]]);
});
