// A todo list that all nodes share. The page in public/ writes with requests and reads from a feed.

import { HttpError, NumaxError, follow, info, json, list, live, map, onPeer, peers, publish, set, turn, watch } from '@numax/sdk';

// Ticks are stored apart from titles, so a tick on one node and an edit on another both survive.
const items = list('todo:items');
const done = set('todo:done');
// The token of the request that added each todo, by the todo's id. It is a map, so that SQL can read it.
const tokens = map('todo:tokens');

const MAX_ITEMS = 500;
const MAX_LENGTH = 200;

// Tells open pages to fetch /status again.
onPeer(() => publish('todo.peers', ''));

watch(tokens, repair);
watch(done, repair);

/** Changes that arrived while the module was not running cause no call of `watch`. */
export function init() {
  repair();
}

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
        update(checkedId(id), await readJson(request));
        break;
      case 'DELETE /todos':
        remove(checkedId(id));
        break;
      default:
        throw new HttpError(404, 'Not found.');
    }
    return new Response();
  },
};

/**
 * The client chooses a unique token, so that a retry on this node adds nothing. `repair` handles a retry on another node.
 * @param {Record<string, unknown>} body
 */
function add(body) {
  const todo = { title: text(body, 'title'), token: text(body, 'token') };
  turn.lockHere('todo:add');
  if ([...items].some(([, item]) => item.json().token === todo.token)) return;
  if (items.size() >= MAX_ITEMS) throw new HttpError(409, 'The list is full. Delete a todo first.');
  tokens.set(items.insert('last', JSON.stringify(todo)), json({ token: todo.token }));
}

/** @param {string} id @param {Record<string, unknown>} body */
function update(id, body) {
  const todo = items.get(id)?.json();
  if (!todo) throw new HttpError(404, 'This todo has been deleted.');
  if ('title' in body) items.set(id, JSON.stringify({ ...todo, title: text(body, 'title') }));
  if ('before' in body) items.move(id, { before: checkedId(String(body.before)) });
  if ('behind' in body) items.move(id, { behind: checkedId(String(body.behind)) });
  if (body.done === true) done.add(id);
  else if (body.done === false) done.remove(id);
  else if ('done' in body) throw new HttpError(400, '"done" must be true or false.');
}

/** @param {string} id */
function remove(id) {
  items.remove(id);
  done.remove(id);
  tokens.remove(id);
}

/** Restores the rules in policy.toml after concurrent changes. Every node chooses alike, so all of them can do it at once. */
function repair() {
  // A retry that reached another node has added its todo again. The one with the least id stays.
  const seen = new Set();
  for (const [id, value] of tokens) {
    const { token } = value.json();
    if (seen.has(token)) remove(id);
    seen.add(token);
  }
  // A todo was ticked on one node and deleted on another.
  for (const id of done) if (!items.get(id)) done.remove(id);
}

/** The list refuses a malformed id. Uncaught, that would be a 500 response. @param {string} id */
function checkedId(id) {
  try {
    items.get(id);
    return id;
  } catch (error) {
    throw error instanceof NumaxError && error.code === 'invalid' ? new HttpError(400, 'The id is malformed.') : error;
  }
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
