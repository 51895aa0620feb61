// Load for `numax chaos -- node load.js`, which runs this script again and again.
// It adds a todo. Several people then rename, tick and move a todo at once, and in half of the runs another deletes it.

import { setTimeout as sleep } from 'node:timers/promises';
import { between } from './public/position.js';

const url = process.env.NUMAX_URL ?? 'http://127.0.0.1:8080';

await send('PUT', `/todos/${crypto.randomUUID()}`, { title: 'Buy tea', position: between() });
const todos = await readTodos();
if (todos.length > 0) {
  const path = `/todos/${todos[Math.floor(Math.random() * todos.length)].id}`;
  const changes = [{ title: 'Buy green tea' }, { done: true }, { position: between('', todos[0].position) }];
  const requests = changes.map((change) => send('PATCH', path, change));
  if (Math.random() < 0.5) requests.push(send('DELETE', path));
  await Promise.all(requests);
}
await sleep(200);

/**
 * Retries as the page does, but not for ever. A deleted todo (404) and a full list (409) are no failures.
 * @param {string} method @param {string} path @param {object} [body]
 */
async function send(method, path, body) {
  for (let attempt = 0; attempt < 5; attempt++) {
    const options = { method, body: JSON.stringify(body), signal: AbortSignal.timeout(2000) };
    const response = await fetch(url + path, options).catch(() => null);
    if (response && [200, 404, 409].includes(response.status)) return;
    if (response && response.status < 500) throw new Error(`${method} ${path}: ${await response.text()}`);
    await sleep(100);
  }
  throw new Error(`${method} ${path}: no node responds`);
}

/** Reads the feed's first result. @returns {Promise<{ id: string, position: string }[]>} */
async function readTodos() {
  const options = { headers: { accept: 'text/event-stream' }, signal: AbortSignal.timeout(5000) };
  const { body } = await fetch(`${url}/todos`, options);
  let text = '';
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    const [, event] = /^data: ?(.*"result":.*)\n/m.exec(text) ?? [];
    if (event) return JSON.parse(event).result;
  }
  throw new Error(`GET /todos: ${text}`);
}
