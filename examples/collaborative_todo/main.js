// A todo list that all nodes share. The page in public/ writes with requests and reads from a feed.

import { HttpError, database, follow, info, live, onPeer, peers, publish, sql } from '@numax/sdk';

const MAX_TODOS = 500;
const MAX_TITLE_LENGTH = 200;

// Tells open pages to fetch /status again.
onPeer(() => publish('todo.peers', ''));

export default {
  /** @param {Request} request */
  async fetch(request) {
    const { pathname } = new URL(request.url);
    const [, id] = /^\/todos\/([\w-]{1,64})$/.exec(pathname) ?? [];
    switch (`${request.method} ${id ? '/todos/:id' : pathname}`) {
      case 'GET /todos': // The node keeps this connection open after the handler returns.
        follow(sql.live`SELECT id, title, done, position FROM todos ORDER BY position, id`, { key: 'id' });
        live.listen('todo.peers');
        break;
      case 'GET /status':
        return Response.json({ node: info.node(), peers: peers().filter((peer) => peer.state === 'alive').length });
      case 'PUT /todos/:id':
        add(id, await readJson(request));
        break;
      case 'PATCH /todos/:id':
        update(id, await readJson(request));
        break;
      case 'DELETE /todos/:id':
        database.execute('DELETE FROM todos WHERE id = ?', id);
        break;
      default:
        throw new HttpError(404, 'Not found.');
    }
    return new Response();
  },
};

/** @param {string} id */
const exists = (id) => sql`SELECT id FROM todos WHERE id = ${id}`.length > 0;

/** A repeat has the same id, so it adds no second todo, on any node. @param {string} id @param {Record<string, unknown>} body */
function add(id, body) {
  if (exists(id)) return;
  if (sql`SELECT id FROM todos`.length >= MAX_TODOS) throw new HttpError(409, 'The list is full. Delete a todo first.');
  database.execute('INSERT INTO todos (id, title, position) VALUES (?, ?, ?)', id, titleOf(body), positionOf(body));
}

/**
 * Writes only the columns that the request names, so a tick on one node and a new title on another both survive.
 * @param {string} id @param {Record<string, unknown>} body
 */
function update(id, body) {
  if (!exists(id)) throw new HttpError(404, 'The todo has been deleted.');
  if ('title' in body) database.execute('UPDATE todos SET title = ? WHERE id = ?', titleOf(body), id);
  if ('done' in body) database.execute('UPDATE todos SET done = ? WHERE id = ?', doneOf(body), id);
  if ('position' in body) database.execute('UPDATE todos SET position = ? WHERE id = ?', positionOf(body), id);
}

/** @param {Request} request @returns {Promise<Record<string, unknown>>} */
async function readJson(request) {
  const body = await request.json().catch(() => null);
  if (body?.constructor !== Object) throw new HttpError(400, 'The body must be a JSON object.');
  return body;
}

/** @param {Record<string, unknown>} body */
function titleOf({ title }) {
  if (typeof title === 'string' && title.trim() && title.length <= MAX_TITLE_LENGTH) return title.trim();
  throw new HttpError(400, `The title must be text of 1 to ${MAX_TITLE_LENGTH} characters.`);
}

/** @param {Record<string, unknown>} body */
function doneOf({ done }) {
  if (typeof done === 'boolean') return Number(done);
  throw new HttpError(400, '"done" must be true or false.');
}

/** Nothing sorts between "a" and "a0", so a position never ends in 0. @param {Record<string, unknown>} body */
function positionOf({ position }) {
  if (typeof position === 'string' && /^[0-9a-z]{0,999}[1-9a-z]$/.test(position)) return position;
  throw new HttpError(400, 'The position must be 1 to 1,000 digits and lower-case letters, and must not end in 0.');
}
