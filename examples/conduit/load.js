// A few users who compete for names and slugs, repeat their comments, and delete an article while others write to it.
// Run it with `numax chaos`, as README.md shows.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

const PASSWORD = 'correct horse';

/**
 * Sends a request until it has one of the expected statuses. A node that lags behind can respond with 401 or 404.
 * @param {string} request a method and a path
 * @param {object | undefined} body
 * @param {number[]} expected
 * @param {Record<string, string>} headers
 * @returns {Promise<any>}
 */
async function send(request, body, expected, headers = {}) {
  const [method, path] = request.split(' ');
  for (const deadline = Date.now() + 20_000; ; await sleep(200)) {
    const init = { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(6000) };
    try {
      const response = await fetch(`${process.env.NUMAX_URL}/api${path}`, init);
      const text = await response.text();
      assert.ok(expected.includes(response.status), `${request}: ${response.status} ${text}`);
      return text && JSON.parse(text);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/**
 * All visitors of a run want the same name, address and titles.
 * @param {string} run
 * @param {number} number
 * @returns {Promise<Record<string, string>>} the visitor's headers
 */
async function visit(run, number) {
  const user = { username: `${run}-${number}`, email: `${run}-${number}@example.com`, password: PASSWORD };
  // After a lost response the retry gets 409, and the account must exist.
  const session = (await send('POST /users', { user }, [201, 409])).user ?? (await send('POST /users/login', { user }, [200])).user;
  const headers = { authorization: `Token ${session.token}` };
  await send('PUT /user', { user: { username: number % 2 ? run : run.toUpperCase() } }, [200, 409], headers);
  await send('PUT /user', { user: { email: `${run}@example.com` } }, [200, 409], headers);
  for (const slug of [`${run}-one`, `${run}-two`]) {
    await send('POST /articles', { article: { title: slug, description: 'd', body: 'b', tagList: ['load'] } }, [201], headers);
    const key = randomUUID();
    const comment = () => send(`POST /articles/${slug}/comments`, { comment: { body: key } }, [201], { ...headers, 'idempotency-key': key });
    await comment();
    await comment();
  }
  return headers;
}

/**
 * Only the author may edit and delete the first article. The deletion races with the writes of the other visitors.
 * @param {string} run
 * @param {Record<string, string>} headers
 */
async function revisit(run, headers) {
  await send(`POST /profiles/${run}/follow`, undefined, [200, 404], headers);
  const path = `/articles/${run}-one`;
  await send(`POST ${path}/favorite`, undefined, [200, 404], headers);
  await send(`PUT ${path}`, { article: { body: 'edited', tagList: ['edited'] } }, [200, 403, 404], headers);
  await send(`POST ${path}/comments`, { comment: { body: 'late' } }, [201, 404], headers);
  await send(`DELETE ${path}`, undefined, [204, 403, 404], headers);
}

const run = `run${randomUUID().slice(0, 8)}`;
const visitors = await Promise.all([0, 1, 2].map((number) => visit(run, number)));
await Promise.all(visitors.map((headers) => revisit(run, headers)));
