// What is no value.

import * as host from '#host';
import { hasOwnSignal, send } from '#send';
import { NumaxError, call } from './errors.js';
import { FOLLOW, bytes, named, peer, string, u64 } from './values.js';

/** Milliseconds for which `turn.once` remembers a key. */
const REMEMBER = 24 * 60 * 60_000;

export const turn = {
  lock(...names) {
    if (names.length === 0) throw new TypeError('lock needs a name, or an array of names');
    call(host.turn.lock, names.flat().map((name) => string(name, 'the name of a lock')));
  },
  once(key, options = {}) {
    if (typeof options !== 'object') throw new TypeError('the second argument of once must be an object, such as { remember: 60_000 }');
    return call(host.turn.once, string(key, 'a key'), u64(options.remember ?? REMEMBER, 'the option `remember`, in milliseconds,'));
  },
  lockHere: (name) => call(host.turn.lockHere, string(name, 'the name of a lock')),
  commit: () => call(host.turn.commit),
  rollback: () => call(host.turn.rollback),
  usage: () => call(host.turn.usage),
};

/** The most items in one turn. */
const IN_TURN = 1000;

/** The percentage of a turn's limits at which the next item starts a new turn. */
const FULL = 50;

export function* inTurns(items) {
  let count = 0;
  for (const item of items) {
    if (call(host.turn.usage) >= FULL) host.turn.commit();
    yield item;
    if (++count % IN_TURN === 0) host.turn.commit();
  }
}

export function follow(values, { news = false, key } = {}) {
  if (values?.[FOLLOW]) return values[FOLLOW](key);
  if (key !== undefined) throw new TypeError('only a live query has a key');
  const { family, pattern } = named(values);
  // The host takes a pattern, and a key may contain a user's input.
  if (values.key?.endsWith('*')) {
    throw new NumaxError('invalid', 'the key ends in *, so it would select other keys too; to follow a prefix, use maps(prefix) or the like');
  }
  call(host.live.follow, family, pattern, Boolean(news));
}

export const live = {
  edit: ({ key }, { write = false, name = '' } = {}) => call(host.live.edit, key, Boolean(write), string(name, 'a name')),
  listen(topic, options) {
    // The host takes a pattern, and a topic may contain a user's input.
    if (/[*>]/.test(string(topic, 'a topic'))) {
      throw new NumaxError('invalid', 'a topic cannot contain * or >; to listen to a pattern, use live.listenPattern');
    }
    live.listenPattern(topic, options);
  },
  listenPattern: (topics, { send = false } = {}) => call(host.live.listen, string(topics, 'a pattern of topics'), Boolean(send)),
  recheck: ({ family, key }, entry) => call(host.live.recheck, family, key, entry === undefined ? undefined : string(entry, 'an entry')),
};

export const publish = (topic, payload) => call(host.messaging.publish, string(topic, 'a topic'), bytes(payload, 'the payload'));

export const peers = () => call(host.cluster.peers).map(peer);

export const info = {
  name: () => call(host.info.name),
  grants: () => call(host.info.grants),
  node: () => call(host.info.node),
  clientAddress: () => call(host.info.clientAddress),
};

export const passwords = {
  hash: (password) => call(host.passwords.hash, string(password, 'a password')),
  verify: (password, hash) => call(host.passwords.verify, string(password, 'a password'), string(hash, 'a hash')),
};

export async function fetch(url, init) {
  const request = new Request(url, init);
  const hasSignal = (init?.signal && !(init instanceof Request)) || hasOwnSignal(request);
  const timeout = init?.timeout ?? (hasSignal ? undefined : 30_000);
  if (timeout !== undefined && !(timeout > 0 && timeout <= 2 ** 31)) throw new NumaxError('invalid', `a timeout of ${timeout} ms`);
  // Every Request says 'follow' by default, so only an option asks for that.
  const asked = request.redirect !== 'follow' || (!(init instanceof Request) && init?.redirect === 'follow');
  return call(send, asked ? request : new Request(request, { redirect: 'manual' }), timeout && Math.ceil(timeout));
}

const settings = () => call(host.variables);

export const env = /* @__PURE__ */ new Proxy(
  {},
  {
    get: (_, name) => (typeof name === 'string' ? settings()[name] : undefined),
    has: (_, name) => Object.hasOwn(settings(), name),
    defineProperty: (_, name) => {
      throw new TypeError(`env.${String(name)} is read-only; keep the value in a variable of your own`);
    },
    ownKeys: () => Object.keys(settings()),
    getOwnPropertyDescriptor: (_, name) => Object.getOwnPropertyDescriptor(settings(), name),
  },
);
