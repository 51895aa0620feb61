// Drizzle, Kysely and the template `sql`, each on a real node.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { NUMAX, Process, freePort, home, numax, withLogs } from '../../browser/tests/nodes.js';

/** Builds a project and runs it on one node. Returns its URL. */
async function start(project, name) {
  const address = `127.0.0.1:${await freePort()}`;
  await numax('build', project, '--out', `${name}.wasm`);
  await new Process(['run', `${name}.wasm`, '--data', `${name}-data`, '--http', address]).start();
  return `http://${address}`;
}

/** The steps of app/main.js in their order, and their results. */
const COMMON = {
  returning: [{ id: 1, name: 'ada', visits: 0 }],
  insertId: 7,
  unique: ['SQLITE_CONSTRAINT_UNIQUE', 'UNIQUE constraint failed: users.name'],
  upsert: [{ id: 1, name: 'ada', visits: 1 }],
  rollback: 'changed my mind',
  savepoint: null,
  names: [{ name: 'ada' }, { name: 'eve' }],
};

const STEPS = {
  drizzle: {
    ...COMMON,
    join: [{ users: { id: 1, name: 'ada', visits: 1 }, posts: { id: 7, author: 1 } }],
    related: { name: 'ada', posts: [{ id: 7, author: 1 }] },
    batch: [[{ user: 1, post: 7, constant: 3 }]],
    clear: 2,
  },
  kysely: {
    ...COMMON,
    join: [{ id: 7, name: 'ada', visits: 1, author: 1, user: 1 }],
    tables: ['posts(id,author)', 'users(id,name,visits)'],
    clear: 2,
  },
};

test('Drizzle and Kysely', withLogs(async (t) => {
  const url = await start(fileURLToPath(new URL('app', import.meta.url)), 'orms');
  for (const [library, steps] of Object.entries(STEPS)) {
    for (const [step, expected] of Object.entries(steps)) {
      const response = await fetch(`${url}/${library}/${step}`);
      assert.equal(response.status, 200, `${library} ${step}`);
      assert.deepEqual({ [step]: await response.json() }, { [step]: expected });
    }
    t.diagnostic(`${library}: ${Object.keys(steps).join(', ')}`);
  }
}));

test('the template sql passes its tests and its load, and has the schema that drizzle-kit exports', withLogs(async () => {
  const project = join(home, 'seats');
  await numax('new', 'seats', '--lang', 'ts', '--template', 'sql');
  const url = await start(project, 'seats');
  // With NODE_TEST_CONTEXT, the project's tests would not run.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, NUMAX, NUMAX_URL: url };
  const run = async (program, ...args) => (await promisify(execFile)(program, args, { cwd: project, env })).stdout;
  assert.match(await run('npm', 'test'), /pass [1-9]/);

  await run('node', 'load.js');
  const [event] = await (await fetch(`${url}/events`)).json();
  assert.equal(event.booked, event.seats);
  assert.equal((await (await fetch(`${url}/events/${event.name}/comments`)).json()).length, 1);
  await numax('sql', 'seats', '--checks', '--data', 'seats-data');

  const schema = () => readFileSync(join(project, 'schema.sql'), 'utf8');
  const shipped = schema();
  await run('npm', 'run', 'schema');
  assert.equal(schema(), shipped);
}));
