// The methods that Request and Response share.

import { parseMultipart } from '../multipart.js';
import { Content, readAll } from './content.js';
import { LINES } from './headers.js';

/** @import { Headers } from './headers.js' */

/** The key of a message's fields. Private fields would not work through a Proxy, and routers wrap requests in one. */
export const STATE = Symbol('state');

/**
 * @typedef {object} BodyState
 * @property {Content | null} content
 * @property {Headers | (() => Headers)} headers a function if the host still has them
 */

const decoder = new TextDecoder();

/**
 * The content of a `body` argument. Sets its Content-Type unless `headers` have one.
 * @param {unknown} body
 * @param {Headers} headers
 */
export function extract(body, headers) {
  const content = Content.of(body);
  const lines = headers[LINES];
  if (content.type && !lines.names.includes('content-type')) {
    lines.append('content-type', content.type);
    // The type of a Blob comes from the module, and has not been checked.
    if (typeof body !== 'string') lines.isPlain = false;
  }
  return content;
}

/**
 * Makes a message from fields that need no checks.
 * @template {Body<any>} T
 * @param {{ prototype: T }} type
 * @param {T[typeof STATE]} state
 * @returns {T}
 */
export function fromState(type, state) {
  const message = Object.create(type.prototype);
  message[STATE] = state;
  return message;
}

/** @param {Body<BodyState>} message */
const take = (message) => message[STATE].content?.take() ?? '';

/**
 * A promise only if the content is not in memory, because the engine records a stack trace for each promise.
 * @param {Body<BodyState>} message
 * @returns {string | Promise<string>}
 */
function readText(message) {
  const taken = take(message);
  if (typeof taken === 'string') return (taken[0] === '\ufeff' ? taken.slice(1) : taken).toWellFormed();
  return taken instanceof Uint8Array ? decoder.decode(taken) : readAll(taken).then((bytes) => decoder.decode(bytes));
}

/** @template {BodyState} State */
export class Body {
  /** @param {State} state */
  constructor(state) {
    this[STATE] = state;
  }

  /** @returns {Headers} */
  get headers() {
    const state = this[STATE];
    return typeof state.headers === 'function' ? (state.headers = state.headers()) : state.headers;
  }

  get body() {
    return this[STATE].content?.stream() ?? null;
  }

  get bodyUsed() {
    return this[STATE].content?.used ?? false;
  }

  async text() {
    return readText(this);
  }

  async json() {
    const text = readText(this);
    return JSON.parse(typeof text === 'string' ? text : await text);
  }

  async bytes() {
    return readAll(take(this));
  }

  async arrayBuffer() {
    return (await readAll(take(this))).buffer;
  }

  async blob() {
    const type = this.headers.get('content-type')?.replaceAll('; ', ';') ?? '';
    return new Blob([await readAll(take(this))], { type });
  }

  async formData() {
    const type = this.headers.get('content-type') ?? '';
    if (/^multipart\/form-data\s*(;|$)/i.test(type)) return parseMultipart(await readAll(take(this)), type);
    if (!/^application\/x-www-form-urlencoded\s*(;|$)/i.test(type)) {
      throw new TypeError('the Content-Type of a form must be multipart/form-data or application/x-www-form-urlencoded');
    }
    const form = new FormData();
    new URLSearchParams(await readText(this)).forEach((value, name) => form.append(name, value));
    return form;
  }
}
