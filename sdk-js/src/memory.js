// numax:runtime in memory, for tests: the functions of the host with its limits and errors, and no policy but what a test
// denies.

import { createHash, randomUUID } from 'node:crypto';
import { env } from 'node:process';
import { MAX, Memory, latest, order, refuse, size } from './node.js';
import { position } from './positions.js';

const [U64, I64] = [2n ** 64n - 1n, 2n ** 63n - 1n];
const here = () => Memory.here;

/** That a call may be made: of this family, with a key and other names, and a value. */
function check(family, key, names = [], x = undefined) {
  if (here().denied.has(family)) refuse('denied', `${family} = [${JSON.stringify(key)}]`);
  if (key.startsWith('__nx/')) refuse('invalid', 'keys that begin with __nx/ are reserved');
  if ([key, ...names].some((name) => size(name) > MAX.name)) refuse('invalid', `a name has at most ${MAX.name} bytes`);
  if (size(x) > MAX.value) refuse('invalid', `a value has at most ${MAX.value} bytes`);
}

const read = (family, key, entry) => latest(here().row(family, key).get(entry));

function write(family, key, entry, x, time) {
  check(family, key, [entry], x);
  here().charge(size(key) + size(entry) + size(x));
  here().write(family, key, entry, x, time);
}

/** The latest of every entry of a value, in byte order: entry, value, and where it stands. */
const all = (family, key) =>
  [...here().row(family, key)].map(([entry, writes]) => [entry, latest(writes), entry]).sort(([a], [b]) => order(a, b));

/** The same of a family's keys. */
const keysOf = (family) =>
  [...here().rows.keys()].filter((row) => row.startsWith(`${family}\0`)).map((row) => row.slice(family.length + 1)).sort(order);

/** What lies within a range, whose bounds `stands` finds in the order. */
function select(entries, { prefix, after, before, backwards }, stands = (name) => name) {
  const [from, to] = [after, before].map((bound) => (bound === undefined ? undefined : stands(bound)));
  const found = entries.filter(
    ([name, , at]) => name.startsWith(prefix) && (from === undefined || order(at, from) > 0) && (to === undefined || order(at, to) < 0),
  );
  return backwards ? found.reverse() : found;
}

function page(entries, within, stands) {
  const found = select(entries, within, stands);
  let [count, bytes] = [0, 0];
  for (const [name, x] of found.slice(0, Math.min(within.limit || MAX.entries, MAX.entries))) {
    bytes += size(name) + size(x);
    if (count > 0 && bytes > MAX.value) break;
    count += 1;
  }
  return { found: found.slice(0, count), next: count < found.length ? found[count - 1][0] : undefined };
}

const entries = (list, within, stands) => {
  const { found, next } = page(list, within, stands);
  return { entries: found.map(([name, x]) => [name, x]), next };
};

function keys(family, within) {
  check(family, '');
  const { found, next } = page(keysOf(family).map((key) => [key, undefined, key]), within);
  return { keys: found.map(([key]) => key), next };
}

/** Removes what lies within a range, as far as the turn goes. */
function clear(list, within, remove, stands) {
  const found = select(list, within, stands);
  const wanted = found.slice(0, within.limit || found.length);
  const room = MAX.operations - here().operations;
  wanted.slice(0, room).forEach(([name]) => remove(name));
  return wanted.length <= room;
}

/** A counter has an entry for what each node added, and one for what it took away. */
function tally(family, [least, most]) {
  const get = (key) => {
    check(family, key);
    const sum = all(family, key).reduce((n, [entry, x]) => (entry.startsWith('-') ? n - x : n + x), 0n);
    return sum < least ? least : sum > most ? most : sum;
  };
  const add = (sign) => (key, by) => {
    check(family, key);
    const entry = sign + here().writer;
    const total = (read(family, key, entry) ?? 0n) + by;
    if (total > U64) refuse('invalid', 'a node counts up to 2^64-1');
    write(family, key, entry, total);
  };
  return {
    get,
    increment: add('+'),
    decrement: add('-'),
    getMany: (names) => names.map(get),
    entries: (within) => (check(family, ''), entries(keysOf(family).map((key) => [key, get(key), key]), within)),
  };
}

export const counters = tally('counters', [0n, U64]);
export const pnCounters = tally('pn-counters', [-I64 - 1n, I64]);

/** Families whose entries hold a value each. A default has a time before all others. */
const fields = (family) => {
  const get = (key, field) => (check(family, key, [field]), read(family, key, field));
  const contains = (key, field) => get(key, field) !== undefined;
  return {
    get,
    contains,
    getMany: (key, names) => names.map((field) => get(key, field)),
    set: (key, field, x) => write(family, key, field, x),
    setDefault: (key, field, x) => contains(key, field) || write(family, key, field, x, 0),
    remove: (key, field) => (contains(key, field) ? write(family, key, field) : undefined),
    size: (key) => (check(family, key), BigInt(here().row(family, key).size)),
    entries: (key, within) => (check(family, key), entries(all(family, key), within)),
    clear: (key, within) => (check(family, key), clear(all(family, key), within, (field) => write(family, key, field))),
    keys: (within) => keys(family, within),
  };
};

export const maps = fields('maps');

const elements = fields('sets');
export const sets = {
  ...elements,
  add: (key, element) => elements.set(key, element, new Uint8Array()),
  entries: (key, within) => {
    const { entries: found, next } = elements.entries(key, within);
    return { entries: found.map(([element]) => element), next };
  },
};

/** Families whose keys hold a value each. */
const single = (family) => {
  const one = fields(family);
  const every = () => keysOf(family).map((key) => [key, read(family, key, ''), key]);
  return {
    get: (key) => one.get(key, ''),
    contains: (key) => one.contains(key, ''),
    getMany: (names) => names.map((key) => one.get(key, '')),
    set: (key, x) => one.set(key, '', x),
    setDefault: (key, x) => one.setDefault(key, '', x),
    remove: (key) => one.remove(key, ''),
    entries: (within) => (check(family, ''), entries(every(), within)),
    clear: (within) => (check(family, ''), clear(every(), within, (key) => write(family, key, ''))),
  };
};

export const registers = single('registers');
export const local = single('local');

/** Where an element stands, or stood: a moved one has a second entry that says so. */
const stands = (key) => (id) => {
  if (!/^[0-9a-v]+$/.test(id)) refuse('invalid', `${JSON.stringify(id)} is no id of an element`);
  return read('lists', key, `${id} at`) ?? id;
};

/** Elements in the order of the list. */
const listed = (key) =>
  all('lists', key)
    .filter(([id]) => !id.endsWith(' at'))
    .map(([id, x]) => [id, x, stands(key)(id)])
    .sort((a, b) => order(a[2], b[2]));

/** A new position at a place. */
function between(key, { tag, val }) {
  const taken = listed(key).map(([, , at]) => at);
  if (tag === 'first') return position(here(), undefined, taken[0]);
  if (tag === 'last') return position(here(), taken.at(-1));
  const at = stands(key)(val);
  return tag === 'before'
    ? position(here(), taken.findLast((other) => other < at), at)
    : position(here(), at, taken.find((other) => other > at));
}

const present = (key, id) => {
  if (lists.get(key, id) === undefined) refuse('invalid', `there is no element ${id}`);
};

const ofLists = fields('lists');
export const lists = {
  keys: ofLists.keys,
  get: (key, id) => (id.endsWith(' at') ? undefined : ofLists.get(key, id)),
  size: (key) => (check('lists', key), BigInt(listed(key).length)),
  insert(key, where, x) {
    check('lists', key, [], x);
    const id = between(key, where);
    write('lists', key, id, x);
    return id;
  },
  move: (key, id, where) => (present(key, id), write('lists', key, `${id} at`, between(key, where))),
  set: (key, id, x) => (present(key, id), write('lists', key, id, x)),
  remove(key, id) {
    if (lists.get(key, id) === undefined) return;
    write('lists', key, id);
    here().write('lists', key, `${id} at`);
  },
  entries(key, within) {
    check('lists', key);
    if (within.prefix) refuse('invalid', 'the ids of elements have no prefixes');
    return entries(listed(key), within, stands(key));
  },
  clear: (key, within) => (check('lists', key), clear(listed(key), within, (id) => lists.remove(key, id), stands(key))),
};

/** A part of a document is a list of characters. */
function characters(key, part) {
  check('docs', key, [part]);
  if (part !== 'text') refuse('invalid', `documents have the part text only in this version, not ${part}`);
  return all('docs', key)
    .filter(([entry]) => entry.startsWith(`${part}\0`))
    .map(([entry, character]) => [entry.slice(part.length + 1), character]);
}

/** The number of characters that are so many UTF-16 units long. */
function count(text, units) {
  const before = text.slice(0, units);
  if (units > text.length || !before.isWellFormed()) refuse('invalid', `${units} is not between two characters of the text`);
  return Array.from(before).length;
}

function edit(key, part, index, length, chunk) {
  const text = docs.get(key, part);
  const [from, to] = [count(text, index), count(text, index + length)];
  here().charge(size(key) + size(chunk));
  const there = characters(key, part);
  for (const [at] of there.slice(from, to)) here().write('docs', key, `${part}\0${at}`);
  let at = there[from - 1]?.[0];
  for (const character of chunk) {
    at = position(here(), at, there[to]?.[0]);
    here().write('docs', key, `${part}\0${at}`, character);
  }
}

const noYjs = () => refuse('unavailable', 'a node in memory has no Yjs updates; test with numax run');

export const docs = {
  get: (key, part) => characters(key, part).map(([, character]) => character).join(''),
  json(key) {
    const parts = new Set(all('docs', key).map(([entry]) => entry.split('\0')[0]));
    return JSON.stringify(Object.fromEntries(Array.from(parts, (part) => [part, [{ insert: docs.get(key, part) }]])));
  },
  set(key, part, text) {
    const [old, wanted] = [Array.from(docs.get(key, part)), Array.from(text)];
    let [head, tail] = [0, 0];
    while (head < Math.min(old.length, wanted.length) && old[head] === wanted[head]) head += 1;
    while (tail < Math.min(old.length, wanted.length) - head && old.at(-1 - tail) === wanted.at(-1 - tail)) tail += 1;
    const middle = (list) => list.slice(head, list.length - tail).join('');
    edit(key, part, old.slice(0, head).join('').length, middle(old).length, middle(wanted));
  },
  insert: (key, part, index, chunk) => edit(key, part, index, 0, chunk),
  remove: (key, part, index, length) => edit(key, part, index, length, ''),
  clear: (key) => all('docs', key).forEach(([entry]) => write('docs', key, entry)),
  keys: (within) => keys('docs', within),
  stateVector: noYjs,
  diff: noYjs,
  applyUpdate: noYjs,
};

/** One call at a time runs on nodes in memory, so a lock is always free. */
export const turn = { lockHere: () => {}, commit: () => here().begin(), rollback: () => here().rollback() };

const ask = (request) => (here().asked && !here().started ? void here().asked.push(request) : refuse('invalid', 'this is asked for in init'));
export const timers = { every: (name) => ask({ timer: name }), cron: (name) => ask({ timer: name }) };
export const changes = { watch: (family, pattern) => (check(family, pattern), ask({ family, pattern })) };
export const messaging = {
  subscribe: (topics) => ask({ topics }),
  publish: (topic, payload) => here().published.push({ topic, payload, node: here().id }),
};

const answering = () => here().serving || refuse('invalid', 'no request is being served');
export const live = { follow: (family, pattern) => (check(family, pattern), answering()), edit: answering, listen: answering, recheck: answering };

export const info = { name: () => 'test', grants: () => [], node: () => here().id };
export const cluster = { peers: () => Array.from(here().linked, (node) => node.peer('alive')) };
export const environment = { getEnvironment: () => Object.entries(env) };

/** A hash like the host's, but fast: it protects nothing. */
function salted(password, salt) {
  if (size(password) > 4096) refuse('invalid', 'a password has at most 4096 bytes');
  return `$test$${salt}$${createHash('sha256').update(salt + password).digest('hex')}`;
}

export const passwords = {
  hash: (password) => salted(password, randomUUID()),
  verify(password, hash) {
    if (!hash.startsWith('$test$')) refuse('invalid', 'this is no hash of a node in memory');
    return salted(password, hash.split('$')[2]) === hash;
  },
};

export function send(request, timeout) {
  turn.commit();
  return fetch(request, { redirect: 'manual', signal: AbortSignal.timeout(timeout) });
}
