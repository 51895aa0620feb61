// Values by their names. Each method is one call of the host; what index.d.ts says about them is not said again.

import * as host from '#host';
import { call } from './errors.js';
import { Value, bytes, safe, string, u32, u64, value } from './values.js';

const bound = (text) => (text === undefined ? undefined : string(text, 'a bound'));

/** A range as the host takes it. */
const range = ({ prefix = '', after, before, backwards = false, limit = 0 } = {}) => ({
  prefix: string(prefix, 'a prefix'),
  after: bound(after),
  before: bound(before),
  backwards: Boolean(backwards),
  limit: u32(limit, 'the limit'),
});

const EVERYTHING = /* @__PURE__ */ range();

/** Everything within a range, page by page. */
export function* pages(get, within) {
  for (let rest = within === undefined ? EVERYTHING : range(within); ; ) {
    const page = call(get, rest);
    const found = page.entries ?? page.keys;
    for (let i = 0; i < found.length; i++) yield found[i];
    if (page.next === undefined || (rest.limit && (rest.limit -= found.length) === 0)) return;
    rest = { ...rest, [rest.backwards ? 'before' : 'after']: page.next };
  }
}

/** The same for names with what is stored under them. */
function* pairs(get, within, show = value) {
  for (const { 0: name, 1: given } of pages(get, within)) yield [name, show(given)];
}

/** A page of a map. Each value gets a buffer of its own, as it does from `get`. */
function unpacked({ index, values, next }) {
  const [items, entries, { buffer }] = [JSON.parse(index), [], values];
  for (let i = 0, start = 0; i < items.length; i += 2) entries.push([items[i], new Value(buffer.slice(start, (start = items[i + 1])))]);
  // Frees the page now. The garbage collector would let many of them pile up.
  buffer.transfer?.(0);
  return { entries, next };
}

/** `getMany` of the host answers for the first keys whose values fit a page. */
function many(get, names, show = value) {
  const [wanted, found] = [Array.from(names, (name) => string(name, 'a key')), []];
  while (found.length < wanted.length) found.push(...call(get, wanted.slice(found.length)).map(show));
  return found;
}

/** A value: `calls` are those of its family, `pattern` is its name for `watch` and `follow`. */
class Named {
  constructor(key) {
    this.key = string(key, 'a key');
  }
  get pattern() {
    return this.key;
  }
}

class Tally extends Named {
  increment(by = 1) {
    call(this.calls.increment, this.key, u64(by, 'the increment'));
  }
  get() {
    return safe(this.getBigInt());
  }
  getBigInt() {
    return call(this.calls.get, this.key);
  }
}

class Counter extends Tally {
  family = 'counters';
  calls = host.counters;
}

const isNegative = (amount) => (typeof amount === 'number' || typeof amount === 'bigint') && amount < 0;

class PnCounter extends Tally {
  family = 'pn-counters';
  calls = host.pnCounters;
  increment(by = 1) {
    if (isNegative(by)) this.decrement(-by);
    else super.increment(by);
  }
  decrement(by = 1) {
    if (isNegative(by)) super.increment(-by);
    else call(this.calls.decrement, this.key, u64(by, 'the decrement'));
  }
}

class Register extends Named {
  family = 'registers';
  get() {
    return value(call(host.registers.get, this.key));
  }
  contains() {
    return call(host.registers.contains, this.key);
  }
  set(x) {
    call(host.registers.set, this.key, bytes(x));
  }
  setDefault(x) {
    call(host.registers.setDefault, this.key, bytes(x));
  }
  remove() {
    call(host.registers.remove, this.key);
  }
}

class Collection extends Named {
  size() {
    return safe(call(this.calls.size, this.key));
  }
  entries(within) {
    return pairs((rest) => this.calls.entries(this.key, rest), within);
  }
  clear(within) {
    return call(this.calls.clear, this.key, range(within));
  }
  sweep(within) {
    while (!this.clear(within)) host.turn.commit();
  }
  [Symbol.iterator]() {
    return this.entries();
  }
}

class Fields extends Collection {
  family = 'maps';
  calls = host.maps;
  get(field) {
    return value(call(host.maps.get, this.key, string(field, 'a field')));
  }
  entries(within) {
    return pages((rest) => unpacked(host.maps.entriesPacked(this.key, rest)), within);
  }
  getMany(fields) {
    return many((names) => host.maps.getMany(this.key, names), fields);
  }
  contains(field) {
    return call(host.maps.contains, this.key, string(field, 'a field'));
  }
  set(field, x) {
    call(host.maps.set, this.key, string(field, 'a field'), bytes(x));
  }
  setDefault(field, x) {
    call(host.maps.setDefault, this.key, string(field, 'a field'), bytes(x));
  }
  remove(field) {
    call(host.maps.remove, this.key, string(field, 'a field'));
  }
}

class Elements extends Collection {
  family = 'sets';
  calls = host.sets;
  add(element) {
    call(host.sets.add, this.key, string(element, 'an element'));
  }
  remove(element) {
    call(host.sets.remove, this.key, string(element, 'an element'));
  }
  contains(element) {
    return call(host.sets.contains, this.key, string(element, 'an element'));
  }
  entries(within) {
    return pages((rest) => host.sets.entries(this.key, rest), within);
  }
}

/** 'first', 'last', { before: id } or { behind: id } as the host takes it. */
function place(where) {
  if (where === 'first' || where === 'last') return { tag: where };
  const [tag, id] = Object.entries(where ?? {})[0] ?? [];
  if (tag === 'before' || tag === 'behind') return { tag, val: string(id, 'an id') };
  throw new TypeError("a place in a list is 'first', 'last', { before: id } or { behind: id }");
}

class List extends Collection {
  family = 'lists';
  calls = host.lists;
  insert(where, x) {
    return call(host.lists.insert, this.key, place(where), bytes(x));
  }
  move(id, where) {
    call(host.lists.move, this.key, string(id, 'an id'), place(where));
  }
  get(id) {
    return value(call(host.lists.get, this.key, string(id, 'an id')));
  }
  set(id, x) {
    call(host.lists.set, this.key, string(id, 'an id'), bytes(x));
  }
  remove(id) {
    call(host.lists.remove, this.key, string(id, 'an id'));
  }
}

/** The text of one part of a document. */
class Part {
  constructor(key, name) {
    this.key = key;
    this.name = string(name, 'the name of a part');
  }
  get() {
    return call(host.docs.get, this.key, this.name);
  }
  set(text) {
    call(host.docs.set, this.key, this.name, string(text, 'a text'));
  }
  insert(index, chunk) {
    call(host.docs.insert, this.key, this.name, u32(index, 'the index'), string(chunk, 'a chunk'));
  }
  remove(index, length) {
    call(host.docs.remove, this.key, this.name, u32(index, 'the index'), u32(length, 'the length'));
  }
  toString() {
    return this.get();
  }
}

class Doc extends Named {
  family = 'docs';
  text() {
    return this.part('text');
  }
  part(name) {
    return new Part(this.key, name);
  }
  json() {
    return JSON.parse(call(host.docs.json, this.key));
  }
  clear() {
    call(host.docs.clear, this.key);
  }
  stateVector() {
    return call(host.docs.stateVector, this.key);
  }
  diff(since) {
    return call(host.docs.diff, this.key, since === undefined ? undefined : bytes(since, 'a state vector'));
  }
  applyUpdate(update) {
    call(host.docs.applyUpdate, this.key, bytes(update, 'an update'));
  }
}

class Local {
  get(key) {
    return value(call(host.local.get, string(key, 'a key')));
  }
  getMany(keys) {
    return many(host.local.getMany, keys);
  }
  contains(key) {
    return call(host.local.contains, string(key, 'a key'));
  }
  set(key, x) {
    call(host.local.set, string(key, 'a key'), bytes(x));
  }
  remove(key) {
    call(host.local.remove, string(key, 'a key'));
  }
  entries(within) {
    return pairs(host.local.entries, within);
  }
  clear(within) {
    return call(host.local.clear, range(within));
  }
  sweep(within) {
    while (!this.clear(within)) host.turn.commit();
  }
  [Symbol.iterator]() {
    return this.entries();
  }
}

/** All values of a family whose keys begin so. */
class Many {
  constructor(family, calls, prefix = '') {
    Object.assign(this, { family, calls, prefix: string(prefix, 'a prefix') });
  }
  get pattern() {
    return `${this.prefix}*`;
  }
  within({ prefix = '', ...within } = {}) {
    return { ...within, prefix: this.prefix + prefix };
  }
}

class Keys extends Many {
  keys(within) {
    return pages(this.calls.keys, this.within(within));
  }
  [Symbol.iterator]() {
    return this.keys();
  }
}

/** The same where a key has one value, which is listed with it: `show` is how. */
class Entries extends Many {
  constructor(family, calls, prefix, show) {
    super(family, calls, prefix);
    this.show = show;
  }
  entries(within) {
    return pairs(this.calls.entries, this.within(within), this.show);
  }
  getMany(keys) {
    return many(this.calls.getMany, keys, this.show);
  }
  [Symbol.iterator]() {
    return this.entries();
  }
}

class Tallies extends Entries {
  getManyBigInt(keys) {
    return many(this.calls.getMany, keys, (exact) => exact);
  }
}

export const counter = (key) => new Counter(key);
export const pnCounter = (key) => new PnCounter(key);
export const register = (key) => new Register(key);
export const map = (key) => new Fields(key);
export const set = (key) => new Elements(key);
export const list = (key) => new List(key);
export const doc = (key) => new Doc(key);
export const local = /* @__PURE__ */ new Local();

export const counters = (prefix) => new Tallies('counters', host.counters, prefix, safe);
export const pnCounters = (prefix) => new Tallies('pn-counters', host.pnCounters, prefix, safe);
export const registers = (prefix) => new Entries('registers', host.registers, prefix, value);
export const maps = (prefix) => new Keys('maps', host.maps, prefix);
export const sets = (prefix) => new Keys('sets', host.sets, prefix);
export const lists = (prefix) => new Keys('lists', host.lists, prefix);
export const docs = (prefix) => new Keys('docs', host.docs, prefix);
