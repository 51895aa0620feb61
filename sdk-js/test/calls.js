// Makes calls as wit/calls.json writes them, which says how, by the functions of the SDK: on a test node in the tests
// here, and as a guest in those of the host.

import * as numax from '@numax/sdk';

const FAMILIES = {
  counters: [numax.counter, numax.counters],
  'pn-counters': [numax.pnCounter, numax.pnCounters],
  registers: [numax.register, numax.registers],
  maps: [numax.map, numax.maps],
  sets: [numax.set, numax.sets],
  lists: [numax.list, numax.lists],
  docs: [numax.doc, numax.docs],
};

const { blob, claims, expiring, sql } = numax;

const hex = (bytes) => ({ hex: Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('') });
const metadata = (info) => info && new Map([['size', info.size], ['content-type', info.type]]);

/** The table writes NULL as none, and a blob always in hexadecimal. */
const parameters = (values) => values.map((x) => x ?? null);
const row = (cells) => new Map(Object.entries(cells).map(([name, x]) => [name, x instanceof Uint8Array ? new Map(Object.entries(hex(x))) : x]));

async function putBroken(key, type, pieces) {
  const failure = new Error('the source has failed');
  function* source() {
    yield* pieces;
    throw failure;
  }
  const outcome = await blob(key).put(source(), { type }).catch((e) => e);
  if (outcome !== failure) throw outcome;
}

async function wholeFile(key) {
  const stream = blob(key).stream();
  return stream && new Uint8Array(await new Response(stream).arrayBuffer());
}

/** The README of host/guest/runtime/tests/families describes it. */
async function deliver(url, job) {
  const { status } = await numax.fetch(url, { method: 'POST', body: `${job.queue} ${job.id} ${job.attempt}` });
  numax.counter(`status:${status}`).increment(1);
  if (status === 422) return job.fail('refused');
  if (status === 429) return job.later(10);
  if (status !== 200) throw new Error(`status ${status}`);
}

const queues = { mail: numax.queue('mail', deliver), undeclared: numax.queue('undeclared', deliver) };

const others = {
  jobs: {
    enqueue: (name, payload, delay, key) => queues[name].enqueue(payload, { delay, key }),
    cancel: (name, id) => queues[name].cancel({ id }),
    cancelKey: (name, key) => queues[name].cancel({ key }),
  },
  local: numax.local,
  turn: { ...numax.turn, once: (key, remember) => numax.turn.once(key, { remember }) },
  info: numax.info,
  passwords: numax.passwords,
  cluster: { peers: numax.peers },
  sql: {
    query: (text, values) => sql(text, ...parameters(values)).map(row),
    follow: (text, values) => numax.follow(sql.live(text, ...parameters(values))),
    followKeyed: (text, values, key) => numax.follow(sql.live(text, ...parameters(values)), { key }),
  },
  expiring: {
    get: (key) => expiring(key).get(),
    set: (key, x, ttl) => expiring(key).set(x, { ttl }),
    remove: (key) => expiring(key).remove(),
    increment: (key, by, window) => expiring(key).increment(by, { window }),
    count: (key, window) => expiring(key).count({ window }),
  },
  claims: { ...claims, claim: (key, owner, ttl) => claims.claim(key, owner, { ttl }) },
  blobs: {
    put: async (key, type, pieces) => metadata(await blob(key).put(pieces, { type })),
    putBroken,
    get: wholeFile,
    stat: (key) => metadata(blob(key).info()),
    remove: (key) => blob(key).remove(),
    keys: (within) => numax.blobs().keys(within),
  },
};

/** What has the function, its name, and the rest of its arguments. */
function find(family, name, [key, ...rest]) {
  if (family in others) return [others[family], name, key === undefined ? [] : [key, ...rest]];
  const [one, several] = FAMILIES[family];
  const exact = family.endsWith('counters') && name.startsWith('get') ? `${name}BigInt` : name;
  if (name === 'keys' || typeof key !== 'string') return [several(), exact, [key]];
  if (family === 'docs' && ['get', 'set', 'insert', 'remove'].includes(name)) return [one(key).part(rest[0]), name, rest.slice(1)];
  return [one(key), exact, rest];
}

/** What the table writes, as guests have it. `named` are answers of earlier calls. */
function read(x, named) {
  if (Array.isArray(x)) return x.map((one) => read(one, named));
  if (x === null) return undefined;
  if (typeof x === 'string') return x.replaceAll('\ue000', '\ud800'); // what no text has: half of a surrogate pair
  if (typeof x !== 'object') return x;
  if ('as' in x) return named[x.as];
  if ('int' in x) return BigInt(x.int);
  if ('hex' in x) return Uint8Array.from(x.hex.match(/../g) ?? [], (digits) => parseInt(digits, 16));
  if ('times' in x) return x.times[0].repeat(x.times[1]);
  return Object.fromEntries(Object.entries(x).map(([name, one]) => [name, read(one, named)]));
}

const decoder = new TextDecoder('utf-8', { fatal: true });

/** An answer as the table writes it; a page has no `next`, as the SDK goes on by itself. */
function shown(x) {
  if (x === undefined || x === null) return null;
  if (typeof x === 'bigint') return Number.isSafeInteger(Number(x)) ? Number(x) : { int: String(x) };
  if (typeof x !== 'object') return x;
  if (Array.isArray(x)) return x.map(shown);
  if (x instanceof Map) return Object.fromEntries(Array.from(x, ([name, one]) => [name, shown(one)]));
  if (!(x instanceof Uint8Array)) return JSON.stringify(x); // a document
  try {
    return decoder.decode(x);
  } catch {
    return hex(x);
  }
}

async function make({ call, args = [], as }, named) {
  if (call === 'trap') throw new Error('as told');
  try {
    const [family, name] = call.split('.');
    const [it, f, rest] = find(family, name.replace(/-./g, (part) => part[1].toUpperCase()), read(args, named));
    const answer = await it[f](...rest);
    if (as) named[as] = answer;
    const listed = typeof answer?.next === 'function' && (name === 'keys' ? 'keys' : 'entries');
    return { gives: listed ? { [listed]: Array.from(answer, shown) } : shown(answer) };
  } catch (e) {
    if (e instanceof numax.NumaxError) return { fails: e.code, why: e.detail };
    throw e;
  }
}

/** What came of each call: `{ gives }` or `{ fails, why }`. */
export async function play(calls) {
  const [named, answers] = [{}, []];
  for (const call of calls) answers.push(await make(call, named));
  return answers;
}
