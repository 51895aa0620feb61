// A todo list that all nodes share. The page in public/ writes with requests and reads from a feed.

import { HttpError, follow, info, list, live, onPeer, peers, publish, set, turn } from '@numax/sdk';

// Ticks are stored apart from titles, so a tick on one node and an edit on another both survive.
const items = list('todo:items');
const done = set('todo:done');

const MAX_ITEMS = 500;
const MAX_LENGTH = 200;

// Tells open pages to fetch /status again.
onPeer(() => publish('todo.peers', ''));

export default {
  /** @param {Request} request */
  async fetch(request) {
    const url = new URL(request.url);
    const id = url.searchParams.get('id') ?? '';
    switch (`${request.method} ${url.pathname}`) {
      case 'GET /feed': // The node keeps this connection open after the handler returns.
        follow(items);
        follow(done);
        live.listen('todo.peers');
        break;
      case 'GET /status':
        return Response.json({ node: info.node(), peers: peers().filter((peer) => peer.state === 'alive').length });
      case 'POST /todos':
        add(await readJson(request));
        break;
      case 'PATCH /todos':
        update(id, await readJson(request));
        break;
      case 'DELETE /todos':
        items.remove(id);
        done.remove(id);
        break;
      default:
        throw new HttpError(404, 'Not found.');
    }
    return new Response();
  },
};

/**
 * The client chooses a unique token, so that a retried request adds nothing.
 * @param {Record<string, unknown>} body
 */
function add(body) {
  const todo = { title: text(body, 'title'), token: text(body, 'token') };
  turn.lockHere('todo:add');
  if ([...items].some(([, item]) => item.json().token === todo.token)) return;
  if (items.size() >= MAX_ITEMS) throw new HttpError(409, 'The list is full. Delete a todo first.');
  items.insert('last', JSON.stringify(todo));
}

/** @param {string} id @param {Record<string, unknown>} body */
function update(id, body) {
  const todo = items.get(id)?.json();
  if (!todo) throw new HttpError(404, 'This todo has been deleted.');
  if ('title' in body) items.set(id, JSON.stringify({ ...todo, title: text(body, 'title') }));
  if ('before' in body) items.move(id, { before: String(body.before) });
  if ('behind' in body) items.move(id, { behind: String(body.behind) });
  if (body.done === true) done.add(id);
  else if (body.done === false) done.remove(id);
  else if ('done' in body) throw new HttpError(400, '"done" must be true or false.');
}

/** @param {Request} request @returns {Promise<Record<string, unknown>>} */
async function readJson(request) {
  const body = await request.json().catch(() => null);
  if (body?.constructor !== Object) throw new HttpError(400, 'The body must be a JSON object.');
  return body;
}

/** @param {Record<string, unknown>} body @param {string} name */
function text(body, name) {
  const value = body[name];
  if (typeof value === 'string' && value.trim() && value.length <= MAX_LENGTH) return value.trim();
  throw new HttpError(400, `The ${name} must be text of 1 to ${MAX_LENGTH} characters.`);
}
