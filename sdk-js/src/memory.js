// numax:runtime in memory, for tests: the functions of the host with its limits and errors. testing/host.js adds the
// grants of a policy.

import { Buffer } from 'node:buffer';
import { env } from 'node:process';
import { call } from './errors.js';
import { Memory, member } from './node.js';
import { currentCall } from './parity.js';
import { MAX, allKeys, allowed, carry, charge, charged, commitPoint, copy, fitting, keys, names, order, page, refuse, select, size, write } from './testing/access.js';
import { activeGrants } from './testing/grants.js';
import { MAX_EDITS, operationBytes } from './testing/limits.js';

/** Removes these, as far as the turn goes. */
function clear(found, remove) {
  try {
    for (const name of found) remove(name);
    return true;
  } catch {
    return false;
  }
}

/** A family whose values have entries. The others are made of it. */
function fields(family, found = (key, within) => select(names(family, key), within)) {
  const get = (key, field) => copy(allowed(family, key, field).read(family, key, field));
  const contains = (key, field) => get(key, field) !== undefined;
  return {
    get,
    contains,
    getMany: (key, wanted) => wanted.map((field) => get(key, field)),
    add: (key, element) => write(family, key, element, ''),
    set: (key, field, x) => write(family, key, field, x),
    setDefault: (key, field, x) => contains(key, field) || write(family, key, field, x, -1),
    remove: (key, field) => contains(key, field) && write(family, key, field),
    size: (key) => BigInt(names(family, key).length),
    entries: (key, within) => page(found(key, within), family === 'sets' ? undefined : (field) => get(key, field)),
    clear: (key, within) => clear(found(key, within), (field) => write(family, key, field)),
    keys: (within) => page(keys(family, within)),
  };
}

/** A family whose keys are listed with their values. */
const scalars = (family, get) => ({ get, getMany: (wanted) => wanted.map(get), entries: (within) => page(keys(family, within), get) });

/** A register is a map of one field. */
const singles = (family, of = fields(family)) => ({
  ...scalars(family, (key) => of.get(key, '')),
  contains: (key) => of.contains(key, ''),
  set: (key, x) => of.set(key, '', x),
  setDefault: (key, x) => of.setDefault(key, '', x),
  remove: (key) => of.remove(key, ''),
  clear: (within) => clear(select(allKeys(family, within), within), (key) => of.remove(key, '')),
});

/** A counter has an entry for what each node added, and one for what it took away. */
function tallies(family, least, most, of = fields(family)) {
  const get = (key) => {
    const sum = of.getMany(key, names(family, key)).reduce((a, b) => a + b, 0n);
    return sum < least ? least : sum > most ? most : sum;
  };
  const add = (sign) => (key, by) => {
    const entry = `${sign} ${Memory.here.id}`;
    const total = (of.get(key, entry) ?? 0n) + sign * by;
    if (sign * total >= 2n ** 64n) refuse('a node counts up to 2^64-1');
    if (by) of.set(key, entry, total);
  };
  return { ...scalars(family, get), increment: add(1n), decrement: add(-1n) };
}

export const counters = tallies('counters', 0n, 2n ** 64n - 1n);
export const pnCounters = tallies('pn-counters', -(2n ** 63n), 2n ** 63n - 1n);
export const [registers, local, sets] = [singles('registers'), singles('local'), fields('sets')];

/** A page as `entries-packed` returns it. */
function packed({ entries, next }) {
  let end = 0;
  const index = entries.flatMap(([field, value]) => [field, (end += value.length)]);
  const values = new Uint8Array(end);
  for (const [i, [, value]] of entries.entries()) values.set(value, index[2 * i + 1] - value.length);
  return { index: JSON.stringify(index), values, next };
}

const mapFields = fields('maps');
export const maps = { ...mapFields, entriesPacked: (key, within) => packed(mapFields.entries(key, within)) };

/** An element of a list stands at its id, unless it has an entry in `moves`. */
const stands = (key) => (id) =>
  /^([0-9a-f]{20})+$/.test(id) ? (Memory.here.read('moves', key, id) ?? id) : refuse(`"${id}" is no id of an element`);

function position(key, { tag, val }) {
  const [taken, at] = [names('lists', key).map(stands(key)).sort(), val === undefined ? '' : stands(key)(val)];
  if (tag === 'first' || tag === 'behind') return Memory.here.position(at, taken.find((other) => other > at));
  return Memory.here.position(taken.findLast((other) => !at || other < at), at);
}

const present = (key, id) => (lists.contains(key, id) ? id : refuse(`the list "${key}" has no element ${id}`));
const elements = (key, within) =>
  within.prefix ? refuse('a range of list elements cannot have a prefix') : select(names('lists', key), within, stands(key));

const unchecked = fields('lists', elements);

export const lists = {
  ...unchecked,
  get: (key, id) => stands(key)(id) && unchecked.get(key, id),
  remove: (key, id) => stands(key)(id) && unchecked.remove(key, id),
  insert(key, where, x) {
    const id = position(key, where);
    write('lists', key, id, x);
    return id;
  },
  move: (key, id, where) => write('moves', key, present(key, id), position(key, where)),
  set: (key, id, x) => write('lists', key, present(key, id), x),
};

/** A text is a list of characters. Each is named by its position, a space and its part. */
const partOf = (name) => name.slice(name.indexOf(' ') + 1);
const parts = (key) => [...new Set(names('docs', key).map(partOf))].sort(order);
const characters = (key, part) => names('docs', key).filter((name) => partOf(name) === part).sort();
const text = (key, part) => characters(key, part).map((name) => Memory.here.read('docs', key, name)).join('');

/** The number of characters that are so many UTF-16 units long. */
function count(whole, units) {
  const before = whole.slice(0, units);
  if (units > whole.length || !before.isWellFormed()) refuse('an index is not between two characters of the text');
  return [...before].length;
}

/** From its first edit on, a turn holds a document like a lock. */
function hold(key, part) {
  const node = allowed('docs', key, part);
  charge(['hold', key], { documents: 1 });
  node.lock(`document ${key}`);
}

function splice(key, part, start, end, chunk) {
  const bytes = (charged(['docs', key]).bytes ?? operationBytes(size(key), 0) + 48) + size(fitting('an edit', chunk, MAX.value));
  if (bytes > MAX_EDITS) refuse(`the edits of the text "${key}" in one turn take ${bytes} bytes, the limit is ${MAX_EDITS}; write the rest in another turn`);
  charge(['docs', key], { operations: 1, bytes });
  const taken = characters(key, part).map((name) => name.split(' ')[0]);
  let at = taken[start - 1];
  for (const character of chunk) {
    at = Memory.here.position(at, taken[start]);
    Memory.here.write('docs', key, `${at} ${part}`, character);
  }
  for (const gone of taken.slice(start, end)) Memory.here.write('docs', key, `${gone} ${part}`);
}

function edit(key, part, index, length, chunk) {
  hold(key, part);
  const old = text(key, part);
  splice(key, part, count(old, index), count(old, index + length), chunk);
}

const noYjs = () => refuse('a node in memory has no Yjs updates; test with numax run', 'unavailable');

export const docs = {
  get: text,
  json: (key) => JSON.stringify(Object.fromEntries(parts(key).map((part) => [part, [{ insert: text(key, part) }]]))),
  set(key, part, value) {
    hold(key, part);
    const [old, wanted] = [[...text(key, part)], [...value]];
    let [head, tail] = [0, 0];
    while (head < Math.min(old.length, wanted.length) && old[head] === wanted[head]) head += 1;
    while (tail < Math.min(old.length, wanted.length) - head && old.at(-1 - tail) === wanted.at(-1 - tail)) tail += 1;
    splice(key, part, head, old.length - tail, wanted.slice(head, wanted.length - tail).join(''));
  },
  insert: (key, part, index, chunk) => edit(key, part, index, 0, chunk),
  remove: (key, part, index, length) => edit(key, part, index, length, ''),
  clear(key) {
    hold(key);
    for (const part of parts(key)) docs.set(key, part, '');
  },
  keys: (within) => page(keys('docs', within)),
  stateVector: noYjs,
  diff: noYjs,
  applyUpdate: noYjs,
};

export const turn = {
  /** One turn at a time runs on nodes in memory, so a lock is always free. */
  lockHere(name) {
    charge(['lock', fitting('a name', name, MAX.name)], { locks: 1 });
    Memory.here.lock(`lock ${name}`);
  },
  commit: () => Memory.here.commit(),
  rollback: () => Memory.here.rollback(),
  usage: () => Memory.here.turn.usage.percent(),
};

/** A test calls what was registered by itself. */
const register = () => {};
export const [timers, changes] = [{ every: register, cron: register }, { watch: register }];

export const messaging = {
  subscribe: register,
  publish(topic, payload) {
    const node = allowed('messaging', topic);
    if (!/^[^.*>\s\p{Cc}]+(\.[^.*>\s\p{Cc}]+)*$/u.test(fitting('a topic', topic, MAX.topic))) {
      refuse(`${JSON.stringify(topic)} is no topic: it needs segments between dots, without spaces and wildcards`);
    }
    charge(['message', node.turn.usage.costs.size], { messages: 1, payloads: size(fitting('a payload', payload, MAX.payload)) });
    node.write('messaging', topic, '', copy(payload));
  },
};

function follow(how, family, pattern, entry) {
  allowed(family, pattern, entry);
  carry(how, family, pattern, entry);
}

export const live = {
  follow: (family, pattern) => follow('follow', family, pattern),
  recheck: (family, key, entry) => follow('recheck', family, key, entry),
  edit: (key, _write, name) => follow('edit', 'docs', key, fitting('a name', name, MAX.editor)),
  listen: (topics) => follow('listen', 'messaging', fitting('a topic', topics, MAX.topic)),
};

export const info = {
  name: () => 'test',
  grants: () => [],
  node: () => Memory.here.id,
  clientAddress: () => (currentCall()?.kind.endsWith('request') ? '127.0.0.1' : undefined),
};
export const cluster = { peers: () => Array.from(Memory.here.linked, (node) => member(node, 'alive')) };
export const environment = {
  getEnvironment: () => Object.entries(Memory.here.env ?? env).filter(([name]) => activeGrants()?.canRead('env', name) ?? true),
  getArguments: () => [info.name(), ...Memory.here.input.args],
};
export const variables = () => Object.fromEntries(environment.getEnvironment());
export const stdin = {
  getStdin: () => ({
    blockingRead() {
      const { input } = Memory.here;
      const rest = input.stdin;
      if (rest.length === 0) throw Object.assign(new Error('closed'), { payload: { tag: 'closed' } });
      input.stdin = new Uint8Array();
      return rest;
    },
  }),
};

/** The test's own ids follow the real clock, so they are counted apart from those of a node. */
const lastIdOfTest = { time: 0, count: 0 };

export function lastId() {
  for (const name of ['time', 'random']) call(() => activeGrants()?.needFlag(name));
  return currentCall()?.memory.lastId ?? lastIdOfTest;
}

/** Differs each time like the host's hashes, and protects nothing. */
const salted = (password, salt) => `$test$${salt}$${Buffer.from(fitting('a password', password, 4096)).toString('hex')}`;

export const passwords = {
  hash: (password) => salted(password, crypto.randomUUID()),
  verify: (password, hash) =>
    hash.startsWith('$test$') ? salted(password, hash.split('$')[2]) === hash : refuse('this hash was not created by a test node'),
};

export async function send(request, timeout) {
  commitPoint('an outbound request');
  const whole = async () => {
    const response = await fetch(request, { signal: AbortSignal.any([request.signal, AbortSignal.timeout(timeout)]) });
    await response.clone().arrayBuffer();
    return response;
  };
  const caller = currentCall();
  if (!caller) return whole();
  call(() => activeGrants()?.needOrigin(new URL(request.url)));
  caller.count('unfinished', 1);
  return caller.wait(whole).finally(() => caller.count('unfinished', -1));
}
