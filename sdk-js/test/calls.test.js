import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { node } from '@numax/sdk/test';
import { play } from './calls.js';

const table = JSON.parse(readFileSync(new URL('../../wit/calls.json', import.meta.url), 'utf8'));

for (const { name, deny = [], tables, queues, calls } of table.cases) {
  test(name, async () => {
    const here = node({ default: { fetch: async () => Response.json(await play(calls)) } }, { tables, queues });
    here.deny(...deny);
    const answers = await (await here.fetch('/', { method: 'POST' })).json();
    const named = Object.fromEntries(calls.flatMap(({ as }, at) => (as ? [[as, answers[at].gives]] : [])));
    const resolved = (_, x) => (x?.as ? named[x.as] : x?.times ? x.times[0].repeat(x.times[1]) : x);
    calls.forEach(({ call, fails, gives }, at) => {
      const [{ why, ...answer }, wanted] = [answers[at], JSON.parse(JSON.stringify(gives ?? null), resolved)];
      delete wanted?.next;
      if (fails) assert.deepEqual(answer, { fails }, call);
      else assert.deepEqual(answer, { gives: gives === undefined ? answer.gives : wanted }, `${call}: ${why}`);
    });
  });
}
