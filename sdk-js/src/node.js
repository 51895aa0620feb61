// A node in memory, for tests: a log of writes, and an index of those that are not replaced. See docs/design/sdks.md.

let [nodes, numbers] = [0, 0];
const hex = (number, digits = 8) => number.toString(16).padStart(digits, '0');
const below = (map, name) => map.get(name) ?? map.set(name, new Map()).get(name);

/** A node as others see it. */
export const member = ({ id }, state) => ({ id, name: '', addresses: [], state });

export class Memory {
  /** The node that the functions of the host speak to. */
  static here = new Memory();

  id = hex(++nodes, 64);
  log = [];
  /** Writes by family, key and entry (a map's field, a set's element …); of concurrent ones the last is read. */
  rows = new Map();
  denied = new Set();
  linked = new Set();
  serving = false;
  now = undefined;
  clock = 0;

  constructor() {
    this.commit();
  }

  commit() {
    /** Where the turn begins in the log, and what it has written: by entry, and in all. */
    this.turn = { start: this.log.length, sizes: new Map(), bytes: 0 };
  }

  rollback() {
    this.rows.clear();
    this.merge(this.log.splice(0).slice(0, this.turn.start));
    this.commit();
  }

  apply(write) {
    this.log.push(write);
    this.clock = Math.max(this.clock, write.time);
    const row = this.row(write.family, write.key);
    const left = [...(row.get(write.entry) ?? []), write].filter((w) => w.value !== undefined && !write.replaces.includes(w));
    if (left.length > 0) row.set(write.entry, left.sort((a, b) => a.time - b.time || a.number - b.number));
    else row.delete(write.entry);
  }

  /** Applies those that are new here. */
  merge(writes) {
    const seen = new Set(this.log);
    for (const write of writes) if (!seen.has(write)) this.apply(write);
  }

  row = (family, key) => below(below(this.rows, family), key);
  keys = (family) => [...below(this.rows, family).keys()].filter((key) => this.row(family, key).size > 0);
  read = (family, key, entry) => this.row(family, key).get(entry)?.at(-1).value;

  /** Replaces what this node has seen at an entry; by nothing if there is no value. */
  write(family, key, entry, value, time = Math.max(this.clock, this.now ?? Date.now())) {
    const replaces = this.row(family, key).get(entry) ?? [];
    this.apply({ family, key, entry, value, time, number: ++numbers, node: this.id, replaces });
  }

  /** A new position in a list, between two neighbours that may be missing. */
  position(low = '', high = '') {
    const [number, node, run] = [++numbers, this.id.slice(-4), low.slice(0, -8)];
    if (run.endsWith(node) && (!high || run + hex(number) < high)) return run + hex(number);
    return (high ? low + hex(2 ** 31 - number) : hex(2 ** 31 + number)) + node + hex(number);
  }

  /** What watchers are told of these writes. */
  changes(writes) {
    const values = new Map();
    for (const { family: written, key, entry, node } of writes) {
      const family = written === 'moves' ? 'lists' : written;
      const names = values.get(`${family} ${key}`)?.names ?? new Set();
      values.set(`${family} ${key}`, { family, key, node, names: names.add(entry) });
    }
    return Array.from(values.values(), ({ names, ...change }) => ({
      ...change,
      entries: ['maps', 'sets', 'lists'].includes(change.family) && names.size <= 1000 ? [...names].sort() : [],
      removed: [...names].some((name) => !this.row(change.family, change.key).has(name)),
      remote: change.node !== this.id,
    }));
  }
}
