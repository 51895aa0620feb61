// The `[capabilities]` of a policy, which a test node enforces inside handlers. wit/table.md lists what each call needs.

import { currentCall } from '../parity.js';

const WRITES = 'add applyUpdate begin claim clear decrement increment insert move release remove set setDefault'.split(' ');
const ALSO_READS = ['docs set', 'expiring increment'];

/** @type {Record<string, string[]>} */
const OLD_NAMES = {
  local: ['db'],
  counters: ['crdt.gcounter'],
  'pn-counters': ['crdt.pncounter'],
  registers: ['crdt.lww_register', 'crdt.lww'],
  maps: ['crdt.lww_map'],
  sets: ['crdt.orset'],
  lists: ['crdt.rga'],
  docs: ['crdt.text'],
  cluster: ['net.peers'],
};

/** A test's own server runs on these hosts, so they need no grant. */
const LOOPBACK = ['localhost', '127.0.0.1', '[::1]'];

/** @type {(pattern: string, key: string) => boolean} */
const matches = (pattern, key) => (pattern.endsWith('*') ? key.startsWith(pattern.slice(0, -1)) : key === pattern);

/** @type {(pattern: string, keys: string) => boolean} */
const overlaps = (pattern, keys) => matches(pattern, keys) || matches(keys, pattern);

/** @type {(pattern: string, topics: string) => boolean} */
function hasTopics(pattern, topics) {
  const [ours, theirs] = [pattern.split('.'), topics.split('.')];
  const fits = ours.at(-1) === '>' ? theirs.length >= ours.length : theirs.length === ours.length;
  return fits && ours.every((own, at) => own === '>' || own === theirs[at] || (own === '*' && theirs[at] !== '>'));
}

/** @type {(granted: string, url: URL) => boolean} */
function hasOrigin(granted, { protocol, hostname, port }) {
  const usual = protocol === 'https:' ? '443' : '80';
  const [, scheme, host = '', ownPort = usual] = /^(\w+:)\/\/(.*?)(?::(\d+))?$/.exec(granted.toLowerCase()) ?? [];
  const isRange = host.includes('/') && /^(\[|[\d.]+$)/.test(hostname);
  const hasHost = host === '*' || host === hostname || isRange || (host.startsWith('*.') && hostname.endsWith(host.slice(1)));
  return scheme === protocol && ownPort === (port || usual) && hasHost;
}

/** @type {(line: string) => never} */
function deny(line) {
  throw { payload: { tag: 'denied', val: line } };
}

/** The methods `need…` throw the host's error for a missing grant, which names the policy line to add. */
export class Grants {
  #capabilities;

  /** @param {Record<string, unknown>} capabilities */
  constructor(capabilities) {
    this.#capabilities = capabilities;
  }

  /** @type {(name: string) => any} */
  #get(name) {
    /** @param {string} path */
    const find = (path) => path.split('.').reduce((/** @type {any} */ value, part) => value?.[part], this.#capabilities);
    return [name, ...(OLD_NAMES[name] ?? [])].map(find).find(Boolean) ?? [];
  }

  /** @type {(family: string, mode: string) => string[]} */
  #patterns(family, mode) {
    const value = this.#get(family);
    return Array.isArray(value) ? value : (value[mode] ?? []);
  }

  /** Also tells whether the family `env` has a variable. @type {(family: string, key: string) => boolean} */
  canRead(family, key) {
    return this.#patterns(family, 'read').some((pattern) => matches(pattern, key));
  }

  /** @param {string} name */
  needFlag(name) {
    if (this.#get(name) !== 'true') deny(`${name} = true`);
  }

  /**
   * @param {string} family
   * @param {string} mode
   * @param {string} keys
   */
  needKeys(family, mode, keys, fits = matches) {
    if (!this.#patterns(family, mode).some((pattern) => fits(pattern, keys))) deny(`${family} = { ${mode} = [${JSON.stringify(keys)}] }`);
  }

  /** @type {(mode: string, topics: string) => void} */
  needTopics(mode, topics) {
    if (!this.#patterns('messaging', mode).some((pattern) => hasTopics(pattern, topics))) deny(`messaging.${mode} = [${JSON.stringify(topics)}]`);
  }

  /** @param {URL} url */
  needOrigin(url) {
    const isGranted = LOOPBACK.includes(url.hostname) || this.#patterns('network', 'outbound').some((granted) => hasOrigin(granted, url));
    if (!isGranted) deny(`network.outbound = ["${url.origin}"]`);
  }

  /** @type {(name: string, method: string, args: any[]) => void} */
  needCall(name, method, [first, second]) {
    if (name === 'timers' || name === 'cluster') return this.needFlag(name === 'timers' ? 'time' : name);
    if (name === 'messaging' || method === 'listen') return this.needTopics(method === 'publish' ? method : 'subscribe', first);
    if (method === 'edit') return (second ? ['read', 'write'] : ['read']).forEach((mode) => this.needKeys('docs', mode, first));
    if (name === 'changes' || name === 'live') return this.needKeys(first, 'read', second, overlaps);
    // An upload was checked when it began.
    if (typeof first === 'bigint') return;
    if (first.prefix !== undefined) {
      return method === 'clear' ? this.needKeys(name, 'write', `${first.prefix}*`) : this.needKeys(name, 'read', `${first.prefix}*`, overlaps);
    }
    for (const key of [first].flat()) {
      if (WRITES.includes(method)) this.needKeys(name, 'write', key);
      if (!WRITES.includes(method) || ALSO_READS.includes(`${name} ${method}`)) this.needKeys(name, 'read', key);
    }
  }
}

/** The grants that bind the caller. A test's own calls have none. @returns {Grants | undefined} */
export const activeGrants = () => (currentCall()?.kind === 'one turn' ? undefined : currentCall()?.memory.grants);

/**
 * An interface whose functions check the caller's grants first.
 * @param {string} name
 * @param {Record<string, (...args: any[]) => unknown>} functions
 */
export function guarded(name, functions) {
  const checked = Object.entries(functions).map(([method, f]) => [
    method,
    (/** @type {unknown[]} */ ...args) => {
      activeGrants()?.needCall(name, method, args);
      return f(...args);
    },
  ]);
  return Object.fromEntries(checked);
}
