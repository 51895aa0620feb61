// Values and counters that expire. The documentation is in index.d.ts.

import * as host from '#host';
import { call } from './errors.js';
import { bytes, string, u64, value } from './values.js';

/** @type {(options: { window?: number } | undefined) => bigint} */
const windowOf = (options) => u64(options?.window, 'the option `window`, in milliseconds,');

class Expiring {
  family = 'expiring';

  /** @param {string} key */
  constructor(key) {
    this.key = string(key, 'a key');
  }

  get() {
    return value(call(host.expiring.get, this.key));
  }

  /**
   * @param {unknown} x
   * @param {{ ttl?: number }} [options]
   */
  set(x, options) {
    call(host.expiring.set, this.key, bytes(x), u64(options?.ttl, 'the option `ttl`, in milliseconds,'));
  }

  remove() {
    call(host.expiring.remove, this.key);
  }

  /**
   * @param {number | bigint} by
   * @param {{ window?: number }} [options]
   */
  increment(by, options) {
    return Number(call(host.expiring.increment, this.key, u64(by, 'the increment'), windowOf(options)));
  }

  /** @param {{ window?: number }} [options] */
  count(options) {
    return Number(call(host.expiring.count, this.key, windowOf(options)));
  }
}

/** @param {string} key */
export const expiring = (key) => new Expiring(key);
