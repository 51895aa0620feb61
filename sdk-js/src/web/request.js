// `Request` of the Fetch standard.

import { Body, STATE, extract, fromState } from './body.js';
import { Content } from './content.js';
import { Headers, TOKEN } from './headers.js';

/**
 * @typedef {object} RequestFields
 * @property {string} url
 * @property {string} method
 * @property {AbortSignal | null} [signal] the one that was given
 * @property {AbortSignal} [idleSignal] what a request without a signal shows; it never fires
 * @property {Record<string, unknown>} [options] those of `OPTIONS` that were given
 */
/** @typedef {import('./body.js').BodyState & RequestFields} RequestState */

/** Options and their defaults. Only `redirect` and `integrity` matter outside a browser. */
const OPTIONS = {
  cache: 'default',
  credentials: 'same-origin',
  destination: '',
  duplex: 'half',
  integrity: '',
  keepalive: false,
  mode: 'cors',
  redirect: 'follow',
  referrer: 'about:client',
  referrerPolicy: '',
};

const STANDARD_METHODS = new Set(['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'OPTIONS']);

/** @param {string} method */
export function checkedMethod(method) {
  if (STANDARD_METHODS.has(method)) return method;
  const upper = method.toUpperCase();
  if (STANDARD_METHODS.has(upper)) return upper;
  if (TOKEN.test(method) && !['CONNECT', 'TRACE', 'TRACK'].includes(upper)) return method;
  throw new TypeError(`${JSON.stringify(method)} is not a supported HTTP method`);
}

/** @param {string} text */
export function checkedUrl(text) {
  let url;
  try {
    url = new URL(text);
  } catch (cause) {
    throw new TypeError(`Failed to parse URL from ${text}`, { cause });
  }
  if (url.username || url.password) throw new TypeError('the URL of a request cannot have credentials; send an Authorization header');
  return url.href;
}

/** @extends {Body<RequestState>} */
export class Request extends Body {
  /**
   * @param {Request | URL | string} input
   * @param {Record<string, any> | null} [init] a RequestInit, or another Request
   */
  constructor(input, init) {
    init ??= {};
    const original = input instanceof Request ? input : undefined;
    const base = original?.[STATE];
    const url = base?.url ?? checkedUrl(`${input}`);
    const method = init.method === undefined ? (base?.method ?? 'GET') : checkedMethod(`${init.method}`);
    const headers = new Headers(init.headers ?? original?.headers);
    const { body = null } = init;
    const { signal = base?.signal } = init instanceof Request ? { signal: init[STATE].signal ?? null } : init;
    if (signal && typeof signal.addEventListener !== 'function') throw new TypeError('signal must be an AbortSignal');

    const options = { ...base?.options };
    for (const name in OPTIONS) if (init[name] !== undefined) options[name] = init[name];
    if (![undefined, 'follow', 'manual', 'error'].includes(init.redirect)) {
      throw new TypeError(`redirect must be 'follow', 'manual' or 'error', not ${init.redirect}`);
    }

    if ((body !== null || base?.content) && (method === 'GET' || method === 'HEAD')) {
      throw new TypeError(`a ${method} request cannot have a body`);
    }
    let content = null;
    if (body !== null) content = extract(body, headers);
    else if (base?.content) content = new Content(base.content.take());
    super({ url, method, headers, content, signal, options });
  }

  get url() {
    return this[STATE].url;
  }

  get method() {
    return this[STATE].method;
  }

  get signal() {
    return this[STATE].signal ?? (this[STATE].idleSignal ??= new AbortController().signal);
  }

  /** @returns {Request} */
  clone() {
    return fromState(Request, { ...this[STATE], headers: new Headers(this.headers), content: this[STATE].content?.clone() ?? null });
  }
}

/** Whether the request was given a signal. @param {Request} request */
export const hasOwnSignal = (request) => Boolean(request[STATE].signal);

for (const [name, fallback] of Object.entries(OPTIONS)) {
  Object.defineProperty(Request.prototype, name, {
    configurable: true,
    get() {
      return this[STATE].options?.[name] ?? fallback;
    },
  });
}
