// The app of examples/visits-js on workerd: Hono in front of one Durable Object with SQLite storage on a local disk.

// @ts-expect-error: the benchmark installs this package in its own folder.
import { Hono } from 'hono';
// @ts-expect-error: workerd provides this module.
import { DurableObject } from 'cloudflare:workers';

/**
 * @typedef {object} Context
 * @property {{ VISITS: { getByName(name: string): Visits } }} env
 * @property {{ query(name: string): string | undefined }} req
 * @property {(value: unknown) => Response} json
 */

export class Visits extends DurableObject {
  /**
   * @param {{ storage: { kv: { get(key: string): unknown, put(key: string, value: unknown): void } } }} state
   * @param {unknown} env
   */
  constructor(state, env) {
    super(state, env);
    this.kv = state.storage.kv;
  }

  read() {
    return { languages: this.kv.get('languages') ?? [], visits: this.kv.get('visits') ?? 0 };
  }

  /** @param {number} by */
  add(by) {
    this.kv.put('visits', Number(this.kv.get('visits') ?? 0) + by);
    this.kv.put('languages', ['javascript']);
    return this.read();
  }
}

/** @param {Context} c */
const visits = (c) => c.env.VISITS.getByName('demo');

export default new Hono()
  .get('/', async (/** @type {Context} */ c) => c.json(await visits(c).read()))
  .post('/visits', async (/** @type {Context} */ c) => c.json(await visits(c).add(Number(c.req.query('by') ?? 1))));
