// Nodes in memory, for tests.

import { register } from 'node:module';
import { checkedResponse, errorResponse } from './errors.js';
import './crypto/parity.js';
import './intl/parity.js';
import { Memory, member } from './node.js';
import * as change from './on/change.js';
import * as message from './on/message.js';
import * as peer from './on/peer.js';
import * as tick from './on/tick.js';
import { env } from './others.js';
import { asGuest, hideMissingApis } from './parity.js';

// `import page from './index.html'` as in a build, for `node --import @numax/sdk/test --test`.
const html = `import { readFile } from 'node:fs/promises';
export const load = async (url, context, next) => url.endsWith('.html')
  ? { format: 'module', shortCircuit: true, source: 'export default ' + JSON.stringify(await readFile(new URL(url), 'utf8')) }
  : next(url, context);`;
register(`data:text/javascript,${encodeURIComponent(html)}`);

hideMissingApis();

/** Calls are made one after another, whatever a test does not wait for. */
let last = Promise.resolve();

function queued(f) {
  const done = last.then(f);
  last = done.catch(() => {});
  return done;
}

class Node {
  #memory = (Memory.here = new Memory());
  #module;
  #begun = false;
  /** How much of the log was told. */
  #told = 0;
  id = this.#memory.id;

  constructor(module) {
    this.#module = module;
  }

  fetch = (path, init) =>
    this.turn(async () => {
      const request = new Request(new URL(path, 'http://localhost'), init);
      if (!request.headers.has('host')) request.headers.set('host', new URL(request.url).host);
      this.#memory.serving = true;
      const handle = async () => checkedResponse(await this.#module.default.fetch(request, env));
      const response = await handle().catch(errorResponse);
      this.#memory.serving = false;
      if (response.status >= 500) this.#memory.rollback();
      this.#memory.commit();
      return response.body === null ? response : new Response(await response.arrayBuffer(), response);
    });

  tick = () =>
    queued(async () => {
      for (const { f } of tick.noted) await this.#handle(f);
    });

  turn = (f) => queued(() => this.#turn(f));
  run = () => this.turn(() => this.#module.run());
  shutdown = () => queued(() => this.#handle(() => this.#module.shutdown?.()));
  at = (time) => void (this.#memory.now = Number(time));
  deny = (...families) => families.forEach((family) => this.#memory.denied.add(family));

  sync = (other) =>
    queued(async () => {
      for (const [one, two] of [[other, this], [this, other]]) {
        if (one.#memory.linked.has(two)) continue;
        one.#memory.linked.add(two);
        await one.#handle(() => peer.handler.onPeer(member(two, 'alive')));
      }
      await other.#take(this);
      await this.#take(other);
    });

  cut = (other) =>
    queued(async () => {
      for (const [one, two] of [[other, this], [this, other]]) {
        if (one.#memory.linked.delete(two)) await one.#handle(() => peer.handler.onPeer(member(two, 'dead')));
      }
    });

  /** A call of the long-lived instance, which does not hear of what it writes. */
  #handle = (f) => this.#turn(f, false);

  #take = (other) => this.#turn(() => this.#memory.merge(other.#memory.log.filter((w) => !['local', 'messaging'].includes(w.family))));

  /** Runs `f`, after `init`, and then what hears of its doings. */
  async #turn(f, heard = true) {
    if (!this.#begun) {
      this.#begun = true;
      await this.#handle(() => this.#module.init?.());
    }
    const memory = (Memory.here = this.#memory);
    memory.commit();
    let result;
    try {
      result = await asGuest(f);
    } catch (e) {
      memory.rollback();
      throw e;
    }
    memory.commit();
    const news = memory.log.slice(this.#told);
    this.#told = memory.log.length;
    if (news.length > 0 && heard) await this.#handle(() => change.handler.onChange(memory.changes(news)));
    if (news.length > 0) for (const node of memory.linked) await node.#take(this);
    for (const { key: topic, value: payload } of news.filter(({ family }) => family === 'messaging')) {
      for (const node of [this, ...memory.linked]) await node.#handle(() => message.handler.onMessage({ topic, payload, node: this.id }));
    }
    Memory.here = memory;
    return result;
  }
}

export const node = (module) => new Node(module);
