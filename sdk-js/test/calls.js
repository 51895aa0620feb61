// Makes calls as wit/calls.json writes them, which says how, by the functions of the SDK: on a node in memory in the tests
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

const others = { local: numax.local, turn: numax.turn, info: numax.info, passwords: numax.passwords, cluster: { peers: numax.peers } };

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
  if ('hex' in x) return Uint8Array.from(x.hex.match(/../g), (digits) => parseInt(digits, 16));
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
  if (!(x instanceof Uint8Array)) return JSON.stringify(x); // a document
  try {
    return decoder.decode(x);
  } catch {
    return { hex: Array.from(x, (byte) => byte.toString(16).padStart(2, '0')).join('') };
  }
}

/** What came of each call: `{ gives }` or `{ fails, why }`. */
export function play(calls) {
  const named = {};
  return calls.map(({ call, args = [], as }) => {
    if (call === 'trap') throw new Error('as told');
    try {
      const [family, name] = call.split('.');
      const [it, f, rest] = find(family, name.replace(/-./g, (part) => part[1].toUpperCase()), read(args, named));
      const answer = it[f](...rest);
      if (as) named[as] = answer;
      const listed = typeof answer?.next === 'function' && (name === 'keys' ? 'keys' : 'entries');
      return { gives: listed ? { [listed]: Array.from(answer, shown) } : shown(answer) };
    } catch (e) {
      if (e instanceof numax.NumaxError) return { fails: e.code, why: e.detail };
      throw e;
    }
  });
}
